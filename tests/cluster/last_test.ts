/** Reads of the newest messages through different nodes. */

import assert from "node:assert/strict";
import { assertStatus } from "../http/expect.ts";
import { append, send } from "./send.ts";
import { simClusterTest } from "./simulation.ts";
import { isLong } from "../long.ts";

const JSON_TYPE = { "content-type": "application/json" };
const STREAMS = isLong ? 6 : 2;
const APPENDS = 60;
/** Returns the messages of the n-th append. */
const batchOf = (n: number) => Array.from({ length: 1 + n % 5 }, (_, i) => `${n}.${i + 1}`);
/** Flushes most of each stream to objects. */
const FLUSH = ["--cold-flush-min-hot-bytes", "256B", "--cold-flush-interval-ms", "50"];

simClusterTest(
  "earlier pages from different nodes have each message once, even while a node is down",
  { groups: 4, args: FLUSH },
  async (cluster) => {
    const [first, second, third] = cluster.nodes;
    assert.ok(first !== undefined && second !== undefined && third !== undefined);
    const written = Array.from({ length: APPENDS }, (_, n) => batchOf(n)).flat().map(Number);
    const paths = Array.from({ length: STREAMS }, (_, i) => `/v1/stream/last/s${i}`);
    await Promise.all(paths.map(async (path, i) => {
      assertStatus(await send(first.url + path, "PUT", { headers: JSON_TYPE }), 201);
      for (let n = 0; n < APPENDS; n++) {
        const { url } = cluster.nodes[(i + n) % 3] ?? first;
        const body = `[${batchOf(n)}]`;
        await append(url + path, { headers: JSON_TYPE, body });
        // Another node must have the append too.
        const { url: other } = cluster.nodes[(i + n + 1) % 3] ?? first;
        const newest = await send(`${other}${path}?last=1`, "GET");
        assert.equal(newest.text, `[${batchOf(n).at(-1)}]`);
      }
    }));
    const readBack = async (path: string, nodes: readonly { readonly url: string }[]) => {
      const read: number[] = [];
      let until = "now";
      for (let page = 0; read.length < written.length; page++) {
        const { url } = nodes[page % nodes.length] ?? first;
        const answer = await send(`${url}${path}?last=7&until=${until}`, "GET");
        assertStatus(answer, 200);
        const messages: number[] = JSON.parse(answer.text);
        assert.ok(messages.length > 0, "there are more");
        read.unshift(...messages);
        until = answer.headers.get("stream-first-offset") ?? "";
      }
      assert.deepEqual(read, written);
      assert.equal(Number(until), 0);
    };
    await Promise.all(paths.map((path) => readBack(path, cluster.nodes)));
    await second.kill();
    await Promise.all(paths.map((path) => readBack(path, [third, first])));
    await second.start();
    await cluster.ready();
    await Promise.all(paths.map((path) => readBack(path, [second])));
  },
);
