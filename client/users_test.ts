import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { holderOf, isOtherUser, latin1HolderOf, tenantUserOf } from "./users.ts";

function jwt(claims: object): string {
  return `e30.${Buffer.from(JSON.stringify(claims)).toString("base64url")}.signature`;
}

const KIM = { iss: "login", sub: "kim", exp: 1 };

/** Two tokens, and whether they differ for a write, for a page, and for the durable `fetch`. */
const CHANGES: readonly (readonly [string, string, string, boolean, boolean, boolean?])[] = [
  ["a renewal", jwt(KIM), jwt({ ...KIM, exp: 2, sid: "new" }), false, false, false],
  ["another subject", jwt(KIM), jwt({ ...KIM, sub: "sam" }), true, true, true],
  ["another issuer", jwt(KIM), jwt({ ...KIM, iss: "other" }), true, true, true],
  ["a number as a string", jwt({ sub: 1 }), jwt({ sub: "1" }), false, false, false],
  ["another tenant", jwt(KIM), jwt({ ...KIM, org_id: "b" }), false, false, true],
  ["a renewal without a subject", jwt({ uid: 1, exp: 1 }), jwt({ uid: 1, exp: 2 }), false, false],
  ["other claims without a subject", jwt({ uid: 1 }), jwt({ uid: 2 }), false, true],
  ["other claims with an empty subject", jwt({ sub: "", a: 1 }), jwt({ sub: "" }), false, true],
  ["another opaque token", "one", "two", false, true],
];

for (const [name, before, after, ...expected] of CHANGES) {
  Deno.test(`the table of users holds for ${name}`, () => {
    const tenants = [tenantUserOf(before), tenantUserOf(after)];
    const found = [isOtherUser(before, after), holderOf(before) !== holderOf(after)];
    if (tenants.some((one) => one !== undefined)) found.push(tenants[0] !== tenants[1]);
    assert.deepEqual(found, expected);
  });
}

Deno.test("latin1HolderOf() returns what the stored ids of senders are computed from", () => {
  const tokens = [jwt(KIM), jwt({ sub: 1 }), jwt({ sub: "ü" }), jwt({ uid: 1, exp: 1 }), "opaque"];
  assert.deepEqual(
    tokens.map(latin1HolderOf),
    ['["login","kim"]', "[null,1]", '[null,"Ã¼"]', '{"uid":1}', "opaque"],
  );
});
