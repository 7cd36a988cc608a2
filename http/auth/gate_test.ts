import { type JWTPayload, SignJWT } from "jose";
import assert from "node:assert/strict";
import { createHash, generateKeyPairSync } from "node:crypto";
import { type Clock, pause } from "../../io/mod.ts";
import { givenPlane } from "../../tests/fixtures/plane.ts";
import { LOGIN, NOW_MS, type Signer, signer } from "../../tests/fixtures/signer.ts";
import { authFileOf, bearer, tokenOf } from "../../tests/fixtures/tokens.ts";
import { refuseUrl } from "../proxy/access.ts";
import { type AuthResult, Gate, TOKEN_LENGTH_MAX } from "./gate.ts";
import { ADMIN_NEED } from "./permissions.ts";
import { refusalOf } from "./refusals.ts";

/** A clock that the test controls. */
class HandClock implements Clock {
  atMs = 0;
  monotonicMs = () => this.atMs;
  wallMs = () => NOW_MS + this.atMs;
  defer(): never {
    throw new Error("a gate with keys in files needs no timers");
  }
  setTimer = this.defer;
  deferFirst = this.defer;
  deferLast = this.defer;
  afterIo = this.defer;
}

function gateOf(
  keys: object,
  options: { clock?: Clock; issuer?: object; lines?: string[]; keyText?: string } = {},
): Gate {
  const issuer = { ...LOGIN, ...keys, ...options.issuer };
  const texts = {
    text: authFileOf({ reader: { scopes: ["read"], buckets: ["*"] } }, [issuer]),
    keyFiles: new Map([["keys.json", options.keyText ?? ""]]),
  };
  return new Gate(texts, options.clock ?? new HandClock(), (line) => options.lines?.push(line));
}

function withKeys(signers: readonly Signer[], issuer: object = {}, clock?: Clock): Gate {
  const keyText = JSON.stringify({ keys: signers.map(({ jwk }) => jwk) });
  return gateOf({ jwks_file: "keys.json" }, { keyText, issuer, clock });
}

Deno.test("Gate tells users apart whose sub claim is a number", async () => {
  const key = await signer("one");
  const subjectOf = async (sub: unknown) => {
    const visitor = await identify(withKeys([key]), await key.sign({ sub: sub as string }));
    return typeof visitor === "string" ? assert.fail(visitor) : visitor.subject;
  };
  assert.deepEqual(await Promise.all([17, "17", ""].map(subjectOf)), ["17", "17", undefined]);
});

Deno.test("Gate logs once that tokens without a sub claim share their issuer's limits", async () => {
  const key = await signer("one");
  const keyText = JSON.stringify({ keys: [key.jwk] });
  const linesFor = async (issuer: object, claims: JWTPayload) => {
    const lines: string[] = [];
    const gate = gateOf({ jwks_file: "keys.json" }, { keyText, issuer, lines });
    for (const jti of ["a", "b"]) await identify(gate, await key.sign({ ...claims, jti }));
    return lines;
  };
  const limits = { requests: "5/h" };
  const [line, ...others] = await linesFor({ limits }, {});
  assert.match(line ?? "", /issuer login has no sub claim/);
  assert.deepEqual(others, []);
  assert.deepEqual(await linesFor({ limits }, { sub: "17" }), []);
  assert.deepEqual(await linesFor({ limits: { ...limits, per_address: true } }, {}), []);
  assert.deepEqual(await linesFor({}, {}), []);
});

async function identify(gate: Gate, token: string): Promise<AuthResult> {
  return await gate.identify(new Headers({ authorization: `Bearer ${token}` }));
}

/** Returns "bad token" for any result that gets 401 with a reason. */
function kindOf(refusal: string): string {
  return refusal.startsWith("the access token ") ? "bad token" : refusal;
}

/** Name and scopes of an accepted token, or the kind of its refusal. */
async function shown(gate: Gate, token: string): Promise<string> {
  const visitor = await identify(gate, token);
  return typeof visitor === "string"
    ? kindOf(visitor)
    : `${visitor.name}: ${[...visitor.scopes].join(" ")}`;
}

