import assert from "node:assert/strict";
import { configFromInput, type ConfigInput } from "./config/mod.ts";
import { memoryBudgetOf, needsSmallerHeap } from "./memory_budget.ts";

const MiB = 2 ** 20;
const GiB = 2 ** 30;

function budgetOf(input: ConfigInput, availableBytes: number) {
  return memoryBudgetOf(configFromInput(input, { cores: 1 }), availableBytes);
}

Deno.test("memoryBudgetOf() takes the lower of the option and the machine's memory", () => {
  assert.equal(budgetOf({}, GiB).totalBytes, GiB);
  assert.equal(budgetOf({ maxMemoryBytes: 256 * MiB }, GiB).totalBytes, 256 * MiB);
  assert.equal(budgetOf({ maxMemoryBytes: 4 * GiB }, GiB).totalBytes, GiB);
});

Deno.test("memoryBudgetOf() keeps room for the copies of a largest append", () => {
  const kept = (bytes: number) => (bytes - budgetOf({}, bytes).residentBytes) / MiB;
  assert.deepEqual([256 * MiB, 512 * MiB, 8 * GiB].map(kept), [64, 128, 128]);
});

Deno.test("a small node gets small heaps, even on a large machine", () => {
  const small = budgetOf({ maxMemoryBytes: 512 * MiB }, 64 * GiB), large = budgetOf({}, 64 * GiB);
  assert.deepEqual([small.youngBytes, large.youngBytes], [24 * MiB, undefined]);
  assert.equal(budgetOf({ cores: 4 }, 2 * GiB).youngBytes, 24 * MiB);
  const container = budgetOf({}, 512 * MiB);
  assert.deepEqual([small, large, container].map(needsSmallerHeap), [true, false, false]);
});

Deno.test("memoryBudgetOf() gives live readers half of the memory at most", () => {
  assert.equal(budgetOf({}, 64 * GiB).liveReaders, 100_000);
  assert.equal(budgetOf({}, GiB).liveReaders, 7_711);
});

Deno.test("memoryBudgetOf() lowers defaults to fit a small machine, but not chosen values", () => {
  const usual = budgetOf({}, 256 * MiB);
  assert.deepEqual([usual.bodyBytes, usual.coldCacheBytes], [32 * MiB, 16 * MiB]);
  const chosen = budgetOf({ maxBodyBytesInFlight: 200 * MiB, coldCacheBytes: 50 * MiB }, 256 * MiB);
  assert.deepEqual([chosen.bodyBytes, chosen.coldCacheBytes], [200 * MiB, 50 * MiB]);
});

Deno.test("memoryBudgetOf() leaves the values of a profile alone on its machine", () => {
  const { bodyBytes, coldCacheBytes, liveReaders } = budgetOf({ profile: "tiny" }, 256 * MiB);
  // A largest snapshot fits beside a largest append.
  assert.deepEqual([bodyBytes, coldCacheBytes, liveReaders], [20 * MiB, 8 * MiB, 1000]);
  assert.ok(budgetOf({}, 4 * GiB).foldBytes >= 1_280 * MiB, "the largest document can be folded");
});

Deno.test("memoryBudgetOf() gives a replay little memory, also on a large machine", () => {
  assert.equal(budgetOf({}, 256 * MiB).replayBytes, 16 * MiB);
  assert.equal(budgetOf({}, 64 * GiB).replayBytes, 32 * MiB);
});

Deno.test("memoryBudgetOf() gives the writes of all shards half of the memory at most", () => {
  for (const cores of [1, 4, 64]) {
    for (const bytes of [512 * MiB, 2 * GiB, 64 * GiB]) {
      const { bodyBytes, waitingBytes, hotBytes } = budgetOf({ cores }, bytes);
      assert.ok(bodyBytes + waitingBytes + hotBytes <= bytes / 2, `${cores} shards in ${bytes}`);
    }
  }
  assert.equal(budgetOf({ cores: 8 }, 64 * GiB).bodyBytes, 8 * 160 * MiB);
});
