/** Permissions for every route of the client API, with an insufficient and a sufficient token. */

import assert from "node:assert/strict";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { authFileOf, bearer } from "../../fixtures/tokens.ts";
import { SMALL } from "../../server.ts";
import { Api, type RequestParts, send } from "../client.ts";
import { assertError, assertStatus, eventually } from "../expect.ts";
import { TestFile } from "../test_file.ts";

const folder = await Deno.makeTempDir({ prefix: "ursula-auth-" });
const authFile = `${folder}/auth.jsonc`;
const TOKENS = {
  reader: { scopes: ["read"], buckets: ["team-*", "_default"] },
  writer: { scopes: ["write"], buckets: ["team-*", "_default"] },
  both: { scopes: ["read", "write"], buckets: ["team-*"] },
  outsider: { scopes: ["read", "write"], buckets: ["other-*", "team"] },
  everything: { scopes: ["read", "write"], buckets: ["*"] },
  operator: { scopes: ["admin"], buckets: ["*"] },
  monitor: { scopes: ["read"], buckets: [] },
  over: { scopes: ["read", "write"], buckets: ["*"], expires_at: "2020-01-01T00:00:00Z" },
};
/** An issuer that signs tokens and publishes its key on this machine. */
const signing = await generateKeyPair("ES256");
const jwk = await exportJWK(signing.publicKey);
const keys = Deno.serve(
  { hostname: "127.0.0.1", port: 0, onListen() {} },
  () => Response.json({ keys: [jwk] }),
);
const ISSUER = {
  name: "login",
  issuer: "https://login.example",
  audience: "ursula",
  jwks_url: `http://127.0.0.1:${keys.addr.port}/keys`,
  scopes: ["read"],
  buckets: ["team-*"],
};
await Deno.writeTextFile(authFile, authFileOf(TOKENS, [ISSUER]));
Deno.test.afterAll(async () => {
  await keys.shutdown();
  await Deno.remove(folder, { recursive: true });
});

const file = new TestFile();
// With two shards, since either can get a request.
const api = new Api(file.process({
  memory: true,
  args: ["--auth-file", authFile, "--core-count", "2", "--long-poll-timeout", "100ms"],
  env: { ...SMALL, HTTP_PROXY: "http://127.0.0.1:1" },
}));

type Scope = "read" | "write";
const TYPE = { "content-type": "text/plain" };
const ZERO = "0".repeat(20);
const BATCH = Uint8Array.of(0, 0, 0, 1, 0x61);

/** In order: later rows need the results of earlier ones. */
const ROUTES: readonly [Scope, string, string, number, RequestParts?][] = [
  ["write", "PUT", "/team-a", 201],
  ["write", "PUT", "/team-a/s", 201, { headers: TYPE }],
  ["write", "POST", "/team-a/s", 204, { headers: TYPE, body: "hello" }],
  ["write", "POST", "/team-a/s/append-batch", 200, { headers: TYPE, body: BATCH }],
  ["write", "POST", "/v1/append-batch/team-a/s", 200, { headers: TYPE, body: BATCH }],
  ["write", "PUT", "/v1/stream/team-b/f", 201, { headers: TYPE }],
  ["write", "PUT", "/v1/stream/alone", 201, { headers: TYPE }],
  ["write", "POST", "/v1/stream/alone", 204, { headers: TYPE, body: "x" }],
  ["read", "GET", "/team-a", 200],
  ["read", "HEAD", "/team-a", 200],
  ["read", "GET", "/team-a/streams", 200],
  ["read", "GET", "/team-a/s", 200],
  ["read", "HEAD", "/team-a/s", 200],
  ["read", "GET", "/v1/stream/alone", 200],
  ["read", "GET", "/team-a/s?offset=now&live=long-poll", 204],
  ["read", "GET", "/team-a/s/bootstrap", 200],
  ["read", "GET", "/team-a/s/snapshot", 404],
  ["write", "PUT", `/team-a/s/snapshot/${ZERO}`, 204, { body: "folded" }],
  ["read", "GET", "/team-a/s/snapshot", 307],
  ["read", "GET", `/team-a/s/snapshot/${ZERO}`, 200],
  ["write", "DELETE", `/team-a/s/snapshot/${ZERO}`, 409],
  ["write", "PATCH", "/team-a/s", 204, { headers: { "stream-max-age": "9999" } }],
  ["write", "PROPFIND", "/team-a/s", 405],
  ["write", "DELETE", "/team-a/s", 204],
  ["write", "DELETE", "/v1/stream/team-b/f", 204],
  ["write", "DELETE", "/v1/stream/alone", 204],
  ["write", "DELETE", "/team-a", 204],
  ["write", "DELETE", "/team-b", 204],
];

