/** Signals arrive on all nodes, through each of them, and while one fails. */

import assert from "node:assert/strict";
import { assertStatus } from "../http/expect.ts";
import type { EventReader } from "../http/sse.ts";
import type { Cluster } from "./cluster.ts";
import { sharedClusterTest } from "./cluster_case.ts";
import { openEvents, send } from "./send.ts";
import { simClusterTest } from "./simulation.ts";

const HEADERS = { "content-type": "text/plain" };
/** With so many connections, each shard of a node has some. */
const READERS = 6;

const OPTIONS = { cores: 2, memory: true };

sharedClusterTest(
  "signals reach all shards of all nodes in order",
  OPTIONS,
  (cluster) => broadcast(cluster, false),
);

simClusterTest(
  "signals reach the nodes that are left when one is killed",
  OPTIONS,
  (cluster) => broadcast(cluster, true),
);

async function broadcast(cluster: Cluster, killsLast: boolean): Promise<void> {
  const at = (id: number) => cluster.node(id).url;
  const made = await send(`${at(1)}/v1/stream/room/a`, "PUT", { headers: HEADERS });
  assertStatus(made, 201);
  const path = "/room/a/signals/typing";
  const readers: EventReader[] = [], onLast: EventReader[] = [];
  for (const id of [1, 2, 3]) {
    for (let count = 0; count < READERS; count++) {
      const reader = await openEvents(at(id) + path);
      assert.equal(reader.response.status, 200);
      (id === 3 ? onLast : readers).push(reader);
    }
  }
  const signal = async (id: number, body: string) =>
    assertStatus(await send(at(id) + path, "POST", { headers: HEADERS, body }), 204);
  for (const id of [1, 2, 3]) {
    await signal(id, `from ${id}`);
    for (const reader of [...readers, ...onLast]) assert.equal(await reader.data(), `from ${id}`);
  }
  if (killsLast) await cluster.node(3).kill();
  for (let n = 0; n < 20; n++) {
    await signal(1 + n % 2, `${n}`);
    for (const reader of readers) assert.equal(await reader.data(), `${n}`);
  }
  const isGone = await send(`${at(2)}/v1/stream/room/a`, "DELETE");
  assertStatus(isGone, 204);
  for (const reader of readers) {
    const events = await reader.rest();
    assert.deepEqual(events.map(({ event }) => event), ["control"]);
    await reader[Symbol.asyncDispose]();
  }
  for (const reader of onLast) await reader[Symbol.asyncDispose]();
}
