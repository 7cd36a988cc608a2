import assert from "node:assert/strict";
import { RECENT_RESETS_MAX, RecentResets } from "./recent_resets.ts";

Deno.test("RecentResets never overstates the time since a delete", () => {
  let nowMs = 1_000;
  const state = { onReset(_key: string): void {} };
  const resets = new RecentResets(state, { monotonicMs: () => nowMs });
  for (nowMs of [1_100, 1_200]) state.onReset("demo/a");
  nowMs = 1_500;
  assert.equal(resets.msSince("demo/a"), 300);
  assert.equal(resets.msSince("demo/b"), 500, "it may have been deleted before the start");
  for (let count = 0; count < RECENT_RESETS_MAX; count++) state.onReset(`demo/${count}`);
  assert.deepEqual([resets.msSince("demo/a"), resets.msSince("demo/b")], [300, 300]);
});
