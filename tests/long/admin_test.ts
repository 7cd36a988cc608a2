/** Commands of operators for three real nodes, while clients write. */

import assert from "node:assert/strict";
import { ADMIN_PATHS } from "../../protocol/admin/api.ts";
import type { Maintenance } from "../../protocol/admin/schemas/nodes.ts";
import type {
  LeaderTransferred,
  LogPurged,
  RaftSnapshotTaken,
} from "../../protocol/admin/schemas/raft.ts";
import { eventually, pause } from "../http/expect.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { clusterTest } from "../cluster/cluster_case.ts";
import type { ClusterNode } from "../cluster/cluster_node.ts";
import { Load } from "../cluster/load.ts";
import { drain, groupOn, metricsOf, order, orderLeader, setVoters } from "../cluster/operator.ts";

const GROUPS = 4;
/** Longer than it takes to move a leadership to the preferred node. */
const GIVEN_BACK_MS = 7_500;

clusterTest(
  "operators can move groups, and a drained node doesn't get any",
  { groups: GROUPS },
  (cluster) =>
    Load.during(cluster, { streams: 24, readers: 6 }, async (load) => {
      await load.fault("drain of node 1", () => drain(cluster.node(1)));
      const drainedMs = performance.now();
      await snapshotsAndPurges(cluster);
      await transfers(cluster);
      await load.fault("three voters, two, three", async () => {
        await setVoters(cluster, GROUPS, [1, 2]);
        await unready(cluster.node(3));
        await setVoters(cluster, GROUPS, [1, 2, 3]);
        await cluster.node(3).ready();
      });
      await pause(Math.max(0, drainedMs + GIVEN_BACK_MS - performance.now()));
      await staysDrained(cluster, load);
    }),
);

clusterTest(
  "a node that has lost its disk can be replaced by an operator",
  { groups: GROUPS },
  (cluster) =>
    Load.during(cluster, { streams: 24, readers: 0 }, async (load) => {
      const third = cluster.node(3);
      const before = (await groupOn(third, 0)).store_id;
      await load.fault("SIGKILL of node 3", () => third.kill());
      await third.wipe();
      await third.launch();
      await unready(third);
      const { store_id, voter_stores, votes } = await groupOn(third, 0);
      assert.ok(store_id !== before && !votes, "it is another member, and nobody's voter");
      assert.equal(voter_stores["3"], undefined, "it knows of no other voters");
      await load.fault("node 3 is replaced", async () => {
        const path = ADMIN_PATHS.learner(0, 3);
        const { status, body } = await orderLeader(cluster, path);
        assert.deepEqual([status, body], [200, { group: 0, voters: [1, 2], learners: [3] }]);
        await setVoters(cluster, GROUPS, [1, 2, 3]);
        await third.ready();
      });
      const { voter_stores: stores } = await groupOn(cluster.node(1), 0);
      assert.equal(stores["3"], store_id);
      // The node votes again: without it, there would be no majority now.
      await load.fault("SIGKILL of node 1", () => cluster.node(1).kill());
      await cluster.node(1).start();
    }),
);

/** Waits until the admin API works and the node isn't ready. */
async function unready(node: ClusterNode): Promise<void> {
  await eventually(
    async () => {
      const response = await fetch(`${node.url}/readyz`).catch(() => undefined);
      const text = await response?.text() ?? "";
      return response?.status === 503 && text.includes("not a voter of group");
    },
    `node ${node.id} is no voter`,
    20_000,
  );
}

async function snapshotsAndPurges(cluster: Cluster): Promise<void> {
  for (const node of cluster.nodes) {
    const taken = await order<RaftSnapshotTaken>(node, ADMIN_PATHS.snapshot(1));
    assert.equal(taken.status, 200);
    assert.ok(taken.body.index > 0, `node ${node.id}: ${taken.body.index}`);
    const purged = await order<LogPurged>(node, ADMIN_PATHS.purge(1));
    assert.equal(purged.status, 200);
    assert.ok(purged.body.first_index > taken.body.index);
  }
}

async function transfers(cluster: Cluster): Promise<void> {
  const [, second, third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
  const [from, to] = (await groupOn(second, 2)).leads ? [second, third] : [third, second];
  const refused = await order(to, ADMIN_PATHS.transfer(2, to.id));
  assert.deepEqual([refused.status, refused.body.error.code], [409, "not_leader"]);
  assert.equal(refused.body.error.leader_id, from.id);
  const moved = await order<LeaderTransferred>(from, ADMIN_PATHS.transfer(2, to.id));
  assert.deepEqual(moved, { status: 200, body: { group: 2, leader_id: to.id } });
  assert.ok((await groupOn(to, 2)).leads);
  const stranger = await order(to, ADMIN_PATHS.transfer(2, 9));
  assert.deepEqual([stranger.status, stranger.body.error.code], [400, "not_a_voter"]);
}

async function staysDrained(cluster: Cluster, load: Load): Promise<void> {
  const [first, second] = cluster.nodes as [ClusterNode, ClusterNode];
  const led = async () => {
    const { raft_groups, draining } = await metricsOf(first);
    assert.equal(draining, true);
    return raft_groups.filter(({ leads }) => leads).length;
  };
  assert.equal(await led(), 0, "nobody gives it anything back");
  await load.fault("SIGKILL of node 2", () => second.kill());
  // Only this node can lead with its latest log entries until the third one has them.
  await eventually(async () => await led() === 0, "it leaves it to the third");
  await second.start();
  const { status, body } = await order<Maintenance>(first, ADMIN_PATHS.maintenance, "DELETE");
  assert.deepEqual([status, body], [200, { node_id: 1, draining: false, leaderships: 0 }]);
}
