import assert from "node:assert/strict";
import type { FollowerMetrics, GroupMetrics } from "../protocol/mod.ts";
import { GivenCluster } from "../tests/fixtures/ctl_cluster.ts";
import { ProgressDeadline } from "./time.ts";
import { progressOf } from "./view.ts";

/** Whether node 3 makes progress if all replicas, and what leaders know of them, change like this. */
function progresses(
  change: (step: number) => Partial<GroupMetrics>,
  changeFollower: (step: number) => Partial<FollowerMetrics>,
): boolean {
  const deadline = new ProgressDeadline(2);
  return [1, 2, 3, 4].every((step) => {
    const view = new GivenCluster().view();
    for (const group of view.nodes.flatMap(({ groups }) => [...groups.values()])) {
      Object.assign(group, change(step));
      for (const follower of group.followers ?? []) Object.assign(follower, changeFollower(step));
    }
    return !deadline.isOver(step, progressOf(view, [3]));
  });
}

Deno.test("progressOf() grows while a node copies data, but not because clients write", () => {
  const written = (step: number) => ({ committed_index: step, last_applied_index: step });
  assert.equal(progresses(written, (step) => ({ match_index: step })), false);
  assert.equal(progresses((step) => ({ ...written(step), lag: 500 }), () => ({})), true);
  assert.equal(progresses(() => ({}), (step) => ({ match_index: step })), true);
  assert.equal(progresses(() => ({}), (step) => ({ snapshot_steps: step })), true);
});
