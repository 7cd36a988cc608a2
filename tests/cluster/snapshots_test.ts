/** StreamSnapshots that are published through one node and read from all. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { patterned } from "../cold/expectations.ts";
import { assertStatus } from "../http/expect.ts";
import { send } from "./send.ts";
import { simClusterTest } from "./simulation.ts";
import { isLong } from "../long.ts";

/** Larger than one message between nodes. */
const BYTES = (isLong ? 9 : 3) * 1024 * 1024 + 13;
const TEXT = { "content-type": "text/plain" };

simClusterTest(
  "a snapshot can be read from every node, even one that was killed and started again",
  { groups: 4 },
  async (cluster) => {
    const path = (id: number) => `/snapshots/s${id}`;
    const { url } = cluster.node(1);
    assertStatus(await send(`${url}/snapshots`, "PUT"), 201);
    for (const node of cluster.nodes) {
      assertStatus(await send(node.url + path(node.id), "PUT", { headers: TEXT, body: "a" }), 201);
      const body = patterned(BYTES, node.id) as Uint8Array<ArrayBuffer>;
      const at = `${path(node.id)}/snapshot/1`;
      assertStatus(await send(node.url + at, "PUT", { headers: TEXT, body }), 204);
    }
    const readAll = async () => {
      for (const writer of cluster.nodes) {
        const bytes = patterned(BYTES, writer.id);
        for (const reader of cluster.nodes) {
          const at = `${reader.url}${path(writer.id)}/snapshot`;
          const answer = await send(at, "GET", { redirect: "follow" });
          assertStatus(answer, 200);
          const isSame = Buffer.compare(answer.bytes, bytes) === 0;
          assert.ok(isSame, `${writer.id} through ${reader.id}`);
        }
      }
    };
    await readAll();
    await cluster.node(1).kill();
    await cluster.node(1).start();
    await cluster.ready();
    await readAll();
  },
);
