/** Values as people type them, and paths that don't mean what they seem to. */

import assert from "node:assert/strict";
import { serve } from "../client.ts";
import { assertError, assertStatus } from "../expect.ts";

const api = serve();

const TEXT = "text/plain";
const JSON_TYPE = "application/json";

Deno.test("queries take sizes and durations with units", async () => {
  const path = await api.create(TEXT, "a".repeat(1_000));
  await api.append(path, TEXT, "b".repeat(24));
  await api.append(path, TEXT, "c");
  const lengthWith = async (query: string) => (await api.get(`${path}?${query}`)).text.length;
  assert.equal(await lengthWith("max_bytes=1kB"), 1_000);
  assert.equal(await lengthWith("max_bytes=1%20KiB"), 1_024);
  assert.equal(await lengthWith("since=1.5+hours"), 1_025);
  assertStatus(await api.get(`${path}?offset=now&live=long-poll&timeout_ms=0.01s`), 204);
  assertError(await api.get(`${path}?max_bytes=1M`), "invalid_max_bytes");
  assertError(await api.get(`${path}?offset=now&live=long-poll&timeout_ms=2m`), "invalid_timeout");
});

Deno.test("the limits of a stream take units, and are shown as numbers", async () => {
  const limits = { "stream-max-age": "7d", "stream-max-bytes": "10MB" };
  const { headers } = await api.head(await api.create(TEXT, undefined, limits));
  assert.equal(headers.get("stream-max-age"), "604800");
  assert.equal(headers.get("stream-max-bytes"), "10000000");
  const refused = await api.put("/v1/stream/never", TEXT, undefined, {
    "stream-max-age": "1500ms",
  });
  assertError(refused, "invalid_retention");
});

Deno.test("errors below /v1/stream/ name the path of the route that was meant", async () => {
  for (const [name, meant] of [["hi", "/_default/hi"], ["values/a/b", "/values/a%2Fb"]]) {
    const flat = `/v1/stream/${name}`;
    assertStatus(await api.put(flat, JSON_TYPE, "[1]"), 201);
    const { status, text } = await api.get(`${flat}/bootstrap?x=1`);
    assert.equal(status, 404);
    assert.ok(JSON.parse(text).error.message.endsWith(`use ${meant}/bootstrap`), text);
    assertStatus(await api.get(`${meant}/bootstrap`), 200);
    assert.doesNotMatch((await api.get(`${flat}/other`)).text, /use \//);
  }
});

Deno.test("HEAD has the size of what can still be read", async () => {
  const path = await api.create(JSON_TYPE, "[1,22]");
  assert.equal((await api.head(path)).headers.get("stream-bytes"), "5");
});
