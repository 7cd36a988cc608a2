/**
 * When things happen, on simulated time. The tests in `tests/http/` have to leave room for a busy
 * machine, and these don't.
 */

import assert from "node:assert/strict";
import type { FoldRequest } from "../folds/mod.ts";
import { type GivenPlane, givenPlane } from "../tests/fixtures/plane.ts";

const PATH = "/v1/stream/demo/a";
const TEXT = { "content-type": "text/plain" };
const JSON_TYPE = { "content-type": "application/json" };

function test(name: string, run: (node: GivenPlane) => Promise<void>): void {
  Deno.test(name, async () => {
    const node = await givenPlane();
    await run(node);
    await node.close();
    assert.deepEqual(node.errors, []);
  });
}

/** Sends a request that must have its response without any time passing. */
function askAtOnce(node: GivenPlane, method: string, path: string, init?: RequestInit) {
  return node.clock.until(node.begin(method, path, init), 0);
}

/** Opens an SSE read, and collects what it sends. */
async function follow(node: GivenPlane, offset: string) {
  const { body } = await askAtOnce(node, "GET", `${PATH}?offset=${offset}&live=sse`);
  const read = { text: "", isOver: false };
  void (async () => {
    for await (const piece of body ?? []) read.text += new TextDecoder().decode(piece);
    read.isOver = true;
  })();
  await node.clock.run(0);
  return read;
}

test("SSE at the tail sends a control event at once", async (node) => {
  await node.ask("PUT", PATH, "abc");
  for (const offset of ["now", "3"]) {
    assert.match((await follow(node, offset)).text, /event: ?control\ndata:.*"upToDate":true/);
  }
});

for (const hasFork of [false, true]) {
  test(`SSE ends at once if its stream is ${hasFork ? "soft-deleted" : "deleted"}`, async (node) => {
    await node.ask("PUT", PATH, "abc");
    if (hasFork) await node.ask("PUT", `${PATH}-fork`, undefined, { "stream-forked-from": PATH });
    const read = await follow(node, "-1");
    assert.equal(read.isOver, false);
    assert.equal((await node.ask("DELETE", PATH)).status, 204);
    await node.clock.run(0);
    assert.equal(read.isOver, true);
    assert.doesNotMatch(read.text, /streamClosed/);
  });
}

test("a stream expires right after its TTL, and HEAD doesn't extend it", async (node) => {
  await node.ask("PUT", PATH, "x", { ...TEXT, "stream-ttl": "10" });
  await node.clock.run(9_900);
  assert.equal((await node.ask("HEAD", PATH)).status, 200);
  await node.clock.run(1_200);
  assert.equal((await node.ask("HEAD", PATH)).status, 404);
});

test("nothing extends Stream-Expires-At", async (node) => {
  const expires = new Date(node.clock.wallMs() + 5_000).toISOString();
  await node.ask("PUT", PATH, "x", { ...TEXT, "stream-expires-at": expires });
  for (let ms = 0; ms < 4_900; ms += 700) {
    await node.clock.run(700);
    assert.equal((await node.ask("GET", PATH)).status, 200);
    assert.equal((await node.ask("POST", PATH, "y")).status, 204);
  }
  await node.clock.run(200);
  assert.equal((await node.ask("GET", PATH)).status, 404);
});

test("live reads end within a second after their stream has expired", async (node) => {
  const expires = new Date(node.clock.wallMs() + 5_000).toISOString();
  await node.ask("PUT", PATH, "x", { ...TEXT, "stream-expires-at": expires });
  const read = await follow(node, "-1");
  let status: number | undefined;
  void node.begin("GET", `${PATH}?offset=1&live=long-poll`).then((poll) => status = poll.status);
  await node.clock.run(4_900);
  assert.deepEqual([read.isOver, status], [false, undefined]);
  await node.clock.run(1_100);
  assert.deepEqual([read.isOver, status], [true, 404]);
  assert.doesNotMatch(read.text, /streamClosed/);
});

test("Stream-Max-Age deletes each message when it is too old, and no newer one", async (node) => {
  const textAfter = async (ms: number) => {
    await node.clock.run(ms);
    return await (await node.ask("GET", PATH)).text();
  };
  await node.ask("PUT", PATH, "aaaa", { ...TEXT, "stream-max-age": "10" });
  assert.equal(await textAfter(5_000), "aaaa");
  await node.ask("POST", PATH, "bbbb");
  assert.equal(await textAfter(4_900), "aaaabbbb");
  assert.equal(await textAfter(2_100), "bbbb");
  assert.equal(await textAfter(2_900), "bbbb");
  assert.equal(await textAfter(2_100), "");
  await node.ask("POST", PATH, "cccc");
  assert.equal(await textAfter(0), "cccc");
});

test("a body that is too long by its Content-Length is refused before it arrives", async (node) => {
  await node.ask("PUT", PATH, "x");
  for (const method of ["PUT", "POST"]) {
    const headers = { ...TEXT, "content-length": `${2 ** 25 + 1}` };
    const { status } = await askAtOnce(node, method, PATH, { headers, body: new ReadableStream() });
    assert.equal(status, 413, method);
  }
});

test("appends don't wait for the upload of a snapshot", async (node) => {
  await node.ask("PUT", PATH, "x");
  const { readable: body, writable } = new TransformStream<Uint8Array, Uint8Array>();
  const publishing = node.begin("PUT", "/demo/a/snapshot/1", { headers: TEXT, body });
  const upload = writable.getWriter();
  for (let piece = 0; piece < 8; piece++) {
    await node.clock.until(upload.write(new Uint8Array(2 ** 18)));
    await node.clock.run(100);
    assert.equal((await askAtOnce(node, "POST", PATH, { headers: TEXT, body: "y" })).status, 204);
  }
  await upload.close();
  assert.equal((await node.clock.until(publishing)).status, 204);
});

Deno.test("appends don't wait for a fold that hangs", async () => {
  const { promise: mayEnd, resolve: end } = Promise.withResolvers<void>();
  let folds = 0;
  const executor = {
    async fold({ messages, state }: FoldRequest) {
      folds++;
      await mayEnd;
      return { state, folded: messages.length, skipped: 0 };
    },
    check: () => Promise.reject(),
    close: () => {},
  };
  const node = await givenPlane({}, {}, undefined, undefined, undefined, undefined, executor);
  await node.ask("PUT", PATH, "1", JSON_TYPE);
  await node.ask("PUT", "/demo/a/fold", '{"builtin":"latest-by-key"}', JSON_TYPE);
  const state = node.begin("GET", "/demo/a/state");
  for (let second = 0; second < 5; second++) {
    await node.clock.run(1_000);
    assert.ok(folds > 0);
    const { status } = await askAtOnce(node, "POST", PATH, { headers: JSON_TYPE, body: "2" });
    assert.equal(status, 204);
  }
  end();
  assert.equal((await node.clock.until(state)).status, 200);
  await node.close();
});
