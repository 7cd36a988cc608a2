import assert from "node:assert/strict";
import { LOGIN } from "../../tests/fixtures/signer.ts";
import { authFileOf } from "../../tests/fixtures/tokens.ts";
import { parseAuthFile } from "./auth_file.ts";
import { authFileWarnings } from "./warnings.ts";

const READ = ["read"];
const FOLDERS = { streams: { "users/{sub}/**": READ } };

function ofIssuers(...issuers: object[]): string[] {
  const entries = issuers.map((one, at) => ({ ...LOGIN, issuer: `${at}`, jwks_file: "k", ...one }));
  return authFileWarnings(parseAuthFile(authFileOf({}, entries)));
}

Deno.test("authFileWarnings() finds valid settings that are probably mistakes", () => {
  const ofToken = (token: object) =>
    authFileWarnings(parseAuthFile(authFileOf({ a: { scopes: READ, buckets: ["*"], ...token } })));
  const matchesNone = "matches no bucket: leave out slashes and white space";
  assert.deepEqual(ofToken({ buckets: ["demo", "a*", "/demo"] }), [
    `tokens[0].buckets[2] ${matchesNone}`,
  ]);
  assert.deepEqual(ofIssuers({ ...FOLDERS, buckets: ["a/*"], clock_tolerance: 30 }), [
    `issuers[0].buckets[0] ${matchesNone}`,
    "issuers[0].clock_tolerance means 30ms; add the unit, such as 30s",
  ]);
  assert.deepEqual(ofIssuers({ ...FOLDERS, clock_tolerance: 30_000 }), []);
  assert.deepEqual(ofToken({ upstreams: ["https://a.example/v1"] }), [
    "tokens[0].upstreams[0] allows no URL below it: write https://a.example/v1/*",
  ]);
});

Deno.test("authFileWarnings() finds issuers whose users can reach each other's streams", () => {
  const open = [
    {},
    { scopes_claim: "scope" },
    { streams: { "users/*/**": READ } },
    { streams: { ...FOLDERS.streams, "users/**": READ } },
    { streams: { "users/{aud}/**": READ } },
  ];
  for (const issuer of open) {
    assert.match(ofIssuers(issuer).join(), /^issuers\[0\] lets all its users reach each other's/);
  }
  const separate = [
    FOLDERS,
    { streams: { ...FOLDERS.streams, "users/news/**": READ } },
    { streams: {} },
    { streams_claim: "ursula_streams" },
    { buckets_claim: "buckets" },
    { scopes: ["admin"] },
    { buckets: [] },
  ];
  for (const issuer of separate) assert.deepEqual(ofIssuers(issuer), []);
});
