import assert from "node:assert/strict";
import { GivenCluster } from "../../tests/fixtures/ctl_cluster.ts";
import type { Context } from "../context.ts";
import { type ClusterView, nodeView } from "../view.ts";
import { replaceNode } from "./members.ts";

/** Returns the same view while no node leads a group. */
function withoutLeaders({ atMs, nodes }: ClusterView): ClusterView {
  return {
    atMs,
    nodes: nodes.map(({ id, metrics }) => {
      const raft_groups = metrics?.raft_groups.map((group) => ({ ...group, leads: false })) ?? [];
      return nodeView(id, metrics && { ...metrics, raft_groups });
    }),
  };
}

/** A cluster in which node 3 has lost its data, and whose leaders move after the first look. */
function given(areLeadersBack: boolean) {
  const view = new GivenCluster().view();
  for (const group of view.nodes[2]?.groups.values() ?? []) {
    Object.assign(group, { store_id: "empty" });
  }
  const changes = new Set<string>();
  const added = new Set<number>();
  const leader = {
    addLearner: (_group: number, node: number) => added.add(node),
    setVoters: (_group: number, voters: number[]) => changes.add(voters.join()),
  };
  let looks = 0;
  const cluster = {
    node: () => {},
    ledView: () => Promise.resolve(looks++ === 0 || areLeadersBack ? view : withoutLeaders(view)),
    recentView: () => Promise.resolve(withoutLeaders(view)),
    atLeader: (_group: number, act: (node: typeof leader) => unknown) => act(leader),
    async each(groups: number[], act: (group: number) => Promise<void>) {
      for (const group of groups) await act(group);
    },
  };
  const screen = { progress: () => {}, line: () => {}, result: () => {} };
  // The only parts that are used.
  const context = { cluster: () => cluster, screen } as unknown as Context;
  return { context, changes, added, view };
}

Deno.test("replaceNode() keeps the other voters of a group whose leader is changing", async () => {
  const { context, changes } = given(true);
  await replaceNode(context, { node: 3, timeout: 1_000 });
  assert.deepEqual([...changes], ["1,2,3"]);
});

Deno.test("replaceNode() changes nothing in a group that stays without a leader", async () => {
  const { context, changes } = given(false);
  await assert.rejects(replaceNode(context, { node: 3, timeout: 1_000 }), /group 0 has no leader/);
  assert.deepEqual([...changes], []);
});

Deno.test("replaceNode() names no voters while a cluster grows from one server", async () => {
  const { context, changes, added, view } = given(true);
  for (const { metrics, groups } of view.nodes) {
    Object.assign(metrics ?? {}, { groups_elsewhere: 0 });
    for (const group of groups.values()) Object.assign(group, { voters: [1], learners: [2, 3] });
  }
  await replaceNode(context, { node: 3, timeout: 1_000 });
  assert.deepEqual([[...added], [...changes]], [[3], []]);
});
