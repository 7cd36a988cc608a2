/** Attempts that their callers have named. */

import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { EgressError } from "../../io/egress/mod.ts";
import { bearer } from "../../tests/fixtures/tokens.ts";
import { ASKING, GuardedNode, locationIn, UPSTREAMS } from "../../tests/http/guarded_node.ts";
import { Attempt } from "./attempt.ts";
import { idFor } from "./ids.ts";

const USERS = { scopes: ["read", "write"], buckets: ["users"], upstreams: UPSTREAMS };
const bare = (url: string) => url.split("?")[0] ?? "";
const codeOf = ({ status, text }: { status: number; text: string }) =>
  `${status} ${text && JSON.parse(text).error.code}`;

/** A request that the model has got. */
interface Call {
  readonly body: PassThrough;
  respond(status?: number): void;
}

/** A node whose model only responds when the test says so. */
async function given(limits: object = {}) {
  const node = await GuardedNode.start({ liveReadersMax: 100 });
  node.allow({ pages: USERS, mute: { ...USERS, upstreams: undefined } }, { ...USERS, limits });
  const calls: Call[] = [];
  const { clock, plane: { context } } = node.given;
  context.proxy.upstream.send = (_url, _request, ...signals) =>
    new Promise((resolve, reject) => {
      const body = new PassThrough(), end = () => void body.destroy();
      const abort = () => reject(new EgressError("aborted", `${end()}`));
      for (const signal of signals) signal.addEventListener("abort", abort);
      node.answers.push(body);
      const respond = (status = 200) => {
        for (const signal of signals) signal.removeEventListener("abort", abort);
        if (status !== 200) body.end("refused");
        resolve({ status, headers: { "content-type": "text/plain", "x-id": "7" }, body, end });
      };
      calls.push({ body, respond });
    });

  function callerOf(token: object, name = "question 1") {
    const headers = { ...token, "stream-attempt": name };
    return {
      /** Returns when the request has got as far as it can. */
      async ask(more = {}) {
        const all = { ...ASKING, ...headers, ...more };
        const response = node.begin({ method: "POST", path: "/v1/proxy", headers: all });
        await clock.run(300);
        return () => clock.until(response);
      },
      find: () => node.read({ method: "GET", path: "/v1/proxy", headers }),
      stop: () => node.read({ method: "PATCH", path: "/v1/proxy?action=abort", headers }),
      send: (method: string, path: string) => node.read({ method, path, headers }),
    };
  }

  return {
    node,
    clock,
    calls,
    callerOf,
    userOf: async (sub: string, name?: string, claims = {}) =>
      callerOf({ authorization: `Bearer ${await node.sign({ sub, ...claims })}` }, name),
    [Symbol.asyncDispose]: () => node[Symbol.asyncDispose](),
  };
}

Deno.test("an attempt is found by its name at any time, and the model is asked once", async () => {
  await using test = await given();
  const { calls, clock, node } = test, kim = await test.userOf("kim");
  assert.equal(codeOf(await kim.find()), "404 ATTEMPT_NOT_FOUND");
  const repeated = await Promise.all([kim.ask(), kim.ask()]);
  assert.equal((await kim.find()).status, 202);
  await clock.run(30_000);
  assert.equal((await kim.find()).status, 202);
  calls[0]?.respond();
  const responses = [];
  for (const response of repeated) responses.push(await response());
  assert.deepEqual(responses.map(({ status }) => status).sort(), [200, 201]);
  await node.endAnswers("tea");
  responses.push(await (await kim.ask())(), await kim.find());
  for (const response of responses) {
    assert.equal((await kim.send("GET", locationIn(response))).text, "tea");
    assert.equal(response.headers.get("upstream-content-type"), "text/plain");
    assert.equal(JSON.parse(response.headers.get("upstream-response") ?? "").headers["x-id"], "7");
  }
  assert.equal(calls.length, 1);
});

Deno.test("an attempt can be stopped before it is sent, before its headers, and afterwards", async () => {
  await using test = await given();
  const { calls, clock } = test;
  const early = await test.userOf("kim", "early");
  assert.equal((await early.stop()).status, 204);
  assert.deepEqual([(await (await early.ask())()).status, calls.length], [410, 0]);

  for (const isJustBefore of [false, true]) {
    const kim = await test.userOf("kim", `${isJustBefore}`);
    const response = await kim.ask();
    assert.equal((await kim.stop()).status, 204);
    if (isJustBefore) calls.at(-1)?.respond();
    assert.deepEqual([(await response()).status, calls.at(-1)?.body.destroyed], [410, true]);
    assert.equal(codeOf(await kim.find()), "410 ATTEMPT_STOPPED");
    assert.equal((await kim.stop()).status, 204);
  }

  const late = await test.userOf("kim", "late");
  const response = await late.ask();
  calls.at(-1)?.respond();
  const url = locationIn(await response());
  assert.equal((await late.stop()).status, 204);
  await clock.run(2_000);
  assert.equal((await late.send("GET", url)).headers.get("upstream-end"), "stopped");
  assert.equal(calls.length, 3);
});

