import assert from "node:assert/strict";
import { memoryFullness } from "../admin/memory.ts";
import { memoryTroubleOf } from "./memory.ts";

const NONE = {
  streams: 0,
  producers: 0,
  subscriptions: 0,
  positions: 0,
  buckets: 0,
  folds: 0,
  references: 0,
  later: 0,
};

function node(id: number, percent: number, full_in_ms: number | null = null, use = "streams") {
  const uses = { ...NONE, [use]: percent };
  const memory = { state_bytes: percent, state_bytes_max: 100, uses, full_in_ms, large_refused: 0 };
  return { id, metrics: { memory } };
}

Deno.test("memoryFullness() forecasts no more than 30 days", () => {
  const inDays = (days: number) => memoryFullness(node(1, 0, days * 86_400_000).metrics.memory);
  assert.equal(inDays(30), "0 % full, and at this rate it will be full in 30 days");
  assert.equal(inDays(31), "0 % full");
});

Deno.test("memoryFullness() names no largest use of an empty memory", () => {
  assert.equal(memoryFullness(node(1, 0.1).metrics.memory), "0 % full");
  assert.equal(memoryFullness(node(1, 1).metrics.memory), "1 % full, mostly with streams");
});

Deno.test("memoryTroubleOf() says nothing of nodes with room, or without a report", () => {
  const others = [{ id: 2, metrics: { memory: null } }, { id: 3, metrics: undefined }];
  assert.equal(memoryTroubleOf([node(1, 79, 1), ...others]), undefined);
});

Deno.test("memoryTroubleOf() says how full the fullest node is, with what, and when it is full", () => {
  assert.deepEqual(memoryTroubleOf([node(1, 80), node(2, 91, 3 * 3_600_000), node(3, 10)]), {
    code: "memory_short",
    sentence:
      "Writes continue, but the memory of node 2 is 91 % full, mostly with streams, and at this " +
      "rate it will be full in 3 hours. Delete streams or give them a TTL, or add memory.",
    ids: [1, 2],
  });
});

Deno.test("memoryTroubleOf() says what a full node refuses, and what helps", () => {
  const { code, sentence = "", ids } =
    memoryTroubleOf([node(1, 90), node(2, 101, 0, "positions")]) ?? {};
  assert.deepEqual([code, ids], ["memory_full", [2]]);
  assert.match(sentence, /^New streams .* node 2 is full, mostly with events .* Start the workers/);
});
