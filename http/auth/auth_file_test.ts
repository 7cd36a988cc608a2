import * as fc from "fast-check";
import assert from "node:assert/strict";
import { authFileOf } from "../../tests/fixtures/tokens.ts";
import { parseAuthFile } from "./auth_file.ts";
import { AuthFileError } from "./field_reader.ts";
import { Gate } from "./gate.ts";
import { parseKeySet } from "./key_sets.ts";
import { StaticTokens } from "./tokens.ts";

const TOKEN = { name: "a", sha256: "00".repeat(32), scopes: ["read"], buckets: ["*"] };
const ISSUER = {
  name: "i",
  issuer: "https://i.example",
  audience: "ursula",
  jwks_url: "https://i.example/jwks",
  scopes: ["read"],
  buckets: ["*"],
};

function token(changes: object): string {
  return JSON.stringify({ tokens: [{ ...TOKEN, ...changes }] });
}

function issuer(changes: object): string {
  return JSON.stringify({ issuers: [{ ...ISSUER, ...changes }] });
}

Deno.test("parseAuthFile() reads tokens and issuers, with comments and trailing commas", () => {
  const { tokens, issuers } = parseAuthFile(`{
    // who may read
    "tokens": [${JSON.stringify({ ...TOKEN, expires_at: "2030-01-31T12:00:00Z" })},],
    "issuers": [${JSON.stringify({ ...ISSUER, clock_tolerance: "5s", audience: ["a", "b"] })}],
  }`);
  assert.deepEqual(tokens[0]?.scopes, new Set(["read"]));
  assert.equal(tokens[0]?.expiresAtMs, Date.parse("2030-01-31T12:00:00Z"));
  assert.equal(issuers[0]?.toleranceMs, 5_000);
  assert.deepEqual(issuers[0]?.audience, ["a", "b"]);
  assert.deepEqual(issuers[0]?.algorithms, ["ES256", "EdDSA", "Ed25519", "RS256"]);
  assert.deepEqual(parseAuthFile("{}"), { tokens: [], issuers: [] });
});

Deno.test("parseAuthFile() reads expires_at with a space or a T, but not without a time zone", () => {
  const read = (expires_at: string) => parseAuthFile(token({ expires_at })).tokens[0]?.expiresAtMs;
  const times = [
    "02-01 00:00:00Z",
    "02-01 00:00:00 UTC",
    "02-01 01:00:00+01:00",
    "02-01t00:00:00z",
    "01-31T24:00:00Z",
  ];
  for (const time of times) assert.equal(read(`2030-${time}`), Date.UTC(2030, 1, 1), time);
  for (const time of ["2030-02-01 00:00:00", "2030-02-30 00:00:00Z"]) {
    assert.throws(() => read(time), /expected an RFC 3339/);
  }
});

