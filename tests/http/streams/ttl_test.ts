import assert from "node:assert/strict";
import { longTest } from "../../long.ts";
import { fresh, send, serve, start } from "../client.ts";
import { assertError, assertStatus, eventually, pause } from "../expect.ts";
import { EventReader } from "../sse.ts";
import { FEW_GROUPS } from "../node.ts";

const api = serve();

/**
 * A stream can exist longer than its TTL because of the interval between touches, and even longer
 * on a busy machine.
 */
const EXPIRY_MS_MAX = 15_000;

Deno.test("a stream expires after its TTL, and HEAD doesn't extend it", async () => {
  const began = performance.now();
  const path = await api.create("text/plain", "x", { "stream-ttl": "1" });
  // If HEAD extended the TTL, the stream would never expire.
  await eventually(async () => (await api.head(path)).status === 404, "expired", EXPIRY_MS_MAX);
  assert.ok(performance.now() - began > 900, "not before its TTL");
  assertError(await api.get(path), "stream_not_found");
  assertError(await api.post(path, "text/plain", "x"), "stream_not_found");
  assertError(await api.delete(path), "stream_not_found");
});

Deno.test("HEAD returns Stream-Expires-At", async () => {
  const later = new Date(Date.now() + 3_600_000).toISOString();
  const lasting = await api.create("text/plain", "x", { "stream-expires-at": later });
  assert.equal(
    new Date((await api.head(lasting)).headers.get("stream-expires-at") ?? "").getTime(),
    new Date(later).getTime(),
  );
});

// `http/timing_test.ts` checks this on simulated time.
longTest("expiry ends live reads", async () => {
  // The reader must be connected before this time, also on a busy machine.
  const headers = { "stream-expires-at": new Date(Date.now() + 5_000).toISOString() };
  const path = await api.create("text/plain", "x", headers);
  await using reader = await EventReader.open(`${api.url}${path}?offset=-1&live=sse`);
  const poll = api.get(`${path}?offset=1&live=long-poll&timeout_ms=30000`);
  assert.equal(await reader.data(), "x");
  for (const event of await reader.rest(EXPIRY_MS_MAX)) {
    assert.equal(event.event, "control");
    assert.doesNotMatch(event.data, /streamClosed/, "an expired stream was not closed");
  }
  const answer = await poll;
  assert.ok([404, 410].includes(answer.status), `${answer.status} ${answer.text}`);
});

Deno.test("a path can be used again after expiry", async () => {
  const path = await api.create("text/plain", "old", { "stream-ttl": "1" });
  await eventually(async () => (await api.head(path)).status === 404, "expired", EXPIRY_MS_MAX);
  assertStatus(await api.put(path, "application/json", "[1]"), 201);
  assert.equal((await api.get(path)).text, "[1]");
});

Deno.test("a create can replace an expired stream that nobody has read since", async () => {
  const path = await api.create("text/plain", "old", { "stream-ttl": "0" });
  await eventually(
    async () => (await api.put(path, "text/html", "new")).status === 201,
    "created anew",
    EXPIRY_MS_MAX,
  );
  assert.equal((await api.get(path)).text, "new");
});

Deno.test("HEAD returns the TTL, and a create with another one fails", async () => {
  const path = await api.create("text/plain", "x", { "stream-ttl": "3600" });
  assert.equal((await api.head(path)).headers.get("stream-ttl"), "3600");
  assertStatus(await api.put(path, "text/plain", undefined, { "stream-ttl": "3600" }), 200);
  assertError(
    await api.put(path, "text/plain", undefined, { "stream-ttl": "3601" }),
    "stream_exists",
  );
  assertError(await api.put(path, "text/plain"), "stream_exists");
});

Deno.test("only streams with a TTL expire", async () => {
  const bucket = "/v1/stream/ttl-many";
  await Promise.all(
    Array.from(
      { length: 200 },
      (_, at) =>
        api.put(`${bucket}/${at}`, "text/plain", "x", at % 2 === 0 ? { "stream-ttl": "1" } : {}),
    ),
  );
  await eventually(
    async () => {
      const { streams } = JSON.parse((await api.get("/ttl-many/streams")).text);
      return streams.length === 100;
    },
    "every second one expired",
    EXPIRY_MS_MAX * 2,
  );
  for (let at = 1; at < 200; at += 20) assertStatus(await api.get(`${bucket}/${at}`), 200);
});

Deno.test("streams also expire while the server is down", async () => {
  await using server = await start({ args: FEW_GROUPS });
  const path = fresh();
  const put = (name: string, ttl: string) =>
    send(`${server.url}${path}${name}`, "PUT", {
      headers: { "content-type": "text/plain", "stream-ttl": ttl },
      body: "x",
    });
  assertStatus(await put("brief", "2"), 201);
  assertStatus(await put("long", "3600"), 201);
  await server.stop();
  await pause(2_500);
  await server.restart();
  assertStatus(await send(`${server.url}${path}long`, "GET"), 200);
  await eventually(
    async () => (await send(`${server.url}${path}brief`, "HEAD")).status === 404,
    "expired",
    EXPIRY_MS_MAX,
  );
});
