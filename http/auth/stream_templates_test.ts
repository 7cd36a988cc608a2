import * as fc from "fast-check";
import assert from "node:assert/strict";
import { parsePath, streamKeyOf } from "../../protocol/mod.ts";
import { StreamPermissions } from "./stream_permissions.ts";
import { FILLED_PATTERNS_MAX, StreamTemplates } from "./stream_templates.ts";

function templatesOf(...patterns: string[]): StreamTemplates {
  const entries = patterns.map((pattern) => [pattern, ["read"]]);
  return StreamTemplates.read("streams", Object.fromEntries(entries));
}

function patternsOf(template: string, claims: object): string[] {
  return templatesOf(template).fill(claims).permissions.lists.flat().map(({ pattern }) => pattern);
}

Deno.test("StreamTemplates.read() says which pattern is wrong, and why", () => {
  const partial = ["a/u-{sub}/**", "a/${sub}/**", "a/{sub/**", "a/sub}/**", "a/{}/**", "a/{ sub }"];
  for (const pattern of [...partial, "a/{a}{b}", "a/{{sub}}", "a/{sub}*", "a/b*"]) {
    assert.throws(
      () => templatesOf("a", pattern),
      /streams, pattern 2: .* a whole segment/,
      pattern,
    );
  }
  for (const pattern of ["a//{sub}", "/a/{sub}", "a/{sub}/"]) {
    assert.throws(() => templatesOf(pattern), /pattern 1: a segment is empty/);
  }
  for (const permissions of ["read", ["write"]]) {
    assert.throws(
      () => StreamTemplates.read("s", { a: permissions }),
      /pattern 1: expected a list/,
    );
  }
  for (const value of [[], "a/{sub}", null]) {
    assert.throws(() => StreamTemplates.read("s", value), /s: expected up to 256 patterns/);
  }
});

Deno.test("StreamTemplates.fill() makes one pattern for each value of a claim", () => {
  const rows: [template: string, claims: object, patterns: string[]][] = [
    ["u/{sub}/**", { sub: "auth0|A b:c@d+%2F" }, ["u/auth0|A b:c@d+%2F/**"]],
    ["u/{sub}/**", { sub: 17 }, ["u/17/**"]],
    ["u/{sub}/**", { sub: "{org}", org: "x" }, ["u/{org}/**"]],
    ["o/{o.id}/*", { o: { id: "x" } }, ["o/x/*"]],
    ["o/{https://a.example/app.org}/**", { "https://a.example/app": { org: "x" } }, ["o/x/**"]],
    ["g/{g}/**", { g: ["a", "a", "/b", ["c"], null, "d"] }, ["g/a/**", "g/d/**"]],
    ["g/{g}/{g}", { g: ["a", "b"] }, ["g/a/a", "g/b/b"]],
    ["{g}/{h}", { g: ["a", "b"], h: [1, 2] }, ["a/1", "a/2", "b/1", "b/2"]],
    ["{g}/{h}", { g: "a" }, []],
    ["news/**", {}, ["news/**"]],
  ];
  for (const [template, claims, patterns] of rows) {
    assert.deepEqual(patternsOf(template, claims), patterns, template);
  }
  const odd = ["", ".", "..", "*", "**", "a*", "a/b", "a\0", "\ud800", true, null, {}, [], 1.5];
  for (const sub of [...odd, 2 ** 53]) assert.deepEqual(patternsOf("u/{sub}/**", { sub }), []);
  assert.deepEqual(patternsOf("u/{constructor.name}/**", {}), []);
});

Deno.test("StreamTemplates.fill() says what it has left out, without the token's values", () => {
  const templates = templatesOf("users/{sub}/**", "orgs/{o.id}/**", "groups/{g}/**");
  const g = Array.from({ length: FILLED_PATTERNS_MAX + 1 }, (_, at) => at);
  assert.deepEqual(templates.fill({ sub: "a/b", g }).omissions.map(({ why }) => why), [
    "users/{sub}/**: a value of the sub claim can't be a path segment",
    "orgs/{o.id}/**: the token has no o.id claim",
    "groups/{g}/**: the g claim makes it more than 1024 patterns",
  ]);
  const { permissions, omissions } = templates.fill({ sub: "a", o: { id: "b" }, g: g.slice(1) });
  assert.deepEqual([permissions.size, omissions], [FILLED_PATTERNS_MAX + 2, []]);
});

Deno.test("a claim never names one of the server's own buckets", () => {
  const templates = templatesOf("{org}/**", "users/{sub}/**");
  const { permissions } = templates.fill({
    org: ["acme", "proxy", "_default"],
    sub: "proxy",
  });
  const patterns = permissions.lists.flat().map(({ pattern }) => pattern);
  assert.deepEqual(patterns, ["acme/**", "users/proxy/**"]);
});

Deno.test("no claim value ever reaches a stream outside its folder", async () => {
  const piece = fc.oneof(
    { weight: 4, arbitrary: fc.constantFrom("kim", "lee", "users", "orgs", "17", "chat") },
    { weight: 3, arbitrary: fc.constantFrom("*", "**", "/", ".", "..", "", " ", "\\", "\0", ",") },
    fc.constantFrom("%2F", "%2A", "%", "{sub}", "{o.id}", "$&", "|", "K", "\ud800", "／"),
    fc.string({ unit: "binary", maxLength: 2 }),
  );
  const text = fc.array(piece, { minLength: 1, maxLength: 3 }).map((pieces) => pieces.join(""));
  const claim = fc.oneof(text, text, fc.array(text, { maxLength: 3 }), fc.jsonValue(), fc.nat(20));
  const templates = templatesOf("users/{sub}/**", "orgs/{o.id}/**");
  const everything = StreamPermissions.claimed({ "**": ["read"] });
  let reached = 0;
  const property = fc.property(claim, claim, fc.array(text), (sub, id, others) => {
    const own = { users: [sub].flat(), orgs: [id].flat() };
    const { permissions } = templates.fill({ sub, o: { id } });
    const texts = [...own.users, ...own.orgs].filter((value) => typeof value !== "object").map(
      String,
    );
    const names = [...texts, ...texts.flatMap((one) => one.split(/[/ ,]/)), ...others, "lee"];
    for (const bucket of ["users", "orgs", "other"] as const) {
      const folders = bucket === "other" ? [] : own[bucket];
      const isOwn = (folder: unknown) =>
        folders.some((one) => one === folder || one === Number(folder));
      for (const name of names.filter((one) => one.isWellFormed())) {
        // As a client names a stream, and as someone who doesn't encode it does.
        const route = parsePath(`/v1/stream/${bucket}/${name}/chat`);
        const keys = [streamKeyOf(bucket, `${name}/chat`), typeof route === "object" && route.key];
        for (const key of keys) {
          if (!key) continue;
          const isAllowed = permissions.allow("read", key);
          assert.equal(permissions.and(everything).allow("read", key), isAllowed);
          assert.ok(!permissions.allow("append", key));
          if (!isAllowed) continue;
          assert.ok(isOwn(key.split("/")[1]), `${JSON.stringify(folders)} reaches ${key}`);
          reached++;
        }
      }
      // Subscriptions and listings ask about many streams at once.
      for (const pattern of ["**", "*/**", "*/chat", "*"]) {
        assert.ok(!permissions.allowAllIn(bucket, "read", pattern));
      }
      if (folders.length === 0) assert.equal(permissions.prefixIn(bucket), undefined);
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 2_000 });
  assert.ok(reached > 1_000, `only ${reached} streams were reached`);
});
