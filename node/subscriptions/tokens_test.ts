import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { randomBytes } from "node:crypto";
import * as fc from "fast-check";
import { compactVerify, decodeJwt, importJWK, jwtVerify } from "jose";
import { createSigningKey, KeyRing, replaceSigningKey } from "./keys.ts";
import { readToken, type SubscriptionToken, writeToken } from "./tokens.ts";

const NOW_MS = 1_800_000_000_000;
const random = { bytes: randomBytes };
const key = createSigningKey(random);
const keys = new KeyRing([key]);
const TOKEN: SubscriptionToken = {
  purpose: "claim",
  subscription: "demo/sub-1",
  incarnation: "7f",
  generation: 7,
};

Deno.test("readToken() returns what writeToken() wrote", async () => {
  const token = fc.record({
    purpose: fc.constantFrom("callback" as const, "claim" as const),
    subscription: fc.string({ unit: "grapheme" }),
    incarnation: fc.string(),
    generation: fc.maxSafeNat(),
    lease: fc.record(
      {
        wakeId: fc.string(),
        group: fc.nat(),
        turn: fc.record({ number: fc.nat(), untilMs: fc.maxSafeNat() }, { noNullPrototype: true }),
      },
      { requiredKeys: ["wakeId", "group"], noNullPrototype: true },
    ),
  }, {
    requiredKeys: ["purpose", "subscription", "incarnation", "generation"],
    noNullPrototype: true,
  });
  await fc.assert(fc.property(token, (token) => {
    assert.deepEqual(readToken(keys, writeToken(keys, token), NOW_MS), { ...token });
  }));
});

Deno.test("readToken() accepts tokens of a replaced key for a day", () => {
  const token = writeToken(keys, TOKEN);
  const renewed = new KeyRing(replaceSigningKey([key], createSigningKey(random), NOW_MS));
  assert.deepEqual(readToken(renewed, token, NOW_MS + 1), TOKEN);
  assert.equal(readToken(renewed, token, NOW_MS + 86_400_000), undefined);
  assert.equal(readToken(new KeyRing([createSigningKey(random)]), token, NOW_MS), undefined);
});

/** A token with any header and payload, which the key has signed. */
function signed(header: object, payload: unknown): string {
  const text = [header, payload].map((part) =>
    Buffer.from(JSON.stringify(part)).toString("base64url")
  ).join(".");
  return `${text}.${keys.sign(Buffer.from(text))}`;
}

Deno.test("readToken() refuses everything else", async () => {
  const header = { alg: "EdDSA", kid: keys.kid, typ: "subscription-token" };
  const payload = ["claim", "demo/sub-1", "7f", 7];
  assert.deepEqual(readToken(keys, signed(header, payload), NOW_MS), TOKEN);
  assert.deepEqual(readToken(keys, signed(header, [...payload, "later"]), NOW_MS), TOKEN);
  const [head, body, signature] = writeToken(keys, TOKEN).split(".");
  const other = Buffer.from('["claim","demo/sub-1","7f",8]').toString("base64url");
  const wrong = [
    "",
    "..",
    "a.b.c",
    `${head}.${body}`,
    `${head}.${body}.`,
    `${head}.${other}.${signature}`,
    `${head}.${body}.${signature}.${signature}`,
    `${head}.${body}.${signature} `,
    signed({ ...header, alg: "none" }, payload),
    signed({ ...header, typ: "JWT" }, payload),
    signed({ ...header, kid: 1 }, payload),
    signed({ ...header, crit: ["b64"], b64: false }, payload),
    signed(header, { ...payload }),
    signed(header, ["admin", "demo/sub-1", "7f", 7]),
    signed(header, payload.slice(0, 3)),
    signed(header, null),
    writeToken(keys, { ...TOKEN, subscription: "a".repeat(9000) }),
  ];
  for (const token of wrong) assert.equal(readToken(keys, token, NOW_MS), undefined, token);
  const signedPart = `${head}.${body}`;
  await fc.assert(
    fc.property(fc.nat(signedPart.length - 1), fc.string({ maxLength: 3 }), (at, text) => {
      fc.pre(text !== signedPart[at]);
      const token = `${signedPart.slice(0, at)}${text}${signedPart.slice(at + 1)}.${signature}`;
      assert.equal(readToken(keys, token, NOW_MS), undefined, token);
    }),
  );
});

Deno.test("a token is a JWS, but no JWT", async () => {
  const token = writeToken(keys, TOKEN);
  const [jwk] = keys.publicKeys(NOW_MS).keys;
  const publicKey = await importJWK({ ...jwk });
  const { payload } = await compactVerify(token, publicKey);
  assert.deepEqual(JSON.parse(Buffer.from(payload).toString()), ["claim", "demo/sub-1", "7f", 7]);
  await assert.rejects(jwtVerify(token, publicKey), /must be a top-level JSON object/);
  assert.throws(() => decodeJwt(token));
});
