/** An issuer's `streams`, as the routes apply them. `auth_matrix.txt` has them for every route. */

import type { JWTPayload } from "jose";
import assert from "node:assert/strict";
import { GuardedNode } from "../../tests/http/guarded_node.ts";
import { PERMISSIONS } from "./stream_permissions.ts";

const JSON_TYPE = { "content-type": "application/json" };
const STREAMS = { "users/{sub}/**": PERMISSIONS, "orgs/{o.id}/**": ["read"] };
const KIM = { sub: "auth0|kim", o: { id: "acme" } };
const KIMS = "users/auth0%7Ckim";
const LEES = "users/auth0%7Ckim2";
const NAMES = [`${KIMS}/a`, `${KIMS}/b`, `${LEES}/a`, "orgs/acme/a", "orgs/other/a"];

async function nodeWith(issuer: object = {}): Promise<GuardedNode> {
  const node = await GuardedNode.start();
  node.allow({}, { streams: STREAMS, ...issuer });
  for (const name of NAMES) await node.prepare("PUT", `/v1/stream/${name}`, JSON_TYPE, "1");
  return node;
}

async function userOf(node: GuardedNode, claims: JWTPayload) {
  const authorization = `Bearer ${await node.sign(claims)}`;
  const send = (method: string, path: string, body?: unknown, more = {}) => {
    const headers = { ...JSON_TYPE, ...more, authorization };
    return node.read({ method, path, headers, body: JSON.stringify(body) });
  };
  const status = async (...request: Parameters<typeof send>) => (await send(...request)).status;
  const reads = async () => {
    const names: string[] = [];
    for (const name of NAMES) {
      if (await status("GET", `/v1/stream/${name}`) === 200) names.push(name);
    }
    return names;
  };
  const lists = async (bucket: string) => {
    const { status, text } = await send("GET", `/${bucket}/streams`);
    if (status !== 200) return status;
    return JSON.parse(text).streams.map(({ stream_id }: { stream_id: string }) => stream_id);
  };
  return { send, status, reads, lists };
}

Deno.test("a user only reads, lists, forks and subscribes to the streams of her claims", async () => {
  await using node = await nodeWith();
  const kim = await userOf(node, KIM);
  assert.deepEqual(await kim.reads(), [`${KIMS}/a`, `${KIMS}/b`, "orgs/acme/a"]);
  assert.deepEqual(await kim.lists("users"), ["auth0|kim/a", "auth0|kim/b"]);
  assert.deepEqual(await kim.lists("orgs"), ["acme/a"]);
  assert.equal(await kim.status("POST", "/v1/stream/orgs/acme/a", 2), 403);
  assert.equal(await kim.status("DELETE", `/v1/stream/${LEES}/a`), 403);
  const fork = (to: string, from: string) =>
    kim.status("PUT", `/v1/stream/${to}/fork`, undefined, {
      "stream-forked-from": `/v1/stream/${from}/a`,
    });
  assert.deepEqual([await fork(KIMS, LEES), await fork(LEES, KIMS)], [403, 403]);
  assert.equal(await fork(KIMS, "orgs/acme"), 403);
  assert.equal(await fork(KIMS, KIMS), 201);
  const subscribe = (id: string, pattern: string) =>
    kim.status("PUT", `/v1/stream/__ds/subscriptions/${id}`, {
      type: "pull-wake",
      pattern,
      wake_stream: "users/auth0|kim/wakes",
    });
  assert.equal(await subscribe("all", "users/*/a"), 403);
  assert.equal(await subscribe("own", "users/auth0|kim/jobs/*"), 201);

  const alone = await userOf(node, { sub: "auth0|kim2" });
  assert.deepEqual([await alone.reads(), await alone.lists("orgs")], [[`${LEES}/a`], 403]);
  assert.deepEqual(await (await userOf(node, { sub: "*", o: { id: "**" } })).reads(), []);
});

Deno.test("a token gets what both its issuer's streams and its own claim allow", async () => {
  await using node = await nodeWith();
  const claim = { "users/*/a": ["read"], "orgs/other/**": ["read"] };
  for (const name of ["ursula_streams", "own"]) {
    if (name === "own") node.allow({}, { streams: STREAMS, streams_claim: name });
    const kim = await userOf(node, { ...KIM, [name]: claim });
    assert.deepEqual(await kim.reads(), [`${KIMS}/a`]);
    assert.deepEqual([await kim.lists("users"), await kim.lists("orgs")], [["auth0|kim/a"], 403]);
    assert.equal(await kim.status("POST", `/v1/stream/${KIMS}/a`, 2), 403);
  }
  assert.deepEqual(await (await userOf(node, KIM)).reads(), [], "streams_claim is required");
});

Deno.test("a token in a URL only reads its user's streams, whatever it names", async () => {
  await using node = await nodeWith();
  for (const more of [{}, { ursula_streams: { "**": PERMISSIONS } }]) {
    const token = await node.sign({ ...KIM, ...more }, "ursula-url+jwt");
    const status = async (method: string, folder: string) =>
      (await node.read({ method, path: `/v1/stream/${folder}/a?token=${token}` })).status;
    const statuses = [await status("GET", KIMS), await status("GET", LEES)];
    assert.deepEqual([...statuses, await status("DELETE", KIMS)], [200, 403, 403]);
  }
});

