import assert from "node:assert/strict";
import type { NodeMetrics, SecretMatch } from "../../protocol/mod.ts";
import { nodeView } from "../view.ts";
import { secretObstacle } from "./change_checks.ts";

/** @param secrets of each node: `old` alone, `old>new` with a next one, `new<old` with a previous one */
function obstacleWith(...secrets: string[]) {
  const nodes = secrets.map((text, at) => {
    const secret = text.includes(">") ? "next" : text.includes("<") ? "previous" : "one";
    const metrics = { raft_groups: [], stages: { secret }, uptime_ms: at };
    return nodeView(at + 1, metrics as unknown as NodeMetrics);
  });
  const keys = secrets.map((text) => text.split(/[<>]/));
  const findings = keys.flatMap(([own, other], from) =>
    keys.flatMap((theirs, to) => {
      const match = (key = ""): SecretMatch =>
        (["secret", "other_secret"] as const)[theirs.indexOf(key)] ?? "none";
      const found = { secret: match(own), other_secret: other === undefined ? null : match(other) };
      return from === to ? [] : { from: from + 1, node_id: to + 1, problem: null, ...found };
    })
  );
  return secretObstacle({ atMs: 0, nodes }, findings);
}

Deno.test("secretObstacle() finds nothing in any round of a correct change", () => {
  const stages = ["old", "old>new", "new<old", "new"];
  for (const [at, stage] of stages.entries()) {
    const next = stages[at + 1] ?? stage;
    assert.equal(obstacleWith(stage, stage, next), undefined);
    assert.equal(obstacleWith(stage, next, next), undefined);
  }
});

Deno.test("secretObstacle() names the nodes whose secrets would lock one out later", () => {
  const rows = [
    [["old>new", "old>nwe", "old>new"], /next secret of node 2 differs/, [2]],
    [["old>new", "old>nwe", "old"], /next secret of node 1 differs/, [1, 2]],
    [["old>new", "old>new", "old>old"], /next secret of node 3 is the current one/, [3]],
    [["new<old", "old<new", "new<old"], /secrets of node 2 don't fit/, [2]],
    [["old>new", "old>new", "old<new"], /secrets of node 3 don't fit/, [3]],
  ] as const;
  for (const [secrets, state, nodes] of rows) {
    const obstacle = obstacleWith(...secrets);
    assert.match(obstacle?.state ?? "", state);
    assert.deepEqual(obstacle?.nodes, nodes);
  }
});

Deno.test("secretObstacle() says what to do if most nodes have the same typo", () => {
  const { action = "" } = obstacleWith("old>nwe", "old>new", "old>nwe") ?? {};
  assert.match(action, /if that is done already, set it on nodes 1 and 3 instead$/);
});