Deno.test("parseAuthFile() reports the line or field, and what is expected", () => {
  const rows: [string, RegExp][] = [
    ['{\n"tokens": [\n', /^not valid JSON/],
    ["[]", /^expected a JSON object/],
    [
      '{"tokens": [],\n"tokens": []}',
      /^the key "tokens" is there twice, again at line 2 column 1$/,
    ],
    ['{"token": []}', /^token: unknown field; did you mean tokens\?/],
    ['{"tokens": {}}', /^tokens: expected a list of objects/],
    ['{"tokens": ["a"]}', /^tokens\[0\]: expected a JSON object/],
    [token({ sha256: "secret" }), /^tokens\[0\]\.sha256: expected .* 64 hexadecimal digits/],
    [token({ sha256: undefined }), /^tokens\[0\]\.sha256: expected .* 64 hexadecimal digits/],
    [
      token({ scopes: ["reed"] }),
      /^tokens\[0\]\.scopes: expected a list with one or more of read, write, admin/,
    ],
    [token({ scopes: [] }), /^tokens\[0\]\.scopes: expected/],
    [token({ buckets: "*" }), /^tokens\[0\]\.buckets: expected a list of buckets/],
    [token({ buckets: undefined }), /^tokens\[0\]\.buckets: expected/],
    [token({ name: "" }), /^tokens\[0\]\.name: expected/],
    [token({ expires_at: "tomorrow" }), /^tokens\[0\]\.expires_at: expected an RFC 3339/],
    [token({ bucket: [] }), /^tokens\[0\]\.bucket: unknown field; did you mean buckets\?/],
    [
      JSON.stringify({ tokens: [TOKEN, TOKEN] }),
      /^tokens\[1\]\.sha256: same value as in tokens\[0\]/,
    ],
    [
      issuer({ algorithms: ["HS256"] }),
      /^issuers\[0\]\.algorithms: expected a list with one or more of ES256/,
    ],
    [issuer({ algorithms: ["none"] }), /^issuers\[0\]\.algorithms: expected/],
    [issuer({ audience: undefined }), /^issuers\[0\]\.audience: expected/],
    [issuer({ claims: {} }), /^issuers\[0\]\.claims: expected claims and their accepted values/],
    [issuer({ claims: { azp: null } }), /^issuers\[0\]\.claims: expected/],
    [issuer({ audience: [] }), /^issuers\[0\]\.audience: expected/],
    [
      issuer({ jwks_file: "a" }),
      /^issuers\[0\]\.jwks_file: expected either jwks_file or jwks_url/,
    ],
    [
      issuer({ jwks_url: undefined }),
      /^issuers\[0\]\.jwks_file: expected either jwks_file or jwks_url/,
    ],
    [issuer({ jwks_url: "http://i.example/jwks" }), /^issuers\[0\]\.jwks_url: expected an https/],
    [issuer({ jwks_url: "file:///etc/passwd" }), /^issuers\[0\]\.jwks_url: expected an https/],
    [issuer({ clock_tolerance: "1h" }), /^issuers\[0\]\.clock_tolerance: expected a duration/],
    [
      JSON.stringify({ issuers: [ISSUER, ISSUER] }),
      /^issuers\[1\]\.issuer: same value as in issuers\[0\]/,
    ],
  ];
  for (const [text, message] of rows) {
    assert.throws(() => parseAuthFile(text), (error: unknown) => {
      assert.ok(error instanceof AuthFileError, `${text}: ${error}`);
      assert.match(error.message, message);
      assert.doesNotMatch(error.message, /\n|secret|reed|tomorrow|passwd/);
      return true;
    });
  }
});

Deno.test("parseAuthFile() has no limit for the number of tokens", () => {
  const tokens = Array.from({ length: 3_000 }, (_, at) => {
    return { ...TOKEN, sha256: at.toString(16).padStart(64, "0") };
  });
  assert.equal(parseAuthFile(JSON.stringify({ tokens })).tokens.length, tokens.length);
});

Deno.test("parseAuthFile() only throws AuthFileError, whatever the file contains", async () => {
  const names = ["tokens", "issuers", ...Object.keys(TOKEN), ...Object.keys(ISSUER), "__proto__"];
  const value = fc.letrec((tie) => ({
    any: fc.oneof(
      { maxDepth: 4 },
      fc.constantFrom("*", "read", "https://x.example", 0, -1, null, true, "", TOKEN.sha256, TOKEN),
      fc.string(),
      fc.array(tie("any"), { maxLength: 4 }),
      fc.dictionary(fc.constantFrom(...names), tie("any"), { maxKeys: 8 }),
    ),
  })).any;
  const text = fc.oneof(fc.string(), value.map((content) => JSON.stringify(content)));
  for (const parse of [parseAuthFile, parseKeySet]) {
    await fc.assert(fc.property(text, (content) => {
      try {
        parse(content);
      } catch (error) {
        assert.ok(error instanceof AuthFileError, String(error));
        assert.doesNotMatch(error.message, /\n/);
      }
    }));
  }
});

