/** No way to write gets past the limit of a bucket. */

import assert from "node:assert/strict";
import { givenPlane } from "../../tests/fixtures/plane.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import type { Limits } from "../auth/mod.ts";
import { BucketSizes } from "../../node/streams/bucket_sizes.ts";

const DOC = "/v1/yjs/demo/docs/doc";
const OCTETS = { "content-type": "application/octet-stream" };
const x = (length: number) => "x".repeat(length);
const unannounced = (...lengths: number[]) =>
  ReadableStream.from(lengths.map((length) => new Uint8Array(length)));

/** A node with the stream `demo/a` and a document. Buckets can have 100 bytes. */
async function given(limits: Limits = { bucketBytes: 100 }) {
  const node = await givenPlane({ limits });
  /** Sends a request without letting time pass. Resolves with the status. */
  const begin = async (method: string, path: string, body?: BodyInit, more = {}) => {
    const length = typeof body === "string" ? { "content-length": `${body.length}` } : undefined;
    const headers = { ...OCTETS, ...length, ...more };
    const response = await node.begin(method, path, { body, headers });
    await response.body?.cancel();
    return response.status;
  };
  const ask = (...request: Parameters<typeof begin>) => node.clock.until(begin(...request));
  const size = async () => (await (await node.ask("GET", "/demo")).json()).bytes;
  assert.equal(await ask("PUT", "/v1/stream/demo/a"), 201);
  assert.equal(await ask("PUT", "/demo/doc"), 201);
  const close = async () => {
    await node.close();
    assert.deepEqual(node.errors, []);
  };
  return { clock: node.clock, begin, ask, size, [Symbol.asyncDispose]: close };
}

Deno.test("?awareness only lifts the limit for what stores nothing", async () => {
  await using node = await given();
  assert.equal(await node.ask("POST", "/demo/a", x(100)), 204);
  const writes = [
    ["POST", "/demo/a"],
    ["POST", "/v1/stream/demo/a"],
    ["PUT", "/demo/b"],
    ["POST", "/demo/a/append-batch"],
    ["PUT", "/demo/a/snapshot/0"],
    ["PUT", DOC],
  ] as const;
  for (const [method, path] of writes) {
    for (const query of ["?awareness=", "?awareness=x", "?awareness"]) {
      assert.equal(await node.ask(method, path + query, "\0\0\0\x01x"), 507, path + query);
    }
  }
  assert.equal(await node.ask("POST", DOC, "x"), 507);
  assert.equal(await node.ask("POST", `${DOC}?awareness=default`, "x"), 204);
  assert.equal(await node.ask("POST", `${DOC}?awareness=cursors`, "x"), 204);
  assert.equal(await node.ask("PUT", `${DOC}?awareness=default`), 200);
  assert.equal(await node.ask("POST", "/demo/a/signals/typing", "x"), 204);
  assert.equal(await node.size(), 100);
});

Deno.test("a body without a length has to fit into its bucket", async () => {
  await using node = await given();
  assert.equal(await node.ask("POST", "/demo/a", unannounced(60, 41)), 507);
  assert.equal(await node.ask("PUT", "/demo/b", unannounced(101)), 507);
  assert.equal(await node.ask("PUT", "/demo/a/snapshot/0", unannounced(101)), 507);
  assert.equal(
    await node.ask("POST", "/demo/a", unannounced(101), { "content-length": "01" }),
    507,
  );
  assert.equal(await node.ask("POST", "/demo/a", unannounced(60, 40)), 204);
  assert.equal(await node.size(), 100);
});

Deno.test("a body keeps its room in the bucket while it arrives", async () => {
  await using node = await given();
  for (const arrives of [false, true]) {
    const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
    const slow = node.begin("POST", "/demo/a", readable, { "content-length": "60" });
    await node.clock.run(5_000);
    assert.equal(await node.ask("POST", "/demo/a", x(60)), 507);
    assert.equal(await node.ask("POST", "/demo/a", x(20)), 204);
    await (arrives ? unannounced(60).pipeTo(writable) : writable.abort());
    assert.equal(await node.clock.until(slow), arrives ? 204 : 400);
  }
  assert.equal(await node.size(), 100);
});

