import assert from "node:assert/strict";
import * as fc from "fast-check";
import {
  ADMIN_NEED,
  BACKUP_NEED,
  BucketPatterns,
  type Credentials,
  missingPermission,
  missingWritePermission,
  type Need,
  SCOPES,
} from "./permissions.ts";
import { StreamPermissions } from "./stream_permissions.ts";

Deno.test("BucketPatterns.match() compares whole names, and * matches any text", () => {
  const rows: [string, string[], string[]][] = [
    ["*", ["", "a", "a/b", "*"], []],
    ["team-*", ["team-", "team-a"], ["team", "xteam-a", ""]],
    ["*-log", ["-log", "a-log"], ["a-logs"]],
    ["a*a", ["aa", "aba"], ["a", "ab"]],
    ["a*b*c", ["abc", "a.b.c", "abbc"], ["ac", "acb", "abcd"]],
    ["a*b*b", ["abb"], ["ab"]],
    ["*ab*ab*", ["abab"], ["ab", "aba"]],
    ["_default", ["_default"], ["_defaultx", "default", "_Default"]],
    ["a.c", ["a.c"], ["abc"]],
    ["**", ["", "a"], []],
  ];
  for (const [pattern, taken, others] of rows) {
    const patterns = new BucketPatterns([pattern]);
    for (const bucket of taken) assert.ok(patterns.match(bucket), `${pattern} ${bucket}`);
    for (const bucket of others) assert.ok(!patterns.match(bucket), `${pattern} ${bucket}`);
  }
  assert.ok(!new BucketPatterns([]).match(""));
  assert.ok(new BucketPatterns(["a", "b"]).match("b"));
});

Deno.test("BucketPatterns.match() agrees with a regular expression", async () => {
  const text = fc.stringMatching(/^[ab*]{0,8}$/);
  await fc.assert(fc.property(text, text, (pattern, bucket) => {
    const parts = pattern.split("*").map((part) => part.replaceAll("*", "\\*"));
    const expected = new RegExp(`^${parts.join("[^]*")}$`).test(bucket);
    assert.equal(new BucketPatterns([pattern]).match(bucket), expected);
  }));
});

Deno.test("BucketPatterns.match() is fast for all patterns", () => {
  const patterns = new BucketPatterns(["*a".repeat(400) + "b"]);
  const startMs = performance.now();
  assert.ok(!patterns.match("a".repeat(1_000)));
  assert.ok(performance.now() - startMs < 20_000);
});

/** The fields of a token that permissions depend on. */
function token(scopes: string, buckets = ["*"], streams?: object): Credentials {
  const fields: Partial<Credentials> = {
    scopes: new Set(SCOPES.filter((scope) => scopes.split(" ").includes(scope))),
    buckets: buckets.map((pattern) => new BucketPatterns([pattern])),
    streams: streams && StreamPermissions.claimed(streams),
  };
  return fields as Credentials;
}

const READ: Need = { scopes: ["read"], permissions: ["read"], bucket: "demo", stream: "demo/a" };

Deno.test("missingPermission() needs a scope, the bucket in every list, and a permission", () => {
  const owner = token("read admin", ["*"], { "demo/**": ["read"], "other/*": ["read"] });
  const either: Need = { ...READ, scopes: ["write", "read"], permissions: ["create", "read"] };
  const metrics: Need = { scopes: ["read", "admin"], permissions: ["read"] };
  const rows: [Credentials, Need, string?][] = [
    [token("read"), READ],
    [token("write admin"), READ, "lacks the scope read"],
    [token("admin"), either, "lacks the scope write or read"],
    [token("write"), either],
    [token("read write"), ADMIN_NEED, "lacks the scope admin"],
    [token("admin", ["none"], {}), ADMIN_NEED],
    [token("read", ["*", "other"]), READ, "does not cover the bucket demo"],
    [token("read"), BACKUP_NEED],
    [token("read", ["demo"]), BACKUP_NEED, "does not cover all buckets"],
    [owner, BACKUP_NEED, "lacks the permission read for all streams"],
    [owner, either],
    [owner, { ...either, stream: "x/a" }, "lacks the permission create or read for this stream"],
    [owner, { ...READ, bucket: "other", stream: "other/a" }],
    [owner, { ...READ, stream: undefined }],
    [
      owner,
      { ...READ, bucket: "other", stream: undefined },
      "lacks the permission read for all streams of the bucket",
    ],
    [owner, { ...READ, stream: "x/a", permissions: [] }],
    [owner, metrics],
    [token("read", ["*"], {}), metrics, "lacks the permission read for all streams"],
  ];
  for (const [at, [credentials, need, missing]] of rows.entries()) {
    assert.equal(missingPermission(credentials, need), missing, `row ${at}`);
  }
});

Deno.test("without read_only_forks, a fork needs permission to delete its source", () => {
  const missing = (permissions: string[], readOnlyForks?: boolean, isForked = true) =>
    missingPermission(
      { ...token("read", ["*"], { "demo/a": permissions }), readOnlyForks },
      { ...READ, isForked },
    );
  assert.match(missing(["read"], false) ?? "", /lacks the permission delete for the source/);
  assert.equal(missing(["read", "delete"], false), undefined);
  assert.equal(missing(["read"]), undefined);
  assert.equal(missing(["read"], false, false), undefined);
});

Deno.test("missingWritePermission() needs the permission for each effect of a write, and no other", () => {
  const permissions = ["append", "close", "delete"];
  for (const has of permissions) {
    for (const needs of permissions) {
      const effects = [
        needs === "append",
        needs === "close",
        needs === "delete" || undefined,
      ] as const;
      const missing = (credentials?: Credentials) =>
        missingWritePermission(credentials, "demo/a", ...effects);
      assert.equal(
        missing(token("write", ["*"], { "demo/a": [has] })),
        has === needs ? undefined : `lacks the permission ${needs} for this stream`,
      );
      assert.deepEqual([missing(token("write")), missing()], [undefined, undefined]);
    }
  }
});
