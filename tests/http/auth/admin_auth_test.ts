/** The admin API needs the scope `admin`, supports TLS, and handles any request. */

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { ADMIN_PATHS } from "../../../protocol/mod.ts";
import { certify, makeAuthority, writeCertified } from "../../fixtures/certificates.ts";
import { authFileOf, bearer } from "../../fixtures/tokens.ts";
import { isLong } from "../../long.ts";
import { SMALL } from "../../server.ts";
import { send, start } from "../client.ts";
import { assertError, assertErrorShape, assertStatus, eventually } from "../expect.ts";
import { RawConnection } from "../raw.ts";
import { TestFile } from "../test_file.ts";

const folder = await Deno.makeTempDir({ prefix: "ursula-admin-auth-" });
const authFile = `${folder}/auth.json`;
await Deno.writeTextFile(
  authFile,
  authFileOf({
    operator: { scopes: ["admin"], buckets: [] },
    client: { scopes: ["read", "write"], buckets: ["*"] },
    all: { scopes: ["admin", "read", "write"], buckets: ["*"] },
    both: { scopes: ["admin", "read"], buckets: ["orders"] },
  }),
);
Deno.test.afterAll(() => Deno.remove(folder, { recursive: true }));
const file = new TestFile();
const server = file.process({
  env: SMALL,
  args: ["--auth-file", authFile, "--admin-listen", "0.0.0.0:0", "--raft-group-count", "2"],
});

const ROUTES: readonly [method: string, path: string][] = [
  ["GET", ADMIN_PATHS.metrics],
  ["GET", "/metrics"],
  ["POST", ADMIN_PATHS.snapshot(1)],
  ["POST", ADMIN_PATHS.purge(1)],
  ["POST", ADMIN_PATHS.transfer(1, 1)],
  ["POST", ADMIN_PATHS.learner(1, 1)],
  ["POST", ADMIN_PATHS.membership(1, [1])],
  ["POST", ADMIN_PATHS.maintenance],
  ["DELETE", ADMIN_PATHS.maintenance],
  ["POST", ADMIN_PATHS.flushCold("orders", "o/1")],
  ["GET", "/no/such/path"],
];

function adminUrl(): string {
  return server().adminUrl.replace("0.0.0.0", "127.0.0.1");
}

file.test("every route of the admin API except health needs the scope admin", async () => {
  for (const [method, path] of ROUTES) {
    const row = `${method} ${path}`;
    const ask = (headers: Record<string, string>) => send(adminUrl() + path, method, { headers });
    assertError(await ask({}), "unauthorized", row);
    assertError(await ask(bearer("stranger")), "unauthorized", row);
    assertError(await ask(bearer("client")), "forbidden", row);
    const { status, text } = await ask(bearer("operator"));
    assert.ok(status !== 401 && status !== 403, `${row}: ${status} ${text}`);
  }
  for (const path of ["/healthz", "/readyz"]) {
    assertStatus(await send(adminUrl() + path, "GET"), 200, path);
  }
});

file.test("streams need their own permission, and the console's files need no token", async () => {
  const path = "/v1/stream/orders/a";
  const ask = (method: string, name: string, headers = {}) =>
    send(adminUrl() + path, method, { headers: { ...bearer(name), ...headers } });
  const made = await send(server().url.replace("0.0.0.0", "127.0.0.1") + path, "PUT", {
    headers: { ...bearer("client"), "content-type": "text/plain" },
    body: "stored",
  });
  assertStatus(made, 201);
  assertError(await send(adminUrl() + path, "GET"), "unauthorized");
  assertError(await ask("GET", "client"), "forbidden");
  assertError(await ask("GET", "operator"), "forbidden");
  assertError(await ask("DELETE", "both"), "forbidden");
  assert.equal((await ask("GET", "both")).text, "stored");
  assertStatus(await send(`${adminUrl()}/`, "GET", { headers: { accept: "text/html" } }), 200);
  assertError(await send(`${adminUrl()}/`, "GET"), "unauthorized");
  assertStatus(await send(`${adminUrl()}/__ursula/console/app.js`, "GET"), 200);
});