function ask(token: string | undefined, method: string, path: string, parts: RequestParts = {}) {
  const headers = { ...parts.headers, ...(token === undefined ? {} : bearer(token)) };
  return api.send(method, path, { ...parts, headers });
}

function assertRefused(
  answer: Awaited<ReturnType<typeof ask>>,
  status: 401 | 403,
  challenge: RegExp,
  context: string,
) {
  assertStatus(answer, status, context);
  assert.match(answer.headers.get("www-authenticate") ?? "", challenge, context);
  if (answer.text !== "") {
    assertError(answer, status === 401 ? "unauthorized" : "forbidden", context);
  }
}

file.test("each route only accepts tokens with its scope and bucket", async () => {
  for (const [scope, method, path, status, parts] of ROUTES) {
    const row = `${method} ${path}`;
    assertRefused(await ask(undefined, method, path, parts), 401, /^Bearer realm="ursula"$/, row);
    const unknown = await ask("nobody", method, path, parts);
    assertRefused(unknown, 401, /error="invalid_token"/, row);
    assertRefused(await ask("over", method, path, parts), 401, /error="invalid_token"/, row);
    const wrong = ["outsider", "operator", "monitor", scope === "read" ? "writer" : "reader"];
    for (const token of wrong) {
      const answer = await ask(token, method, path, parts);
      assertRefused(answer, 403, /error="insufficient_scope"/, `${row} by ${token}`);
    }
    const right = scope === "read" ? "reader" : "writer";
    assertStatus(await ask(right, method, path, parts), status, row);
  }
});

file.test("creating a fork needs permission to read its source", async () => {
  await ask("everything", "PUT", "/v1/stream/other-a/source", { headers: TYPE, body: "secret" });
  await ask("everything", "PUT", "/v1/stream/team-a/source", { headers: TYPE, body: "ours" });
  const fork = (token: string, from: string) =>
    ask(token, "PUT", "/v1/stream/team-a/fork", {
      headers: { ...TYPE, "stream-forked-from": from },
    });
  for (const from of ["/v1/stream/other-a/source", "/other-a/source", "/other%2da/source"]) {
    assertStatus(await fork("both", from), 403, from);
  }
  assertStatus(await fork("writer", "/team-a/source"), 403);
  assertStatus(await fork("both", "/team-a/source"), 201);
  assertStatus(await fork("everything", "nothing"), 400);
});

file.test("the list of buckets only contains those of the token, on all pages", async () => {
  for (const bucket of ["list-a", "list-b", "team-x", "team-y", "team-z"]) {
    await ask("everything", "PUT", `/${bucket}`);
  }
  const list = async (token: string, query = "") => {
    const answer = await ask(token, "GET", `/?prefix=team-${query}`);
    assertStatus(answer, 200);
    const { buckets, has_more, next_cursor } = JSON.parse(answer.text);
    const ids = buckets.map(({ bucket_id }: { bucket_id: string }) => bucket_id);
    return [ids.filter((id: string) => !/-[ab]$/.test(id)).join(" "), has_more, next_cursor];
  };
  assert.deepEqual(await list("reader"), ["team-x team-y team-z", false, null]);
  assert.deepEqual(await list("reader", "&after=team-w&limit=2"), [
    "team-x team-y",
    true,
    "team-y",
  ]);
  assert.deepEqual(await list("reader", "&after=team-y&limit=2"), ["team-z", false, null]);
  assert.deepEqual(await list("outsider"), ["", false, null]);
  assert.deepEqual(await list("monitor"), ["", false, null]);
  assertStatus(await ask("writer", "GET", "/"), 403);
  assertStatus(await ask(undefined, "GET", "/"), 401);
});

file.test("health needs no token, and metrics need one with the scope read or admin", async () => {
  for (const path of ["/healthz", "/readyz"]) assertStatus(await ask(undefined, "GET", path), 200);
  for (const path of ["/metrics", "/__ursula/metrics"]) {
    assertStatus(await ask(undefined, "GET", path), 401, path);
    assertStatus(await ask("writer", "GET", path), 403, path);
    for (const token of ["reader", "operator", "monitor"]) {
      assertStatus(await ask(token, "GET", path), 200, path);
    }
  }
});

