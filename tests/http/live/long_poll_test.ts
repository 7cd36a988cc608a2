import assert from "node:assert/strict";
import { fresh, offset } from "../client.ts";
import { assertError, assertStatus, hasLiveReaders, pause } from "../expect.ts";
import { TestFile } from "../test_file.ts";

const file = new TestFile();
const api = file.serve("--long-poll-timeout", "700ms");

/**
 * Even on a busy machine, an immediate response takes less than this. Waiting without a result
 * takes a minute.
 */
const AT_ONCE_MS_MAX = 30_000;
const MINUTE = "live=long-poll&timeout_ms=60000";

file.test("a long-poll at the tail returns 204 after --long-poll-timeout", async () => {
  const path = await api.create("text/plain", "abc");
  const began = performance.now();
  const answer = await api.get(`${path}?offset=3&live=long-poll`);
  const waited = performance.now() - began;
  assertStatus(answer, 204);
  assert.equal(answer.text, "");
  assert.equal(answer.headers.get("stream-next-offset"), offset(3));
  assert.equal(answer.headers.get("stream-up-to-date"), "true");
  assert.match(answer.headers.get("stream-cursor") ?? "", /^\d+$/);
  // Without the flag, it would be 20 s.
  assert.ok(waited > 600 && waited < 15_000, `${waited} ms`);
});

file.test("timeout_ms must be 0 to 60000", async () => {
  const path = await api.create("text/plain", "abc");
  for (const timeout of ["-1", "60001", "x", "", "1.5", "61s", "1e3", "99999999999999999999"]) {
    assertError(
      await api.get(`${path}?offset=3&live=long-poll&timeout_ms=${timeout}`),
      "invalid_timeout",
      timeout,
    );
  }
});

file.test("an append ends all waiting long-polls", async () => {
  const path = await api.create("text/plain", "abc");
  const waiting = Array.from(
    { length: 50 },
    () => api.get(`${path}?offset=3&${MINUTE}`),
  );
  await hasLiveReaders(api.server, waiting.length);
  const began = performance.now();
  await api.append(path, "text/plain", "de");
  for (const answer of await Promise.all(waiting)) {
    assertStatus(answer, 200);
    assert.equal(answer.text, "de");
    assert.equal(answer.headers.get("stream-next-offset"), offset(5));
  }
  assert.ok(performance.now() - began < AT_ONCE_MS_MAX);
});

file.test("a soft deletion ends a long-poll with 410", async () => {
  const path = await api.create("text/plain", "abc");
  assertStatus(await api.put(fresh(), undefined, undefined, { "stream-forked-from": path }), 201);
  const waiting = api.get(`${path}?offset=3&live=long-poll&timeout_ms=10000`);
  await hasLiveReaders(api.server, 1);
  await api.delete(path);
  assertError(await waiting, "stream_gone");
});

file.test("a reader with long-polls gets everything exactly once", async () => {
  const path = await api.create("application/json");
  const writing = (async () => {
    for (let at = 0; at < 200; at++) await api.append(path, "application/json", String(at));
    await api.post(path, undefined, undefined, { "stream-closed": "true" });
  })();
  const read: number[] = [];
  let from = "-1";
  let cursor = "";
  for (;;) {
    const answer = await api.get(`${path}?offset=${from}&live=long-poll${cursor}`);
    if (answer.status === 200) read.push(...JSON.parse(answer.text));
    from = answer.headers.get("stream-next-offset") ?? "";
    if (answer.headers.get("stream-closed") === "true") break;
    cursor = `&cursor=${answer.headers.get("stream-cursor")}`;
  }
  await writing;
  assert.deepEqual(read, Array.from({ length: 200 }, (_, at) => at));
});

file.test("a client that disconnects while waiting doesn't affect the stream", async () => {
  const path = await api.create("text/plain", "abc");
  for (let at = 0; at < 30; at++) {
    const abort = new AbortController();
    const waiting = fetch(`${api.url}${path}?offset=3&live=long-poll&timeout_ms=60000`, {
      signal: abort.signal,
    }).catch(() => {});
    await pause(5);
    abort.abort();
    await waiting;
  }
  await api.append(path, "text/plain", "d");
  assert.equal((await api.get(path)).text, "abcd");
});