Deno.test("a live read of a pattern only gets its user's streams, until the entry changes", async () => {
  await using node = await nodeWith();
  const reading = node.begin({
    method: "GET",
    path: "/__ursula/live?pattern=users/**&offset=-1&live=sse",
    headers: { authorization: `Bearer ${await node.sign(KIM)}` },
  }).then((response) => response.text());
  await node.given.clock.run(500);
  for (const folder of [KIMS, LEES]) {
    await node.prepare("PUT", `/v1/stream/${folder}/new`, JSON_TYPE, "2");
  }
  await node.given.clock.run(500);
  node.allow({}, { streams: { "orgs/{o.id}/**": ["read"] } });
  const events = await node.given.clock.until(reading, 100);
  assert.match(events, /kim\/new/);
  assert.doesNotMatch(events, /kim2/);
  assert.deepEqual(await (await userOf(node, KIM)).reads(), ["orgs/acme/a"]);
});

Deno.test("the log says why a user lacks a folder, and the response only what is missing", async () => {
  await using node = await nodeWith();
  const lee = await userOf(node, { sub: "lee" });
  const lacks = "the access token lacks the permission read for this stream";
  for (let time = 0; time < 3; time++) {
    const { text } = await lee.send("GET", "/v1/stream/orgs/acme/a");
    assert.equal(JSON.parse(text).error.message, lacks);
    await node.read({ method: "GET", path: "/v1/stream/orgs/acme/a" });
  }
  assert.deepEqual(node.given.lines.filter((line) => line.startsWith("refused")), [
    `refused a request (issuer login): ${lacks}; orgs/{o.id}/**: the token has no o.id claim`,
    "refused a request: the access token is missing: send Authorization: Bearer TOKEN",
  ]);
});

Deno.test("a caller can't flood the log with the names of buckets", async () => {
  await using node = await nodeWith({ buckets: ["users"] });
  const lee = await userOf(node, { sub: "lee" });
  const logged = () => node.given.lines.filter((line) => line.startsWith("refused")).length;
  for (let at = 0; at < 40; at++) assert.equal(await lee.status("GET", `/bucket-${at}/a`), 403);
  assert.equal(logged(), 16);
  await node.given.clock.run(60_000);
  await lee.status("GET", "/bucket-0/a");
  assert.equal(logged(), 17);
});

Deno.test("the log names an unusable claim for the refusals that it causes, and no others", async () => {
  const org = "/v1/stream/orgs/acme/a";
  const own = "/v1/stream/users/lee/a";
  const other = `/v1/stream/${KIMS}/a`;
  const orgs = {
    streams: { "users/{sub}/*/**": ["read"], "orgs/{orgs}/*/**": ["read", "append"] },
  };
  const streams = { streams_claim: "acl" };
  const buckets = { buckets_claim: "places", buckets: ["users"] };
  const scopes = { scopes_claim: "may", scopes: ["read"] };
  const rows: [issuer: object, claims: JWTPayload, request: string, cause?: RegExp][] = [
    [orgs, { orgs: [] }, `GET ${org}`, /orgs claim is empty/],
    [orgs, {}, "GET /orgs/streams", /no orgs claim/],
    [orgs, { orgs: [{ id: "acme" }] }, `GET ${org}`, /orgs claim can't be/],
    [orgs, { orgs: [] }, `GET ${other}`],
    [orgs, { orgs: [] }, `POST ${own}`],
    [orgs, { orgs: [] }, `DELETE ${org}`],
    [orgs, { orgs: [] }, "GET /elsewhere/streams"],
    [streams, {}, `GET ${own}`, /no acl claim/],
    [streams, { acl: '{"users/**":["read"]}' }, `GET ${own}`, /acl claim isn't an object/],
    [streams, { acl: { "users/le*": ["read"] } }, `GET ${own}`, /acl claim has an invalid/],
    [streams, { acl: { "users/lee/*": "read" } }, `GET ${own}`, /acl claim has a pattern/],
    [streams, { acl: { "users/lee/*": "read" } }, `GET ${other}`],
    [{}, { ursula_streams: ["users/**"] }, `GET ${own}`, /ursula_streams claim isn't/],
    [buckets, { places: 7 }, `GET ${own}`, /places claim isn't a list/],
    [buckets, { places: 7 }, `GET ${org}`],
    [scopes, { may: { read: true } }, `GET ${own}`, /may claim isn't a list/],
    [scopes, {}, `POST ${own}`],
  ];
  await using node = await nodeWith();
  for (const [at, [issuer, claims, request, cause]] of rows.entries()) {
    node.allow({}, { streams: STREAMS, ...issuer });
    await node.given.clock.run(60_000);
    const [method = "", path = ""] = request.split(" ");
    const lee = await userOf(node, { sub: "lee", ...claims });
    const before = node.given.lines.length;
    assert.equal(await lee.status(method, path, method === "POST" ? 1 : undefined), 403, `${at}`);
    const line = node.given.lines.slice(before).find((line) => line.startsWith("refused")) ?? "";
    assert.match(line, cause ?? /^refused[^;]*$/, `row ${at}: ${line}`);
  }
});
