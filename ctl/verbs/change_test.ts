import assert from "node:assert/strict";
import type { SettingStages } from "../../protocol/mod.ts";
import { nextStep, type Report } from "./change.ts";

function reports(...nodes: (Partial<SettingStages> & { left?: number })[]): Report[] {
  return nodes.map(({ left, ...stages }, at) => ({
    node_id: at + 1,
    stages: { secret: "one", tls: "off", cold_storage: "fs", ...stages },
    cold_move: left === undefined ? null : { to: "s3://new/a", groups_left: left, waits_for: [] },
  }));
}

Deno.test("a round is finished on all nodes before the next one begins", () => {
  const rows = [
    [["one", "one"], /no change/, [1, 2]],
    [["next", "one"], /round 1/, [2]],
    [["next", "next"], /round 2/, [1, 2]],
    [["next", "previous"], /round 2/, [1]],
    [["one", "previous"], /round 3/, [2]],
    [["one", "next", "previous"], /two rounds ahead/, []],
  ] as const;
  for (const [secrets, state, nodes] of rows) {
    const step = nextStep("secret", reports(...secrets.map((secret) => ({ secret }))));
    assert.match(step.state, state);
    assert.deepEqual(step.nodes, nodes);
  }
  assert.deepEqual(nextStep("tls", reports({ tls: "prefer" }, { tls: "accept" })).nodes, [2]);
  assert.equal(nextStep("tls", reports({ tls: "require" })).action, undefined);
});

Deno.test("nodes only switch to another cold store when all groups are copied", () => {
  const step = (...nodes: Parameters<typeof reports>) =>
    nextStep("cold-storage", reports(...nodes));
  assert.equal(step({ left: 4 }, {}).action, "add --cold-move-to s3://new/a");
  assert.deepEqual(step({ left: 0 }, { left: 1 }), {
    state: "copying to s3://new/a: 1 group left",
    nodes: [],
  });
  assert.match(step({ left: 0 }, { left: 0 }).action ?? "", /bucket new and --cold-root a,/);
  // A node that has just started doesn't know yet.
  assert.deepEqual(step({ cold_storage: "s3://new/a" }, { left: 4 }).nodes, [2]);
});
