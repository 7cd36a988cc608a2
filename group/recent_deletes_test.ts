import assert from "node:assert/strict";
import { RECENT_DELETES_MAX, RecentDeletes } from "./recent_deletes.ts";

Deno.test("RecentDeletes never overstates the time since a delete", () => {
  let nowMs = 1_000;
  const state = { onDelete(_key: string): void {} };
  const deletes = new RecentDeletes(state, { monotonicMs: () => nowMs });
  for (nowMs of [1_100, 1_200]) state.onDelete("demo/a");
  nowMs = 1_500;
  assert.equal(deletes.msSince("demo/a"), 300);
  assert.equal(deletes.msSince("demo/b"), 500, "it may have been deleted before the start");
  for (let count = 0; count < RECENT_DELETES_MAX; count++) state.onDelete(`demo/${count}`);
  assert.deepEqual([deletes.msSince("demo/a"), deletes.msSince("demo/b")], [300, 300]);
});
