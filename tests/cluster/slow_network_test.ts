/** Large messages on a slow network between the nodes. */

import assert from "node:assert/strict";
import { send } from "../http/client.ts";
import { assertStatus, pause } from "../http/expect.ts";
import type { Cluster } from "./cluster.ts";
import { caughtUp } from "./replicas.ts";
import { send as sendPatiently } from "./send.ts";
import { simClusterTest } from "./simulation.ts";

const MIB = 1 << 20;
const TYPE = { "content-type": "application/octet-stream" };
const BODY = new Uint8Array(4 * MIB).map((_, at) => at % 251);
/** The large message takes at least 2 s, and a small one should take milliseconds. */
const BYTES_PER_SECOND = 4 * MIB;
const SMALL_MIN = 5;

simClusterTest(
  "a large message on a slow network is stored, and holds up no others, also in the same group",
  { groups: 2, links: true },
  async (cluster) => {
    const names = ["a", "b", "c", "d"];
    for (const name of [...names, "large"]) {
      assertStatus(
        await sendPatiently(`${cluster.node(1).url}/v1/stream/slow/${name}`, "PUT", {
          headers: TYPE,
        }),
        201,
      );
    }
    cluster.limit(BYTES_PER_SECOND);
    for (const { id } of cluster.nodes) {
      const producer = { "producer-id": "p", "producer-epoch": "0", "producer-seq": `${id - 1}` };
      let isOver = false;
      const large = send(`${cluster.node(id).url}/v1/stream/slow/large`, "POST", {
        headers: { ...TYPE, ...producer },
        body: BODY,
      }).finally(() => isOver = true);
      const counts = await Promise.all(names.map(async (name, at) => {
        const { url } = cluster.node(1 + at % cluster.nodes.length);
        for (let count = 0;; count++) {
          if (isOver) return count;
          assertStatus(
            await send(`${url}/v1/stream/slow/${name}`, "POST", { headers: TYPE, body: "x" }),
            204,
          );
          await pause(20);
        }
      }));
      assertStatus(await large, 200, `through node ${id}`);
      assert.ok(Math.min(...counts) >= SMALL_MIN, `small ones meanwhile: ${counts}`);
    }
    await repeated(cluster);
    cluster.limit(Infinity);
    for (const { url } of cluster.nodes) {
      const path = `${url}/v1/stream/slow/large?max_bytes=all`;
      const { bytes } = await sendPatiently(path, "GET");
      assert.equal(bytes.length, 3 * BODY.length);
      for (const at of [0, 1, 2]) {
        assert.deepEqual(bytes.subarray(at * BODY.length, (at + 1) * BODY.length), BODY);
      }
    }
  },
);

/** A repeated append gets its answer without sending the message to other nodes. */
async function repeated(cluster: Cluster): Promise<void> {
  const sentBytes = () => cluster.wires.reduce((sum, { bytes }) => sum + bytes, 0);
  // A node that wasn't needed for the majority may still be getting the last message.
  await caughtUp(cluster.running);
  const before = sentBytes();
  for (const { url } of cluster.nodes) {
    const headers = { ...TYPE, "producer-id": "p", "producer-epoch": "0", "producer-seq": "2" };
    const path = `${url}/v1/stream/slow/large`;
    assertStatus(await sendPatiently(path, "POST", { headers, body: BODY }), 204);
  }
  assert.ok(sentBytes() - before < MIB, `${sentBytes() - before} bytes`);
}