Deno.test("Gate.identify() only accepts signed tokens if everything is right", async () => {
  const [ours, theirs] = [await signer("a"), await signer("a")];
  const gate = withKeys([ours]);
  const inSeconds = (seconds: number) => NOW_MS / 1000 + seconds;
  const good = await ours.sign();
  const rows: [string, string, string][] = [
    ["good", good, "login: read write"],
    ["several audiences", await ours.sign({ aud: ["x", "ursula"] }), "login: read write"],
    ["expired within the tolerance", await ours.sign({ exp: inSeconds(-20) }), "login: read write"],
    ["expired", await ours.sign({ exp: inSeconds(-31) }), "bad token"],
    ["without an end", await ours.sign({ exp: undefined }), "bad token"],
    ["not valid yet", await ours.sign({ nbf: inSeconds(60) }), "bad token"],
    ["of another issuer", await ours.sign({ iss: "https://other.example" }), "bad token"],
    ["of no issuer", await ours.sign({ iss: undefined }), "bad token"],
    ["for another audience", await ours.sign({ aud: "other" }), "bad token"],
    ["of another key", await theirs.sign(), "bad token"],
    ["of an unknown key", await ours.sign({}, { kid: "b" }), "bad token"],
    ["changed", `${good.slice(0, -8)}AAAAAAAA`, "bad token"],
    ["without a signature", unsigned(good), "bad token"],
    ["signed with the public key as a secret", await confused(ours), "bad token"],
  ];
  for (const [label, token, outcome] of rows) {
    assert.equal(await shown(gate, token), outcome, label);
    assert.equal(await shown(gate, token), outcome, `${label}, again`);
  }
});

Deno.test("Gate.identify() can check another claim than aud, which some issuers leave out", async () => {
  const ours = await signer("a");
  const issuer = { audience: undefined, claims: { client_id: ["app", "b"], token_use: "access" } };
  const gate = withKeys([ours], issuer);
  const rows: [Record<string, unknown>, string][] = [
    [{ aud: undefined, client_id: "app", token_use: "access" }, "login: read write"],
    [{ aud: "any", client_id: ["x", "b"], token_use: "access" }, "login: read write"],
    [{ client_id: "app", token_use: "id" }, "bad token"],
    [{ token_use: "access" }, "bad token"],
  ];
  for (const [claims, outcome] of rows) {
    assert.equal(await shown(gate, await ours.sign(claims)), outcome);
  }
});

Deno.test("a refusal names the failed check in the response, and once a minute in the log", async () => {
  const [ours, theirs, other] = [await signer("a"), await signer("a"), await signer("a", "ES384")];
  const short = generateKeyPairSync("rsa", { modulusLength: 1024 }).publicKey.export({
    format: "jwk",
  });
  const keyText = JSON.stringify({ keys: [ours.jwk, { ...short, kid: "short" }] });
  const lines: string[] = [];
  const clock = new HandClock();
  const issuer = { audience: "secret-audience", claims: { azp: "secret-app" } };
  const gate = gateOf({ jwks_file: "keys.json" }, { keyText, issuer, lines, clock });
  const right = { aud: "secret-audience", azp: "secret-app" };
  const token = (claims: JWTPayload, header?: object, key = ours) =>
    key.sign({ ...right, ...claims }, header);
  const ofIssuer: [string, string][] = [
    [await token({ aud: undefined }), "has no aud claim"],
    [await token({ aud: "secret" }), "has a value in its aud claim that the server doesn't accept"],
    [await token({ azp: "secret" }), "has a value in its azp claim that the server doesn't accept"],
    [await token({ exp: 1 }), "has expired (exp)"],
    [await token({ exp: undefined }), "has no exp claim with a number"],
    [await token({ nbf: NOW_MS }), "is not valid yet (nbf)"],
    [await token({ ursula_limits: 1 }), "has an invalid ursula_limits claim"],
    [await token({}, {}, theirs), "has a signature that none of its issuer's keys has made"],
    [await token({}, { kid: "secret" }), "names a key (kid, alg) that its issuer lacks"],
    [await token({}, {}, other), "has an alg that is not among its issuer's algorithms"],
    [
      await confused(ours),
      "is signed with a shared secret (alg), but only public keys are supported",
    ],
    [
      await token({}, { typ: "ursula-url+jwt" }),
      "has the typ ursula-url+jwt, which only works in a URL",
    ],
    [
      await token({}, { kid: "short" }, await signer("short", "RS256")),
      "names a key that can't be used: it is damaged, private, or RSA below 2048 bits",
    ],
  ];
  const ofNobody: [string, string][] = [
    [
      await token({ iss: `${LOGIN.issuer}/` }),
      "has no iss claim that exactly matches an issuer of this server",
    ],
    ["a.b.c", "is a damaged JWT"],
    ["a..b.c.d", "is an encrypted JWT (JWE), but only signed ones work"],
    ["opaque", "is neither a known static token nor a signed JWT"],
    ['"quoted"', "is malformed: send Authorization: Bearer TOKEN, without quotes"],
    ["a".repeat(TOKEN_LENGTH_MAX + 1), "is too long: the limit is 32768 characters"],
  ];
  for (const [who, rows] of [[" (issuer login)", ofIssuer], ["", ofNobody]] as const) {
    for (const [wrong, why] of rows) {
      lines.length = 0;
      const message = `the access token ${why}`;
      for (const laterMs of [60_000, 1, 59_998, 1]) {
        clock.atMs += laterMs;
        const reply = await adminRefusal(gate, new Headers({ authorization: `Bearer ${wrong}` }));
        assert.equal(reply?.status, 401);
        assert.deepEqual(JSON.parse(String(reply.body)).error, { code: "unauthorized", message });
      }
      assert.deepEqual(lines, Array(2).fill(`refused a request${who}: ${message}`));
    }
  }
});

