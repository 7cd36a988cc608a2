/** A follower that is slow, silent or down must not let the memory of others grow without limit. */

import assert from "node:assert/strict";
import { clusterTest } from "../cluster/cluster_case.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { ClusterNode } from "../cluster/cluster_node.ts";
import { eventually, pause } from "../http/expect.ts";

const MIB = 1 << 20;
const TYPE = { "content-type": "application/octet-stream" };
/** Number of messages in each of the three cases. */
const BODIES = 240;
/** Number of messages before, so that the normal memory of a node doesn't count. */
const BODIES_FIRST = 60;
const BODY = new Uint8Array(MIB).fill(120);
/** A stream is deleted after this many messages, so that streams need little memory. */
const BODIES_PER_STREAM = 8;
const WRITERS = 4;
/**
 * Maximum growth of a node's memory: entries for followers (16 MiB per group), the queue for a
 * peer, the data of streams, and garbage. It was measured as 100 MiB. Keeping everything would need
 * 240 MiB.
 */
const GROWTH_BYTES_MAX = 200 * MIB;
const SLOW_BYTES_PER_SECOND = 10 * 1024;

clusterTest(
  "others need limited memory for a follower that is slow, silent or down",
  { groups: 4, memory: true, links: true },
  async (cluster) => {
    await load(cluster, "first", BODIES_FIRST);
    const third = cluster.node(3);
    await measured(cluster, "slow", async () => {
      // The slow node must not be the leader, because its clients would be slow too.
      third.pause();
      await deposed(cluster);
      for (const from of [1, 2]) cluster.link(from, 3).bytesPerSecond = SLOW_BYTES_PER_SECOND;
      third.continue();
    });
    for (const from of [1, 2]) cluster.link(from, 3).bytesPerSecond = Infinity;
    await third.ready();
    await measured(cluster, "silent", async () => {
      third.pause();
      await deposed(cluster);
    });
    third.continue();
    await third.ready();
    await measured(cluster, "down", async () => {
      await third.kill();
      await deposed(cluster);
    });
    await third.start();
    await sent(cluster.node(1), "/v1/stream/slow/end", "PUT", BODY);
    const read = await fetch(`${third.url}/v1/stream/slow/end`);
    assert.equal((await read.arrayBuffer()).byteLength, MIB);
  },
);

/** Waits until the first two nodes lead all groups. */
async function deposed(cluster: Cluster): Promise<void> {
  await eventually(async () => {
    const groups = await Promise.all([1, 2].map((id) => cluster.node(id).groups()));
    return groups.flat().every(({ leader }) => leader === 1 || leader === 2);
  }, "all groups have another leader than node 3");
}

async function measured(cluster: Cluster, name: string, begin: () => Promise<void>): Promise<void> {
  const nodes = [cluster.node(1), cluster.node(2)];
  const before = await Promise.all(nodes.map(({ server }) => server.residentBytes()));
  await begin();
  let over = false;
  const peaks = nodes.map(async ({ server }) => {
    let peak = 0;
    while (!over && server.alive) {
      peak = Math.max(peak, await server.residentBytes());
      await pause(100);
    }
    return peak;
  });
  const started = performance.now();
  try {
    await load(cluster, name, BODIES);
  } finally {
    over = true;
  }
  const tookMs = Math.round(performance.now() - started);
  for (const [at, peak] of (await Promise.all(peaks)).entries()) {
    const grown = peak - (before[at] ?? 0);
    console.log(`  ${name}: node ${at + 1} grew by ${Math.round(grown / MIB)} MiB, ${tookMs} ms`);
    assert.ok(grown < GROWTH_BYTES_MAX, `${name}: node ${at + 1}: ${grown} bytes`);
  }
}

/** Sends all messages through node 1, to streams that are created and deleted. */
async function load(cluster: Cluster, name: string, count: number): Promise<void> {
  const node = cluster.node(1);
  const bodies = count / WRITERS;
  await Promise.all(Array.from({ length: WRITERS }, async (_, writer) => {
    for (let at = 0; at < bodies; at++) {
      const stream = Math.floor(at / BODIES_PER_STREAM);
      const path = `/v1/stream/slow/${name}-${writer}-${stream}`;
      if (at % BODIES_PER_STREAM === 0) await sent(node, path, "PUT");
      await sent(node, path, "POST", BODY);
      if (at % BODIES_PER_STREAM === BODIES_PER_STREAM - 1) await sent(node, path, "DELETE");
    }
  }));
}

async function sent(
  node: ClusterNode,
  path: string,
  method: string,
  body?: Uint8Array<ArrayBuffer>,
): Promise<void> {
  let last = "";
  const attempt = async () => {
    const response = await fetch(node.url + path, { method, headers: TYPE, body });
    last = `${method} ${path}: ${response.status} ${await response.text()}`;
    // Reaching a limit is fine, and so is an unknown outcome during a change of leaders.
    assert.ok(response.ok || response.status === 503 || response.status === 424, last);
    return response.ok;
  };
  await eventually(attempt, () => `a success instead of ${last}`, 20_000, 50);
}
