/** A follower that was down longer than the logs go back gets RaftSnapshots. */

import assert from "node:assert/strict";
import { clusterTest } from "../cluster/cluster_case.ts";
import type { ClusterNode } from "../cluster/cluster_node.ts";
import { Load } from "../cluster/load.ts";
import { eventually } from "../eventually.ts";
import { contentOf } from "../writers/read_back.ts";

const BODY_BYTES = 1 << 20;
const BODIES = 112;
const GROUPS = 2;

clusterTest(
  "a follower that has missed more than the log contains catches up, and can be part of the majority",
  // A log is shortened at 16 MiB. With 112 MiB in two groups, this happens to both several times.
  { groups: GROUPS },
  (cluster) =>
    Load.during(cluster, { streams: 12, readers: 6, paceMs: 30 }, async (load) => {
      const third = cluster.node(3);
      await third.kill();
      const before = performance.now();
      const paths = await bulk(cluster.node(1));
      console.log(`  ${BODIES} MiB written in ${Math.round(performance.now() - before)} ms`);
      const started = performance.now();
      await load.fault("start of node 3, far behind", () => third.start(), { gapMsMax: 10_000 });
      console.log(`  caught up ${Math.round(performance.now() - started)} ms after its start`);
      // The majority now needs node 3.
      await load.fault("SIGKILL of node 2", () => cluster.node(2).kill());
      for (const [at, path] of paths.entries()) {
        const text = await contentOf(third, path);
        assert.ok(text === content(at), `${path} through node 3: ${text.length} bytes`);
      }
      await load.fault("start of node 2", () => cluster.node(2).start());
    }),
);

/** Writes all data to streams in all groups. Returns their paths. */
async function bulk(node: ClusterNode): Promise<string[]> {
  const paths = Array.from({ length: 8 }, (_, at) => `/v1/stream/bulk/s${at}`);
  await Promise.all(paths.map(async (path, at) => {
    await sent(node, path, "PUT", undefined);
    for (let n = 0; n < BODIES / paths.length; n++) await sent(node, path, "POST", body(at));
  }));
  return paths;
}

async function sent(
  node: ClusterNode,
  path: string,
  method: string,
  body: string | undefined,
): Promise<void> {
  const attempt = async () => {
    const response = await fetch(node.url + path, {
      method,
      headers: { "content-type": "text/plain" },
      body,
    });
    const text = await response.text();
    if (response.status === 201 || response.status === 204) return true;
    // There was no space, and nothing was applied. Repeat the same request.
    const overloaded = response.status === 503 && text.includes('"overloaded"');
    assert.ok(overloaded, `${method} ${path}: ${response.status} ${text}`);
    return false;
  };
  await eventually(attempt, `there is room for ${method} ${path}`, 30_000, 50);
}

function body(at: number): string {
  return String.fromCharCode(97 + at).repeat(BODY_BYTES);
}

function content(at: number): string {
  return body(at).repeat(BODIES / 8);
}
