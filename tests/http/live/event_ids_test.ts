import assert from "node:assert/strict";
import { fresh, freshBucket } from "../client.ts";
import { assertError, assertStatus, hasState } from "../expect.ts";
import { TestFile } from "../test_file.ts";

const file = new TestFile();
const api = file.serve("--long-poll-timeout", "300ms");
const JSON_TYPE = "application/json";

file.test("event ids can be used instead of offsets, but only for their incarnation", async () => {
  const bucket = freshBucket();
  await api.put(`/${bucket}`, undefined);
  const path = `/${bucket}/a`;
  await api.put(path, JSON_TYPE, "[1,2,3]");
  await api.put(`${path}/fold`, JSON_TYPE, `{"builtin":"latest-by-key"}`);
  await hasState(() => api.get(`${path}/state`));
  const incarnation = (await api.head(path)).headers.get("stream-incarnation") ?? "";
  const id = (position: number) => `${String(position).padStart(20, "0")}~${incarnation}`;
  const forked = fresh();
  const fork = (from: string) => ({
    "stream-forked-from": path,
    "stream-fork-offset": from,
  });
  const uses: [string, number, () => Promise<{ status: number }>][] = [
    ["read", 200, () => api.get(`${path}?offset=${id(2)}`)],
    ["HEAD", 200, () => api.head(`${path}?offset=${id(2)}`)],
    ["until", 200, () => api.get(`${path}?last=1&until=${id(4)}`)],
    ["long-poll", 200, () => api.get(`${path}?offset=${id(2)}!&live=long-poll`)],
    ["state", 200, () => api.get(`${path}/state?offset=${id(2)}`)],
    ["fork", 201, () => api.put(forked, undefined, undefined, fork(id(2)))],
    ["If-Match", 204, () => api.post(path, JSON_TYPE, "4", { "if-match": `"${id(6)}"` })],
    ["snapshot", 204, () => api.put(`${path}/snapshot/${id(2)}`, JSON_TYPE, "1")],
    ["its path", 200, () => api.get(`${path}/snapshot/${id(2)}`)],
  ];
  for (const [name, status, use] of uses) assert.equal((await use()).status, status, name);
  assert.equal((await api.get(`${path}?offset=${id(2)}`)).text, "[2,3,4]");

  // While there is a fork, the path of its source can't be used for a new stream.
  await api.delete(forked);
  await api.delete(path);
  assertStatus(await api.put(path, JSON_TYPE, "[1,2,3]"), 201);
  for (const [name, , use] of uses) assert.equal((await use()).status, 412, name);
  assertError(await api.get(`${path}?offset=${id(2)}&live=sse`), "incarnation_mismatch");
});

file.test("an id with characters that no incarnation has is malformed, not outdated", async () => {
  const path = fresh();
  await api.put(path, JSON_TYPE, "[1]");
  for (const id of ["0~/..", "-1~a b", "0~a,b", "0~a\n", "0~\0", "0~a~b", "0~a!!"]) {
    assertError(await api.get(`${path}?offset=${encodeURIComponent(id)}`), "invalid_offset");
  }
  const fork = { "stream-forked-from": path, "stream-fork-offset": "0~/.." };
  assertStatus(await api.put(fresh(), undefined, undefined, fork), 400);
  assertError(await api.post(path, JSON_TYPE, "2", { "if-match": `"2~/.."` }), "invalid_if_match");
});
