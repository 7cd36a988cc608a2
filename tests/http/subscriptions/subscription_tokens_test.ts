import assert from "node:assert/strict";
import { createPrivateKey, randomBytes } from "node:crypto";
import { SignJWT } from "jose";
import { Gate } from "../../../http/auth/gate.ts";
import { SystemClock } from "../../../io/clock.ts";
import { createSigningKey, KeyRing } from "../../../node/subscriptions/keys.ts";
import { writeToken } from "../../../node/subscriptions/tokens.ts";

const ISSUER = { issuer: "https://server.example", audience: "ursula" };

Deno.test("a subscription's token isn't accepted as a JWT, even if an issuer has the same key", async () => {
  const key = createSigningKey({ bytes: randomBytes });
  const keys = new KeyRing([key]);
  const permissions = { name: "server", scopes: ["read", "write", "admin"], buckets: ["*"] };
  const text = JSON.stringify({ issuers: [{ ...ISSUER, ...permissions, jwks_file: "jwks.json" }] });
  const jwks = JSON.stringify(keys.publicKeys(Date.now()));
  const gate = new Gate(
    { text, keyFiles: new Map([["jwks.json", jwks]]) },
    new SystemClock(),
    () => {},
  );
  const visitor = async (token: string) =>
    await gate.identify(new Headers({ authorization: `Bearer ${token}` }));

  for (const purpose of ["callback", "claim"] as const) {
    const token = { purpose, subscription: "sub-1", incarnation: "7f", generation: 7 };
    assert.match(String(await visitor(writeToken(keys, token))), /^the access token /);
  }
  const privateKey = createPrivateKey({
    key: { kty: "OKP", crv: "Ed25519", x: key.publicKey, d: key.privateKey },
    format: "jwk",
  });
  const jwt = new SignJWT({}).setProtectedHeader({ alg: "EdDSA", kid: keys.kid })
    .setIssuer(ISSUER.issuer).setAudience(ISSUER.audience).setExpirationTime("1h");
  const known = await visitor(await jwt.sign(privateKey));
  assert.equal(typeof known === "object" && known.name, "server", "the issuer's JWTs are valid");
});
