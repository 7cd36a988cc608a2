/** Producer and `Stream-Seq` headers on a create count as on an append (protocol §5.2.1). */

import assert from "node:assert/strict";
import { type Answer, fresh, serve } from "../client.ts";
import { assertError, assertStatus } from "../expect.ts";

const api = serve();
const TEXT = "text/plain";

function producer(epoch: number, seq: number, id = "w"): Record<string, string> {
  return { "producer-id": id, "producer-epoch": `${epoch}`, "producer-seq": `${seq}` };
}

function said({ headers }: Answer): (string | null)[] {
  return ["producer-epoch", "producer-seq"].map((name) => headers.get(name));
}

Deno.test("a repeated create with PUT or POST only stores its body once", async () => {
  const path = await api.create(TEXT);
  assertStatus(await api.delete(path), 204);
  const made = await api.put(path, TEXT, "first", producer(2, 0));
  assertStatus(made, 201);
  assert.deepEqual(said(made), ["2", "0"]);
  assertStatus(await api.put(path, TEXT, "first", producer(2, 0)), 200);
  assertStatus(await api.post(path, TEXT, "first", producer(2, 0)), 204);
  assertStatus(await api.post(path, TEXT, ",second", producer(2, 1)), 200);
  const repeated = await api.put(path, TEXT, "first", producer(2, 0));
  assertStatus(repeated, 200);
  assert.deepEqual(said(repeated), ["2", "1"]);
  assertError(await api.put(path, TEXT, "first", producer(1, 0)), "producer_epoch_stale");
  assert.equal((await api.get(path)).text, "first,second");
});

Deno.test("a create whose sequence number isn't 0 fails", async () => {
  const path = fresh();
  const answer = await api.put(path, TEXT, "x", producer(0, 3));
  assertError(answer, "producer_gap");
  assert.equal(answer.headers.get("producer-expected-seq"), "0");
  assert.equal(answer.headers.get("producer-received-seq"), "3");
  assertStatus(await api.head(path), 404);
});

Deno.test("a create checks producer headers and Stream-Seq like an append", async () => {
  const path = fresh();
  const long = "x".repeat(257);
  assertError(await api.put(path, TEXT, "x", { "producer-id": "w" }), "invalid_producer");
  assertError(await api.put(path, TEXT, "x", producer(0, 0, long)), "header_too_long");
  assertError(await api.put(path, TEXT, "x", { "stream-seq": long }), "header_too_long");
  assertStatus(await api.head(path), 404);
});

Deno.test("a create sets the first Stream-Seq of the stream", async () => {
  const path = fresh();
  assertStatus(await api.put(path, TEXT, "a", { "stream-seq": "005" }), 201);
  assertError(await api.post(path, TEXT, "b", { "stream-seq": "005" }), "stream_seq_conflict");
  assertStatus(await api.post(path, TEXT, "b", { "stream-seq": "006" }), 204);
  assertStatus(await api.put(path, TEXT, "a", { "stream-seq": "005" }), 200);
});

Deno.test("HEAD returns the last Stream-Seq", async () => {
  const path = await api.create(TEXT, "a");
  assert.equal((await api.head(path)).headers.get("stream-seq"), null);
  assertStatus(await api.post(path, TEXT, "b", { "stream-seq": "é-7" }), 204);
  assertStatus(await api.post(path, TEXT, "c"), 204);
  assert.equal((await api.head(path)).headers.get("stream-seq"), "é-7");
});