Deno.test("StaticTokens.find() only finds tokens by their whole hash", async () => {
  const hash = fc.uint8Array({ minLength: 32, maxLength: 32 });
  const text = (bytes: Uint8Array) => String.fromCharCode(...bytes);
  const permissions = {
    source: { type: "token" as const, name: "", id: "", text: "", isRemoved: false, usedMs: 0 },
    name: "",
    scopes: new Set<never>(),
    buckets: [],
    streams: undefined,
    expiresAtMs: undefined,
  };
  await fc.assert(fc.property(
    fc.uniqueArray(hash, { selector: String, maxLength: 20 }),
    hash,
    fc.nat(255),
    (hashes, other, bit) => {
      const tokens = new StaticTokens(
        hashes.map((sha256, at) => ({ ...permissions, sha256, name: String(at) })),
      );
      hashes.forEach((sha256, at) => {
        assert.equal(tokens.find(text(sha256))?.name, String(at));
        const near = sha256.slice();
        near[bit >> 3] = (near[bit >> 3] ?? 0) ^ (1 << (bit & 7));
        const expected = hashes.findIndex((one) => String(one) === String(near));
        assert.equal(tokens.find(text(near))?.name, expected < 0 ? undefined : String(expected));
      });
      const known = hashes.findIndex((one) => String(one) === String(other));
      assert.equal(tokens.find(text(other))?.name, known < 0 ? undefined : String(known));
    },
  ));
});

Deno.test("Gate.identify() never throws or accepts a random header", async () => {
  const clock = {
    monotonicMs: () => 0,
    wallMs: () => 0,
    setTimer: () => assert.fail(),
    defer: () => assert.fail(),
    deferFirst: () => assert.fail(),
    deferLast: () => assert.fail(),
    afterIo: () => assert.fail(),
  };
  const keyFiles = new Map([["k", '{"keys":[{"kty":"EC"}]}']]);
  const text = authFileOf({ a: { scopes: ["read"], buckets: [] } }, [
    { ...ISSUER, jwks_url: undefined, jwks_file: "k" },
  ]);
  const gate = new Gate(
    { text, keyFiles },
    clock,
    (line) => assert.match(line, /^refused a request/),
  );
  const part = fc.oneof(
    fc.base64String(),
    fc.dictionary(fc.constantFrom("alg", "kid", "iss", "exp"), fc.jsonValue())
      .map((header) => btoa(unescape(encodeURIComponent(JSON.stringify(header))))),
    fc.constantFrom(
      btoa('{"alg":"ES256","kid":"a"}').replaceAll("=", ""),
      btoa('{"iss":"https://i.example","aud":"ursula","exp":1}').replaceAll("=", ""),
    ),
  );
  const header = fc.oneof(
    fc.stringMatching(/^[\x20-\x7e]{0,60}$/),
    fc.tuple(fc.constantFrom("Bearer", "bearer", "Basic"), fc.array(part, { maxLength: 4 }))
      .map(([scheme, parts]) => `${scheme} ${parts.join(".")}`),
    fc.nat(40_000).map((length) => `Bearer ${"a".repeat(length)}`),
  );
  await fc.assert(fc.property(header, async (authorization) => {
    const visitor = await gate.identify(new Headers({ authorization }));
    assert.match(String(visitor), /^the access token /);
  }));
});

Deno.test("parseAuthFile() asks an issuer for streams before scopes and buckets", () => {
  const neither = { scopes: undefined, buckets: undefined };
  for (const lacking of [neither, { scopes: undefined }, { buckets: undefined }]) {
    assert.throws(() => parseAuthFile(issuer(lacking)), /issuers\[0\]\.streams: expected a folder/);
  }
  for (const claim of ["streams_claim", "buckets_claim"]) {
    const text = issuer({ ...neither, [claim]: "mine" });
    assert.throws(() => parseAuthFile(text), /issuers\[0\]\.scopes: expected/);
  }
});
