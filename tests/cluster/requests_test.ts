/** Any node accepts any request, and its effect is immediately visible on the others. */

import assert from "node:assert/strict";
import { type Answer, offset, type RequestParts } from "../http/client.ts";
import { assertError, assertStatus, eventually, pause } from "../http/expect.ts";
import type { Cluster } from "./cluster.ts";
import { append, send } from "./send.ts";
import { simClusterTest, withoutRepeats } from "./simulation.ts";
import { isSimulated } from "./hosts.ts";
import { isLong } from "../long.ts";

const TEXT = { "content-type": "text/plain" };

let cluster: Cluster;
let asked = 0;
let made = 0;

/** Returns the URL of a path on the next node in turn. */
function nextUrl(path: string): string {
  return cluster.node(asked++ % cluster.nodes.length + 1).url + path;
}

/** Sends a request to the next node in turn. */
function next(method: string, path: string, parts: RequestParts = {}): Promise<Answer> {
  return send(nextUrl(path), method, parts);
}

/** Sends the same request to every node. */
function everywhere(method: string, path: string, parts: RequestParts = {}): Promise<Answer[]> {
  return Promise.all(cluster.nodes.map(({ url }) => send(url + path, method, parts)));
}

/** Adds a test with a cluster that has no faults. */
function test(name: string, body: () => Promise<void>): void {
  simClusterTest(name, { memory: true }, (given) => {
    cluster = given;
    return withoutRepeats(body);
  });
}

function fresh(): string {
  return `/v1/stream/requests/s${++made}`;
}

test("data that was written through one node can be read from every other one immediately", async () => {
  await Promise.all(Array.from({ length: isLong ? 20 : 6 }, async (_, stream) => {
    const path = `/v1/stream/own-writes/s${stream}`;
    assertStatus(await next("PUT", path, { headers: TEXT }), 201);
    let content = "";
    for (let n = 0; n < 20; n++) {
      content += `${n},`;
      const written = await append(nextUrl(path), { headers: TEXT, body: `${n},` });
      assert.equal(written.headers.get("stream-next-offset"), offset(content.length));
      for (const answer of await everywhere("GET", `${path}?offset=-1`)) {
        assert.equal(answer.text, content);
      }
      for (const answer of await everywhere("HEAD", path)) {
        assert.equal(answer.headers.get("stream-next-offset"), offset(content.length));
      }
    }
  }));
});

test("every node knows up to where another stream is answered", async () => {
  const path = fresh();
  assertStatus(await next("PUT", path, { headers: TEXT }), 201);
  let position = "-1";
  for (let at = 1; at <= 6; at++) {
    const to = `${offset(at)}~a.1`;
    const headers = { ...TEXT, "stream-input": `chats/1 ${position} ${to}` };
    assertStatus(await next("POST", path, { headers, body: `${at}` }), 204);
    assertStatus(await next("POST", path, { headers, body: `${at}` }), 204);
    const late = { ...TEXT, "stream-input": `chats/1 ${position} ${offset(9)}~a.1` };
    const refused = await next("POST", path, { headers: late, body: "late" });
    assertError(refused, "input_mismatch");
    assert.equal(refused.headers.get("stream-input"), to);
    for (const answer of await everywhere("HEAD", `${path}?input=chats/1`)) {
      assert.equal(answer.headers.get("stream-input"), to);
    }
    position = to;
  }
  assert.equal((await next("GET", path)).text, "123456");
});

test("there are no redirects, and Location is the URL of the same node", async () => {
  for (const node of cluster.nodes) {
    for (let n = 0; n < 10; n++) {
      const path = fresh();
      const made = await send(node.url + path, "PUT", { headers: TEXT });
      assertStatus(made, 201);
      assert.equal(made.headers.get("location"), node.url + path);
      assertStatus(await send(node.url + path, "GET"), 200);
    }
  }
});

test("a stream is created once, even by several nodes at the same time", async () => {
  for (let round = 0; round < 20; round++) {
    const path = fresh();
    const answers = await everywhere("PUT", path, { headers: TEXT });
    assert.deepEqual(answers.map(({ status }) => status).sort(), [200, 200, 201]);
    const lives = new Set(answers.map(({ headers }) => headers.get("stream-incarnation")));
    assert.equal(lives.size, 1);
  }
});

