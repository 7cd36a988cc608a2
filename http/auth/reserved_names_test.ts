import assert from "node:assert/strict";
import { authFileOf } from "../../tests/fixtures/tokens.ts";
import { type IssuerEntry, parseAuthFile } from "./auth_file.ts";

const USERS = "users/{sub}/*/**", STAFF = "users/staff/{sub}/*/**";

/** An issuer's patterns, and other fields of its entry. */
type Given = readonly [patterns: readonly string[], fields?: object];

function issuersOf(...issuers: Given[]): readonly IssuerEntry[] {
  const entries = issuers.map(([patterns, fields], number) => ({
    ...{ name: `login${number}`, issuer: `iss${number}`, audience: "app", jwks_file: "keys" },
    streams: Object.fromEntries(patterns.map((pattern) => [pattern, ["read"]])),
    ...fields,
  }));
  return parseAuthFile(authFileOf({}, entries)).issuers;
}

/** Returns what a token of the first issuer gets. */
function patternsOf(claims: object, ...issuers: Given[]): string[] {
  const { permissions } = issuersOf(...issuers)[0]?.streams?.fill(claims) ?? assert.fail();
  return permissions.lists.flat().map(({ pattern }) => pattern);
}

Deno.test("a claim never names a folder that holds the folders of any issuer's users", () => {
  const rows: [own: string, other: string, claims: object, expected: string[]][] = [
    [USERS, STAFF, { sub: ["staff", "kim", "Staff"] }, ["users/kim/*/**", "users/Staff/*/**"]],
    ["{org}/*/**", USERS, { org: ["users", "acme"] }, ["acme/*/**"]],
    ["{org}/{id}/**", STAFF, { org: ["users", "acme"], id: "staff" }, ["acme/staff/**"]],
    ["*/{id}/**", STAFF, { id: ["staff", "kim"] }, ["*/kim/**"]],
    ["**/{id}/**", STAFF, { id: ["staff", "kim"] }, ["**/kim/**"]],
    [USERS, "*/staff/{sub}/**", { sub: "staff" }, []],
    [USERS, "users/7/teams/{id}/**", { sub: [7, "teams"] }, ["users/teams/*/**"]],
    [USERS, "users/{aud}/{sub}/**", { sub: "app" }, []],
  ];
  for (const [own, other, claims, expected] of rows) {
    assert.deepEqual(patternsOf(claims, [[own]], [[other]]), expected, `${own} ${other}`);
  }
  assert.deepEqual(patternsOf({ sub: "iss1" }, [[USERS]], [["users/{iss}/{sub}/**"]]), []);
});

Deno.test("a claim never names a folder that holds the folders of its own issuer's users", () => {
  assert.deepEqual(patternsOf({ sub: "staff" }, [[USERS, STAFF]]), ["users/staff/staff/*/**"]);
  const buckets = patternsOf({ org: ["users", "acme"] }, [["{org}/**", "users/{sub}/**"]]);
  assert.deepEqual(buckets, ["acme/**"]);
  const nested = ["orgs/{org}/{sub}/**", "orgs/{org}/admins/{id}/**"];
  const claims = { org: "acme", sub: ["admins", "kim"] };
  assert.deepEqual(patternsOf(claims, [nested]), ["orgs/acme/kim/**"]);
});

Deno.test("a claim keeps a value that names no folder of users", () => {
  const others = [
    "staff/{sub}/**",
    "teams/staff/{sub}/**",
    "users/staff/**",
    "users/all/staff/{sub}/**",
    "{org}/staff/{sub}/**",
  ];
  for (const other of others) {
    const patterns = patternsOf({ sub: "staff" }, [[USERS]], [[other]]);
    assert.deepEqual(patterns, ["users/staff/*/**"], other);
  }
  const nested = ["orgs/{org}/**", "orgs/{org}/{sub}/**", "{aud}/news", "{aud}/{sub}/**"];
  const patterns = patternsOf({ org: "acme", sub: "kim", aud: "app" }, [nested]);
  assert.deepEqual(patterns, ["orgs/acme/**", "orgs/acme/kim/**", "app/news", "app/kim/**"]);
});

Deno.test("a claim keeps a value that its issuer requires, and only that", () => {
  const admins: Given = [["users/{role}/**"], { claims: { role: ["staff", null] } }];
  const others: Given = [[STAFF, "users/guests/{sub}/**", "users/null/{sub}/**"]];
  const role = ["staff", "guests", "null"];
  assert.deepEqual(patternsOf({ role }, admins, others), ["users/staff/**"]);
  // A required value leads into the other pattern's path, where the next claim is checked.
  const tenant: Given = [["{org}/{id}/**"], { claims: { org: "users" } }];
  const patterns = patternsOf({ org: "users", id: ["staff", "kim"] }, tenant, [[STAFF]]);
  assert.deepEqual(patterns, ["users/kim/**"]);
});

Deno.test("a value that is left out is explained, with its remedy", () => {
  const filled = issuersOf([[USERS]], [[STAFF]])[0]?.streams?.fill({ sub: "staff" });
  assert.match(filled?.omissions[0]?.why ?? "", /sub claim names a shared .*another ID/);
});

Deno.test("an issuer counts as changed if another one reserves a name of its users", () => {
  const versionBeside = (pattern: string) => issuersOf([[USERS]], [[pattern]])[0]?.source.text;
  const alone = issuersOf([[USERS]])[0]?.source.text;
  assert.equal(versionBeside("staff/{sub}/**"), alone);
  assert.notEqual(versionBeside(STAFF), alone);
});