Deno.test("Gate.identify() accepts tokens with hundreds of groups or roles", async () => {
  const ours = await signer("a");
  const gate = withKeys([ours], {
    streams: { "team-a/{groups}/**": ["read"] },
    scopes_claim: "roles",
  });
  const groups = Array.from({ length: 200 }, () => crypto.randomUUID());
  const roles = [...Array.from({ length: 500 }, (_, at) => `role-${at}`), "read"];
  const visitor = await identify(gate, await ours.sign({ groups, roles }));
  assert.ok(typeof visitor !== "string" && visitor.scopes.has("read"));
  assert.ok(groups.every((group) => visitor.streams?.allow("read", `team-a/${group}/chat`)));
});

Deno.test("Gate.identify() accepts both names of the algorithm for Ed25519 by default", async () => {
  for (const alg of ["EdDSA", "Ed25519"]) {
    const ours = await signer("a", alg);
    assert.equal(await shown(withKeys([ours]), await ours.sign()), "login: read write");
  }
});

/** Returns a token with its signature removed (`alg: none`). */
function unsigned(token: string): string {
  const header = btoa('{"alg":"none"}').replace(/=+$/, "");
  return `${header}.${token.split(".")[1]}.`;
}

/** A well-known attack: the public key is used as the secret for HS256. */
async function confused({ jwk }: Signer): Promise<string> {
  return await new SignJWT({ iss: LOGIN.issuer, aud: "ursula", exp: NOW_MS / 1000 + 3600 })
    .setProtectedHeader({ alg: "HS256", kid: jwk.kid })
    .sign(new TextEncoder().encode(JSON.stringify(jwk)));
}

Deno.test("Gate.identify() accepts a token without a kid, whichever key has signed it", async () => {
  const [old, young, never] = [await signer("a"), await signer("b"), await signer("c")];
  const rsa = await signer("d", "RS256");
  const unnamed = { kid: undefined };
  // Issuers also publish keys for encryption, and types that are still unknown.
  const others = [{ ...rsa.jwk, alg: "RSA-OAEP", use: "enc" }, { kty: "LATER", kid: "z" }];
  const jwks = [...others, ...[old, young, rsa].map(({ jwk }) => jwk)];
  const gate = gateOf({ jwks_file: "keys.json" }, { keyText: JSON.stringify({ keys: jwks }) });
  for (const one of [old, young, rsa]) {
    assert.equal(await shown(gate, await one.sign({}, unnamed)), "login: read write");
  }
  assert.equal(await shown(gate, await never.sign({}, unnamed)), "bad token");
  assert.equal(await shown(gate, await young.sign({ aud: "other" }, unnamed)), "bad token");
  // Some issuers publish keys without a `kid`, although their tokens have one.
  const nameless = [old, young].map((one) => ({ ...one, jwk: { ...one.jwk, kid: undefined } }));
  const other = withKeys([...nameless, rsa]);
  assert.equal(await shown(other, await young.sign()), "login: read write");
  assert.equal(await shown(other, await young.sign({}, { kid: "d" })), "login: read write");
  assert.equal(await shown(other, await never.sign()), "bad token");
});

