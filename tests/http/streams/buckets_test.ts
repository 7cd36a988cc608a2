import assert from "node:assert/strict";
import { fresh, freshBucket, serve } from "../client.ts";
import { assertError, assertStatus, eventually } from "../expect.ts";

const api = serve();

Deno.test("PUT bucket returns 201 for a new bucket and 200 for an existing one", async () => {
  const bucket = freshBucket();
  assertStatus(await api.send("PUT", `/${bucket}`), 201);
  assertStatus(await api.send("PUT", `/${bucket}`), 200);
});

Deno.test("a request that takes a bucket for a stream is refused, and creates nothing", async () => {
  const path = `/${freshBucket()}`;
  for (const body of ['{"text":"first"}', "[]", "text", "x".repeat(100_000)]) {
    const answer = await api.put(path, "application/json", body);
    assertError(answer, "invalid_path", body.slice(0, 20));
    assert.match(answer.text, /path of a bucket.*\/v1\/stream\/NAME/);
  }
  const streamHeaders = {
    "stream-ttl": "60",
    "stream-expires-at": "2099-01-01T00:00:00Z",
    "stream-closed": "true",
    "stream-forked-from": "/v1/stream/a",
  };
  for (const [name, value] of Object.entries(streamHeaders)) {
    assertError(await api.send("PUT", path, { headers: { [name]: value } }), "invalid_path", name);
  }
  assertError(await api.get(path), "bucket_not_found");
  assertStatus(await api.put(path, "application/json", "{}"), 201);
  assertStatus(await api.put(path, "application/json", " { }\n"), 200);
  assertStatus(await api.put(path, "text/plain"), 200);
  for (const place of [path, `${path}/streams`, "/"]) {
    for (const query of ["offset=-1", "offset=now", "live=sse", "last=1", "since=1h"]) {
      assertError(await api.get(`${place}?${query}`), "invalid_path", `${place}?${query}`);
      assertStatus(await api.head(`${place}?${query}`), 400);
    }
    assertStatus(await api.get(place), 200);
  }
});

Deno.test("PUT bucket rejects invalid ids", async () => {
  for (
    const id of [
      "abc",
      "a".repeat(65),
      "Upper",
      "dots.in",
      "sp%20ace",
      "caf%C3%A9",
      "a%00bc",
      "semi;",
    ]
  ) {
    assertStatus(await api.send("PUT", `/${id}`), 400, id);
  }
  for (const id of ["abcd", "a".repeat(64), "0_-z", "----"]) {
    assertStatus(await api.send("PUT", `/${id}`), 201, id);
  }
});

Deno.test("PUT bucket rejects reserved names", async () => {
  for (const id of ["__ursula", "__x", "__mine_own"]) {
    assertError(await api.send("PUT", `/${id}`), "reserved_name", id);
  }
  for (const id of ["metrics", "healthz", "readyz"]) {
    const answer = await api.send("PUT", `/${id}`);
    assert.ok(answer.status === 400 || answer.status === 405, `${id}: ${answer.status}`);
    assertError(await api.put(`/${id}/s`, "text/plain"), "reserved_name", id);
  }
});

Deno.test("GET bucket returns its state and number of streams", async () => {
  const bucket = freshBucket();
  assertError(await api.get(`/${bucket}`), "bucket_not_found");
  await api.send("PUT", `/${bucket}`);
  for (let i = 0; i < 7; i++) await api.put(`/${bucket}/s${i}`, "text/plain");
  const answer = await api.get(`/${bucket}`);
  assertStatus(answer, 200);
  assert.match(answer.headers.get("content-type") ?? "", /^application\/json/);
  const body = JSON.parse(answer.text);
  assert.equal(body.bucket_id, bucket);
  assert.equal(body.streams, 7);
});

Deno.test("DELETE bucket returns 204, then 404", async () => {
  const bucket = freshBucket();
  await api.send("PUT", `/${bucket}`);
  assertStatus(await api.delete(`/${bucket}`), 204);
  assertError(await api.get(`/${bucket}`), "bucket_not_found");
  assertError(await api.delete(`/${bucket}`), "bucket_not_found");
  assertStatus(await api.send("PUT", `/${bucket}`), 201);
});

Deno.test("DELETE bucket fails while there are streams, and the bucket still works", async () => {
  const bucket = freshBucket();
  await api.send("PUT", `/${bucket}`);
  await api.put(`/${bucket}/only`, "text/plain", "x");
  assertError(await api.delete(`/${bucket}`), "bucket_not_empty");
  assertStatus(await api.put(`/${bucket}/second`, "text/plain"), 201);
  assertStatus(await api.post(`/${bucket}/only`, "text/plain", "y"), 204);
  assert.equal((await api.get(`/${bucket}/only`)).text, "xy");
  assertStatus(await api.delete(`/${bucket}/only`), 204);
  assertError(await api.delete(`/${bucket}`), "bucket_not_empty");
  assertStatus(await api.delete(`/${bucket}/second`), 204);
  assertStatus(await api.delete(`/${bucket}`), 204);
});

