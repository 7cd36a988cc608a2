/** Flushed data must be readable from every node, even after all nodes were killed. */

import assert from "node:assert/strict";
import { s3Flags } from "../cold/s3_servers.ts";
import { assertStatus, eventually, pause } from "../http/expect.ts";
import { isLong, longTest } from "../long.ts";
import { Bulk } from "../writers/bulk.ts";
import type { Cluster } from "./cluster.ts";
import { withCluster } from "./cluster_case.ts";
import type { ClusterNode } from "./cluster_node.ts";
import { send } from "./send.ts";
import { simClusterTest, simTest } from "./simulation.ts";
import { startBucket } from "./buckets.ts";

const MIB = 1 << 20;
/** 256 MiB take a minute. Use `URSULA_TEST_COLD_MIB` for more. */
const BYTES = Number(Deno.env.get("URSULA_TEST_COLD_MIB") ?? (isLong ? "64" : "12")) * MIB;
const TEST_MS_MAX = 2_000 * Math.max(50, BYTES / MIB);
const GROUPS = 4;
const FLUSH = ["--cold-flush-bytes", "256KiB", "--cold-flush-interval-ms", "100"];
/** Data that stays in memory, because it is too small for an object. */
const HOT_BYTES_MAX = GROUPS * MIB / 2;

// Normal runs test this with a bucket, and with a single node that is killed while flushing to files.
longTest(
  "flushed data can be read from each node after all were killed",
  async () => {
    const args = ["--cold-backend", "fs", ...FLUSH];
    await withCluster({ groups: GROUPS, args }, async (cluster) => {
      const bulk = new Bulk({
        bucket: "cold",
        streams: 16,
        bytes: BYTES,
        messageBytesMax: 128 << 10,
      });
      await timed(`${BYTES / MIB} MiB written`, () => bulk.write(cluster.nodes));
      await killAll(cluster);
      for (const node of cluster.nodes) {
        await isMostlyCold(node);
        await timed(`read through node ${node.id}`, () => bulk.check(node));
      }
    }, TEST_MS_MAX);
  },
);

simTest("data in S3 can be read from each node after all were killed", async () => {
  const s3 = await startBucket();
  const { args, env } = s3Flags(s3);
  try {
    await withCluster({ groups: GROUPS, args: [...args, ...FLUSH], env }, async (cluster) => {
      const bytes = BYTES / 4;
      const bulk = new Bulk({ bucket: "cold", streams: 8, bytes, messageBytesMax: 64 << 10 });
      await timed(`${bytes / MIB} MiB written`, () => bulk.write(cluster.nodes));
      await killAll(cluster);
      for (const node of cluster.nodes) {
        await isMostlyCold(node);
        await timed(`read through node ${node.id}`, () => bulk.check(node));
      }
    });
  } finally {
    await s3.stop();
  }
});

simClusterTest(
  "in memory mode, a replaced node has all data",
  { groups: GROUPS, memory: true, args: ["--cold-backend", "memory", ...FLUSH] },
  async (cluster) => {
    const bytes = BYTES / 4;
    const bulk = new Bulk({ bucket: "cold", streams: 8, bytes, messageBytesMax: 64 << 10 });
    await bulk.write(cluster.nodes);
    for (const node of cluster.nodes) await isMostlyCold(node);
    const [first, second, third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
    // In the end, all nodes were replaced since the data was written.
    for (const node of [third, second, first]) {
      await node.kill();
      await timed(`node ${node.id} replaced`, () => node.start());
    }
    for (const node of cluster.nodes) await bulk.check(node);
  },
);

simClusterTest(
  "in memory mode, a cluster that has lost most nodes begins empty once all have stopped",
  { groups: GROUPS, memory: true },
  async (cluster) => {
    const path = "/v1/stream/cold/lost";
    assertStatus(await send(cluster.node(1).url + path, "PUT"), 201);
    await Promise.all([2, 3].map((id) => cluster.node(id).kill()));
    await Promise.all([2, 3].map((id) => cluster.node(id).launch()));
    await pause(5_000);
    await killAll(cluster);
    assertStatus(await send(cluster.node(2).url + path, "PUT"), 201);
  },
);

async function killAll(cluster: Cluster): Promise<void> {
  await Promise.all(cluster.nodes.map((node) => node.kill()));
  await timed("start", () => cluster.startAll());
}

/** Waits until most of the data isn't in memory any more. */
async function isMostlyCold(node: ClusterNode): Promise<void> {
  await eventually(
    async () => {
      const groups = await node.groups();
      return groups.reduce((sum, { hotBytes }) => sum + hotBytes, 0) < HOT_BYTES_MAX;
    },
    `node ${node.id} has flushed`,
    60_000,
  );
}

async function timed<T>(what: string, work: () => Promise<T>): Promise<T> {
  const began = performance.now();
  const done = await work();
  console.log(`  ${what} in ${((performance.now() - began) / 1000).toFixed(1)} s`);
  return done;
}

assert.ok(BYTES > 8 * HOT_BYTES_MAX / 4, "less would never leave memory");
