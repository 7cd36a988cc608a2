/** `ursulactl tokens check`, which needs no node. */

import assert from "node:assert/strict";
import { LOGIN, signer } from "../fixtures/signer.ts";
import { authFileOf, tokenOf } from "../fixtures/tokens.ts";
import { ctl, type CtlOptions, type CtlResult } from "./ctl.ts";

const key = await signer("a");
const LATER = { exp: Date.parse("2100-01-01T00:00:00Z") / 1000 };
const STREAMS = { "team-a/{sub}/**": ["read", "append"], "team-b/{o.id}/**": ["read"] };

/** Checks a token against an auth file whose issuer has these fields. */
async function check(issuer: object, args: string[], options?: CtlOptions): Promise<CtlResult> {
  const folder = await Deno.makeTempDir();
  try {
    const tokens = {
      backend: { scopes: ["write"], buckets: ["*"] },
      old: { scopes: ["read"], buckets: [], expires_at: "2020-01-01T00:00:00Z" },
    };
    const text = authFileOf(tokens, [{ ...LOGIN, jwks_file: "keys.json", ...issuer }]);
    await Deno.writeTextFile(`${folder}/auth.json`, text);
    await Deno.writeTextFile(`${folder}/keys.json`, JSON.stringify({ keys: [key.jwk] }));
    return await ctl(["tokens", "check", `${folder}/auth.json`, ...args], options);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

Deno.test("tokens check prints each check, and the permissions of a valid token", async () => {
  const token = await key.sign({ ...LATER, sub: "kim", ursula_streams: { "*/*/notes": ["read"] } });
  assert.deepEqual(await check({ streams: STREAMS }, [token]), {
    code: 0,
    stderr: "",
    stdout: `CHECK      RESULT  DETAILS
iss        ok      "https://login.example"
alg        ok      "ES256"
typ        ok
exp        ok      2100-01-01T00:00:00.000Z
nbf        ok
aud        ok      "ursula"
signature  ok

The token is valid: issuer login, user kim
Scopes: read, write
Buckets: team-*
Streams:
  team-a/kim/**  read, append
Of those, only:
  */*/notes  read
Left out: team-b/{o.id}/**: the token has no o.id claim
`,
  });
});

Deno.test("tokens check shows all failed checks with both values, but never the token", async () => {
  const token = await (await signer("a")).sign({ aud: "account\x1b[2J", exp: 60 });
  const { code, stdout, stderr } = await check({ streams: STREAMS }, [`Bearer ${token}\n`]);
  assert.equal(code, 1);
  assert.match(stdout, /^exp +FAILED .*found 1970-01-01T00:01:00/m);
  assert.match(stdout, /^aud +FAILED .*found "account\\u001b\[2J"; accepted: "ursula"$/m);
  assert.match(stdout, /^signature +FAILED/m);
  assert.ok(!stdout.includes(token.split(".")[2] ?? "") && !stdout.includes("Scopes"));
  assert.equal(stderr, "ursulactl: tokens: failed: the token has expired (exp)\n");
  const other = await check({}, [await key.sign({ iss: `${LOGIN.issuer}/` })]);
  assert.match(
    other.stdout,
    /found "https:\/\/login.example\/"; accepted: "https:\/\/login.example"/,
  );
  assert.match(other.stderr, /auth file: issuers\[0\] lets all its users reach each other's/);
});

Deno.test("tokens check takes static tokens and the variable, and prints JSON", async () => {
  const env = { URSULA_TOKEN: tokenOf("backend") };
  const { valid, permissions } = JSON.parse((await check({}, ["--json"], { env })).stdout);
  assert.deepEqual([valid, permissions.entry, permissions.streams], [true, "token backend", null]);
  assert.match((await check({}, [tokenOf("old")])).stderr, /has expired \(expires_at\)/);
  assert.match((await check({}, ["opaque"])).stderr, /neither a known static token nor a signed/);
  assert.match((await check({}, [])).stderr, /usage: tokens check needs an auth file, and a token/);
  assert.match((await check({ stream: {} }, ["a"])).stderr, /unknown field; did you mean streams/);
});

Deno.test("tokens check --json lists each pattern's permissions under the key rights", async () => {
  const token = await key.sign({ ...LATER, sub: "kim" });
  const streams = { "team-a/{sub}/**": ["read", "append"] };
  const { permissions } = JSON.parse((await check({ streams }, ["--json", token])).stdout);
  assert.deepEqual(permissions.streams, [
    [{ pattern: "team-a/kim/**", rights: ["read", "append"] }],
  ]);
});

Deno.test("tokens check fetches the issuer's keys, or says why it can't", async () => {
  await using provider = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    ({ url }) => Response.json({ keys: [key.jwk] }, { status: url.endsWith("/keys") ? 200 : 404 }),
  );
  const token = await key.sign({ ...LATER, sub: "kim" });
  const at = (path: string) => {
    const jwks_url = `http://127.0.0.1:${provider.addr.port}${path}`;
    return check({ streams: STREAMS, jwks_file: undefined, jwks_url }, [token]);
  };
  assert.equal((await at("/keys")).code, 0);
  const { code, stderr } = await at("/other");
  assert.equal(code, 1);
  assert.match(stderr, /cannot check the signature: cannot get the keys at .* status is 404/);
});
