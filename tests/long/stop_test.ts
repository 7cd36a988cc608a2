/** SIGTERM under load: leaderships are moved, and the node ends normally. */

import assert from "node:assert/strict";
import { eventually, pause } from "../http/expect.ts";
import { RawConnection } from "../http/raw.ts";
import { Cluster } from "../cluster/cluster.ts";
import { clusterTest } from "../cluster/cluster_case.ts";
import type { ClusterNode } from "../cluster/cluster_node.ts";
import { Load } from "../cluster/load.ts";
import { endWithSameReplicas } from "../cluster/replicas.ts";

/** A node must stop within this time after SIGTERM. */
const STOP_MS_MAX = 10_000;

clusterTest(
  "a rolling restart with SIGTERM loses nothing, and every node exits with 0",
  {},
  (cluster) =>
    Load.during(cluster, {}, async (load) => {
      for (const node of cluster.nodes) {
        await load.fault(`SIGTERM of node ${node.id}`, () => node.stop());
        await load.fault(`start of node ${node.id}`, () => node.start());
      }
    }),
);

Deno.test("a node can be stopped before the cluster is formed, and the cluster is formed later", async () => {
  await using cluster = await Cluster.prepare();
  const [first] = cluster.nodes as [ClusterNode];
  await first.launch();
  await answers(first, 503);
  await stopped(first);
  await cluster.startAll();
  await answers(first, 200);
  await endWithSameReplicas(cluster);
});

clusterTest("the last running node can be stopped", {}, async (cluster) => {
  const [first, second, third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
  await Promise.all([second.kill(), third.kill()]);
  await stopped(first);
  await cluster.startAll();
});

clusterTest("a second SIGTERM ends a node immediately", { memory: true }, async (cluster) => {
  const [first] = cluster.nodes as [ClusterNode];
  // An endless body delays the stop up to the time limit for requests.
  using connection = await RawConnection.open(first.address);
  const head = "PUT /v1/stream/a/b HTTP/1.1\r\nhost: a\r\ncontent-length: 10\r\n";
  await connection.write(`${head}expect: 100-continue\r\n\r\n`);
  assert.match(await connection.head() ?? "", /^HTTP\/1.1 100 /);
  const before = performance.now();
  Deno.kill(first.server.pid, "SIGTERM");
  await eventually(async () => / stopping: /.test(await first.log()), "it begins to stop");
  // An earlier signal would count as the same one.
  await pause(500);
  assert.equal(first.alive, true, "it waits for the request");
  const { code } = await first.server.stop();
  assert.equal(code, 1);
  assert.ok(performance.now() - before < 4_000, "sooner than the request is given up");
  await first.kill();
});

/** Sends SIGTERM. The node must exit with 0 in time. */
async function stopped(node: ClusterNode): Promise<void> {
  const before = performance.now();
  await node.stop();
  const ms = performance.now() - before;
  assert.ok(ms < STOP_MS_MAX, `it took ${Math.round(ms)} ms`);
}

/** Resolves when `/readyz` returns this status. */
async function answers(node: ClusterNode, status: number): Promise<void> {
  let last: number | undefined;
  const hasStatus = async () => {
    const response = await fetch(`${node.url}/readyz`).catch(() => undefined);
    await response?.body?.cancel();
    last = response?.status;
    return last === status;
  };
  await eventually(hasStatus, () => `/readyz returns ${status}, not ${last}`, 20_000, 50);
}
