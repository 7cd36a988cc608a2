import assert from "node:assert/strict";
import * as fc from "fast-check";
import { Pattern } from "../../stream/mod.ts";
import { isCovered, StreamPermissions } from "./stream_permissions.ts";

function covers(covering: readonly string[], pattern: string): boolean {
  return isCovered(pattern, covering.map((text) => new Pattern(text)));
}

Deno.test("isCovered() is true if patterns match everything that another one can match", () => {
  const rows: [covering: string[], pattern: string, expected: boolean][] = [
    [["chats/**"], "chats/*", true],
    [["chats/**"], "chats/1/**", true],
    [["chats/*"], "chats/**", false],
    [["chats/1/**"], "chats/*/input", false],
    [["**"], "**/x/**", true],
    [["*/notes"], "bob/notes", true],
    [["*/notes"], "**/notes", false],
    [["a", "a/*/**"], "a/**", true],
    [["a/*/**"], "a/**", false],
    [["**/a/**"], "**/a", true],
    [["a", "*/**/a"], "**/a", true],
    [[], "a", false],
  ];
  for (const [covering, pattern, expected] of rows) {
    assert.equal(covers(covering, pattern), expected, `${covering} and ${pattern}`);
  }
});

Deno.test("isCovered() has the same result as a test of all short paths", async () => {
  const pattern = fc.array(fc.constantFrom("a", "b", "*", "**"), { minLength: 1, maxLength: 4 })
    .map((parts) => parts.join("/"));
  const paths = ["a", "b", "c"];
  for (let at = 0; paths.length < 3 ** 7; at++) {
    for (const segment of ["a", "b", "c"]) paths.push(`${paths[at]}/${segment}`);
  }
  await fc.assert(fc.property(fc.array(pattern, { maxLength: 3 }), pattern, (covering, wanted) => {
    const all = covering.map((text) => new Pattern(text));
    const one = new Pattern(wanted);
    const missed = paths.find((path) => one.matches(path) && !all.some((its) => its.matches(path)));
    // The result can only be wrong for a pattern that matches nothing.
    if (missed === undefined && !/^[*/]*$/.test(wanted)) assert.ok(isCovered(wanted, all));
    else if (missed !== undefined) assert.equal(isCovered(wanted, all), false, missed);
  }));
});

Deno.test("patterns with many ** take limited time", () => {
  const long = Array.from({ length: 200 }, (_, at) => `**/${at % 2 === 0 ? "a" : "*"}`).join("/");
  const startMs = performance.now();
  assert.equal(covers([long, `${long}/a`, `a/${long}`], long), false, "it gives up");
  assert.ok(performance.now() - startMs < 10_000);
});

Deno.test("StreamPermissions has each permission for its own patterns", () => {
  const permissions = StreamPermissions.parse({
    "chats/1/**": ["read"],
    "chats/1/input": ["append"],
    "lone": ["read"],
  });
  assert.ok(permissions !== undefined);
  assert.ok(permissions.allow("read", "chats/1/output"));
  assert.ok(permissions.allow("append", "chats/1/input"));
  assert.ok(permissions.allow("read", "_default/lone"));
  assert.equal(permissions.allow("append", "chats/1/output"), false);
  assert.equal(permissions.allow("read", "chats/2"), false);
  assert.equal(permissions.allow("read", "chats/lone"), false);
  assert.equal(permissions.prefixIn("chats"), "1/");
  assert.equal(permissions.prefixIn("_default"), "lone");
  assert.equal(permissions.prefixIn("other"), undefined);
});

Deno.test("a token only sees buckets in its patterns", () => {
  const of = (...patterns: string[]) =>
    StreamPermissions.claimed(Object.fromEntries(patterns.map((pattern) => [pattern, ["read"]])));
  assert.equal(of("*/notes").prefixIn("bob"), undefined);
  assert.equal(of("**").prefixIn("bob"), "");
  assert.equal(of("*/**").prefixIn("bob"), "");
  assert.equal(of("bob/a1", "bob/a2/*", "eve/b").prefixIn("bob"), "a");
  assert.equal(of("bob").prefixIn("bob"), undefined, "a stream of the default bucket");
});

