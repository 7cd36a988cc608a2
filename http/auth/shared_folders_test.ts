import assert from "node:assert/strict";
import { authFileOf } from "../../tests/fixtures/tokens.ts";
import { parseAuthFile } from "./auth_file.ts";

const USERS = "users/{sub}/*/**";
const SHARED = /issuers\[1\]\.streams: has the same folders as issuers\[0\].*prefix.*same name/;

/** An issuer's only pattern, or fields of its entry. */
type Given = string | object;

function at(pattern: string, fields: object = {}): object {
  return { streams: { [pattern]: ["read"] }, ...fields };
}

function parse(...issuers: Given[]): void {
  parseAuthFile(authFileOf(
    {},
    issuers.map((one, number) => ({
      ...{ name: `login${number}`, issuer: `iss${number}`, audience: "app", jwks_file: "keys" },
      ...typeof one === "string" ? at(one) : one,
    })),
  ));
}

Deno.test("parseAuthFile() refuses issuers whose users would share folders", () => {
  const pairs: [Given, Given][] = [
    [USERS, USERS],
    [USERS, "users/{uid}/chats/*"],
    [USERS, "users/{sub}/{project}/**"],
    [USERS, "*/{sub}/**"],
    [USERS, "users/{sub}/{iss}/**"],
    ["**/{sub}", at("**/{sub}", { buckets: ["users"] })],
    ["{aud}/{sub}/**", "app/{sub}/**"],
    ["{azp}/{sub}/**", "{azp}/{sub}/**"],
    [at("{org}/*/**", { buckets: ["a-*"] }), at("{org}/*/**", { buckets: ["b", "*-eu"] })],
    [at("{org}/*/**", { buckets: ["a-*"] }), at("{org}/*/**", { buckets: ["a-1"] })],
  ];
  for (const [one, other] of pairs) {
    assert.throws(() => parse(one, other), SHARED, JSON.stringify([one, other]));
    assert.throws(() => parse(other, one), SHARED, JSON.stringify([other, one]));
  }
});

Deno.test("parseAuthFile() accepts issuers whose users have their own folders", () => {
  const service = { scopes: ["read", "write"], buckets: ["*"] };
  const pairs: [Given, Given][] = [
    [USERS, "staff/{sub}/*/**"],
    [USERS, "users/staff/{sub}/*/**"],
    [USERS, service],
    [USERS, { ...service, streams_claim: "ursula_streams" }],
    [USERS, "users/*/**"],
    [USERS, { streams: { [USERS]: [] } }],
    ["news/**", "news/**"],
    ["users/{iss}/{sub}/**", "users/{iss}/{sub}/**"],
    ["users/{iss}/{sub}/**", USERS],
    ["{aud}/{sub}/**", at("{aud}/{sub}/**", { audience: "shop" })],
    [at("{azp}/{sub}", { claims: { azp: "a" } }), at("{azp}/{sub}", { claims: { azp: "b" } })],
    [at("{org}/*/**", { buckets: ["a-*"] }), at("{org}/*/**", { buckets: ["b-*", "c"] })],
    [USERS, at(USERS, { buckets: ["staff"] })],
  ];
  for (const [one, other] of pairs) {
    assert.doesNotThrow(() => parse(one, other), JSON.stringify([one, other]));
    assert.doesNotThrow(() => parse(other, one), JSON.stringify([other, one]));
  }
});

Deno.test("parseAuthFile() lets only issuers with the same name share folders", () => {
  const google = at(USERS, { name: "google" });
  assert.doesNotThrow(() => parse(google, google));
  assert.throws(() => parse(google, google, USERS), /issuers\[2\]\.streams: .* issuers\[0\]/);
});
