/** Catch-up pages on a node that is short of memory. @module */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { createHash, randomBytes } from "node:crypto";
import { gunzipSync } from "node:zlib";
import { flush, SHARED_STORE } from "../../tests/fixtures/cold_reads.ts";
import { GivenStore } from "../../tests/fixtures/cold_store.ts";
import { givenPlane } from "../../tests/fixtures/plane.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
const TEXT = { "content-type": "text/plain" };
const GZIP = { "accept-encoding": "gzip" };

/** A node with a cold tier, and 2 MiB for responses. */
async function smallNode() {
  const store = new GivenStore();
  const cold = { ...SHARED_STORE, cacheBytesMax: 0 };
  const given = await givenPlane(
    { outgoingBytesMax: 2 * MIB, fetchBytesMax: MIB },
    { cold },
    store,
  );
  const { ask, begin, clock, access } = given;
  const { context } = given.plane;
  return {
    ...given,
    store,
    context,
    /** Creates a stream of messages of 32 KiB that hardly compress. Returns its text. */
    async write(name: string, messages: number): Promise<string> {
      const texts = Array.from(
        { length: messages },
        () => randomBytes(24 * KIB).toString("base64"),
      );
      await ask("PUT", `/v1/stream/${name}`, undefined, TEXT);
      for (const text of texts) await ask("POST", `/v1/stream/${name}`, text, TEXT);
      return texts.join("");
    },
    async flushAll(): Promise<void> {
      for (const group of given.groups) await flush({ clock, access, store, group });
    },
    get: (path: string, headers: HeadersInit = GZIP, signal?: AbortSignal) =>
      begin("GET", `/v1/stream/${path}`, { headers, signal }),
    /** Runs the simulated clock beside the real one, which the encoders need. */
    async finish<T>(work: Promise<T>): Promise<T> {
      const ticking = setInterval(() => void clock.run(0));
      try {
        return await work;
      } finally {
        clearInterval(ticking);
      }
    },
    async close(): Promise<void> {
      assert.deepEqual([context.outgoing.bytes, context.pages.size], [0, 0]);
      assert.deepEqual(given.errors, []);
      await given.close();
    },
  };
}

type SmallNode = Awaited<ReturnType<typeof smallNode>>;

async function textOf(response: Response): Promise<string> {
  const body = await response.bytes();
  const isEncoded = response.headers.has("content-encoding");
  return Buffer.from(isEncoded ? gunzipSync(body) : body).toString();
}

/** Everything about some pages that mustn't depend on the load. */
function describePages({ begin, get }: SmallNode, headers: HeadersInit): Promise<unknown[]> {
  const queries = ["offset=-1", "max_bytes=700000", "last=30", "last=999", "since=1h"];
  return Promise.all(queries.map(async (query) => {
    const response = await get(`long?${query}`, headers);
    const text = await textOf(response);
    const head = await begin("HEAD", `/v1/stream/long?${query}`, { headers });
    await head.body?.cancel();
    const names = [
      "etag",
      "stream-first-offset",
      "stream-next-offset",
      "stream-up-to-date",
      "link",
    ];
    return {
      length: text.length,
      digest: createHash("sha256").update(text).digest("hex"),
      get: names.map((name) => response.headers.get(name)),
      head: [...names, "content-length"].map((name) => head.headers.get(name)),
    };
  }));
}

for (const encoding of ["identity", "gzip"]) {
  Deno.test(`${encoding}: a page ends in the same place with stalled clients, and from objects`, async () => {
    const node = await smallNode();
    const { context, finish, get } = node;
    const headers = { "accept-encoding": encoding };
    await node.write("long", 140);
    await node.write("other", 32);
    const idle = await finish(describePages(node, headers));
    const lengths = idle.map((page) => (page as { length: number }).length / KIB);
    assert.deepEqual(lengths, [4096, 672, 960, 4096, 4096]);
    const stalled: Response[] = [];
    for (let n = 0; !context.outgoing.isFullOfUnread; n++) {
      stalled.push(await finish(get(`other?offset=${n}`, headers)));
    }
    assert.deepEqual(await finish(describePages(node, headers)), idle);
    assert.ok(context.outgoing.bytes < 3 * MIB);
    await node.flushAll();
    assert.deepEqual(await finish(describePages(node, headers)), idle);
    for (const response of stalled) await response.body?.cancel();
    assert.deepEqual(await finish(describePages(node, headers)), idle);
    await node.close();
  });
}