Deno.test("invalid permissions are an error in the auth file, and ignored in claims", () => {
  const values = [{ "a*": ["read"] }, { a: ["reed"] }, { a: "read" }, [], "a", { "/a": ["read"] }];
  for (const value of values) {
    assert.equal(StreamPermissions.parse(value), undefined, JSON.stringify(value));
    assert.equal(StreamPermissions.claimed(value).allow("read", "_default/a"), false);
  }
  const later = StreamPermissions.claimed({ a: ["rename", "read"], "b*": ["read"] });
  assert.ok(later.allow("read", "_default/a"));
});

/** Counts the positions that `isCovered()` notes. */
function countPlaces(work: () => void): number {
  const { set } = Map.prototype;
  let count = 0;
  Map.prototype.set = function (key, value) {
    count++;
    return set.call(this, key, value);
  };
  try {
    work();
  } finally {
    Map.prototype.set = set;
  }
  return count;
}

Deno.test("isCovered() passes a run of ** once for each segment", () => {
  const count = countPlaces(() => assert.ok(covers([`a/${"**/".repeat(1_000)}b`], "a/x/y/b")));
  assert.ok(count < 10_000, `${count} places`);
});

Deno.test("isCovered() skips the patterns of other buckets", () => {
  const covering = Array.from({ length: 256 }, (_, at) => `bucket-${at}/**`);
  const count = countPlaces(() => assert.ok(covers(covering, "bucket-7/**")));
  assert.ok(count < 20, `${count} places`);
});

Deno.test("an invalid part makes the auth file fail, and grants nothing in a claim", () => {
  const many = (count: number) =>
    Object.fromEntries(Array.from({ length: count }, (_, at) => [`demo/${at}`, ["read"]]));
  for (const wrong of [{ "a/*": ["read", "fly"] }, { "a/*": 1 }, many(257)]) {
    assert.equal(StreamPermissions.parse({ ...many(1), ...wrong }), undefined);
  }
  assert.equal(StreamPermissions.parse(many(256))?.allow("read", "demo/0"), true);
  for (const claim of [many(257), { "demo/0": 1 }]) {
    assert.equal(StreamPermissions.claimed(claim).allow("read", "demo/0"), false);
  }
});

Deno.test("StreamPermissions.only() keeps one permission, where the token had it", () => {
  const permissions = StreamPermissions.claimed({ "a/*": ["read", "append"], "b/*": ["append"] })
    .only(
      "read",
    );
  const found = [
    permissions.allow("read", "a/1"),
    permissions.allow("append", "a/1"),
    permissions.allow("read", "b/1"),
  ];
  assert.deepEqual(found, [true, false, false]);
});

Deno.test("StreamPermissions.allowAllIn() needs that very permission for every path of the bucket", () => {
  const permissions = StreamPermissions.claimed({
    "a/**": ["read"],
    "b/**": ["append"],
    "_default/**": ["read"],
  });
  const buckets = ["a", "b", "_default", ""];
  assert.deepEqual(buckets.filter((bucket) => permissions.allowAllIn(bucket, "read", "**")), ["a"]);
  assert.ok(permissions.allowAllIn("", "read", "a/*"));
  assert.equal(StreamPermissions.claimed({ "*/*": ["read"] }).prefixIn("a"), undefined);
});

Deno.test("StreamPermissions.foldersNamed() only finds whole segments", () => {
  const patterns = ["users/17/chats/*", "users/17/**", "17/**", "users/170/**", "users/217/**"];
  const permissions = StreamPermissions.claimed(
    Object.fromEntries(patterns.map((one) => [one, ["read"]])),
  );
  assert.deepEqual(permissions.foldersNamed("17"), ["users/17/", "17/"]);
});