Deno.test("Gate.identify() only accepts the algorithms in the auth file", async () => {
  const [ec, rsa] = [await signer("a"), await signer("b", "RS256")];
  const gate = withKeys([ec, rsa], { algorithms: ["RS256"] });
  assert.equal(await shown(gate, await ec.sign()), "bad token");
  assert.equal(await shown(gate, await rsa.sign()), "login: read write");
});

Deno.test("claims can only limit the permissions of an issuer's tokens", async () => {
  const ours = await signer("a");
  const gate = withKeys([ours], { scopes_claim: "scope", buckets_claim: "buckets" });
  const rows: [JWTPayload, string, string[], string[]][] = [
    [{ scope: "read admin openid", buckets: ["*"] }, "login: read", ["team-a"], ["other"]],
    [
      { scope: ["write"], buckets: "team-b other" },
      "login: write",
      ["team-b"],
      ["team-a", "other"],
    ],
    [{ scope: 7, buckets: { a: 1 } }, "login: ", [], ["team-a", "*", ""]],
    [{}, "login: ", [], ["team-a"]],
  ];
  for (const [claims, outcome, covered, others] of rows) {
    const token = await ours.sign(claims);
    assert.equal(await shown(gate, token), outcome);
    const visitor = await identify(gate, token);
    assert.ok(typeof visitor !== "string");
    const covers = (bucket: string) => visitor.buckets.every((one) => one.match(bucket));
    assert.deepEqual([...covered, ...others].filter(covers), covered);
  }
});

Deno.test("the error for a token whose hash was made with echo explains this", async () => {
  const sha256 = createHash("sha256").update("secret\n").digest("hex");
  const entry = { name: "a", sha256, scopes: ["admin"], buckets: [] };
  const text = JSON.stringify({ tokens: [entry] });
  const gate = new Gate({ text, keyFiles: new Map() }, new HandClock(), () => {});
  const reply = await adminRefusal(gate, new Headers({ authorization: "Bearer secret" }));
  assert.equal(reply?.status, 401);
  assert.match(String(reply?.body), /hash of this token with a line end.*printf/);
  const other = await adminRefusal(gate, new Headers({ authorization: "Bearer other" }));
  assert.doesNotMatch(String(other?.body), /line end/);
});

Deno.test("tokens in URLs need their own type, are short-lived and can only read", async () => {
  const ours = await signer("a");
  const clock = new HandClock();
  const gate = withKeys([ours], {}, clock);
  const inUrl = async (token: string, headers = {}) => {
    const visitor = await gate.identify(new Headers(headers), token);
    if (typeof visitor === "string") return kindOf(visitor);
    const permissions = (["read", "append"] as const).filter((permission) =>
      visitor.streams?.allow(permission, "team-a/1")
    );
    return `${[...visitor.scopes].join(" ")}: ${permissions.join(" ")}`;
  };
  const exp = NOW_MS / 1000 + 3600;
  const claims = { ursula_streams: { "team-a/*": ["read", "append"] }, exp };
  const url = { typ: "ursula-url+jwt" };
  const good = await ours.sign(claims, url);
  assert.equal(await inUrl(good), "read: read");
  assert.equal(await inUrl(good, { authorization: "Basic eDp5" }), "read: read");
  assert.equal(await shown(gate, good), "bad token", "in a header");
  const login = await ours.sign(claims, { typ: "JWT" });
  assert.equal(await inUrl(login), "bad token");
  assert.equal(await shown(gate, login), "login: read write");
  assert.equal(await inUrl(tokenOf("reader")), "bad token");
  assert.equal(await inUrl(login, bearer("reader")), "read: ", "the header counts");
  assert.equal(await inUrl(await ours.sign({ ...claims, exp: exp + 60 }, url)), "bad token");
  assert.equal(await inUrl(await ours.sign({ exp }, url)), "read: ", "names no streams");
  clock.atMs = 3_630_000;
  assert.equal(await inUrl(good), "bad token");
});

