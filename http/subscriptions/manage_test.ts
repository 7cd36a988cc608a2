import assert from "node:assert/strict";
import { type GivenPlane, givenPlane } from "../../tests/fixtures/plane.ts";
import { authFileOf, bearer } from "../../tests/fixtures/tokens.ts";

const TOKENS = {
  all: { scopes: ["read", "write"], buckets: ["*"] },
  team: { scopes: ["read", "write"], buckets: ["team-*"] },
  home: { scopes: ["read", "write"], buckets: ["_default"] },
  reader: { scopes: ["read"], buckets: ["*"] },
  // Matches all names with this end.
  ending: { scopes: ["read", "write"], buckets: ["*-public"] },
};
type Who = keyof typeof TOKENS;

/** A node that needs tokens, and one that doesn't. */
async function given(authFile?: string) {
  const send = () => Promise.resolve({ status: 200, body: undefined });
  const webhooks = { client: { send }, check: () => Promise.resolve(undefined) };
  const node: GivenPlane = await givenPlane({}, {}, undefined, authFile, undefined, webhooks);
  const ask = async (who: Who | undefined, method: string, path: string, body?: unknown) => {
    const headers = who === undefined ? undefined : bearer(who);
    const text = typeof body === "string" ? body : JSON.stringify(body);
    const response = await node.ask(method, path, text, headers);
    const said = await response.text();
    return { status: response.status, said, json: () => JSON.parse(said) };
  };
  return { node, ask };
}

const ROOT = "/v1/stream/__ds/subscriptions";
const PULL = { type: "pull-wake", wake_stream: "team-a/wakes" };

Deno.test("a token has to cover the buckets of all streams that a subscription can have", async () => {
  const { node, ask } = await given(authFileOf(TOKENS));
  const rows: [who: Who, settings: object, status: number][] = [
    ["team", { pattern: "team-a/*" }, 201],
    ["team", { pattern: "team-a/**" }, 403], // also matches the stream `team-a` of `_default`
    ["team", { pattern: "team-a/*/**" }, 201],
    ["team", { pattern: "other/*" }, 403],
    ["team", { pattern: "*/x" }, 403],
    ["team", { pattern: "**" }, 403],
    ["team", { pattern: "team-a" }, 403],
    ["team", { streams: ["team-a/x", "team-b/y"] }, 201],
    ["team", { streams: ["team-a/x", "other/y"] }, 403],
    ["team", { streams: ["team-a/x"], wake_stream: "other/wakes" }, 403],
    ["home", { pattern: "*", wake_stream: "wakes" }, 201],
    ["home", { pattern: "x", wake_stream: "wakes" }, 201],
    ["home", { pattern: "**", wake_stream: "wakes" }, 403],
    ["reader", { pattern: "team-a/*" }, 403],
    ["all", { pattern: "**" }, 201],
  ];
  for (const [at, [who, settings, status]] of rows.entries()) {
    const response = await ask(who, "PUT", `${ROOT}/${at}`, { ...PULL, ...settings });
    assert.equal(response.status, status, `${who} ${JSON.stringify(settings)}: ${response.said}`);
  }
  await node.close();
});

Deno.test("a token can't use a subscription any more once it has streams that it doesn't cover", async () => {
  const { node, ask } = await given(authFileOf(TOKENS));
  assert.equal((await ask("team", "PUT", `${ROOT}/s`, { ...PULL, streams: [] })).status, 201);
  const add = async (who: Who, stream: string) =>
    (await ask(who, "POST", `${ROOT}/s/streams`, { streams: [stream] })).status;
  assert.equal(await add("team", "team-a/x"), 204);
  assert.equal(await add("team", "other/x"), 403);
  assert.equal(await add("team", "team-a/y"), 204);
  assert.equal(await add("all", "other/x"), 204);
  assert.equal(await add("team", "team-a/z"), 403);
  assert.equal((await ask("all", "DELETE", `${ROOT}/s/streams/other/x`)).status, 204);
  assert.equal(await add("team", "team-a/z"), 204);
  await node.close();
});

