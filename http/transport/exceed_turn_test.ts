import assert from "node:assert/strict";
import { ExceedTurn } from "./exceed_turn.ts";

const KiB = 2 ** 10;

/** Two shards of a node. A body of the first one has the turn. */
function given(count: number = 0) {
  const counter = Int32Array.of(count);
  const one = new ExceedTurn(counter);
  const other = new ExceedTurn(counter);
  const body = { heldBytes: 100 * KiB };
  one.giveTo(body);
  return { one, other, body };
}

Deno.test("release() frees the turn for all shards, but only for the body that has it", () => {
  const { one, other, body } = given();
  const stranger = { ...body };
  one.release(stranger);
  assert.deepEqual([one.isHeldBy(body), one.isHeldBy(stranger)], [true, false]);
  assert.equal(other.isAvailable(0), false);
  one.release(body);
  assert.deepEqual([one.isHeldBy(body), other.isAvailable(0)], [false, true]);
});

Deno.test("isAvailable() is true once less than 512 KiB have arrived in 500 ms", () => {
  const { one, other, body } = given();
  const isAvailableAfter = (bytes: number, nowMs: number): boolean => {
    body.heldBytes += bytes;
    one.noteProgress(body);
    return other.isAvailable(nowMs);
  };
  assert.equal(isAvailableAfter(0, 1_000), false);
  assert.equal(isAvailableAfter(512 * KiB, 1_500), false);
  assert.equal(isAvailableAfter(511 * KiB, 1_999), false);
  assert.equal(isAvailableAfter(0, 2_000), true);
});

Deno.test("a body that has lost the turn can neither renew nor release it", () => {
  const { one, other, body } = given();
  const next = { heldBytes: KiB };
  other.giveTo(next);
  body.heldBytes += 512 * KiB;
  one.noteProgress(body);
  assert.equal(one.isHeldBy(body), false);
  one.release(body);
  assert.equal(other.isHeldBy(next), true);
});

Deno.test("giveTo() works when the counter overflows", () => {
  const { one, body } = given(2 ** 31 - 1);
  assert.equal(one.isHeldBy(body), true);
  one.release(body);
  assert.equal(one.id, undefined);
});
