/** `bucket_bytes` is a quota for each user where users have folders of their own. */

import assert from "node:assert/strict";
import { MEASURED_MAX } from "../../stream/write/sizes.ts";
import { bearer } from "../../tests/fixtures/tokens.ts";
import { GuardedNode } from "../../tests/http/guarded_node.ts";

const TEXT = { "content-type": "text/plain" };
const PERMISSIONS = ["create", "append", "read", "delete"];
const x = (length: number) => "x".repeat(length);

async function given(bytes: number = 100) {
  const node = await GuardedNode.start();
  const allow = (bytes: number) =>
    node.allow({}, { scopes: ["read", "write"], buckets: ["*"], limits: { bucket_bytes: bytes } });
  allow(bytes);
  /** Returns a function that sends requests of a user, and resolves with their status. */
  const user = async (sub: string, patterns = [`users/${sub}/**`], more = {}) => {
    const streams = Object.fromEntries(patterns.map((pattern) => [pattern, PERMISSIONS]));
    const token = await node.sign({ sub, ursula_streams: streams, ...more });
    return async (method: string, name: string, body?: string, others = {}) => {
      const headers = { ...TEXT, authorization: `Bearer ${token}`, ...others };
      return (await node.read({ method, path: `/v1/stream/${name}`, headers, body })).status;
    };
  };
  return { node, user, allow, [Symbol.asyncDispose]: () => node[Symbol.asyncDispose]() };
}

Deno.test("each user can fill their own folder, whatever others have stored", async () => {
  await using it = await given();
  const kim = await it.user("17"), sam = await it.user("170");
  assert.equal(await sam("PUT", "users/170/a", x(100)), 201);
  assert.equal(await kim("PUT", "users/17/a", x(60)), 201);
  assert.equal(await kim("PUT", "users/17/chats/b", x(41)), 507);
  const fork = { "stream-forked-from": "/v1/stream/users/17/a" };
  assert.equal(await kim("PUT", "users/17/fork", undefined, fork), 507);
  assert.equal(await kim("PUT", "users/17/chats/b", x(40)), 201);
  assert.equal(await kim("POST", "users/17/a", "x"), 507);
  assert.equal(await kim("DELETE", "users/17/chats/b"), 204);
  await it.node.given.clock.run(1_000);
  assert.equal(await kim("POST", "users/17/a", x(40)), 204);
});

Deno.test("tokens for single streams share the quota of their user's folder", async () => {
  await using it = await given();
  const one = await it.user("17", ["users/17/chats/1"]);
  const other = await it.user("17", ["users/17/chats/2/*"]);
  await it.node.prepare("PUT", "/v1/stream/users/18/a", TEXT, x(500));
  assert.equal(await one("PUT", "users/17/chats/1", x(100)), 201);
  assert.equal(await other("PUT", "users/17/chats/2/a", "x"), 507);
});

Deno.test("outside of their folder, users share the bucket, and can't make up folders", async () => {
  await using it = await given();
  const kim = await it.user("17", ["users/17/**", "users/shared/**"]);
  const sam = await it.user("18", ["users/**"]), ann = await it.user("19", ["users/*/19/**"]);
  assert.equal(await kim("PUT", "users/shared/a", x(100)), 201);
  assert.equal(await kim("PUT", "users/shared/17/b", "x"), 507);
  assert.equal(await sam("PUT", "users/18/a", "x"), 507);
  assert.equal(await ann("PUT", "users/new/19/a", "x"), 507);
  assert.equal(await kim("PUT", "users/17/a", x(100)), 201);
});

Deno.test("a token of the auth file has the folder with its name", async () => {
  await using node = await GuardedNode.start({ limits: { bucketBytes: 100 } });
  node.allow({ kim: { streams: { "users/kim/**": PERMISSIONS } } });
  await node.prepare("PUT", "/v1/stream/users/sam/a", TEXT, x(500));
  const put = (body: string) => {
    const headers = { ...TEXT, ...bearer("kim") };
    return node.read({ method: "PUT", path: "/v1/stream/users/kim/a", headers, body });
  };
  assert.match((await put(x(101))).text, /this token can store up to 100B? in its folder/);
  assert.equal((await put(x(100))).status, 201);
});

Deno.test("another quota applies at once, also to a user that has just written", async () => {
  await using it = await given();
  assert.equal(await (await it.user("17"))("PUT", "users/17/a", x(50)), 201);
  const lower = await it.user("17", undefined, { ursula_limits: { bucket_bytes: 50 } });
  assert.equal(await lower("POST", "users/17/a", "x"), 507);
  it.allow(1_000);
  assert.equal(await (await it.user("17"))("POST", "users/17/a", x(500)), 204);
});

Deno.test("a folder is measured in full if it has more streams than a group measures at once", async () => {
  // Each stream has more data than overhead, so that the data decides.
  const size = 200, room = 1_000;
  await using it = await given(size * (MEASURED_MAX + 10) + room);
  const { clock, runtime: { streams } } = it.node.given;
  await it.node.prepare("PUT", "/v1/stream/users/17/a", TEXT, x(size));
  // Forks are in the group of their source.
  const fork = { source: "users/17/a", offset: undefined, subOffset: 0 };
  const create = (_: unknown, n: number) =>
    streams.create({ type: "create", key: `users/17/${n}`, closed: false, fork }, "refuse");
  await clock.until(Promise.all(Array.from({ length: MEASURED_MAX + 9 }, create)));
  const kim = await it.user("17");
  assert.equal(await kim("POST", "users/17/a", x(room + 1)), 507);
  assert.equal(await kim("POST", "users/17/a", x(room)), 204);
});

Deno.test("the positions of inputs count like data, until their stream is deleted", async () => {
  for (const patterns of [["users/17/**"], ["users/**"]]) {
    await using it = await given(10_000);
    const kim = await it.user("17", patterns);
    assert.equal(await kim("PUT", "users/17/a"), 201);
    const note = (n: number) => {
      const input = `users/17/${x(860)}${n} -1 00000000000000000001~1`;
      return kim("POST", "users/17/a", undefined, { "stream-input": input });
    };
    let count = 0;
    while (count < 100 && await note(count) === 204) count++;
    assert.equal(count, 10);
    assert.equal(await kim("POST", "users/17/a", x(1_000)), 507);
    assert.equal(await kim("DELETE", "users/17/a"), 204);
    await it.node.given.clock.run(1_000);
    assert.equal(await kim("PUT", "users/17/a", x(10_000)), 201);
  }
});