Deno.test("a fork has to fit into its bucket", async () => {
  await using node = await given();
  assert.equal(await node.ask("POST", "/demo/a", x(20)), 204);
  assert.equal(await node.ask("POST", "/demo/a", x(40)), 204);
  const whole = { "stream-forked-from": "/demo/a" };
  const part = { ...whole, "stream-fork-offset": "20".padStart(20, "0") };
  assert.equal(await node.ask("PUT", "/demo/b", undefined, whole), 507);
  assert.equal(await node.ask("PUT", "/demo/b", x(21), part), 507);
  const further = { ...part, "stream-fork-sub-offset": "30" };
  assert.equal(await node.ask("PUT", "/demo/b", undefined, further), 507);
  assert.equal(await node.ask("PUT", "/demo/b", undefined, part), 201);
  assert.equal(await node.size(), 80);
  assert.equal(await node.ask("PUT", "/v1/stream/other/b", undefined, whole), 201);
  assert.equal(await node.ask("PUT", "/v1/stream/other/b", undefined, whole), 200, "repeated");
  assert.equal(await node.ask("PUT", "/v1/stream/other/c", undefined, whole), 507);
});

Deno.test("a full bucket takes no modules, inputs or streams for dead letters", async () => {
  await using node = await given();
  const json = { "content-type": "application/json" };
  const subscribe = (id: string, failures: string) => {
    const settings = { type: "pull-wake", pattern: "*", wake_stream: "w", concurrency: 1 };
    const body = JSON.stringify({ ...settings, dead_letter_stream: failures });
    return node.ask("PUT", `/demo/__ds/subscriptions/${id}`, body, json);
  };
  assert.equal(await subscribe("early", "dead"), 201);
  assert.equal(await node.ask("POST", "/demo/a", x(100)), 204);
  assert.equal(await subscribe("early", "dead"), 200);
  assert.equal(await subscribe("late", "new"), 507);
  const change = JSON.stringify({ dead_letter_stream: "new" });
  assert.equal(await node.ask("PATCH", "/demo/__ds/subscriptions/early", change, json), 507);
  for (const path of ["/demo/a/fold", "/demo/streams/fold"]) {
    assert.equal(await node.ask("PUT", path, "\0asm", { "content-type": "application/wasm" }), 507);
  }
  // A built-in fold can make room.
  assert.equal(await node.ask("PUT", "/demo/doc/fold", '{"builtin":"yjs","trim":true}', json), 201);
  assert.equal(await node.ask("POST", "/demo/a", "", { "stream-input": "x" }), 507);
  assert.equal(await node.ask("POST", "/demo/a", "", { "stream-closed": "true" }), 204);
});

Deno.test("HEAD doesn't wait for awareness, because it counts as no live read", async () => {
  await using node = await given({ connections: 1 });
  assert.equal(await node.ask("HEAD", `${DOC}?awareness=x&live=long-poll`), 200);
});

Deno.test("a bucket keeps its limit while its groups can't say how large it is", async () => {
  const unavailable = () => Promise.resolve({ unavailable: "no_leader" } as const);
  const silent = () => new Promise<never>(() => {});
  for (const sizeOf of [unavailable, silent]) {
    const clock = new SimClock();
    const sizes = new BucketSizes(clock, { sizeOf });
    let accepted = 0;
    for (let write = 0; write < 20; write++) {
      const reserving = sizes.reserve("demo/", 10, 100, clock.monotonicMs());
      const release = await clock.until(Promise.resolve(reserving));
      if (release !== undefined) accepted += 10;
      release?.();
      await clock.run(2_000);
    }
    assert.equal(accepted, 100, sizeOf.name);
  }
});

Deno.test("an election doesn't make a bucket full again after streams were deleted", async () => {
  const clock = new SimClock();
  let size = Promise.resolve({ bytes: 100 });
  const sizes = new BucketSizes(clock, { sizeOf: () => size });
  const reserve = async () => await sizes.reserve("demo/", 10, 100, clock.monotonicMs());
  assert.equal(await clock.until(reserve()), undefined);
  await clock.run(20_000);
  size = new Promise((resolve) => clock.setTimer(2_000, () => resolve({ bytes: 0 })));
  const first = reserve();
  await clock.run(500);
  assert.ok((await clock.until(Promise.all([first, reserve()]))).every(Boolean));
});
