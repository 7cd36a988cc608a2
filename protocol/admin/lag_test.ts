import assert from "node:assert/strict";
import { lagsOf } from "./lag.ts";
import type { FollowerMetrics, GroupMetrics, NodeMetrics } from "./api.ts";

function node(node_id: number, groups: readonly Partial<GroupMetrics>[]): NodeMetrics {
  const raft_groups = groups.map((group, id) => ({ id, leads: false, lag: 0, ...group }));
  return { node_id, raft_groups } as unknown as NodeMetrics; // the parts that lagsOf() uses
}

function leader(current_term: number, last_log_index: number, match_index: number) {
  return {
    leads: true,
    current_term,
    last_log_index,
    followers: [{ node_id: 2, match_index } as FollowerMetrics],
  };
}

Deno.test("lagsOf() counts entries that only the leader knows", () => {
  const nodes = [
    node(1, [leader(3, 100, 40), leader(3, 100, 0)]),
    node(2, [{ last_log_index: 40 }, { last_log_index: 90 }]),
    node(3, [leader(2, 900, 0)]),
  ];
  assert.deepEqual([...lagsOf(nodes)], [[1, 0], [2, 60], [3, 0]]);
});

Deno.test("lagsOf() uses what a node says itself, if that is more or its leader is down", () => {
  const behind = node(2, [{ last_log_index: 100, lag: 7 }]);
  assert.equal(lagsOf([behind]).get(2), 7);
  assert.equal(lagsOf([node(1, [leader(3, 100, 100)]), behind]).get(2), 7);
});
