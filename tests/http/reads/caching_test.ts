import assert from "node:assert/strict";
import { offset } from "../client.ts";
import { assertStatus, hasState } from "../expect.ts";
import { EventReader } from "../sse.ts";
import { TestFile } from "../test_file.ts";

const file = new TestFile();
const api = file.serve("--long-poll-timeout", "300ms");

const PARTIAL = "public, max-age=60, stale-while-revalidate=300";

file.test("a read that reaches the tail is no-cache with an ETag", async () => {
  const path = await api.create("text/plain", "abcdef");
  for (const query of ["", "?offset=-1", "?offset=3", "?offset=6", "?offset=0&max_bytes=6"]) {
    const { headers } = await api.get(path + query);
    assert.equal(headers.get("cache-control"), "no-cache", query);
    assert.match(headers.get("etag") ?? "", /^(W\/)?"[^"]+"$/, query);
    assert.equal(headers.get("stream-up-to-date"), "true", query);
  }
});

file.test("a read that ends before the tail can be cached if its URL has the incarnation", async () => {
  const path = await api.create("text/plain", "abc");
  await api.append(path, "text/plain", "def");
  const incarnation = (await api.head(path)).headers.get("stream-incarnation") ?? "";
  for (const query of ["?max_bytes=5", "?offset=2&max_bytes=3", "?offset=-1&max-bytes=1"]) {
    const unnamed = await api.get(path + query, { "stream-incarnation": incarnation });
    assert.equal(unnamed.headers.get("cache-control"), "no-cache", query);
    const { headers } = await api.get(`${path}${query}&incarnation=${incarnation}`);
    assert.equal(headers.get("cache-control"), PARTIAL, query);
    assert.match(headers.get("etag") ?? "", /"/, query);
    assert.equal(headers.get("stream-up-to-date"), null, query);
  }
});

file.test("a response that ends before the tail stays the same when the stream grows", async () => {
  const path = await api.create("text/plain", "abcd");
  await api.append(path, "text/plain", "ef");
  const before = await api.get(`${path}?offset=1&max_bytes=3`);
  await api.append(path, "text/plain", "ghi");
  await api.append(path, "text/plain", "j", { "stream-closed": "true" });
  const after = await api.get(`${path}?offset=1&max_bytes=3`);
  assert.equal(after.text, "bcd");
  assert.equal(after.headers.get("etag"), before.headers.get("etag"));
  assertStatus(
    await api.get(`${path}?offset=1&max_bytes=3`, {
      "if-none-match": before.headers.get("etag") ?? "",
    }),
    304,
  );
});

file.test("If-None-Match with the current ETag returns 304 without a body", async () => {
  const path = await api.create("text/plain", "abc");
  const etag = (await api.get(path)).headers.get("etag") ?? "";
  const named = [etag, `"other", ${etag}`, `"x",W/${etag} ,"y"`, `W/${etag}`, "*", " * "];
  for (const value of named) {
    const answer = await api.get(path, { "if-none-match": value });
    assertStatus(answer, 304, value);
    assert.equal(answer.bytes.length, 0);
    assert.equal(answer.headers.get("etag"), etag);
    assert.equal(answer.headers.get("stream-next-offset"), offset(3));
    assert.equal(answer.headers.get("stream-up-to-date"), "true");
  }
  const others = [`"other"`, "", etag.slice(1, -1), `${etag.slice(0, -1)}u"`, `"*"`, `w/${etag}`];
  for (const value of [...others, "W/*", etag.slice(0, -2) + '"']) {
    assertStatus(await api.get(path, { "if-none-match": value }), 200, value);
  }
});

file.test("a cached response isn't up to date any more once the stream has grown", async () => {
  const path = await api.create("text/plain", "abc");
  const query = "?offset=-1&max_bytes=3";
  const etag = (await api.get(path + query)).headers.get("etag") ?? "";
  await api.append(path, "text/plain", "d");
  const grown = await api.get(path + query, { "if-none-match": etag });
  assertStatus(grown, 200);
  assert.equal(grown.headers.get("stream-up-to-date"), null);
});

file.test("HEAD has the ETag and length of GET, and returns 304 for a known ETag", async () => {
  for (
    const [type, body, more] of [
      ["text/plain", "abc", "def"],
      ["text/plain", "", ""],
      ["application/json", "[1,2]", "3"],
      ["application/json", "", ""],
    ] as const
  ) {
    const path = await api.create(type, body);
    if (more !== "") await api.append(path, type, more);
    const queries = ["", "?offset=0", "?offset=0&max_bytes=3", "?max_bytes=all"];
    for (const query of more === "" ? queries : [...queries, "?offset=4"]) {
      const got = await api.get(path + query);
      const head = await api.head(path + query);
      const etag = head.headers.get("etag") ?? "none";
      assert.equal(etag, got.headers.get("etag"), `${type} ${body} ${query}`);
      assert.equal(Number(head.headers.get("content-length")), got.bytes.length);
      assertStatus(await api.head(path + query, { "if-none-match": etag }), 304);
    }
  }
});

file.test("the ETag changes with an append, a close, and another offset", async () => {
  const path = await api.create("text/plain", "abc");
  const etag = async (query = "") => (await api.get(path + query)).headers.get("etag");
  const seen = [await etag(), await etag("?offset=1"), await etag("?offset=3")];
  await api.append(path, "text/plain", "d");
  seen.push(await etag(), await etag("?offset=4"));
  await api.post(path, undefined, undefined, { "stream-closed": "true" });
  seen.push(await etag(), await etag("?offset=4"));
  assert.equal(new Set(seen).size, seen.length, seen.join(" "));
  assert.equal(await etag(), await etag("?offset=-1"));
});

file.test("responses can only be cached if their URL has the incarnation", async () => {
  const type = "application/json";
  await api.put("/caching", undefined);
  const path = "/caching/all";
  await api.put(path, type, "[1,2,3]");
  await api.put(`${path}/fold`, type, `{"builtin":"latest-by-key"}`);
  await hasState(() => api.get(`${path}/state`));
  await api.put(`${path}/snapshot/2`, type, "{}");
  await api.put("/caching/deleted", type, "[1]");
  await api.put("/caching/fork", undefined, undefined, {
    "stream-forked-from": "/caching/deleted",
  });
  await api.delete("/caching/deleted");
  const urls = [
    [path, 410],
    [`${path}?offset=2&max_bytes=2`, 200],
    [`${path}?offset=4`, 200],
    [`${path}?last=1`, 200],
    [`${path}?last=1&until=4`, 200],
    [`${path}?offset=2&live=long-poll`, 200],
    [`${path}?offset=2&live=long-poll&cursor=5`, 200],
    [`${path}?offset=6&live=long-poll`, 204],
    [`${path}/snapshot`, 307],
    [`${path}/snapshot/2`, 200],
    [`${path}/snapshot/4`, 404],
    [`${path}/state`, 200],
    [`${path}/fold`, 200],
    [`${path}/bootstrap`, 200],
    ["/caching/none", 404],
    ["/caching/deleted", 410],
    ["/caching/streams", 200],
  ] as const;
  for (const [url, status] of urls) {
    const response = await fetch(api.url + url, { redirect: "manual" });
    await response.body?.cancel();
    assert.equal(response.status, status, url);
    assert.match(response.headers.get("cache-control") ?? "", /^no-(cache|store)/, url);
  }
});

file.test("a cache can combine long-polls until the stream is created again", async () => {
  const path = await api.create("text/plain", "abc");
  const poll = async (cursor?: string) => {
    const query = cursor === undefined ? "" : `&cursor=${cursor}`;
    const { headers } = await api.get(`${path}?offset=0&live=long-poll${query}`);
    return {
      cursor: headers.get("stream-cursor") ?? "",
      isKept: /max-age=60/.test(headers.get("cache-control") ?? ""),
    };
  };
  const first = await poll();
  const second = await poll(first.cursor);
  assert.deepEqual([first.isKept, second.isKept], [false, true]);
  assert.ok(BigInt(second.cursor) > BigInt(first.cursor));
  await api.delete(path);
  await api.put(path, "text/plain", "xyz");
  const third = await poll(second.cursor);
  const fourth = await poll(third.cursor);
  assert.deepEqual([third.isKept, fourth.isKept], [false, true]);
  assert.ok(BigInt(third.cursor) > BigInt(second.cursor));
});

file.test("proxies must not compress live reads, because this would delay them", async () => {
  const path = await api.create("text/plain", "abc");
  for (const query of ["offset=0&live=long-poll", "offset=0&live=sse", "offset=now&live=sse"]) {
    const response = await fetch(`${api.url}${path}?${query}`);
    await response.body?.cancel();
    assert.match(response.headers.get("cache-control") ?? "", /\bno-transform\b/, query);
  }
});

file.test("HEAD and offset=now can't be cached, and offset=now has no ETag", async () => {
  const path = await api.create("text/plain", "abc");
  assert.equal((await api.head(path)).headers.get("cache-control"), "no-store");
  const now = await api.get(`${path}?offset=now`);
  assert.equal(now.headers.get("cache-control"), "no-store");
  assert.equal(now.headers.get("etag"), null);
  assert.equal(now.text, "");
  assert.equal(now.headers.get("stream-next-offset"), offset(3));
});

file.test("empty long-polls and SSE can't be cached", async () => {
  const path = await api.create("text/plain", "abc");
  const empty = await api.get(`${path}?offset=3&live=long-poll`);
  assertStatus(empty, 204);
  assert.match(empty.headers.get("cache-control") ?? "no-cache", /no-(cache|store)/);
  await using reader = await EventReader.open(`${api.url}${path}?offset=0&live=sse`);
  assert.match(reader.response.headers.get("cache-control") ?? "", /no-(cache|store)/);
});

file.test("errors can't be cached", async () => {
  for (const path of ["/v1/stream/caching/none", "/v1/stream/caching/none?offset=x"]) {
    const cache = (await api.get(path)).headers.get("cache-control");
    assert.match(cache ?? "", /no-(cache|store)/, path);
  }
});

file.test("every response has the security headers for browsers", async () => {
  const path = await api.create("text/plain", "abc");
  const answers = [
    await api.get(path),
    await api.head(path),
    await api.post(path, "text/plain", "d"),
    await api.put(path, "text/plain"),
    await api.get(`${path}?offset=x`),
    await api.get("/healthz"),
    await api.get("/nothing/here/at/all"),
  ];
  for (const { headers, status } of answers) {
    assert.equal(headers.get("x-content-type-options"), "nosniff", String(status));
    assert.equal(headers.get("cross-origin-resource-policy"), "cross-origin", String(status));
  }
});
