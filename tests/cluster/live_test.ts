/** Live readers on every node get data that was written through other nodes. */

import assert from "node:assert/strict";
import { assertStatus, pause } from "../http/expect.ts";
import type { ClusterOptions } from "./cluster.ts";
import { sharedClusterTest } from "./cluster_case.ts";
import { setVoters } from "./operator.ts";
import { append, openEvents, send } from "./send.ts";
import { simClusterTest } from "./simulation.ts";
import { isLong } from "../long.ts";

const TEXT = { "content-type": "text/plain" };
const STREAMS = isLong ? 12 : 4;
const ROUNDS = 10;
/** How late messages arrive at a slow node. */
const SLOW_MS = 100;

/** Groups of the cluster whose last node has no replicas. */
const GROUPS = 4;

const CLUSTERS: readonly [string, ClusterOptions][] = [
  ["1 core", { memory: true }],
  ["a node without replicas", { cores: 2, nodes: 4, groups: GROUPS }],
  ["2 cores", { cores: 2, memory: true }],
];

for (const [name, options] of CLUSTERS) {
  (options.cores === 2 && !options.nodes ? sharedClusterTest : simClusterTest)(
    `SSE and long-poll readers on each node get data of the others (${name})`,
    options,
    async (cluster) => {
      if (options.nodes === 4) await setVoters(cluster, GROUPS, [1, 2, 3]);
      const urls = cluster.nodes.map(({ url }) => url);
      const at = (index: number) => urls[index % urls.length] ?? "";
      await Promise.all(Array.from({ length: STREAMS }, async (_, stream) => {
        const path = `/v1/stream/readers/s${stream}`;
        assertStatus(await send(at(stream) + path, "PUT", { headers: TEXT, body: "begin" }), 201);
        const readers = await Promise.all(
          urls.map((url) => openEvents(`${url}${path}?offset=-1&live=sse`)),
        );
        for (const reader of readers) {
          assert.equal(reader.response.status, 200);
          assert.equal(await reader.data(), "begin");
          await reader.control();
        }
        let tail = "begin".length;
        for (let round = 0; round < ROUNDS; round++) {
          const polls = urls.map(async (url) => {
            for (;;) {
              const target = `${url}${path}?offset=${tail}&live=long-poll&timeout_ms=30000`;
              const answer = await send(target, "GET");
              // If a node briefly has no contact with the leader, clients have to try again.
              if (answer.status !== 503) return answer;
              await pause(100);
            }
          });
          // Report the first error.
          for (const poll of polls) poll.catch(() => {});
          const message = `round ${round} of ${stream};`;
          await append(at(stream + round) + path, { headers: TEXT, body: message });
          for (const poll of await Promise.all(polls)) {
            assertStatus(poll, 200);
            assert.equal(poll.text, message);
          }
          for (const [node, reader] of readers.entries()) {
            // If a node briefly has no contact with the leader, it ends live reads, and clients
            // reconnect.
            const event = await reader.next();
            if (event === undefined) {
              await reader[Symbol.asyncDispose]();
              const again = await openEvents(`${urls[node]}${path}?offset=${tail}&live=sse`);
              readers[node] = again;
              assert.equal(await again.data(), message);
            } else {
              assert.equal(event.data, message);
            }
            await readers[node]?.control();
          }
          tail += message.length;
        }
        const closed = await send(at(stream + 1) + path, "POST", {
          headers: { "stream-closed": "true" },
        });
        assertStatus(closed, 204);
        for (const reader of readers) {
          assert.equal((await reader.control()).streamClosed, true);
          assert.deepEqual(await reader.rest(), []);
          await reader[Symbol.asyncDispose]();
        }
      }));
    },
  );
}

simClusterTest(
  "a deletion through one node ends live reads on the others",
  { memory: true },
  async (cluster) => {
    const [first = "", second = "", third = ""] = cluster.nodes.map(({ url }) => url);
    for (let stream = 0; stream < STREAMS; stream++) {
      const path = `/v1/stream/ended/s${stream}`;
      assertStatus(await send(first + path, "PUT", { headers: TEXT, body: "x" }), 201);
      await using reader = await openEvents(`${second}${path}?offset=-1&live=sse`);
      assert.equal(await reader.data(), "x");
      const poll = send(`${third}${path}?offset=1&live=long-poll&timeout_ms=30000`, "GET");
      poll.catch(() => {});
      assertStatus(await send(first + path, "DELETE"), 204);
      for (const event of await reader.rest()) {
        assert.doesNotMatch(event.data, /streamClosed/, "a stream that was deleted is not closed");
      }
      const { status } = await poll;
      assert.ok(status === 404 || status === 410, `long-poll: ${status}`);
    }
  },
);

simClusterTest(
  "a node that is behind doesn't take new offsets for lost ones",
  { memory: true, links: true },
  async (cluster) => {
    const [first = "", , slow = ""] = cluster.nodes.map(({ url }) => url);
    for (const other of [1, 2]) cluster.delay(3, other, SLOW_MS);
    await Promise.all(Array.from({ length: STREAMS }, async (_, stream) => {
      const path = `/v1/stream/behind/s${stream}`;
      const created = await send(first + path, "PUT", { headers: TEXT });
      assertStatus(created, 201);
      const incarnation = created.headers.get("stream-incarnation");
      for (let tail = 1; tail <= 3; tail++) {
        await append(first + path, { headers: TEXT, body: "x" });
        const query = `?offset=${tail}&incarnation=${incarnation}`;
        const [read, head, poll] = await Promise.all([
          send(slow + path + query, "GET"),
          send(slow + path + query, "HEAD"),
          send(`${slow}${path}${query}&live=long-poll&timeout_ms=1`, "GET"),
        ]);
        assertStatus(read, 200);
        assertStatus(poll, 204);
        assert.equal(head.headers.get("stream-truncated-offset"), null);
        const from = `${tail}~${incarnation}`;
        const live = `/__ursula/live?live=long-poll&stream=behind/s${stream}&from=${from}`;
        const { text } = await send(`${slow}${live}&timeout_ms=1`, "GET");
        assert.doesNotMatch(text, /offset_beyond_tail/);
      }
    }));
  },
);
