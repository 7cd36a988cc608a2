/** The days of an operator: a single server grows to six nodes in three zones, which fail and come back. */

import assert from "node:assert/strict";
import { decodeHello, HELLO_HEADER_BYTES } from "../../peer/handshake.ts";
import type { Health } from "../../protocol/mod.ts";
import { ADMIN_PATHS } from "../../protocol/mod.ts";
import { withCluster } from "../cluster/cluster_case.ts";
import type { ClusterNode } from "../cluster/cluster_node.ts";
import { empty, join, settled } from "../cluster/joining.ts";
import { Link } from "../cluster/link.ts";
import { Load } from "../cluster/load.ts";
import { order } from "../cluster/operator.ts";
import { ctl, type CtlResult } from "../ctl/ctl.ts";
import { eventually } from "../http/expect.ts";

const GROUPS = 12;
/** Each group has three replicas. */
const EACH_OF_SIX = GROUPS * 3 / 6;
const GAP = { gapMsMax: 60_000 };
const SAID_MS_MAX = 60_000;
const DAYS_MS_MAX = 600_000;
const ALL_IS_WELL = /^Everything works\.$/;

/** Waits until the first line of `ursulactl status` is as expected, and prints it. */
async function says(node: ClusterNode, moment: string, expected: RegExp): Promise<void> {
  let sentence = "";
  const isSaid = async () => {
    sentence = (await order<Health>(node, ADMIN_PATHS.health, "GET")).body.sentence;
    return expected.test(sentence);
  };
  await eventually(isSaid, () => `${moment}: ${expected}, not ${sentence}`, SAID_MS_MAX, 200);
  console.log(`  | ${moment} | ${sentence} |`);
}

/** Runs `ursulactl` with a manifest of these nodes. */
async function operate(nodes: readonly ClusterNode[], ...args: string[]): Promise<CtlResult> {
  const manifest = await Deno.makeTempFile({ suffix: ".json" });
  const listed = nodes.map(({ id, url, adminUrl }) => ({ id, http_url: url, admin_url: adminUrl }));
  await Deno.writeTextFile(manifest, JSON.stringify({ nodes: listed }));
  return await ctl([...args, "--config", manifest]).finally(() => Deno.remove(manifest));
}

Deno.test("a server grows to six nodes in three zones, which fail and come back", async () => {
  // Closed after the cluster, whose replicas are compared at the end.
  await using links = new AsyncDisposableStack();
  await withCluster(
    { nodes: 1, spares: 5, groups: GROUPS, args: ["--zone", "a"] },
    (cluster) =>
      Load.during(cluster, { streams: 12, readers: 6, paceMs: 100 }, async (load) => {
        const [first, second, third, fourth, fifth, sixth] = cluster.nodes as ClusterNode[];
        assert.ok(first && second && third && fourth && fifth && sixth);
        const joins = async (node: ClusterNode, zone: string, ...more: string[]) => {
          await load.fault(
            `node ${node.id} joins`,
            () => join(node, first, ["--zone", zone, ...more]),
            GAP,
          );
        };
        await says(first, "one server", ALL_IS_WELL);
        // The others reach the second node through a link.
        const link = links.use(Link.before(second.peer, "127.0.0.2"));
        await joins(second, "b", "--advertise", link.address.hostname);
        await settled(cluster);
        await says(
          first,
          "a second node has joined",
          /loss of node 1 would stop writes.*third node/,
        );
        await joins(third, "c");
        await settled(cluster);
        await says(first, "a third node has joined", ALL_IS_WELL);

        await load.fault("a link is cut", () => {
          link.blocks = (hello) => decodeHello(hello.subarray(HELLO_HEADER_BYTES)).nodeId === 1;
          link.break();
          link.heal();
        }, GAP);
        for (const node of [first, second, third]) {
          const expected =
            /^Writes continue, but another failure stops them: nodes 1 and 2 can't reach/;
          await says(node, `node 1 can't reach node 2, on node ${node.id}`, expected);
        }
        link.blocks = () => false;
        await says(first, "the link is repaired", ALL_IS_WELL);
        await load.fault("large packets are lost", () => void (link.packetBytesMax = 1_400), GAP);
        for (const node of [first, second, third]) {
          await says(node, `large packets to node 2 are lost, on node ${node.id}`, /Check the MTU/);
        }
        link.packetBytesMax = Infinity;
        await says(first, "the MTU is corrected", ALL_IS_WELL);

        await joins(fourth, "a");
        await joins(fifth, "b");
        await joins(sixth, "c");
        assert.deepEqual(await settled(cluster), Array(6).fill(EACH_OF_SIX));
        await says(first, "six nodes in three zones", ALL_IS_WELL);

        await load.fault("node 4 hangs", () => fourth.pause(), GAP);
        await says(first, "node 4 hangs", /another failure stops them: node 4 can't be reached/);
        fourth.continue();
        await says(first, "node 4 goes on", ALL_IS_WELL);

        const id = await empty(cluster, fifth, first);
        await load.fault(`node ${id} is removed`, () => fifth.stop(), GAP);
        await says(first, "node 5 was removed", ALL_IS_WELL);
        await fifth.wipe();
        await joins(fifth, "b");
        assert.deepEqual(await settled(cluster), Array(6).fill(EACH_OF_SIX));
        await says(first, "node 5 came back empty", ALL_IS_WELL);

        await load.fault("node 6 loses its disk", () => sixth.kill(), GAP);
        await says(first, "node 6 has failed", /node 6 is down/);
        await sixth.wipe();
        await sixth.launch();
        await says(
          first,
          "it runs again with an empty disk",
          /node 6 runs without its data.*replace/,
        );
        await load.fault("node 6 is replaced", async () => {
          const { code, stderr } = await operate(cluster.nodes, "replace-node", "--node", "6");
          assert.equal(code, 0, stderr);
        }, GAP);
        await says(first, "node 6 was replaced", ALL_IS_WELL);
      }),
    DAYS_MS_MAX,
  );
});
