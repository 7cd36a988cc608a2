/** Streams that begin again because their writer has died. */

import assert from "node:assert/strict";
import { serve } from "../client.ts";
import { assertError, assertStatus } from "../expect.ts";

const api = serve();
const TEXT = "text/plain";

function replace(path: string, epoch: number, headers: Record<string, string> = {}, body?: string) {
  const producer = { "producer-id": "p", "producer-epoch": `${epoch}`, "producer-seq": "0" };
  return api.put(path, TEXT, body, { "stream-replace": "true", ...producer, ...headers });
}

Deno.test("a writer with a higher epoch replaces a stream, unless it is closed", async () => {
  const path = await api.create(TEXT);
  const first = await replace(path, 1);
  assertStatus(first, 201);
  const own = { "stream-incarnation": first.headers.get("stream-incarnation") ?? "" };
  const reader = api.get(`${path}?offset=0&live=long-poll`);
  assertStatus(await api.post(path, TEXT, "old", own), 204);
  assert.equal((await reader).text, "old");

  const second = await replace(path, 2);
  assertStatus(second, 201);
  assertStatus(await replace(path, 2), 200);
  assertError(await replace(path, 1), "producer_epoch_stale");
  assertError(await api.post(path, TEXT, "late", own), "incarnation_mismatch");
  assertError(await api.get(path, own), "incarnation_mismatch");
  assertStatus(await api.post(path, TEXT, "new", { "stream-closed": "true" }), 204);
  assertError(await replace(path, 3), "stream_closed");
  assert.equal((await api.get(path)).text, "new");
});

Deno.test("Stream-Replace needs a producer, and nothing to store", async () => {
  const path = await api.create(TEXT);
  assertError(await api.put(path, TEXT, undefined, { "stream-replace": "true" }), "invalid_header");
  assertError(await replace(path, 1, { "stream-closed": "true" }), "invalid_header");
  assertError(await replace(path, 1, { "stream-forked-from": path }), "invalid_header");
  assertError(await replace(path, 1, {}, "text"), "invalid_header");
});

Deno.test("an append with the number of a replacement is told the next one", async () => {
  const path = await api.create(TEXT);
  assertStatus(await replace(path, 1), 201);
  const append = (seq: number) =>
    api.post(path, TEXT, "new", {
      "producer-id": "p",
      "producer-epoch": "1",
      "producer-seq": `${seq}`,
    });
  const refusal = await append(0);
  assertError(refusal, "producer_gap");
  assert.equal(refusal.headers.get("producer-expected-seq"), "1");
  assertStatus(await append(1), 200);
  assertStatus(await append(1), 204);
  assertStatus(await replace(path, 1), 200);
  assert.equal((await api.get(path)).text, "new");
});