Deno.test("DELETE bucket counts a soft-deleted stream until its last fork ends", async () => {
  const bucket = freshBucket();
  const fork = fresh();
  await api.send("PUT", `/${bucket}`);
  await api.put(`/${bucket}/source`, "text/plain", "abc");
  assertStatus(
    await api.put(fork, undefined, undefined, { "stream-forked-from": `/${bucket}/source` }),
    201,
  );
  assertStatus(await api.delete(`/${bucket}/source`), 204);
  assertError(await api.get(`/${bucket}/source`), "stream_gone");
  assertError(await api.delete(`/${bucket}`), "bucket_not_empty");
  assertStatus(await api.delete(fork), 204);
  await eventually(
    async () => (await api.delete(`/${bucket}`)).status === 204,
    "the bucket is empty after the last fork went",
  );
});

Deno.test("DELETE bucket counts a fork of a stream in another bucket", async () => {
  const source = await api.create("text/plain", "abc");
  for (let i = 0; i < 8; i++) {
    const bucket = freshBucket();
    await api.send("PUT", `/${bucket}`);
    assertStatus(
      await api.put(`/${bucket}/fork`, undefined, undefined, { "stream-forked-from": source }),
      201,
    );
    assert.equal(JSON.parse((await api.get(`/${bucket}`)).text).streams, 1);
    assert.deepEqual(listed(await api.get(`/${bucket}/streams`)), ["fork"]);
    assertError(await api.delete(`/${bucket}`), "bucket_not_empty");
    assertStatus(await api.delete(`/${bucket}/fork`), 204);
    await eventually(
      async () => (await api.delete(`/${bucket}`)).status === 204,
      "the bucket is empty after its fork went",
    );
  }
});

Deno.test("PUT /{bucket}/{stream} returns 404 without a bucket and doesn't create it", async () => {
  const bucket = freshBucket();
  assertError(await api.put(`/${bucket}/s`, "text/plain"), "bucket_not_found");
  assertError(await api.get(`/${bucket}`), "bucket_not_found");
});

Deno.test("PUT stream works as soon as its bucket is created", async () => {
  for (let i = 0; i < 20; i++) {
    const bucket = freshBucket();
    assertStatus(await api.send("PUT", `/${bucket}`), 201);
    const streams = Array.from({ length: 8 }, (_, at) => `/${bucket}/s${at}`);
    for (const answer of await Promise.all(streams.map((path) => api.put(path, "text/plain")))) {
      assertStatus(answer, 201);
    }
  }
});

Deno.test("PUT /v1/stream/ creates the bucket, whose id can be any text", async () => {
  const name = encodeURIComponent("My Bücket, v1.0!");
  assertStatus(await api.put(`/v1/stream/${name}/s`, "text/plain"), 201);
  assert.equal(JSON.parse((await api.get(`/${name}`)).text).bucket_id, "My Bücket, v1.0!");
  assert.deepEqual(listed(await api.get(`/${name}/streams`)), ["s"]);
  assertError(await api.delete(`/${name}`), "bucket_not_empty");
  assertStatus(await api.delete(`/v1/stream/${name}/s`), 204);
  assertStatus(await api.delete(`/${name}`), 204);
  assertError(await api.get(`/${name}`), "bucket_not_found");
});

Deno.test("PUT /v1/stream/ without a slash in the name uses the bucket _default", async () => {
  assertStatus(await api.put("/v1/stream/lonely", "text/plain"), 201);
  assert.ok(listed(await api.get("/_default/streams")).includes("lonely"));
});

Deno.test("GET streams sorts all streams by the UTF-8 bytes of their ids", async () => {
  const bucket = freshBucket();
  await api.send("PUT", `/${bucket}`);
  // In UTF-16, the emoji would come before the full-width tilde.
  const ids = ["b", "a", "a/b", "a b", "B", "é", "\uff5e", "\u{1f600}", "0", "aa", "~"];
  for (let i = 0; i < 40; i++) ids.push(`s-${i}`);
  for (const id of ids) {
    assertStatus(await api.put(`/${bucket}/${encodeURIComponent(id)}`, "text/plain"), 201, id);
  }
  const utf8 = new TextEncoder();
  const bytes = (id: string) => String.fromCharCode(...utf8.encode(id));
  const sorted = ids.toSorted((a, b) => bytes(a) < bytes(b) ? -1 : 1);
  assert.deepEqual(listed(await api.get(`/${bucket}/streams`)), sorted);
});