file.test("a preflight needs no token, and lets pages send tokens and read errors", async () => {
  const origin = "https://app.example";
  const preflight = await api.send("OPTIONS", "/team-a/s", {
    headers: {
      origin,
      "access-control-request-method": "POST",
      "access-control-request-headers": "authorization",
    },
  });
  assertStatus(preflight, 204);
  assert.match(preflight.headers.get("access-control-allow-headers") ?? "", /\bauthorization\b/);
  const refused = await api.get("/team-a/s", { origin });
  assertStatus(refused, 401);
  assert.equal(refused.headers.get("access-control-allow-origin"), "*");
  assert.match(refused.headers.get("access-control-expose-headers") ?? "", /www-authenticate/);
});

file.test("tokens are only accepted in the Authorization header, as Bearer", async () => {
  const path = "/v1/stream/team-a/places";
  await ask("everything", "PUT", path, { headers: TYPE });
  const { authorization } = bearer("reader");
  const token = authorization.slice("Bearer ".length);
  for (const query of ["access_token", "token", "authorization"]) {
    assertStatus(await api.get(`${path}?${query}=${token}`), 401, query);
  }
  assertStatus(await api.get(path, { cookie: `token=${token}` }), 401);
  for (
    const value of [token, `Basic ${token}`, `Bearer ${token}x`, `Bearer ${token} x`, "Bearer "]
  ) {
    assertStatus(await api.get(path, { authorization: value }), 401, value);
  }
  assertStatus(await api.get(path, { authorization: `bearer ${token}` }), 200);
});

file.test("keys of an issuer on this machine are fetched without the proxy", async () => {
  const token = await new SignJWT({ iss: ISSUER.issuer, aud: ISSUER.audience })
    .setProtectedHeader({ alg: "ES256" }).setExpirationTime("1h").sign(signing.privateKey);
  const ask = () =>
    send(`${api.url}/team-a/streams`, "GET", {
      headers: { authorization: `Bearer ${token}`, connection: "close" },
    });
  // Use many connections, so that both shards get requests.
  for (const answer of await Promise.all(Array.from({ length: 8 }, ask))) {
    assert.notEqual(answer.status, 401, answer.text);
  }
});

file.test("only the client can cache responses", async () => {
  const path = "/v1/stream/team-a/kept";
  await ask("everything", "PUT", path, { headers: TYPE, body: "0123456789" });
  await ask("everything", "POST", path, { headers: TYPE, body: "more" });
  const made = await ask("reader", "GET", path);
  const named = `incarnation=${made.headers.get("stream-incarnation")}`;
  const part = await ask("reader", "GET", `${path}?max_bytes=5&${named}`);
  assert.match(part.headers.get("cache-control") ?? "", /^private, max-age=60/);
  const live = await ask("reader", "GET", `${path}?offset=${ZERO}&live=long-poll&${named}`);
  assert.match(live.headers.get("cache-control") ?? "", /^private, max-age=60/);
});

file.test("the auth file is read again after changes, and an invalid one is ignored", async () => {
  const path = "/v1/stream/team-a/again";
  const status = async (token: string) => {
    // Use many connections, so that both shards get requests.
    const answers = await Promise.all(
      Array.from({ length: 8 }, () =>
        send(`${api.url}${path}`, "PUT", {
          headers: { ...TYPE, ...bearer(token), connection: "close" },
        })),
    );
    return [...new Set(answers.map((answer) => answer.status))].join(" ");
  };
  await ask("everything", "PUT", path, { headers: TYPE });
  assert.equal(await status("newcomer"), "401");
  await Deno.writeTextFile(authFile, '{ "tokens": [ "secret-of-mine" ');
  await eventually(
    async () => (await api.server.stderr()).includes("keeps using the previous version"),
    "the log tells of the broken file",
  );
  assert.match(await api.server.stderr(), /auth file .*auth\.jsonc: not valid JSON, at line \d/);
  assert.doesNotMatch(await api.server.stderr(), /secret-of-mine/);
  assert.equal(await status("everything"), "200");
  const { everything: _, ...rest } = TOKENS;
  const newcomer = { scopes: ["write"], buckets: ["team-a"] };
  await Deno.writeTextFile(authFile, authFileOf({ ...rest, newcomer }));
  await eventually(async () => await status("newcomer") === "200", "the new token counts");
  assert.equal(await status("everything"), "401");
});