Deno.test("permissions for streams come from a claim, which an issuer can require", async () => {
  const ours = await signer("a");
  const reads = async (issuer: object, claims: JWTPayload) => {
    const visitor = await identify(withKeys([ours], issuer), await ours.sign(claims));
    assert.ok(typeof visitor !== "string");
    return visitor.streams?.allow("read", "team-a/1") ?? "all";
  };
  const streams = { "team-a/*": ["read"] };
  assert.equal(await reads({}, {}), "all");
  assert.equal(await reads({}, { ursula_streams: streams }), true);
  assert.equal(await reads({}, { ursula_streams: "team-a/1" }), false);
  assert.equal(await reads({ streams_claim: "ursula_streams" }, {}), false);
  assert.equal(await reads({ streams_claim: "s" }, { s: streams }), true);
});

Deno.test("URLs for the proxy come from the auth file, and a claim can only limit them", async () => {
  const ours = await signer("a");
  const reaches = async (upstreams: unknown, claim?: unknown) => {
    const issuer = upstreams === undefined ? {} : { upstreams };
    const token = await ours.sign(claim === undefined ? {} : { ursula_upstreams: claim });
    const visitor = await identify(withKeys([ours], issuer), token);
    assert.ok(typeof visitor !== "string");
    return ["https://one.example/a", "https://two.example/b"]
      .filter((url) => !refuseUrl([url], visitor, new URL(url))).length;
  };
  const both = ["https://one.example/*", "https://two.example/*"];
  assert.equal(await reaches(undefined), 0);
  assert.equal(await reaches(undefined, both), 0);
  assert.equal(await reaches(both), 2);
  assert.equal(await reaches(both, ["https://one.example/*"]), 1);
  assert.equal(await reaches(both, "https://one.example/a https://two.example/c"), 1);
  assert.equal(await reaches(both.slice(1), both), 1);
  for (const claim of [[], "", 7, ["*"]]) assert.equal(await reaches(both, claim), 0);
  assert.throws(() => withKeys([ours], { upstreams: ["one.example"] }), /upstreams: expected/);
});

Deno.test("a valid token is refused once it has expired or the auth file has changed", async () => {
  const ours = await signer("a");
  const clock = new HandClock();
  const gate = withKeys([ours], {}, clock);
  const token = await ours.sign({ exp: NOW_MS / 1000 + 10 });
  const visitor = await identify(gate, token);
  assert.ok(typeof visitor !== "string");
  assert.equal(visitor.expiresAtMs, NOW_MS + 40_000);
  clock.atMs = 39_999;
  assert.equal(await shown(gate, token), "login: read write");
  clock.atMs = 40_000;
  assert.equal(await shown(gate, token), "bad token");
  clock.atMs = 0;
  gate.reload({ text: authFileOf({}), keyFiles: new Map() });
  assert.equal(await shown(gate, token), "bad token");
  assert.equal(await shown(gate, tokenOf("reader")), "bad token");
});

Deno.test("Gate.reload() keeps the old version if the new one is wrong", () => {
  const gate = gateOf({ jwks_file: "keys.json" }, { keyText: '{"keys":[{"kty":"EC"}]}' });
  assert.throws(() => gate.reload({ text: '{"tokens": 1}', keyFiles: new Map() }));
  const visitor = gate.identify(new Headers(bearer("reader")));
  assert.ok(!(visitor instanceof Promise) && typeof visitor !== "string");
});

async function adminRefusal(gate: Gate, headers: Headers) {
  return refusalOf(await gate.identify(headers), [ADMIN_NEED]);
}

Deno.test("the admin API needs the scope admin", async () => {
  const permissions = { buckets: ["*"] };
  const text = authFileOf({
    operator: { scopes: ["admin"], buckets: [] },
    client: { scopes: ["read", "write"], ...permissions },
  });
  const gate = new Gate({ text, keyFiles: new Map() }, new HandClock(), () => {});
  const status = async (headers: Record<string, string>) =>
    (await adminRefusal(gate, new Headers(headers)))?.status;
  assert.equal(await status({}), 401);
  assert.equal(await status(bearer("stranger")), 401);
  assert.equal(await status(bearer("client")), 403);
  assert.equal(await status(bearer("operator")), undefined);
});

