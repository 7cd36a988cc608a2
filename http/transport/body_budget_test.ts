import assert from "node:assert/strict";
import { BodyBudget, sharedBodyCount } from "./body_budget.ts";

const KiB = 2 ** 10, MiB = 2 ** 20;
const bytesMax = 64 * MiB;

/** Adds bodies while they fit, and returns their number. */
function fill(budget: BodyBudget, length: number): number {
  let count = 0;
  for (; budget.fits(length); count++) budget.add(length);
  return count;
}

Deno.test("bodies fit up to the limit, and short ones a little beyond it", () => {
  const budget = new BodyBudget({ bytesMax });
  assert.deepEqual([MiB, 17 * KiB, KiB].map((length) => fill(budget, length)), [64, 0, 1_024]);
  budget.remove(MiB);
  assert.equal(budget.bytes, bytesMax);
});

Deno.test("fewer bodies fit while the process is short of memory", () => {
  const fitting = (freeMiB: number, length: number) =>
    fill(new BodyBudget({ bytesMax, freeBytes: () => freeMiB * MiB }), length);
  assert.deepEqual([1_024, 128, -50].map((free) => fitting(free, MiB)), [64, 32, 9]);
  assert.equal(fitting(-50, 16 * KiB), 65 * 64);
});

Deno.test("a body that is alone fits, whatever its size and the limit", () => {
  for (const length of [1, 20 * KiB, 65 * KiB, 128 * MiB]) {
    assert.ok(new BodyBudget({ bytesMax: KiB, freeBytes: () => 0 }).fits(length), `${length}`);
  }
});

Deno.test("only one body of a node exceeds the limit, and smaller ones fit beside it", async () => {
  const options = { bytesMax, shared: sharedBodyCount() };
  const one = new BodyBudget(options), other = new BodyBudget(options);
  await one.hold(128 * MiB, () => {
    assert.deepEqual([one.fits(129 * MiB), other.fits(65 * MiB)], [false, false]);
    assert.equal(fill(one, MiB), 8);
    assert.equal(fill(one, KiB), 1_024);
    return Promise.resolve();
  });
  assert.ok(other.fits(128 * MiB));
});