Deno.test("GET streams returns every stream once with limit and after", async () => {
  const bucket = freshBucket();
  await api.send("PUT", `/${bucket}`);
  const ids = Array.from({ length: 25 }, (_, i) => `s${String(i).padStart(2, "0")}`);
  await Promise.all(ids.map((id) => api.put(`/${bucket}/${id}`, "text/plain")));
  const seen: string[] = [];
  let after = "";
  for (let page = 0; page < 3; page++) {
    const answer = await api.get(`/${bucket}/streams?limit=10${after}`);
    const body = JSON.parse(answer.text);
    seen.push(...listed(answer));
    assert.equal(body.has_more, page < 2);
    if (page < 2) assert.equal(listed(answer).length, 10);
    after = `&after=${encodeURIComponent(body.next_cursor)}`;
  }
  assert.deepEqual(seen, ids);
});

Deno.test("GET streams starts after the given name, even if it doesn't exist", async () => {
  const bucket = freshBucket();
  await api.send("PUT", `/${bucket}`);
  for (const id of ["a", "b", "c"]) await api.put(`/${bucket}/${id}`, "text/plain");
  assert.deepEqual(listed(await api.get(`/${bucket}/streams?after=a`)), ["b", "c"]);
  assert.deepEqual(listed(await api.get(`/${bucket}/streams?after=aa`)), ["b", "c"]);
  assert.deepEqual(listed(await api.get(`/${bucket}/streams?after=c`)), []);
});

Deno.test("GET streams has no next page after the last stream", async () => {
  const bucket = freshBucket();
  await api.send("PUT", `/${bucket}`);
  for (const id of ["a", "b"]) await api.put(`/${bucket}/${id}`, "text/plain");
  assert.equal(JSON.parse((await api.get(`/${bucket}/streams?limit=2`)).text).has_more, false);
});

Deno.test("GET streams filters by prefix", async () => {
  const bucket = freshBucket();
  await api.send("PUT", `/${bucket}`);
  for (const id of ["logs/a", "logs/b", "log", "other"]) {
    await api.put(`/${bucket}/${encodeURIComponent(id)}`, "text/plain");
  }
  const answer = await api.get(`/${bucket}/streams?prefix=logs%2F`);
  assert.deepEqual(listed(answer), ["logs/a", "logs/b"]);
  assert.equal(JSON.parse(answer.text).prefix, "logs/");
  const rest = await api.get(`/${bucket}/streams?prefix=logs%2F&after=logs%2Fa&limit=1`);
  assert.deepEqual(listed(rest), ["logs/b"]);
  assert.deepEqual(listed(await api.get(`/${bucket}/streams?prefix=none`)), []);
});

Deno.test("GET streams rejects limits that aren't 1 to 1000", async () => {
  const bucket = freshBucket();
  await api.send("PUT", `/${bucket}`);
  for (const limit of ["0", "1001", "-1", "ten", "", "1.5", "1e2"]) {
    assertError(await api.get(`/${bucket}/streams?limit=${limit}`), "invalid_limit", limit);
    assertError(await api.get(`/?limit=${limit}`), "invalid_limit", limit);
  }
  for (const limit of ["1", "1000"]) {
    assertStatus(await api.get(`/${bucket}/streams?limit=${limit}`), 200);
  }
});

Deno.test("GET streams returns 404 without a bucket", async () => {
  assertError(await api.get(`/${freshBucket()}/streams`), "bucket_not_found");
});

Deno.test("GET streams returns the state of each stream", async () => {
  const bucket = freshBucket();
  const before = Date.now();
  await api.send("PUT", `/${bucket}`);
  await api.put(`/${bucket}/open`, "text/plain", "abcde");
  await api.put(`/${bucket}/shut`, "application/json", "[1,2]", { "stream-closed": "true" });
  await api.post(`/${bucket}/open`, "text/plain", "f");
  const body = JSON.parse((await api.get(`/${bucket}/streams`)).text);
  assert.equal(body.bucket_id, bucket);
  assert.equal(body.stream_count, 2);
  assert.equal(body.has_more, false);
  const [open, shut] = body.streams;
  assert.deepEqual(
    [open.stream_id, open.status, open.content_type],
    ["open", "Open", "text/plain"],
  );
  assert.equal(open.tail_offset, 6);
  assert.deepEqual([shut.stream_id, shut.status], ["shut", "Closed"]);
  assert.equal(shut.content_type, "application/json");
  for (const stream of [open, shut]) {
    assert.ok(stream.created_at_ms >= before - 2_000 && stream.created_at_ms <= Date.now() + 2_000);
    assert.ok(stream.last_write_at_ms >= stream.created_at_ms);
  }
});