file.test("workers can call back to the admin address if their subscription was created there", async () => {
  const json = { "content-type": "application/json" };
  const ask = (method: string, path: string, body: object, headers: object = bearer("all")) =>
    send(adminUrl() + path, method, {
      headers: { ...json, ...headers },
      body: JSON.stringify(body),
    });
  const subscription = "/v1/stream/__ds/subscriptions/admin";
  await ask("PUT", "/v1/stream/wakes", []);
  const settings = { type: "pull-wake", pattern: "called/*", wake_stream: "wakes" };
  assertStatus(await ask("PUT", subscription, settings), 201);
  await ask("PUT", "/v1/stream/called/1", [1]);
  let claimed = "";
  await eventually(async () => {
    const answer = await ask("POST", `${subscription}/claim`, { worker: "a" });
    claimed = answer.text;
    return answer.status === 200;
  }, "there is work");
  const { token, wake_id, generation } = JSON.parse(claimed);
  const done = { wake_id, generation, acks: [], done: true };
  const authorization = `Bearer ${token}`;
  assertStatus(await ask("POST", `${subscription}/ack`, done, { authorization }), 200);
  assertStatus(await ask("POST", `${subscription}/ack`, done, {}), 401);
  assertStatus(await send(`${adminUrl()}/v1/stream/__ds/jwks.json`, "GET"), 200);
});

file.test("pages of other origins are rejected even with a token", async () => {
  const headers = { ...bearer("operator"), origin: "https://evil.example" };
  assertError(await send(adminUrl() + ADMIN_PATHS.metrics, "GET", { headers }), "origin_forbidden");
});

file.test("the admin API handles any request with an error from the table", async () => {
  const { authorization } = bearer("operator");
  const segment = fc.oneof(
    fc.constantFrom(
      "__ursula",
      "raft",
      "0",
      "1",
      "2",
      "-1",
      "1e9",
      "4294967296",
      "snapshot",
      "purge",
    ),
    fc.constantFrom("leader", "transfer", "learners", "membership", "flush-cold", "metrics", "%2F"),
    fc.constantFrom("leadership-shed", "maintenance", "%00", "..", "", "%ff", "a".repeat(3_000)),
    fc.stringMatching(/^[!-"$->@-~]{0,12}$/),
  );
  const query = fc.constantFrom(
    "",
    "?",
    "?voters=",
    "?voters=1,1",
    "?voters=%",
    "?voters=0,-1,9e9",
  );
  const request = fc.record({
    method: fc.constantFrom("GET", "HEAD", "POST", "PUT", "DELETE", "PATCH", "OPTIONS"),
    path: fc.array(segment, { maxLength: 7 }).map((parts) => `/${parts.join("/")}`),
    query,
    token: fc.constantFrom(authorization, authorization, "Bearer x", undefined),
    body: fc.constantFrom("", "{", "x".repeat(10_000)),
  });
  await fc.assert(
    fc.property(request, async ({ method, path, query, token, body }) => {
      const { port } = new URL(adminUrl());
      using connection = await RawConnection.open({ hostname: "127.0.0.1", port: Number(port) });
      const lines = [`${method} ${path}${query} HTTP/1.1`, "host: localhost"];
      if (token !== undefined) lines.push(`authorization: ${token}`);
      lines.push(`content-length: ${body.length}`, "", body);
      await connection.write(lines.join("\r\n"));
      const answer = await connection.answer(10_000, { head: method === "HEAD" });
      assert.ok(answer !== undefined, `${method} ${path}`);
      if (token !== authorization && !/^\/(?:healthz|readyz)$/.test(path)) {
        // Deno's HTTP parser sends its own errors without a body.
        assert.ok(
          [400, 401, 414, 431].includes(answer.status),
          `${answer.status} ${method} ${path}`,
        );
      }
      const isBare = answer.bytes.length === 0;
      if (answer.status >= 400 && method !== "HEAD" && !isBare) assertErrorShape(answer, path);
      assert.notEqual(answer.status, 500);
    }),
    { numRuns: isLong ? 400 : 150, seed: 1 },
  );
  assert.ok(server().alive);
  await send(adminUrl() + ADMIN_PATHS.maintenance, "DELETE", { headers: bearer("operator") });
});

file.test("the admin API uses TLS if the client API does", async () => {
  const authority = await makeAuthority();
  const files = await writeCertified(`${folder}/node`, await certify(authority));
  const args = ["--tls-cert", files.certificate, "--tls-key", files.key];
  await using secure = await start({ memory: true, args: [...args, "--core-count", "1"] });
  assert.match(secure.adminUrl, /^https:/);
  using client = Deno.createHttpClient({ caCerts: [authority.pem] });
  const answer = await fetch(`${secure.adminUrl}/healthz`, { client });
  assert.equal(await answer.text(), "ok\n");
  // With HTTP/2, the host isn't in a header.
  for (const [origin, status] of [[secure.adminUrl, 200], [secure.url, 403]] as const) {
    const answer = await fetch(`${secure.adminUrl}/`, { client, headers: { origin } });
    await answer.body?.cancel();
    assert.equal(answer.status, status, origin);
  }
});
