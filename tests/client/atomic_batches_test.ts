/** Conditional appends with the options that only this client has. See also the contract. */

import assert from "node:assert/strict";
import { type Stream, Ursula } from "../../client/mod.ts";
import { sharedServer } from "./server.ts";

const { url } = await sharedServer();

/** Creates an empty stream, and returns it with its end. */
async function create(contentType?: string): Promise<{ stream: Stream; ifMatch: string }> {
  const stream = new Ursula(url).stream(`bank/${crypto.randomUUID()}`);
  await stream.create({ contentType });
  return { stream, ifMatch: (await stream.info())?.offset ?? "" };
}

function stored(stream: Stream): Promise<unknown[]> {
  return Array.fromAsync(stream.open({ live: false }));
}

/** Returns the stream for a client that loses its first response to an append, while a rival appends. */
function racing(stream: Stream): Stream {
  let hasLost = false;
  return new Ursula(url, {
    async fetch(input, init) {
      const response = await fetch(input, init);
      if (hasLost || init?.method !== "POST") return response;
      hasLost = true;
      await response.bytes();
      await stream.append("rival");
      throw new TypeError("the connection broke");
    },
  }).stream(stream.name);
}

Deno.test("a conditional batch returns the offset of each message, also after a retry", async () => {
  const { stream, ifMatch } = await create();
  const results = await racing(stream).appendBatch(["a", { b: "ü" }], { ifMatch });
  const { offsets, messages } = await stream.last(3);
  assert.deepEqual(messages, ["a", { b: "ü" }, "rival"]);
  assert.deepEqual(results.map(({ offset }) => offset), offsets.slice(1));
});

Deno.test("a conditional append of bytes returns its own end after a retry", async () => {
  const { stream, ifMatch } = await create("text/plain");
  const { offset } = await racing(stream).append("ü", { ifMatch });
  assert.equal(offset, (await stream.last(1)).start);
});

Deno.test("a source with ifMatch notices a rival behind a lost response", async () => {
  const { stream, ifMatch } = await create();
  const source = racing(stream).append(ReadableStream.from(["a", "b"]), { ifMatch });
  await assert.rejects(source, { code: "offset_mismatch", maybeApplied: true });
  assert.deepEqual(await stored(stream), ["a", "rival"]);
});

Deno.test("a batch with a used seq stores nothing", async () => {
  const { stream } = await create();
  await stream.appendBatch([1, 2], { seq: "1" });
  await assert.rejects(stream.appendBatch([3, 4], { seq: "1" }), { code: "stream_seq_conflict" });
  assert.deepEqual(await stored(stream), [1, 2]);
});

Deno.test("a conditional batch stores nothing if it is empty, too large or has bytes", async () => {
  const { stream, ifMatch } = await create();
  assert.deepEqual(await stream.appendBatch([], { ifMatch }), []);
  await assert.rejects(stream.appendBatch([1, new Uint8Array([50])], { ifMatch }), TypeError);
  const large = Array.from({ length: 33 }, () => "x".repeat(2 ** 20));
  await assert.rejects(stream.appendBatch(large, { ifMatch }), { status: 413 });
  assert.deepEqual(await stored(stream), []);
});
