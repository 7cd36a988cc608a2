/** What a first load transfers: compressed snapshots, bootstraps and states. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { randomBytes } from "node:crypto";
import { gunzipSync } from "node:zlib";
import { formatOffset } from "../../protocol/mod.ts";
import { GivenStore } from "../../tests/fixtures/cold_store.ts";
import { givenPlane } from "../../tests/fixtures/plane.ts";
import { coldSetupOf } from "../../tests/fixtures/shard.ts";
import { CACHE_PERIOD_MS } from "../transport/reply_cache.ts";

const KIB = 1024, MIB = 1024 * KIB;
const GZIP = { "accept-encoding": "gzip, zstd" };
const JSON_TYPE = { "content-type": "application/json" };
const BYTES = { "content-type": "application/octet-stream" };
const SNAPSHOT = "/docs/a/snapshot/2", BOOTSTRAP = "/docs/a/bootstrap";

/** Bytes that compress to about half. */
const hex = (length: number) => Buffer.from(randomBytes(length / 2).toString("hex"));

/** A node with the stream `docs/a`, which has one message of two bytes. */
async function given(type = JSON_TYPE, outgoingBytesMax = 256 * MIB) {
  const cold = coldSetupOf({ backend: { kind: "s3", bucket: "b", region: "r" } });
  const settings = { snapshotBytesMax: 32 * MIB, outgoingBytesMax };
  const plane = await givenPlane(settings, { groupCount: 1, cold }, new GivenStore(true));
  const { clock, access } = plane, ask = access.ask.bind(access), counts = { fetches: 0 };
  access.ask = (group, question, fields) => {
    if (question === "fetch") counts.fetches++;
    return ask(group, question, fields);
  };
  const begin = (method: string, path: string, headers = {}, body?: Uint8Array | string) =>
    plane.begin(method, path, { body: body as BodyInit, headers });
  const finish = async (response: Response) => {
    const sent = Buffer.from(await response.arrayBuffer()), { status, headers } = response;
    const isGzip = headers.get("content-encoding") === "gzip";
    return { status, headers, isGzip, sent: sent.length, body: isGzip ? gunzipSync(sent) : sent };
  };
  const send = (...request: Parameters<typeof begin>) =>
    clock.until(begin(...request).then(finish));
  await send("PUT", "/docs");
  await send("PUT", "/docs/a", type, type === JSON_TYPE ? "1" : "ab");
  return {
    ...{ clock, counts, begin, finish, send, context: plane.plane.context },
    get: (path: string, headers = {}) => send("GET", path, { ...GZIP, ...headers }),
    async publish(state: Uint8Array, path = SNAPSHOT): Promise<void> {
      assert.equal((await send("PUT", path, BYTES, state)).status, 204);
    },
    [Symbol.asyncDispose]: () => plane.close(),
  };
}

for (const length of [2 * KIB, MIB, 2 * MIB + 10]) {
  Deno.test(`readers of a snapshot of ${length} bytes share its compression`, async () => {
    await using node = await given();
    const state = hex(length);
    await node.publish(state);
    const paths = [SNAPSHOT, BOOTSTRAP, SNAPSHOT, BOOTSTRAP];
    const crowd = paths.map((path) => node.begin("GET", path, GZIP).then(node.finish));
    for (const got of [...await node.clock.until(Promise.all(crowd)), await node.get(SNAPSHOT)]) {
      assert.ok(got.isGzip && got.sent < 0.7 * length && got.body.includes(state));
      assert.equal(got.headers.get("stream-snapshot-length"), String(length));
      assert.equal(got.headers.get("vary"), "accept-encoding");
    }
    assert.equal(node.counts.fetches, Math.ceil(length / MIB));
    assert.equal(node.context.outgoing.bytes, 0);
  });
}

Deno.test("readers of an unencoded snapshot share its pieces", async () => {
  await using node = await given();
  const state = hex(2 * MIB);
  await node.publish(state);
  for (const path of [SNAPSHOT, BOOTSTRAP, SNAPSHOT]) {
    assert.ok((await node.send("GET", path)).body.includes(state));
  }
  assert.equal(node.counts.fetches, 2);
});

