/** A node that has lost its data is a new node and must never vote as the old one. */

import assert from "node:assert/strict";
import { eventually, pause } from "../http/expect.ts";
import type { ClusterNode } from "../cluster/cluster_node.ts";
import { clusterTest } from "../cluster/cluster_case.ts";
import { Load } from "../cluster/load.ts";
import { contentOf } from "../writers/read_back.ts";

const TYPE = { "content-type": "text/plain" };
/** Long enough for many elections. */
const WATCH_MS = 5_000;

clusterTest(
  "two nodes continue after a third one has lost its data directory",
  {},
  (cluster) =>
    // Without readers, since those on the third node would not get everything.
    Load.during(cluster, { readers: 0 }, async (load) => {
      const third = cluster.node(3);
      await load.fault("SIGKILL of node 3", () => third.kill());
      await third.wipe();
      await load.fault("start of node 3 without its data", () => third.launch(), {
        afterMs: 3_000,
      });
      await third.kill();
    }),
);

clusterTest(
  "a node without its data directory is no majority with one that has missed writes",
  { groups: 4 },
  async (cluster) => {
    const [first, second, third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
    const paths = Array.from({ length: 16 }, (_, at) => `/v1/stream/wiped/s${at}`);
    for (const path of paths) {
      assert.equal(await status(first, path, "PUT", "all,"), 201);
    }
    // Nodes 1 and 3 have data that node 2 has never seen. Node 3 without its data must not vote for
    // node 2.
    await second.kill();
    for (const path of paths) {
      assert.equal(await until204(first, path, "first and third,"), 204);
    }
    await first.kill();
    await third.kill();
    await third.wipe();
    await Promise.all([second.launch(), third.launch()]);

    const deadline = performance.now() + WATCH_MS;
    let asked = 0;
    while (performance.now() < deadline) {
      for (const node of [second, third]) {
        const path = paths[asked++ % paths.length] ?? "";
        for (const method of ["POST", "GET"]) {
          const found = await status(node, path, method, "wrong,");
          const context = `${method} through node ${node.id}`;
          assert.ok(found === undefined || found === 503 || found === 424, `${context}: ${found}`);
        }
      }
      await pause(50);
    }
    // Appends in the log of node 2 can still be committed after the others.
    await third.kill();
    await first.start();
    await second.ready();
    for (const node of [first, second]) {
      for (const path of paths) {
        const text = await contentOf(node, path);
        assert.match(text, /^all,first and third,(wrong,)*$/, `${path} through node ${node.id}`);
      }
    }
    console.log(`  ${asked * 2} requests to a false majority, none was answered`);
  },
);

/** Returns the status of a request, or undefined without a response. */
async function status(
  node: ClusterNode,
  path: string,
  method: string,
  body: string,
): Promise<number | undefined> {
  try {
    const response = await fetch(node.url + path, {
      method,
      headers: TYPE,
      ...(method === "GET" ? {} : { body }),
      signal: AbortSignal.timeout(300),
    });
    await response.body?.cancel();
    return response.status;
  } catch {
    return undefined;
  }
}

/** Appends exactly once, with as many attempts as necessary. */
async function until204(node: ClusterNode, path: string, body: string): Promise<number> {
  const headers = { ...TYPE, "producer-id": "once", "producer-epoch": "0", "producer-seq": "0" };
  const attempt = async () => {
    const response = await fetch(node.url + path, { method: "POST", headers, body });
    await response.body?.cancel();
    return response.status !== 503 && response.status;
  };
  const status = await eventually(attempt, `an append to ${path} gets no 503`, 20_000, 50);
  return status === 200 ? 204 : status;
}