test("deleting and creating a stream again is visible on every node", async () => {
  for (let round = 0; round < 20; round++) {
    const path = fresh();
    assertStatus(await next("PUT", path, { headers: TEXT, body: "old" }), 201);
    assertStatus(await next("DELETE", path), 204);
    for (const answer of await everywhere("GET", path)) assertError(answer, "stream_not_found");
    assertStatus(await next("PUT", path, { headers: TEXT, body: "new" }), 201);
    for (const answer of await everywhere("GET", path)) assert.equal(answer.text, "new");
  }
});

test("only one append with the same If-Match is successful on all nodes", async () => {
  const path = fresh();
  assertStatus(await next("PUT", path, { headers: TEXT, body: "abc" }), 201);
  for (let round = 0; round < 20; round++) {
    const tail = (await next("HEAD", path)).headers.get("stream-next-offset") ?? "";
    const headers = { ...TEXT, "if-match": tail };
    const answers = await everywhere("POST", path, { headers, body: "x" });
    assert.deepEqual(answers.map(({ status }) => status).sort(), [204, 412, 412]);
    for (const answer of answers) {
      if (answer.status === 412) assertError(answer, "offset_mismatch");
      assert.equal(answer.headers.get("stream-next-offset"), offset(4 + round));
    }
  }
});

test("every node detects duplicates of a producer", async () => {
  const path = fresh();
  assertStatus(await next("PUT", path, { headers: TEXT }), 201);
  for (let seq = 0; seq < 20; seq++) {
    const headers = {
      ...TEXT,
      "producer-id": "p",
      "producer-epoch": "0",
      "producer-seq": String(seq),
    };
    const answers = await everywhere("POST", path, { headers, body: "x" });
    assert.deepEqual(answers.map(({ status }) => status).sort(), [200, 204, 204]);
  }
  assert.equal((await next("GET", path)).text, "x".repeat(20));
});

test("a bucket that was created through one node works on every other one immediately", async () => {
  for (let round = 0; round < 10; round++) {
    const bucket = `/requests-bucket-${round}`;
    assertError(await next("PUT", `${bucket}/early`, { headers: TEXT }), "bucket_not_found");
    assertStatus(await next("PUT", bucket), 201);
    assertStatus(await next("PUT", bucket), 200);
    const made = await Promise.all(
      Array.from({ length: 9 }, (_, n) => next("PUT", `${bucket}/s${n}`, { headers: TEXT })),
    );
    for (const answer of made) assertStatus(answer, 201);
    for (const answer of await everywhere("GET", bucket)) {
      assert.equal(JSON.parse(answer.text).streams, 9);
    }
    assertError(await next("DELETE", bucket), "bucket_not_empty");
    for (let n = 0; n < 9; n++) assertStatus(await next("DELETE", `${bucket}/s${n}`), 204);
    assertStatus(await next("DELETE", bucket), 204);
    for (const answer of await everywhere("GET", bucket)) assertError(answer, "bucket_not_found");
  }
});

test("every node lists the same streams, and can continue the pages of others", async () => {
  const ids = Array.from({ length: 150 }, (_, n) => `s${String(n).padStart(3, "0")}`);
  const made = await Promise.all(
    ids.map((id) => next("PUT", `/v1/stream/listed/${id}`, { headers: TEXT, body: id })),
  );
  for (const answer of made) assertStatus(answer, 201);
  for (const answer of await everywhere("GET", "/listed/streams")) {
    const { streams } = JSON.parse(answer.text) as { streams: { stream_id: string }[] };
    assert.deepEqual(streams.map(({ stream_id }) => stream_id), ids);
  }
  const found: string[] = [];
  for (let after = ""; found.length < ids.length;) {
    const page = await next("GET", `/listed/streams?limit=40&after=${after}`);
    assertStatus(page, 200);
    const { streams } = JSON.parse(page.text) as { streams: { stream_id: string }[] };
    found.push(...streams.map(({ stream_id }) => stream_id));
    after = found.at(-1) ?? "";
    assert.ok(streams.length > 0, `a page behind ${after} is empty`);
  }
  assert.deepEqual(found, ids);
});

