import assert from "node:assert/strict";
import { givenPlane } from "../../tests/fixtures/plane.ts";

const TEXT = { "content-type": "text/plain" };

Deno.test("a created stream has its first data, its type and its limits", async () => {
  const { ask, close } = await givenPlane();
  const limits = { "stream-ttl": "60", "stream-max-age": "3600", "stream-max-bytes": "1000" };
  const created = await ask("PUT", "/v1/stream/a", "first", { ...TEXT, ...limits });
  assert.equal(created.status, 201);
  assert.equal(created.headers.get("location"), "http://node/v1/stream/a");
  const { headers } = await ask("HEAD", "/v1/stream/a");
  const told = [...Object.keys(limits), "content-type"].map((name) => headers.get(name));
  assert.deepEqual(told, [...Object.values(limits), "text/plain"]);
  assert.equal(await (await ask("GET", "/v1/stream/a")).text(), "first");
  await close();
});

Deno.test("with If-None-Match, only one of two writers creates a stream", async () => {
  const { begin, clock, ask, close } = await givenPlane();
  const headers = { ...TEXT, "if-none-match": "*" };
  const responses = await clock.until(
    Promise.all(["one", "two"].map((body) => begin("PUT", "/v1/stream/a", { headers, body }))),
  );
  assert.deepEqual(responses.map(({ status }) => status), [201, 412]);
  assert.equal((await ask("PUT", "/v1/stream/a", undefined, headers)).status, 412);
  assert.equal((await ask("PUT", "/v1/stream/a", undefined, TEXT)).status, 200);
  assert.equal(await (await ask("GET", "/v1/stream/a")).text(), "one");
  await close();
});

Deno.test("creating streams uses up nothing, whatever comes of it", async () => {
  const { ask, plane, runtime, close } = await givenPlane();
  const rows: [path: string, headers: Record<string, string>, status: number][] = [
    ["a", TEXT, 201],
    ["a", TEXT, 200],
    ["a", { "content-type": "application/json" }, 409],
    ["b", { ...TEXT, "stream-forked-from": "/v1/stream/missing" }, 404],
    ["c", { ...TEXT, "stream-ttl": "soon" }, 400],
  ];
  for (const [path, headers, status] of rows) {
    assert.equal((await ask("PUT", `/v1/stream/${path}`, "1", headers)).status, status, path);
  }
  const { admission } = runtime, { bodies } = plane.context;
  assert.deepEqual([admission.facts().now, bodies.bytesInFlight], [0, 0]);
  await close();
});

Deno.test("create() makes the bucket of TanStack AI's streams, and no other", async () => {
  const { ask, close } = await givenPlane();
  assert.equal((await ask("PUT", "/streams/runs%2F1", "a")).status, 201);
  assert.equal(await (await ask("GET", "/v1/stream/streams/runs/1")).text(), "a");
  assert.equal((await ask("PUT", "/others/runs%2F1")).status, 404);
  await close();
});