Deno.test("unencoded pieces evict nothing from the cache", async () => {
  await using node = await given(JSON_TYPE, 16 * MIB);
  await node.publish(hex(8 * MIB));
  await node.get(SNAPSHOT);
  await node.send("GET", SNAPSHOT);
  const { fetches } = node.counts;
  assert.ok((await node.get(SNAPSHOT)).isGzip && node.context.replyCache.bytes <= 8 * MIB);
  assert.equal(node.counts.fetches, fetches);
});

Deno.test("a compressed snapshot has a weak tag, and a range has unencoded bytes", async () => {
  await using node = await given();
  const state = hex(100 * KIB);
  await node.publish(state);
  const weak = (await node.get(SNAPSHOT)).headers.get("etag") ?? "", strong = weak.slice(2);
  assert.match(weak, /^W\/"/);
  for (const tag of [weak, strong]) {
    const { status, headers } = await node.get(SNAPSHOT, { "if-none-match": tag });
    const seen = ["etag", "vary", "cache-control"].map((name) => headers.get(name));
    assert.deepEqual([status, ...seen], [304, tag, "accept-encoding", "no-cache"]);
  }
  for (const [tag, status, from] of [[strong, 206, 10], [weak, 200, 0]] as const) {
    const got = await node.get(SNAPSHOT, { range: "bytes=10-", "if-range": tag });
    assert.deepEqual([got.status, got.isGzip, got.headers.get("etag")], [status, false, strong]);
    assert.equal(got.headers.get("stream-snapshot-length"), String(state.length));
    assert.ok(got.body.equals(state.subarray(from)));
  }
  for (const accepted of ["identity", "gzip;q=0", "zstd", "gzip;q=0.5, identity"]) {
    assert.equal((await node.get(SNAPSHOT, { "accept-encoding": accepted })).isGzip, false);
  }
  assert.equal((await node.get("/docs/a/copy-base/2")).isGzip, false);
});

for (
  const [kind, make] of [
    ["random", () => randomBytes(300 * KIB)],
    ["too large", () => Buffer.alloc(16 * MIB + 1)],
  ] as const
) {
  Deno.test(`a snapshot that is ${kind} isn't compressed, but many messages after it are`, async () => {
    await using node = await given();
    const state = make();
    await node.publish(state);
    for (const path of [SNAPSHOT, BOOTSTRAP]) assert.equal((await node.get(path)).isGzip, false);
    await node.send("POST", "/docs/a", JSON_TYPE, JSON.stringify(Array(20_000).fill(7)));
    const got = await node.get(BOOTSTRAP);
    assert.ok(got.isGzip && got.sent > state.length && got.sent < state.length + 100 * KIB);
    assert.ok(got.body.includes(state));
    assert.equal(got.body.toString("latin1").split("\r\n\r\n7\r\n--").length - 1, 20_000);
  });
}

Deno.test("parts without a snapshot are compressed if their messages compress", async () => {
  for (const [message, isGzip] of [[hex(MIB), true], [randomBytes(MIB), false]] as const) {
    await using node = await given(BYTES);
    await node.send("POST", "/docs/a", BYTES, message);
    for (const path of [BOOTSTRAP, "/docs/a?last=1"]) {
      const got = await node.get(path, { accept: "multipart/mixed" });
      assert.deepEqual([got.isGzip, got.body.includes(message)], [isGzip, true]);
    }
  }
});

Deno.test("a reader gets all of a compressed small snapshot that is replaced", async () => {
  await using node = await given();
  const state = hex(MIB);
  await node.publish(state);
  const begun = [SNAPSHOT, BOOTSTRAP].map((path) => node.begin("GET", path, GZIP));
  const responses = await node.clock.until(Promise.all(begun));
  await node.send("POST", "/docs/a", JSON_TYPE, "2");
  await node.publish(hex(2), "/docs/a/snapshot/4");
  assert.equal((await node.get(SNAPSHOT)).status, 404);
  await node.clock.run(2 * CACHE_PERIOD_MS);
  assert.equal(node.context.replyCache.bytes, 0);
  for (const response of responses) {
    const got = await node.clock.until(node.finish(response));
    assert.ok(got.isGzip && got.body.includes(state));
  }
});

Deno.test("a deleted snapshot is never served, and expires while others stay cached", async () => {
  await using node = await given();
  const { replyCache } = node.context, state = hex(2 * KIB);
  await node.publish(hex(MIB));
  await node.get(SNAPSHOT);
  await node.send("DELETE", "/docs/a");
  assert.equal((await node.get(SNAPSHOT)).status, 404);
  await node.send("PUT", "/docs/a", JSON_TYPE, "1");
  await node.publish(state);
  for (let round = 0; round < 5; round++) {
    assert.ok((await node.get(SNAPSHOT)).body.equals(state));
    await node.clock.run(CACHE_PERIOD_MS / 2);
  }
  assert.ok(replyCache.bytes < 3 * KIB, `${replyCache.bytes} bytes are cached`);
  assert.equal(node.counts.fetches, 2);
});

Deno.test("with short memory, downloads begin unencoded, and others go on in short pieces", async () => {
  await using node = await given();
  const { clock, context: { outgoing } } = node, others = outgoing.holding(), state = hex(3 * MIB);
  await node.publish(state);
  const response = await clock.until(node.begin("GET", SNAPSHOT, GZIP));
  others.set(outgoing.bytesMax);
  for (const path of [SNAPSHOT, BOOTSTRAP]) assert.equal((await node.get(path)).isGzip, false);
  const reader = response.body?.getReader() ?? assert.fail(), chunks: Uint8Array[] = [];
  for (let next; !(next = await clock.until(reader.read())).done;) {
    chunks.push(next.value);
    if (chunks.length === 5) {
      assert.ok(outgoing.bytes - outgoing.bytesMax < 65 * KIB);
      others.release();
    }
  }
  assert.ok(gunzipSync(Buffer.concat(chunks)).equals(state));
  assert.equal(outgoing.bytes, 0);
});

Deno.test("a bootstrap beyond its limit is 204, and says how to read the stream", async () => {
  await using node = await given();
  const names = ["snapshot-offset", "snapshot-length", "earliest-offset", "content-type"];
  const limited = async (limit: number | string) => {
    const { status, headers } = await node.get(`${BOOTSTRAP}?limit=${limit}`);
    return [status, ...names.map((name) => headers.get(`stream-${name}`))];
  };
  assert.deepEqual(await limited(1), [204, "-1", null, formatOffset(0), "application/json"]);
  assert.deepEqual(await limited(2), [200, "-1", null, null, null]);
  await node.publish(hex(10));
  await node.send("POST", "/docs/a", JSON_TYPE, "2");
  const at = formatOffset(2);
  assert.deepEqual(await limited(11), [204, at, "10", at, "application/json"]);
  assert.deepEqual(await limited(12), [200, at, "10", at, null]);
  for (const limit of ["", "-1", "1.5", "64k"]) assert.equal((await limited(limit))[0], 400);
});

Deno.test("a snapshot whose type is forgotten can't replace JSON messages if it is cut", async () => {
  await using node = await given();
  const put = async (body: Uint8Array, headers = {}) => {
    const got = await node.send("PUT", SNAPSHOT, headers, body);
    return got.status === 400 ? JSON.parse(got.body.toString()).error.code : got.status;
  };
  const whole = Buffer.from('\ufeff {"a":[true,-1.5e3,"é€😀\\u00e9\\n"],"b":{}}');
  for (let length = 5; length < whole.length; length++) {
    assert.equal(await put(whole.subarray(0, length)), "invalid_json", `${length} bytes`);
  }
  assert.equal(await put(Buffer.from(`["${"x".repeat(3 * MIB)}`)), "invalid_json");
  for (const type of ["application/x-www-form-urlencoded", "Multipart/Form-Data; boundary=x"]) {
    assert.equal(await put(whole, { "content-type": type }), "invalid_content_type");
  }
  assert.equal((await node.get("/docs/a")).body.toString(), "[1]");
});

Deno.test("other snapshots without a type, and all of a byte stream, are stored as they are", async () => {
  const form = { "content-type": "application/x-www-form-urlencoded" };
  const cases = [
    ...['\ufeff{"a":1}', "[section]", '{"a":1}\n{"a"', '"cut', "[1,\0"]
      .map((text) => [JSON_TYPE, text, {}] as const),
    [JSON_TYPE, '{"a', BYTES],
    [BYTES, '{"a', {}],
    [BYTES, '{"a', form],
  ] as const;
  for (const [type, text, headers] of cases) {
    await using node = await given(type);
    assert.equal((await node.send("PUT", SNAPSHOT, headers, Buffer.from(text))).status, 204, text);
    const got = await node.get(SNAPSHOT);
    assert.equal(got.body.toString(), text);
    assert.equal(
      got.headers.get("content-type"),
      (headers === form ? form : BYTES)["content-type"],
    );
  }
});