Deno.test("a refusal isn't kept, and neither is a deleted answer", async () => {
  await using test = await given();
  const { calls, node } = test, kim = await test.userOf("kim");
  const first = await kim.ask(), second = await kim.ask();
  calls[0]?.respond(429);
  assert.equal((await first()).headers.get("upstream-status"), "429");
  await test.clock.run(500);
  calls[1]?.respond();
  const response = await second();
  assert.equal(response.status, 201);
  assert.equal((await kim.send("DELETE", bare(locationIn(response)))).status, 204);
  assert.equal((await kim.find()).status, 404);
  assert.deepEqual(JSON.parse((await node.prepare("GET", "/proxy/streams")).text).streams, []);
});

Deno.test("an interrupted answer stays until somebody asks to replace it, which happens once", async () => {
  await using test = await given();
  const { calls, clock, node } = test, kim = await test.userOf("kim");
  const first = await kim.ask();
  calls[0]?.respond();
  const url = locationIn(await first());
  const REPLACE = { "stream-replace": "true" };
  assert.equal((await (await kim.ask(REPLACE))()).status, 200);
  calls[0]?.body.destroy();
  await clock.run(1_000);
  assert.deepEqual([(await (await kim.ask())()).status, calls.length], [200, 1]);
  const both = await Promise.all([kim.ask(REPLACE), kim.ask(REPLACE)]);
  calls[1]?.respond();
  for (const response of both) assert.equal(bare(locationIn(await response())), bare(url));
  await node.endAnswers("anew");
  assert.deepEqual([(await kim.send("GET", url)).text, calls.length], ["anew", 2]);
});

Deno.test("if a node fails before there is a response, the next request asks the model", async () => {
  await using test = await given();
  const { calls, clock, node } = test, name = "a".repeat(16);
  const { streams, gate } = node.given.plane.context;
  const visitor = await gate?.identify(new Headers(bearer("pages")));
  assert.ok(typeof visitor === "object");
  const stalled = { ...clock, setTimer: () => ({ cancel() {} }) } as unknown as typeof clock;
  await clock.until(new Attempt(streams, idFor(visitor, name)).claim(stalled));
  const response = await test.callerOf(bearer("pages"), name).ask();
  assert.equal(calls.length, 0);
  await clock.run(6_000);
  calls[0]?.respond();
  assert.equal((await response()).status, 201);
});

Deno.test("a node that stops frees the names of its attempts", async () => {
  await using test = await given();
  const kim = await test.userOf("kim");
  const response = await kim.ask();
  await test.node.given.plane.context.proxy.end();
  assert.equal((await response()).status, 503);
  assert.equal((await kim.find()).status, 404);
});

Deno.test("no user can find, take, stop or block the attempt of another", async () => {
  await using test = await given();
  const { calls } = test, kim = await test.userOf("kim"), sam = await test.userOf("sam");
  assert.equal((await sam.stop()).status, 204);
  const response = await kim.ask();
  assert.equal((await sam.stop()).status, 204);
  calls[0]?.respond();
  assert.equal((await sam.send("GET", bare(locationIn(await response())))).status, 403);
  assert.equal((await (await test.userOf("lou")).find()).status, 404);
  // Many pages may have this token.
  assert.equal(codeOf(await test.callerOf(bearer("pages"), "1").find()), "400 INVALID_ATTEMPT");
  assert.equal((await test.callerOf(bearer("mute"), "a".repeat(16)).stop()).status, 403);
  for (const name of ["", "\xe4", "a".repeat(257)]) {
    assert.equal((await (await (await test.userOf("kim", name)).ask())()).status, 400);
  }
});

Deno.test("a user at a limit can still find and stop an attempt", async () => {
  await using test = await given({ connections: 1 });
  const kim = await test.userOf("kim"), other = await test.userOf("kim", "question 2");
  const response = await kim.ask();
  assert.equal((await (await other.ask())()).status, 429);
  assert.deepEqual([(await kim.find()).status, (await other.find()).status], [202, 404]);
  assert.equal((await kim.stop()).status, 204);
  assert.equal((await response()).status, 410);
  const next = await other.ask();
  test.calls[1]?.respond();
  assert.equal((await next()).status, 201);
});

Deno.test("a refusal names the URL without its secrets, and who doesn't allow it", async () => {
  await using test = await given();
  const kim = await test.userOf("kim", "a", { ursula_upstreams: ["http://localhost:1/other"] });
  const messageOf = async (caller: typeof kim, url: string) =>
    (await (await (await caller.ask({ "upstream-url": url }))()).json()).error.message;
  assert.equal(
    await messageOf(kim, "https://models.example/v1?key=secret"),
    "the server's --proxy-allow doesn't allow https://models.example/v1?...",
  );
  const url = ASKING["upstream-url"];
  assert.match(await messageOf(kim, url), /claim ursula_upstreams doesn't allow .*:1\/model$/);
  assert.match(await messageOf(test.callerOf(bearer("mute")), url), /in the auth file .*\/model$/);
  assert.doesNotMatch(await messageOf(kim, "http://me:secret@localhost:1/other"), /secret/);
});