test("forks in other groups work through different nodes", async () => {
  const source = fresh();
  assertStatus(await next("PUT", source, { headers: TEXT, body: "source:" }), 201);
  const forks = Array.from({ length: 40 }, fresh);
  const headers = { "stream-forked-from": source };
  for (const fork of await Promise.all(forks.map((path) => next("PUT", path, { headers })))) {
    assertStatus(fork, 201);
    assert.equal(fork.headers.get("stream-next-offset"), offset(7));
  }
  assertStatus(await next("POST", source, { headers: TEXT, body: "later" }), 204);
  for (const [n, path] of forks.entries()) {
    await append(nextUrl(path), { headers: TEXT, body: `fork ${n}` });
    for (const answer of await everywhere("GET", path)) {
      assert.equal(answer.text, `source:fork ${n}`);
    }
  }
  assertStatus(await next("DELETE", source), 204);
  for (const answer of await everywhere("GET", source)) assertError(answer, "stream_gone");
  for (const path of forks) {
    assertStatus(await next("DELETE", path), 204);
    for (const answer of await everywhere("GET", path)) assertError(answer, "stream_not_found");
  }
  await eventually(
    async () => (await next("HEAD", source)).status === 404,
    "the source goes with its last fork",
  );
});

test("a fork is created once, even by several nodes at the same time", async () => {
  const source = fresh();
  assertStatus(await next("PUT", source, { headers: TEXT, body: "abc" }), 201);
  for (let round = 0; round < 20; round++) {
    const path = fresh();
    const answers = await everywhere("PUT", path, { headers: { "stream-forked-from": source } });
    const statuses = answers.map(({ status }) => status);
    assert.equal(statuses.filter((status) => status === 201).length, 1, String(statuses));
    for (const status of statuses) assert.ok([200, 201, 409].includes(status), String(statuses));
    for (const answer of await everywhere("GET", path)) assert.equal(answer.text, "abc");
  }
});

test("reads through any node extend a TTL, and expiry is visible on all", async () => {
  const kept = Array.from({ length: 9 }, fresh);
  const left = Array.from({ length: 9 }, fresh);
  // For processes, it is longer than a stall of a busy machine with an election after it.
  const seconds = isSimulated() ? 2 : 6;
  const headers = { ...TEXT, "stream-ttl": `${seconds}` };
  for (const path of [...left, ...kept]) {
    assertStatus(await next("PUT", path, { headers, body: "x" }), 201);
  }
  const until = performance.now() + 1_000 * (seconds + 2);
  while (performance.now() < until) {
    for (const [n, path] of kept.entries()) {
      const { url } = cluster.node(n % cluster.nodes.length + 1);
      assertStatus(await send(url + path, "GET"), 200, "a stream that is read");
    }
    await pause(300);
  }
  for (const path of left) {
    await eventually(async () => (await next("HEAD", path)).status === 404, "nobody has read it");
    for (const answer of await everywhere("HEAD", path)) assertStatus(answer, 404);
  }
  for (const path of kept) {
    await eventually(
      async () => (await next("HEAD", path)).status === 404,
      "expired once nobody read it",
    );
  }
});

test("every node returns the exact JSON that was sent to another one", async () => {
  const path = fresh();
  const headers = { "content-type": "application/json" };
  assertStatus(await next("PUT", path, { headers }), 201);
  assertStatus(await next("POST", path, { headers, body: "[12345678901234567890, 1.0]" }), 204);
  assertStatus(await next("POST", path, { headers, body: `{"b":1, "a":"ü"}` }), 204);
  assertError(await next("POST", path, { headers, body: "{" }), "invalid_json");
  for (const answer of await everywhere("GET", path)) {
    assert.equal(answer.text, `[12345678901234567890,1.0,{"b":1,"a":"ü"}]`);
  }
});

test("errors are the same on every node", async () => {
  const path = fresh();
  for (const answer of await everywhere("GET", path)) assertError(answer, "stream_not_found");
  for (const answer of await everywhere("POST", path, { headers: TEXT, body: "x" })) {
    assertError(answer, "stream_not_found");
  }
  assertStatus(await next("PUT", path, { headers: { ...TEXT, "stream-closed": "true" } }), 201);
  for (const answer of await everywhere("POST", path, { headers: TEXT, body: "x" })) {
    assertError(answer, "stream_closed");
    assert.equal(answer.headers.get("stream-closed"), "true");
  }
});
