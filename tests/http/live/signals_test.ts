import assert from "node:assert/strict";
import { serve } from "../client.ts";
import { assertError, assertStatus } from "../expect.ts";
import { EventReader } from "../sse.ts";

const api = serve();

const JSON_TYPE = "application/json";

/** A new stream, and the URL of a channel. */
async function given(channel = "typing") {
  const path = await api.create("text/plain");
  const [, , , bucket, stream] = path.split("/");
  const signals = `/${bucket}/${stream}/signals/${channel}`;
  return { path, signals, listen: () => EventReader.open(api.url + signals) };
}

Deno.test("a signal reaches everybody who listens, and nobody later", async () => {
  const { path, signals, listen } = await given();
  assertStatus(await api.post(signals, JSON_TYPE, '{"early":true}'), 204);
  await using one = await listen();
  await using other = await listen();
  assertStatus(await api.post(signals, JSON_TYPE, '{"name":"Kim"}'), 204);
  for (const reader of [one, other]) assert.equal(await reader.data(), '{"name":"Kim"}');
  assert.equal((await api.get(path)).text, "", "nothing is stored");
  assert.equal(one.lastId, "");
});

Deno.test("text arrives as text, and everything else as base64", async () => {
  const { signals, listen } = await given("files%2F1");
  await using reader = await listen();
  const sent: [string | undefined, BodyInit, string, string][] = [
    ["text/plain", " two\nlines", "data", " two\nlines"],
    ["application/x-www-form-urlencoded", "typing", "data", "typing"],
    ["application/json; charset=utf-8", "[1]", "data", "[1]"],
    ["application/octet-stream", "abc", "binary", "YWJj"],
    ["text/plain", new Uint8Array([0xff, 0xfe]), "binary", "//4="],
    [undefined, new Uint8Array([1]), "binary", "AQ=="],
    ["text/plain", "", "data", ""],
  ];
  for (const [type, body, event, data] of sent) {
    assertStatus(await api.post(signals, type, body), 204);
    assert.deepEqual(await reader.next(), { event, data });
  }
});

Deno.test("listening ends when the stream is deleted", async () => {
  const { path, signals, listen } = await given();
  await using reader = await listen();
  await api.delete(path);
  const [last, ...more] = await reader.rest();
  assert.equal(last?.event, "control");
  assert.equal(JSON.parse(last.data).error.code, "stream_not_found");
  assert.deepEqual(more, []);
  assertError(await api.post(signals, "text/plain", "a"), "stream_not_found");
  assertError(await api.get(signals), "stream_not_found");
});

Deno.test("signals above the limits are refused", async () => {
  const { signals } = await given();
  assertStatus(await api.post(signals, "text/plain", "x".repeat(16 << 10)), 204);
  const large = await api.post(signals, "text/plain", "x".repeat((16 << 10) + 1));
  assertError(large, "payload_too_large");
  const long = signals.replace("typing", "x".repeat(257));
  assertError(await api.post(long, "text/plain", "a"), "path_too_long");
  assertError(await api.get(long), "path_too_long");
});