Deno.test("GET streams leaves out deleted, soft-deleted and expired streams", async () => {
  const bucket = freshBucket();
  await api.send("PUT", `/${bucket}`);
  for (const id of ["kept", "gone", "soft"]) await api.put(`/${bucket}/${id}`, "text/plain", "x");
  await api.put(`/${bucket}/brief`, "text/plain", "x", { "stream-ttl": "1" });
  await api.put(fresh(), undefined, undefined, { "stream-forked-from": `/${bucket}/soft` });
  await api.delete(`/${bucket}/gone`);
  await api.delete(`/${bucket}/soft`);
  await eventually(async () => {
    const ids = listed(await api.get(`/${bucket}/streams`));
    return ids.length === 1 && ids[0] === "kept";
  }, "only the kept stream is listed");
});

Deno.test("GET / lists buckets, with prefix, after and limit", async () => {
  const names = ["list-me-c", "list-me-a", "list-me-b", "list-other"];
  for (const name of names) await api.send("PUT", `/${name}`);
  const ids = async (query: string) => {
    const answer = await api.get(`/?${query}`);
    assertStatus(answer, 200);
    const body = JSON.parse(answer.text);
    assert.equal(typeof body.has_more, "boolean");
    return body.buckets.map((bucket: { bucket_id: string }) => bucket.bucket_id);
  };
  assert.deepEqual(await ids("prefix=list-me"), ["list-me-a", "list-me-b", "list-me-c"]);
  assert.deepEqual(await ids("prefix=list-me&after=list-me-a&limit=1"), ["list-me-b"]);
  assert.ok((await ids("")).includes("list-other"));
  await api.delete("/list-me-b");
  assert.deepEqual(await ids("prefix=list-me"), ["list-me-a", "list-me-c"]);
});

Deno.test("creating a stream while its bucket is deleted results in both or neither", async () => {
  let both = 0;
  for (let round = 0; round < 40; round++) {
    const bucket = freshBucket();
    const streams = [0, 1, 2].map((at) => `/${bucket}/s${at}`);
    await api.send("PUT", `/${bucket}`);
    const [deleted, ...made] = await Promise.all([
      api.delete(`/${bucket}`),
      ...streams.map((path) => api.put(path, "text/plain", "x")),
    ]);
    const left = await Promise.all(streams.map(async (path) => (await api.head(path)).status));
    const there = (await api.get(`/${bucket}`)).status;
    for (const [at, answer] of made.entries()) {
      assert.ok([201, 404].includes(answer.status), `${answer.status} ${answer.text}`);
      assert.equal(left[at], answer.status === 201 ? 200 : 404, `round ${round}`);
    }
    if (deleted.status === 204) {
      assert.equal(there, 404);
      assert.deepEqual(left, [404, 404, 404], `streams without their bucket in round ${round}`);
    } else {
      assertStatus(deleted, 409);
      assert.equal(there, 200);
      both++;
      // The bucket couldn't be deleted and must still accept streams.
      assertStatus(await api.put(`/${bucket}/after`, "text/plain"), 201);
    }
  }
  console.log(`of 40 races ${both} were won by a create`);
});

Deno.test("many creates and deletes of a bucket at the same time have a consistent result", async () => {
  const bucket = freshBucket();
  for (let round = 0; round < 10; round++) {
    const answers = await Promise.all(
      Array.from({ length: 6 }, (_, at) => api.send(at % 2 === 0 ? "PUT" : "DELETE", `/${bucket}`)),
    );
    for (const answer of answers) {
      assert.ok(
        [200, 201, 204, 404, 409].includes(answer.status),
        `${answer.status} ${answer.text}`,
      );
    }
    const there = (await api.get(`/${bucket}`)).status;
    const made = (await api.put(`/${bucket}/s`, "text/plain")).status;
    assert.deepEqual([there, made], there === 200 ? [200, 201] : [404, 404]);
    if (there === 200) await api.delete(`/${bucket}/s`);
  }
});

Deno.test("creating a stream and its bucket during a delete never results in a stream without a bucket", async () => {
  for (let round = 0; round < 40; round++) {
    const bucket = freshBucket();
    await api.send("PUT", `/${bucket}`);
    const [, made] = await Promise.all([
      api.delete(`/${bucket}`),
      api.put(`/v1/stream/${bucket}/s`, "text/plain", "x"),
    ]);
    const stream = (await api.head(`/v1/stream/${bucket}/s`)).status;
    assert.equal(stream, made?.status === 201 ? 200 : 404, `${made?.status} ${made?.text}`);
    if (stream === 200) assertStatus(await api.get(`/${bucket}`), 200, `round ${round}`);
  }
});

function listed(answer: { status: number; text: string }): string[] {
  assertStatus({ ...answer, headers: new Headers() }, 200);
  return JSON.parse(answer.text).streams.map((stream: { stream_id: string }) => stream.stream_id);
}

Deno.test("files that browsers and crawlers request aren't reported as missing buckets", async () => {
  for (const path of ["/favicon.ico", "/robots.txt"]) assertError(await api.get(path), "not_found");
});
