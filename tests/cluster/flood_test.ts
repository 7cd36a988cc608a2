/** Thousands of clients retry at once while the disks are slow. */

import assert from "node:assert/strict";
import { send } from "../http/client.ts";
import { assertStatus, pause } from "../http/expect.ts";
import type { Cluster } from "./cluster.ts";
import { withCluster } from "./cluster_case.ts";
import { send as sendPatiently } from "./send.ts";
import { SimHost } from "./sim_hosts.ts";
import { simulate } from "./simulation.ts";

const JSON_TYPE = { "content-type": "application/json" };
const CLIENTS = 3_000;
const SYNC_MS = 400;

const urlOf = (cluster: Cluster, node: number, name: string): string =>
  `${cluster.node(node).url}/v1/stream/flood/${name}`;

function setSyncMs({ nodes }: Cluster, ms: number): void {
  for (const { host } of nodes) {
    assert.ok(host instanceof SimHost);
    host.disk.syncMsMin = ms;
  }
}

/** Clients of node 1 that each append the next number as soon as they have a response. */
function startFlood(
  cluster: Cluster,
  count = CLIENTS,
): { statuses: number[]; stop(): Promise<unknown> } {
  const statuses: number[] = [];
  let isOver = false;
  const clients = Array.from({ length: count }, async () => {
    while (!isOver) {
      const number = statuses.push(0) - 1, parts = { headers: JSON_TYPE, body: `${number}` };
      const response = await send(urlOf(cluster, 1, "busy"), "POST", parts).catch(() => undefined);
      if (response === undefined) return;
      statuses[number] = response.status;
    }
  });
  return { statuses, stop: () => (isOver = true, Promise.all(clients)) };
}

/** Each acknowledged append must be stored once, and no rejected one. */
async function assertStored(cluster: Cluster, statuses: readonly number[]): Promise<void> {
  const { text } = await sendPatiently(urlOf(cluster, 2, "busy?max_bytes=all"), "GET");
  const messages: number[] = JSON.parse(text), stored = new Set(messages);
  assert.equal(stored.size, messages.length, "an append was repeated");
  assert.ok(stored.size > CLIENTS, `only ${stored.size} appends are stored`);
  statuses.forEach((status, number) => {
    if (status === 204 || status === 503) assert.equal(stored.has(number), status === 204);
    else assert.ok(status === 424 || status === 0, `status ${status}`);
  });
}

function floodTest(name: string, body: (cluster: Cluster) => Promise<void>): void {
  Deno.test(name, () =>
    simulate(() =>
      withCluster({ groups: 2 }, async (cluster) => {
        for (const stream of ["busy", "quiet"]) {
          const parts = { headers: JSON_TYPE };
          assertStatus(await sendPatiently(urlOf(cluster, 1, stream), "PUT", parts), 201);
        }
        setSyncMs(cluster, SYNC_MS);
        await body(cluster);
      })
    ));
}

floodTest("a flood gets few rejections, spares a quiet stream, and ends", async (cluster) => {
  // More clients than the queue can serve before their deadline.
  const flood = startFlood(cluster, 2 * CLIENTS), parts = { headers: JSON_TYPE, body: "0" };
  for (let n = 0; n < 8; n++) {
    assertStatus(await send(urlOf(cluster, 1, "quiet"), "POST", parts), 204);
  }
  await flood.stop();
  const [accepted = 0, rejected = 0] = [204, 503]
    .map((wanted) => flood.statuses.filter((status) => status === wanted).length);
  // Without backpressure, each client would be rejected a thousand times a second.
  assert.ok(rejected > 0 && rejected < 4 * accepted, `${rejected} rejected, ${accepted} accepted`);
  setSyncMs(cluster, 0);
  await pause(2_000);
  const burst = Array.from({ length: 600 }, () => send(urlOf(cluster, 1, "quiet"), "POST", parts));
  for (const response of await Promise.all(burst)) assertStatus(response, 204);
  await assertStored(cluster, flood.statuses);
});

floodTest("a node that stops in a flood stores no write that it rejects", async (cluster) => {
  const flood = startFlood(cluster);
  await pause(3_000);
  const stopped = cluster.node(1).stop();
  await pause(20);
  await Promise.all([flood.stop(), stopped]);
  setSyncMs(cluster, 0);
  await cluster.node(1).start();
  await assertStored(cluster, flood.statuses);
});
