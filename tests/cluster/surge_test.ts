/** Everybody loads their chat at once, from nodes with little memory. */

import assert from "node:assert/strict";
import { s3Flags } from "../cold/s3_servers.ts";
import { assertStatus, eventually } from "../http/expect.ts";
import { startBucket } from "./buckets.ts";
import type { Cluster } from "./cluster.ts";
import { withCluster } from "./cluster_case.ts";
import type { ClusterNode } from "./cluster_node.ts";
import { isSimulated } from "./hosts.ts";
import { settled } from "./joining.ts";
import { append, send } from "./send.ts";
import { simTest } from "./simulation.ts";

const CHATS = 12;
const MESSAGES = 8;
const MESSAGE_BYTES = 40_000;
/** The simulator can't compress responses. */
const HEADERS = { "accept-encoding": "identity" };
const QUERIES = ["offset=-1", `last=${MESSAGES}`, "since=1h"];
const FLUSH = ["--cold-flush-min-hot-bytes", "1", "--cold-flush-interval-ms", "100"];

function messagesOf(chat: number): string[] {
  return Array.from({ length: MESSAGES }, (_, at) => `${chat}.${at}`.padEnd(MESSAGE_BYTES, "."));
}

/** Loads each chat in several ways through each node, and expects all of it in one response. */
async function loadAll(nodes: readonly ClusterNode[]): Promise<void> {
  const load = async (node: ClusterNode, chat: number, query: string): Promise<void> => {
    const url = `${node.url}/v1/stream/chats/${chat}?${query}`;
    const answer = await send(url, "GET", { headers: HEADERS });
    assertStatus(answer, 200);
    assert.equal(answer.headers.get("stream-up-to-date"), "true", url);
    assert.ok(answer.text === JSON.stringify(messagesOf(chat)), url);
  };
  const chats = Array.from({ length: CHATS }, (_, chat) => chat);
  await Promise.all(
    nodes.flatMap((node) => chats.flatMap((chat) => QUERIES.map((one) => load(node, chat, one)))),
  );
}

async function surge(cluster: Cluster, isCold: boolean): Promise<void> {
  const without = cluster.node(1 + (await settled(cluster)).indexOf(0));
  const [victim, ...others] = cluster.nodes.filter((node) => node !== without);
  assert.ok(victim !== undefined);
  const headers = { "content-type": "application/json" };
  for (let chat = 0; chat < CHATS; chat++) {
    const url = `${without.url}/v1/stream/chats/${chat}`;
    assertStatus(await send(url, "PUT", { headers }), 201);
    await append(url, { headers, body: JSON.stringify(messagesOf(chat)) });
  }
  if (isCold) {
    await eventually(async () => {
      const { cold } = JSON.parse((await send(`${victim.url}/__ursula/metrics`, "GET")).text);
      return cold.stored_bytes > 0 && cold.backlog_bytes === 0;
    }, "the chats are in the store");
  }
  await loadAll(cluster.nodes);
  await victim.kill();
  await loadAll([without, ...others]);
  await victim.start();
}

for (const place of ["memory", "S3"]) {
  simTest(
    `a crowd gets whole chats from ${place} through each node, also in a failover`,
    async () => {
      const s3 = await startBucket();
      const isCold = place === "S3";
      const { args: store, env } = isCold ? s3Flags(s3) : { args: [], env: {} };
      const cold = isCold ? [...store, ...FLUSH] : [];
      const memory = isSimulated() ? "32MiB" : "256MiB";
      const args = ["--replicas", "3", "--max-memory", memory, ...cold];
      try {
        await withCluster({ nodes: 4, groups: 1, args, env }, (all) => surge(all, isCold));
      } finally {
        await s3.stop();
      }
    },
  );
}