const PATH = "/v1/stream/team-a/s";
/** How long a live read can continue after its token has ended. */
const LATE_MS = 600;

Deno.test("live reads end when their token expires", async () => {
  const permissions = { scopes: ["read", "write"], buckets: ["*"] };
  const expires_at = new Date(await wallOfPlanes() + 5_000).toISOString();
  const file = authFileOf({ lasting: permissions, brief: { ...permissions, expires_at } });
  const given = await givenPlane({}, {}, undefined, file);
  const { clock } = given;
  const headers = { "content-type": "text/plain", ...bearer("lasting") };
  assert.equal((await given.ask("PUT", PATH, undefined, headers)).status, 201);
  const startMs = clock.monotonicMs();
  const untilMs = expiresInMs(file, clock.wallMs());

  const wait = given.begin("GET", `${PATH}?offset=now&live=long-poll`, {
    headers: bearer("brief"),
  });
  const live = (name: string) =>
    clock.until(given.begin("GET", `${PATH}?offset=now&live=sse`, { headers: bearer(name) }));
  const [brief, lasting] = [await live("brief"), await live("lasting")];
  const ended = clock.until(drained(brief)).then(() => clock.monotonicMs() - startMs);
  const result = await clock.until(wait);
  assert.equal(result.status, 204);
  assert.ok(Math.abs(clock.monotonicMs() - startMs - untilMs) < 50);
  const tookMs = await ended;
  assert.ok(tookMs >= untilMs - 50 && tookMs < untilMs + LATE_MS, `${tookMs} ms of ${untilMs}`);
  const again = await given.ask("GET", PATH, undefined, bearer("brief"));
  assert.equal(again.status, 401);

  // The others continue until their maximum age.
  await clock.until(drained(lasting));
  assert.ok(clock.monotonicMs() - startMs >= 60_000);
  assert.deepEqual(given.errors, []);
  await given.close();
});

Deno.test("live reads only end if their own token is removed", async () => {
  const permissions = { scopes: ["read", "write"], buckets: ["*"] };
  const given = await givenPlane(
    {},
    {},
    undefined,
    authFileOf({ kept: permissions, gone: permissions }),
  );
  const { clock } = given;
  await given.ask("PUT", PATH, undefined, { "content-type": "text/plain", ...bearer("kept") });
  const read = (name: string, live: string) =>
    given.begin("GET", `${PATH}?offset=now&live=${live}`, { headers: bearer(name) });
  const events = async (name: string) => drained(await clock.until(read(name, "sse")));
  const [gone, kept] = [events("gone"), events("kept")];
  const [goneWait, keptWait] = [read("gone", "long-poll"), read("kept", "long-poll")];
  await clock.until(pause(clock, 100));
  const startMs = clock.monotonicMs();
  const tookMs = async (end: Promise<unknown>) => {
    await clock.until(end);
    return clock.monotonicMs() - startMs;
  };
  const text = authFileOf({ kept: permissions, other: permissions });
  given.plane.context.gate?.reload({ text, keyFiles: new Map() });
  assert.ok(await tookMs(gone) < 50);
  assert.ok(await tookMs(goneWait) < 50);
  assert.equal((await goneWait).status, 204);
  assert.ok(await tookMs(keptWait) > 10_000);
  assert.ok(await tookMs(kept) > 50_000);
  assert.equal((await given.ask("GET", PATH, undefined, bearer("gone"))).status, 401);
  assert.deepEqual(given.errors, []);
  await given.close();
});

/** The time at which the clocks of new nodes begin. */
async function wallOfPlanes(): Promise<number> {
  const given = await givenPlane();
  const wallMs = given.clock.wallMs();
  await given.close();
  return wallMs;
}

function expiresInMs(file: string, wallMs: number): number {
  return Date.parse(JSON.parse(file).tokens[1].expires_at) - wallMs;
}

async function drained(response: Response): Promise<void> {
  for await (const _ of response.body ?? []) { /* events */ }
}
