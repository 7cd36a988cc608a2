import assert from "node:assert/strict";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { createLog } from "../node/log.ts";
import { SimClock } from "../tests/sim/clock.ts";
import { Gate } from "./auth/mod.ts";
import { whereOf, whoOf } from "./who.ts";

Deno.test("logs contain the issuer and the subject of a JWT, shortened and escaped", async () => {
  const { publicKey, privateKey } = await generateKeyPair("ES256");
  const entry = { name: "login", issuer: "https://login.example", audience: "ursula" };
  const permissions = { scopes: ["read"], buckets: ["*"], jwks_file: "keys.json" };
  const clock = new SimClock();
  const keys = JSON.stringify({ keys: [await exportJWK(publicKey)] });
  const text = JSON.stringify({ issuers: [{ ...entry, ...permissions }] });
  const gate = new Gate({ text, keyFiles: new Map([["keys.json", keys]]) }, clock, assert.fail);
  const subject = `anna\n2031 error \u001b[2J${"x".repeat(1_000)}`;
  const token = await new SignJWT({ sub: subject }).setProtectedHeader({ alg: "ES256" })
    .setIssuer(entry.issuer).setAudience(entry.audience)
    .setExpirationTime(Math.floor(clock.wallMs() / 1000) + 60).sign(privateKey);
  const visitor = await gate.identify(new Headers({ authorization: `Bearer ${token}` }));
  assert.ok(typeof visitor !== "string", String(visitor));
  const who = whoOf(visitor);
  assert.deepEqual(who, { issuer: entry.issuer, subject: subject.slice(0, 128) });
  const lines: string[] = [];
  createLog({ level: "info", format: "text" }, (line) => lines.push(line), () => 0)(
    "info",
    "request",
    who,
  );
  assert.match(lines.join(""), /^[ -~]+ subject="anna\\\\u000a2031 error \\\\u001b\[2Jx+"\n$/);
});

Deno.test("logs contain the address of a request if it is known", () => {
  assert.deepEqual(whereOf({ remoteAddr: { hostname: "::1" } }), { remote: "::1" });
  assert.deepEqual(whereOf({ remoteAddr: { hostname: "::1", port: 7 } }), { remote: "[::1]:7" });
  assert.deepEqual(whereOf(undefined), {});
});
