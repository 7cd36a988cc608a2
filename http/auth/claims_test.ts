import assert from "node:assert/strict";
import type { JWTPayload } from "jose";
import { GuardedNode } from "../../tests/http/guarded_node.ts";
import { claimIn } from "./claims.ts";

const ALL = { scopes: ["read", "write"], buckets: ["*"] };

/** The scopes that a token with these claims gets from an issuer, or why it is refused. */
async function scopesOf(node: GuardedNode, issuer: object, claims: JWTPayload): Promise<string> {
  node.allow({}, { ...ALL, ...issuer });
  const headers = new Headers({ authorization: `Bearer ${await node.sign(claims)}` });
  const visitor = await node.given.plane.context.gate?.identify(headers);
  return typeof visitor === "object" ? [...visitor.scopes].join() : String(visitor);
}

Deno.test("claimIn() follows dots into objects, and prefers names that contain them", () => {
  const claims = { a: { b: 1, c: [2] }, "a.c": 3, "https://x.example/app": { plan: "pro" } };
  const names = ["a.b", "a.c", "https://x.example/app.plan", "a.b.c", "a.toString", "constructor"];
  const values = names.map((name) => claimIn(claims, name));
  assert.deepEqual(values, [1, 3, "pro", undefined, undefined, undefined]);
});

Deno.test("claims can require true, false, numbers and nested values, each with its type", async () => {
  await using node = await GuardedNode.start();
  const keycloak = { realm_access: { roles: ["offline_access", "chat"] } };
  const rows: [required: object, claims: JWTPayload, isAccepted: boolean][] = [
    [{ email_verified: true }, { email_verified: true }, true],
    [{ email_verified: true }, { email_verified: "true" }, false],
    [{ email_verified: [true, "true"] }, { email_verified: "true" }, true],
    [{ is_anonymous: false }, { is_anonymous: false }, true],
    [{ is_anonymous: false }, {}, false],
    [{ is_anonymous: false }, { is_anonymous: 0 }, false],
    [{ azp: ["app", null] }, { azp: "app" }, true],
    [{ azp: ["app", null] }, {}, true],
    [{ azp: ["app", null] }, { azp: "other" }, false],
    [{ azp: ["app", null] }, { azp: ["other", null] }, false],
    [{ ver: [0, 2] }, { ver: 0 }, true],
    [{ ver: 2 }, { ver: "2" }, false],
    [{ "realm_access.roles": "chat" }, keycloak, true],
    [{ realm_access: { roles: "chat" } }, keycloak, true],
    [{ realm_access: { roles: "admin" } }, keycloak, false],
    [{ "realm_access.roles": "chat" }, { realm_access: null }, false],
  ];
  for (const [required, claims, isAccepted] of rows) {
    const scopes = await scopesOf(node, { claims: required }, claims);
    assert.match(
      scopes,
      isAccepted ? /^read,write$/ : /^the access token has .* claim/,
      JSON.stringify([required, claims]),
    );
  }
  for (
    const claims of [{ a: null }, { a: [] }, { a: {} }, { a: [[1]] }, { "a.b": 1, a: { b: 2 } }]
  ) {
    assert.throws(() => node.allow({}, { ...ALL, claims }), /claims: expected/);
  }
  const untied = { ...ALL, audience: undefined, claims: { azp: ["app", null] } };
  assert.throws(() => node.allow({}, untied), /audience: expected/);
});

Deno.test("scopes can have the names of Auth0, Cognito and Keycloak", async () => {
  await using node = await GuardedNode.start();
  const named = (claim: string, names: object) => ({ scopes_claim: claim, scope_names: names });
  const auth0 = named("permissions", { read: "read:chats", write: ["write:chats", "own:chats"] });
  const cognito = named("scope", { read: "ursula/read", admin: "ursula/admin" });
  const keycloak = named("resource_access.ursula.roles", { write: "editor" });
  const rows: [issuer: object, claims: JWTPayload, scopes: string][] = [
    [auth0, { permissions: ["read:chats", "own:chats"] }, "read,write"],
    [auth0, { permissions: ["read", "write"] }, ""],
    [cognito, { scope: "openid ursula/read ursula/admin" }, "read"],
    [keycloak, { resource_access: { ursula: { roles: ["editor", "read"] } } }, "read,write"],
    [keycloak, { resource_access: { other: { roles: ["editor"] } } }, ""],
  ];
  for (const [issuer, claims, scopes] of rows) {
    assert.equal(await scopesOf(node, issuer, claims), scopes, JSON.stringify(claims));
  }
  assert.throws(() => node.allow({}, { ...ALL, ...named("scope", { wrte: "a" }) }), /mean write/);
  assert.throws(() => node.allow({}, { ...ALL, scope_names: {} }), /scopes_claim: expected/);
});

Deno.test("the log says that tokens have no sub if only the options set limits", async () => {
  for (const limits of [{}, { connections: 5 }]) {
    await using node = await GuardedNode.start({ limits });
    await scopesOf(node, {}, {});
    const isLogged = node.given.lines.some((line) => line.includes("has no sub claim"));
    assert.equal(isLogged, "connections" in limits);
  }
});