for (const place of ["memory", "objects"]) {
  Deno.test(`an idle node compresses a page from ${place} that exceeds its memory, in one read`, async () => {
    const node = await smallNode();
    const text = await node.write("long", 128);
    if (place === "objects") await node.flushAll();
    const { streams } = node.context;
    const read = streams.read.bind(streams);
    let reads = 0;
    streams.read = (request) => (reads++, read(request));
    const response = await node.finish(node.get("long"));
    assert.equal(response.headers.get("content-encoding"), "gzip");
    assert.ok(await node.finish(textOf(response)) === text);
    assert.equal(reads, 1);
    await node.close();
  });
}

/** Makes `count` readers of different cold streams wait for a store that hangs. */
async function waitForStore(node: SmallNode, count: number, signal?: AbortSignal) {
  const texts: string[] = [];
  for (let n = 0; n < count; n++) texts.push(await node.write(`cold${n}`, 32));
  await node.flushAll();
  const hanging = node.store.hold("get");
  const responses = texts.map((_, n) => node.get(`cold${n}`, GZIP, signal));
  await node.clock.run(100);
  return { texts, responses, hanging };
}

Deno.test("a store that hangs only delays cold pages, which wait without their bytes", async () => {
  const node = await smallNode();
  const { context, finish, store } = node;
  const { texts, responses, hanging } = await waitForStore(node, 12);
  assert.equal(context.pages.size, 7, "four came with their plans, and one has had its turn");
  const hotText = await node.write("hot", 32);
  const hot = await finish(node.get("hot"));
  assert.equal(hot.headers.get("content-encoding"), "gzip");
  assert.ok(await finish(textOf(hot)) === hotText);
  assert.ok(store.askedTo("get").length > 0);
  hanging.release();
  const loaded = await finish(Promise.all(responses.map(async (one) => textOf(await one))));
  assert.ok(loaded.join() === texts.join());
  await node.close();
});

Deno.test("a reader that waits for the store gets 503 after 20 seconds", async () => {
  const node = await smallNode();
  const { responses, hanging } = await waitForStore(node, 8);
  let replies = 0;
  for (const response of responses) response.then(() => replies++);
  await node.clock.run(19_000);
  assert.equal(replies, 0);
  await node.clock.run(1_100);
  assert.equal(replies, responses.length);
  for (const response of await Promise.all(responses)) {
    assert.deepEqual([response.status, response.headers.get("retry-after")], [503, "1"]);
    assert.equal((await response.json()).error.code, "cold_unavailable");
  }
  hanging.release();
  await node.clock.run(100);
  await node.close();
});

Deno.test("a reader leaves the queue when it disconnects", async () => {
  const node = await smallNode();
  const leaving = new AbortController();
  const { responses, hanging } = await waitForStore(node, 8, leaving.signal);
  assert.equal(node.context.pages.size, 3);
  leaving.abort();
  assert.equal(node.context.pages.size, 0);
  hanging.release();
  await node.finish(Promise.all(responses.map(async (one) => (await one).body?.cancel())));
  await node.clock.run(100);
  await node.close();
});

Deno.test("a reader whose stream changes while it waits gets what a new request gets", async () => {
  const node = await smallNode();
  const { ask, finish } = node;
  const { texts, responses, hanging } = await waitForStore(node, 8);
  const fromOffset = node.get("cold7?offset=0");
  await node.clock.run(100);
  assert.equal(node.context.pages.size, 4);
  await ask("DELETE", "/v1/stream/cold5");
  await ask("DELETE", "/v1/stream/cold6");
  await ask("PUT", "/v1/stream/cold6", "anew");
  await ask("POST", "/v1/stream/cold7", "kept");
  await ask("PATCH", "/v1/stream/cold7", undefined, { "stream-max-bytes": "4" });
  await node.clock.run(10_000);
  hanging.release();
  const results = await finish(Promise.all([...responses, fromOffset].map(async (one) => {
    const response = await one;
    const text = await textOf(response);
    return response.ok ? text : response.status;
  })));
  assert.ok(results.slice(0, 5).join() === texts.slice(0, 5).join());
  assert.deepEqual(results.slice(5), [404, "anew", "kept", 410]);
  await node.close();
});

Deno.test("a streamed page gets an error status if its first bytes can't be read", async () => {
  const node = await smallNode();
  await node.write("long", 64);
  await node.flushAll();
  node.store.fail("get", "unavailable");
  const response = await node.clock.until(node.get("long", {}));
  assert.equal(response.status, 503);
  assert.equal((await response.json()).error.code, "cold_unavailable");
  await node.close();
});