Deno.test("only tokens that could create a subscription can use it", async () => {
  const { node, ask } = await given(authFileOf(TOKENS));
  const settings = { ...PULL, pattern: "team-a/*", streams: ["other/x"] };
  assert.equal((await ask("all", "PUT", `${ROOT}/s`, settings)).status, 201);
  const requests: [method: string, path: string, body?: object][] = [
    ["PUT", "", settings],
    ["GET", ""],
    ["POST", "/streams", { streams: ["team-a/x"] }],
    ["DELETE", "/streams/team-a/x"],
    ["POST", "/claim", { worker: "w" }],
    ["DELETE", ""],
  ];
  for (const [method, path, body] of requests) {
    const response = await ask("team", method, `${ROOT}/s${path}`, body);
    assert.equal(response.status, 403, `${method} ${path}: ${response.said}`);
    assert.doesNotMatch(response.said, /other/);
  }
  const added = await ask("team", "POST", `${ROOT}/absent/streams`, { streams: ["other/x"] });
  assert.equal(added.status, 404);
  assert.equal((await ask("all", "DELETE", `${ROOT}/s`)).status, 204);
  await node.close();
});

Deno.test("a subscription of a bucket needs a token for the bucket that it really has", async () => {
  const { node, ask } = await given(authFileOf(TOKENS));
  const settings = { type: "webhook", webhook: { url: "https://example.com" }, pattern: "**" };
  const put = async (who: Who, bucket: string) =>
    (await ask(who, "PUT", `/${bucket}/__ds/subscriptions/s`, settings)).status;
  assert.equal(await put("team", "team-a"), 201);
  assert.equal(await put("team", "other"), 403);
  // The id of a subscription is `bucket/id`, so the bucket must not contain a slash.
  assert.equal(await put("ending", "secret%2Fx-public"), 400);
  assert.equal(await put("all", "__ursula"), 400);
  await node.close();
});

/** Text that doesn't fit into the header of a log entry. */
const LONG = "x".repeat(70_000);
const STREAMS = Array.from({ length: 1_001 }, (_, at) => `a/${at}`);
const WEBHOOK = { type: "webhook", pattern: "a/*", webhook: { url: "https://example.com" } };
const WAKES = { type: "pull-wake", pattern: "a/*", wake_stream: "wakes" };

