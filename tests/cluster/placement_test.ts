/** Clusters in which each group is on some of the nodes. */

import assert from "node:assert/strict";
import { ADMIN_PATHS } from "../../protocol/mod.ts";
import { isLong } from "../long.ts";
import { Bulk } from "../writers/bulk.ts";
import type { ClusterNode } from "./cluster_node.ts";
import { empty, join, placement, settled } from "./joining.ts";
import { Load } from "./load.ts";
import { simClusterTest } from "./simulation.ts";
import { GAP_MS_MAX } from "./gap_limits.ts";
import { isSimulated } from "./hosts.ts";

const GROUPS = isLong ? 12 : 6;
const REPLICAS = 3;
const PACE_MS = isLong ? 100 : 400;

/** With processes, this only checks that writes continue at all, since the machine can be busy. */
function within(ms: number) {
  return isSimulated() ? { gapMsMax: PACE_MS + ms, afterMs: 0 } : { gapMsMax: 60_000 };
}

simClusterTest(
  "a cluster grows to six nodes and loses founders while clients write and read",
  { nodes: 3, spares: 3, groups: GROUPS },
  (cluster) =>
    Load.during(
      cluster,
      { streams: 12, readers: isLong ? 6 : 3, paceMs: PACE_MS },
      async (load) => {
        const [first, second, ...spares] = [1, 2, 4, 5, 6].map((id) => cluster.node(id));
        assert.ok(first && second);
        for (const node of spares) {
          await load.fault(
            `node ${node.id} joins`,
            () => join(node, first),
            within(GAP_MS_MAX.stop),
          );
        }
        const each = GROUPS * REPLICAS / 6;
        await load.fault("groups move", async () => {
          assert.deepEqual(await settled(cluster), [each, each, each, each, each, each]);
        }, within(GAP_MS_MAX.stop));
        await load.fault("node 1 is removed", async () => {
          await placement(second, "DELETE", ADMIN_PATHS.node(1));
          const [left, ...others] = await settled(cluster);
          assert.equal(left, 0);
          assert.equal(others.reduce((sum, groups) => sum + groups), GROUPS * REPLICAS);
        }, within(GAP_MS_MAX.stop));
        // It has no groups any more, and still serves clients.
        await load.fault("SIGTERM of node 1", () => first.stop(), within(GAP_MS_MAX.stop));
        await load.fault("start of node 1", () => first.start(), within(GAP_MS_MAX.stop));
        await load.fault("SIGKILL of node 2", () => second.kill(), within(GAP_MS_MAX.kill));
        await load.fault("start of node 2", () => second.start(), within(GAP_MS_MAX.stop));
      },
    ),
);

simClusterTest(
  "groups come back to nodes that they have left, with objects of nodes that joined later",
  {
    nodes: 3,
    spares: 3,
    groups: 4,
    args: ["--cold-flush-bytes", "64KiB", "--cold-flush-interval-ms", "50"],
  },
  async (cluster) => {
    const [first, second] = cluster.nodes as [ClusterNode, ClusterNode];
    const bulk = new Bulk({
      bucket: "moved",
      streams: 8,
      bytes: isLong ? 4 << 20 : 1 << 20,
      messageBytesMax: 8_192,
    });
    await bulk.write([first]);
    for (const id of [4, 5, 6]) await join(cluster.node(id), first);
    await settled(cluster);
    for (const id of [1, 2, 3]) await empty(cluster, cluster.node(id), second);
    await placement(second, "POST", ADMIN_PATHS.node(1));
    const [groups = 0] = await settled(cluster);
    assert.ok(groups > 0);
    await bulk.check(first);
  },
);
