/** A single server that others join. */

import assert from "node:assert/strict";
import { eventually } from "../http/expect.ts";
import type { Cluster } from "./cluster.ts";
import type { ClusterNode } from "./cluster_node.ts";
import { isSimulated } from "./hosts.ts";
import { join, placement, settled } from "./joining.ts";
import { Load } from "./load.ts";
import { groupOn } from "./operator.ts";
import { append, send } from "./send.ts";
import { simClusterTest } from "./simulation.ts";
import { isLong } from "../long.ts";

const GROUPS = 6;
const ALONE = { nodes: 1, spares: 2, groups: GROUPS };
const GAP = { gapMsMax: 60_000 };
const TEXT = { "content-type": "text/plain" };

function threeOf({ nodes }: Cluster): [ClusterNode, ClusterNode, ClusterNode] {
  return nodes as unknown as [ClusterNode, ClusterNode, ClusterNode];
}

simClusterTest(
  "a single server grows to three nodes while clients write and read",
  ALONE,
  (cluster) =>
    Load.during(
      cluster,
      { streams: 6, readers: isLong ? 6 : 3, paceMs: isLong ? 50 : 200 },
      async (load) => {
        const [first, second, third] = threeOf(cluster);
        // Only a process has an id.
        const pid = isSimulated() ? undefined : first.server.pid;
        await load.fault("a second node joins", async () => {
          await join(second, first);
          assert.deepEqual(await settled(cluster), [GROUPS, GROUPS]);
        }, GAP);
        // With two voters, the loss of either one would stop writes.
        const { voters, learners } = await groupOn(first, 0);
        assert.deepEqual([voters, learners], [[1], [2]]);
        await load.fault("the second node is lost", () => second.kill(), GAP);
        await load.fault("it comes back", () => second.start(), GAP);
        await load.fault("a third node joins", async () => {
          await join(third, second);
          assert.deepEqual(await settled(cluster), [GROUPS, GROUPS, GROUPS]);
        }, GAP);
        if (pid !== undefined) assert.equal(first.server.pid, pid, "without a restart");
        await load.fault("the first node is lost", () => first.kill(), GAP);
        await load.fault("it comes back", () => first.start(), GAP);
      },
    ),
);

simClusterTest(
  "a copy of the first server from before others joined gives up",
  ALONE,
  async (cluster) => {
    const [first, second, third] = threeOf(cluster);
    const stream = `${first.url}/v1/stream/a/b`;
    const write = ({ url }: ClusterNode, text: string) =>
      append(`${url}/v1/stream/a/b`, { body: text, headers: TEXT });
    assert.equal((await send(stream, "PUT", { headers: TEXT })).status, 201);
    await write(first, "1");
    await first.stop();
    const putBack = await first.host.save();
    await first.start();
    for (const node of [second, third]) await join(node, first);
    await settled(cluster);
    await write(first, "2");
    await first.kill();
    await write(second, "3");
    await putBack();
    await first.launch();
    await eventually(() => Promise.resolve(!first.alive), "the copy ends by itself", 120_000);
    assert.match(await first.log(), /its data is an old copy/);
    await first.kill();
    await first.start();
    const hasGroups = async () => (await placement(first)).moving === 0;
    await eventually(hasGroups, "it has its groups again", 120_000);
    assert.equal((await send(stream, "GET")).text, "123");
  },
);