Deno.test("a subscription with wrong settings is refused, and the answer says what is wrong", async () => {
  const { node, ask } = await given();
  const rows: [body: unknown, said: RegExp][] = [
    ...["", "{", "[]", "null", "5", '"text"', "\ufeff\0"].map((text): [string, RegExp] => {
      return [text, /must be a JSON object/];
    }),
    [{ ...WEBHOOK, description: "\ud800" }, /valid Unicode/],
    [{}, /type must be/],
    [{ ...WEBHOOK, type: ["webhook"] }, /type must be/],
    [{ ...WEBHOOK, pattern: undefined }, /pattern or streams is required/],
    ...[5, "", "/", "a//b", "a*", "a/***", {}, `${LONG}/*`].map((pattern): [object, RegExp] => {
      return [{ ...WEBHOOK, pattern }, /pattern must be/];
    }),
    ...["a", {}, 5, null].map((streams): [object, RegExp] => {
      return [{ ...WEBHOOK, streams }, /streams must be a list/];
    }),
    ...[5, null, "", "a/../b", "a//b", "__ds/x", "a\0", LONG].map(
      (path): [object, RegExp] => [{ ...WEBHOOK, streams: [path] }, /not the path of a stream/],
    ),
    [{ ...WEBHOOK, streams: STREAMS }, /up to 1000 paths/],
    ...["30000", 999, 600_001, 1_500.5, null, -1].map((lease_ttl_ms): [object, RegExp] => {
      return [{ ...WEBHOOK, lease_ttl_ms }, /lease_ttl_ms must be/];
    }),
    ['{"type":"webhook","pattern":"a","webhook":{"url":"x"},"lease_ttl_ms":1e999}', /lease_ttl_ms/],
    ...[5, {}, LONG].map((description): [object, RegExp] => {
      return [{ ...WEBHOOK, description }, /description must be/];
    }),
    ...[undefined, null, 5, "https://example.com", {}, { url: 5 }].map(
      (webhook): [object, RegExp] => [{ ...WEBHOOK, webhook }, /webhook.url/],
    ),
    ...[undefined, null, 5, "", "a/../b", "__ds/x"].map((wake_stream): [object, RegExp] => {
      return [{ ...WAKES, wake_stream }, /wake_stream must be/];
    }),
    [{ ...WAKES, streams: ["a/x", "wakes"] }, /wake stream can't be one/],
  ];
  for (const [body, said] of rows) {
    const response = await ask(undefined, "PUT", `${ROOT}/s`, body);
    const what = (typeof body === "string" ? body : JSON.stringify(body)).slice(0, 200);
    assert.equal(response.status, 400, `${what}: ${response.said}`);
    assert.match(response.json().error.message, said, what);
  }
  const large = await ask(undefined, "PUT", `${ROOT}/s`, " ".repeat((1 << 20) + 1));
  assert.equal(large.status, 413);
  assert.equal((await ask(undefined, "GET", `${ROOT}/s`)).status, 404);
  assert.deepEqual(node.errors, []);
  await node.close();
});

Deno.test("a subscription can't be linked to its own wake stream", async () => {
  const { node, ask } = await given();
  await ask(undefined, "PUT", `${ROOT}/s`, WAKES);
  const refused = await ask(undefined, "POST", `${ROOT}/s/streams`, { streams: ["b/x", "wakes"] });
  assert.equal(refused.status, 400, refused.said);
  assert.equal(
    (await ask(undefined, "POST", `${ROOT}/s/streams`, { streams: ["b/x"] })).status,
    204,
  );
  assert.deepEqual(node.errors, []);
  await node.close();
});

Deno.test("ids can be any text of up to 256 characters", async () => {
  const { node, ask } = await given();
  for (const id of ["a/b", "ü 1", "constructor", "__proto__", "%", "a\nb", "x".repeat(256), "😀"]) {
    const path = `${ROOT}/${encodeURIComponent(id)}`;
    const created = await ask(undefined, "PUT", path, WAKES);
    assert.equal(created.status, 201, `${id}: ${created.said}`);
    assert.equal((await ask(undefined, "GET", path)).json().id, id);
    assert.equal((await ask(undefined, "DELETE", path)).status, 204);
    assert.equal((await ask(undefined, "GET", path)).status, 404);
  }
  for (const id of ["%00", "%ED%A0%80", "%FF", "x".repeat(257)]) {
    assert.equal((await ask(undefined, "PUT", `${ROOT}/${id}`, WAKES)).status, 400, id);
  }
  assert.deepEqual(node.errors, []);
  await node.close();
});

Deno.test("requests of workers are refused when something in them is wrong", async () => {
  const { node, ask } = await given();
  await ask(undefined, "PUT", `${ROOT}/s`, WAKES);
  for (const path of ["/v1/stream/a/x", "/v1/stream/a/y"]) {
    await node.ask("PUT", path, "event");
  }
  for (const worker of [undefined, "", 5, null, LONG]) {
    const response = await ask(undefined, "POST", `${ROOT}/s/claim`, { worker });
    assert.equal(response.status, 400, response.said);
  }
  const claimed = await ask(undefined, "POST", `${ROOT}/s/claim`, { worker: "w" });
  const { wake_id, generation, token } = claimed.json();
  const wake = { wake_id, generation };
  const post = async (action: string, body: unknown, shown = token) => {
    const headers = { authorization: `Bearer ${shown}` };
    const text = typeof body === "string" ? body : JSON.stringify(body);
    const response = await node.ask("POST", `${ROOT}/s/${action}`, text, headers);
    return { status: response.status, code: (await response.json()).error?.code };
  };
  const ack = { stream: "a/x", offset: "0".repeat(20) };
  const rows: [status: number, code: string, action: string, body: unknown, token?: string][] = [
    [401, "TOKEN_INVALID", "ack", wake, ""],
    [401, "TOKEN_INVALID", "ack", wake, `${token}x`],
    [401, "TOKEN_INVALID", "ack", wake, LONG],
    [401, "TOKEN_INVALID", "callback", wake],
    [400, "INVALID_REQUEST", "ack", "{"],
    [400, "INVALID_REQUEST", "ack", {}],
    [400, "INVALID_REQUEST", "ack", { ...wake, wake_id: 5 }],
    [400, "INVALID_REQUEST", "ack", { ...wake, generation: `${generation}` }],
    [409, "FENCED", "ack", { ...wake, wake_id: LONG }],
    [409, "FENCED", "ack", { ...wake, wake_id: "" }],
    [409, "FENCED", "release", { ...wake, wake_id: LONG }],
    [409, "FENCED", "ack", { ...wake, generation: generation + 1 }],
    [409, "FENCED", "ack", `{"wake_id":"${wake_id}","generation":1e999}`],
    ...[5, {}, "x", [null], [5], [{}], [{ stream: "a/x" }], [{ ...ack, stream: "" }]].map(
      (
        acks,
      ): [number, string, string, unknown] => [400, "INVALID_REQUEST", "ack", { ...wake, acks }],
    ),
    ...[5, "", "now", "x", "-5", "9".repeat(400)].map(
      (offset): [number, string, string, unknown] => {
        return [400, "INVALID_REQUEST", "ack", { ...wake, acks: [{ ...ack, offset }] }];
      },
    ),
    [400, "INVALID_REQUEST", "ack", { ...wake, acks: Array(1_001).fill(ack) }],
    [400, "INVALID_REQUEST", "ack", { ...wake, done: "yes" }],
  ];
  for (const [status, code, action, body, shown] of rows) {
    const what = `${action} ${JSON.stringify(body).slice(0, 200)}`;
    assert.deepEqual(await post(action, body, shown), { status, code }, what);
  }
  // None of the requests has moved a cursor or ended the lease.
  const { streams } = (await ask(undefined, "GET", `${ROOT}/s`)).json();
  assert.deepEqual(streams.map(({ has_pending }: { has_pending: boolean }) => has_pending), [
    true,
    true,
  ]);
  const acks = [{ ...ack, stream: "a/absent" }, { ...ack, offset: "-1" }];
  assert.equal((await post("ack", { ...wake, acks, done: true })).status, 200);
  assert.deepEqual(node.errors, []);
  await node.close();
});

Deno.test("streams are added and removed by names that are valid", async () => {
  const { node, ask } = await given();
  await ask(undefined, "PUT", `${ROOT}/s`, WAKES);
  for (const streams of [undefined, null, "a", [5], ["a/../b"], STREAMS]) {
    const response = await ask(undefined, "POST", `${ROOT}/s/streams`, { streams });
    assert.equal(response.status, 400, response.said);
  }
  assert.equal((await ask(undefined, "DELETE", `${ROOT}/s/streams/__ds%2Fx`)).status, 400);
  assert.equal((await ask(undefined, "DELETE", `${ROOT}/s/streams/absent/x`)).status, 204);
  for (let at = 0; at < 10; at++) {
    const streams = Array.from({ length: 1_000 }, (_, one) => `b/${at}-${one}`);
    const response = await ask(undefined, "POST", `${ROOT}/s/streams`, { streams });
    assert.equal(response.status, 204, response.said);
  }
  const full = await ask(undefined, "POST", `${ROOT}/s/streams`, { streams: ["b/more"] });
  assert.match(full.said, /up to 10000 streams/);
  assert.deepEqual(node.errors, []);
  await node.close();
});
