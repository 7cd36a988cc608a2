/** Nodes whose data directories vanish while they run. */

import assert from "node:assert/strict";
import type { Health } from "../../protocol/mod.ts";
import { send as sendOnce } from "../http/client.ts";
import { assertStatus, eventually, pause } from "../http/expect.ts";
import type { ClusterNode } from "./cluster_node.ts";
import { join, settled } from "./joining.ts";
import { metricsOf } from "./operator.ts";
import { append, send } from "./send.ts";
import { simClusterTest } from "./simulation.ts";

const GROUPS = 4;
const TEXT = { "content-type": "text/plain" };
/** Enough streams for every group to have one. */
const PATHS = Array.from({ length: 12 }, (_, at) => `/v1/stream/app/${at}`);

const moveAway = ({ host, dataDir }: ClusterNode) => host.move(dataDir, `${dataDir}-away`);
const moveBack = ({ host, dataDir }: ClusterNode) => host.move(`${dataDir}-away`, dataDir);

async function create({ url }: ClusterNode): Promise<void> {
  for (const path of PATHS) {
    assertStatus(await send(url + path, "PUT", { headers: TEXT, body: "1" }), 201);
  }
}

async function write({ url }: ClusterNode, body: string): Promise<void> {
  for (const path of PATHS) assertStatus(await append(url + path, { headers: TEXT, body }), 200);
}

async function assertServes({ url }: ClusterNode, text: string): Promise<void> {
  for (const path of PATHS) assert.equal((await send(url + path, "GET")).text, text);
  for (const path of ["/healthz", "/readyz"]) assertStatus(await send(url + path, "GET"), 200);
}

async function assertRefuses({ url }: ClusterNode): Promise<void> {
  for (const path of PATHS) {
    for (const [method, body] of [["POST", "x"], ["DELETE", undefined]] as const) {
      const { status, text } = await sendOnce(url + path, method, { headers: TEXT, body });
      assert.deepEqual([status, JSON.parse(text).error.code], [503, "directory_gone"]);
    }
  }
}

async function untilHealth({ adminUrl }: ClusterNode, sentence: RegExp): Promise<void> {
  let health: Health | undefined;
  await eventually(async () => {
    health = JSON.parse((await send(`${adminUrl}/__ursula/health`, "GET")).text);
    return sentence.test(health?.sentence ?? "");
  }, () => `health says ${sentence}, not: ${health?.sentence}`);
}

simClusterTest(
  "a node without its directory hands over its groups, stores nothing, and catches up later",
  { groups: GROUPS },
  async (cluster) => {
    const [gone, other] = [cluster.node(2), cluster.node(1)];
    const groups = async () => (await metricsOf(gone)).raft_groups;
    await create(gone);
    await eventually(async () => (await groups()).some(({ leads }) => leads), "it leads a group");
    await moveAway(gone);
    await untilHealth(other, /^The data directory of node 2 has vanished\. Writes continue/);
    await eventually(async () => !(await groups()).some(({ leads }) => leads), "it leads none");
    await pause(1_000);
    const indexes = async () => (await groups()).map(({ last_log_index }) => last_log_index);
    const before = await indexes();
    await write(gone, "2");
    await pause(10_000);
    await assertServes(gone, "12");
    assert.deepEqual(await indexes(), before);

    await moveBack(gone);
    await untilHealth(other, /^Everything works/);
    await gone.stop();
    await gone.start();
    await other.kill();
    await write(gone, "3");
    await assertServes(gone, "123");
    await other.start();
  },
);

for (const ids of [[1, 2], [1, 2, 3]]) {
  simClusterTest(
    `without ${ids.length} of 3 directories, a cluster serves reads, and refuses even deletes`,
    { groups: GROUPS, links: true },
    async (cluster) => {
      await create(cluster.node(1));
      for (const [a, b] of [[1, 2], [1, 3], [2, 3]] as const) cluster.delay(a, b, 30);
      // The first node hands its groups over, although no majority will accept their entries.
      for (const id of ids) {
        await moveAway(cluster.node(id));
        await pause(700);
      }
      await untilHealth(cluster.node(3), /has vanished\. Writes are stopped/);
      await pause(10_000);
      for (const node of cluster.nodes) {
        await assertRefuses(node);
        await assertServes(node, "1");
      }
      for (const id of ids) await moveBack(cluster.node(id));
      await write(cluster.node(1), "2");
      await assertServes(cluster.node(2), "12");
    },
  );
}

simClusterTest(
  "the only voter refuses writes without its directory, also through the other node",
  { nodes: 1, spares: 1, groups: GROUPS },
  async (cluster) => {
    const [first, second] = [cluster.node(1), cluster.node(2)];
    await join(second, first);
    await settled(cluster);
    await create(first);
    await moveAway(first);
    await untilHealth(second, /^The data directory of node 1 has vanished\. Writes are stopped/);
    await assertRefuses(second);
    await assertServes(second, "1");
    await moveBack(first);
    await write(second, "2");
  },
);
