import assert from "node:assert/strict";
import * as fc from "fast-check";
import { anyCharacter } from "../tests/fixtures/characters.ts";
import { bucketOf, isControlStreamId, isReservedBucketId, streamIdOf } from "./names.ts";
import { parsePath, parseStreamReference, YJS_PATTERN } from "./path.ts";

const PATTERNS: ReadonlySet<string> = new Set([
  "/healthz",
  "/readyz",
  "/metrics",
  "/__ursula/metrics",
  "/{bucket}/{stream}/append-batch",
  "/{bucket}/{stream}/snapshot",
  "/{bucket}/{stream}/snapshot/{offset}",
  "/{bucket}/{stream}/bootstrap",
]);

/** A raw path with its expected result: the key, the pattern with the bucket, or the error code. */
type Row = readonly [path: string, expected: string];

function outcome(path: string): string {
  const route = parsePath(path, PATTERNS);
  if (typeof route === "string") return route;
  const { pattern, bucket, key, flat, offset } = route;
  assert.ok(key === "" || key.startsWith(`${bucket}/`), path);
  switch (pattern) {
    case "/{bucket}/{stream}":
      return `${flat ? "flat" : "bucketed"} ${key}`;
    case "/{bucket}/{stream}/append-batch":
      return `batch ${key}`;
    case "/{bucket}/{stream}/snapshot":
      return `snapshot of ${key}`;
    case "/{bucket}/{stream}/snapshot/{offset}":
      return `snapshot ${offset} of ${key}`;
    case YJS_PATTERN:
      return `${flat ? "" : "bucketed "}document ${key}`;
    case "/{bucket}/{stream}/bootstrap":
      return `bootstrap ${key}`;
    case "/{bucket}":
      return `bucket ${bucket}`;
    case "/{bucket}/streams":
      return `streams ${bucket}`;
    default:
      return `fixed ${pattern}`;
  }
}

function check(rows: readonly Row[]): void {
  for (const [path, expected] of rows) assert.equal(outcome(path), expected, path);
}

Deno.test("parsePath() knows the fixed paths", () => {
  check([
    ["/", "fixed /"],
    ["/healthz", "fixed /healthz"],
    ["/readyz", "fixed /readyz"],
    ["/metrics", "fixed /metrics"],
    ["/__ursula/metrics", "fixed /__ursula/metrics"],
    ["/%6Detrics", "reserved_name"],
    ["/{bucket}", "bucket {bucket}"],
    ["/__ursula/raft/1/snapshot", "not_found"],
  ]);
});

Deno.test("parsePath() reads paths with /v1/stream", () => {
  check([
    ["/v1/stream/x", "flat _default/x"],
    ["/v1/stream/workspace/a", "flat workspace/a"],
    ["/v1/stream/workspace/a/b", "flat workspace/a/b"],
    ["/v1/stream/workspace/a%2Fb", "flat workspace/a/b"],
    ["/v1/stream/a%2Fb", "flat _default/a/b"],
    ["/v1/stream/Any%20Text!/x", "flat Any Text!/x"],
    ["/v1/stream/%C3%A9t%C3%A9/x", "flat été/x"],
    ["/v1/stream/été/x", "flat été/x"],
    ["/v1/stream/metrics", "flat _default/metrics"],
    ["/v1/stream/demo/streams", "flat demo/streams"],
  ]);
});

Deno.test("parsePath() reads paths with a bucket", () => {
  check([
    ["/demo", "bucket demo"],
    ["/demo/streams", "streams demo"],
    ["/demo/hello", "bucketed demo/hello"],
    ["/_default/x", "bucketed _default/x"],
    ["/a/b", "bucketed a/b"],
    ["/Any%20Text!/x", "bucketed Any Text!/x"],
    ["/workspace/a%2Fb", "bucketed workspace/a/b"],
    ["/Free%20Text", "bucket Free Text"],
    ["/v1/streams", "streams v1"],
  ]);
});

Deno.test("parsePath() reads both forms of append-batch", () => {
  check([
    ["/v1/append-batch/x", "batch _default/x"],
    ["/v1/append-batch/workspace/a/b", "batch workspace/a/b"],
    ["/v1/append-batch/workspace/a%2Fb", "batch workspace/a/b"],
    ["/v1/append-batch/%C3%A9t%C3%A9/x", "batch été/x"],
    ["/v1/stream/demo/append-batch", "flat demo/append-batch"],
    ["/demo/append-batch", "bucketed demo/append-batch"],
    ["/demo/hello/append-batch", "batch demo/hello"],
    ["/demo/append-batch/append-batch", "batch demo/append-batch"],
    ["/workspace/a%2Fb/append-batch", "batch workspace/a/b"],
    ["/demo/hello/append%2Dbatch", "batch demo/hello"],
    ["/_default/x/append-batch", "batch _default/x"],
    ["/v1/append-batch", "invalid_bucket_id"],
    ["/v1/append-batch/", "invalid_path"],
    ["/v1/append-batch/__ds/x", "not_found"],
    ["/v1/append-batch/__demo/x", "reserved_name"],
    ["/v1/append-batch/a%2Fb/c", "invalid_bucket_id"],
    ["/demo/hello/append-batch/", "invalid_path"],
    ["/demo/hello/append-batch/x", "not_found"],
    ["/demo/hello/append-batches", "not_found"],
    ["/demo/hello%2Fappend-batch", "bucketed demo/hello/append-batch"],
    ["/demo/streams/append-batch", "not_found"],
    ["/demo/__ds/append-batch", "not_found"],
    ["/abc/x/append-batch", "batch abc/x"],
    ["/__demo/x/append-batch", "reserved_name"],
    ["/v1/append-batch/demo/" + "s".repeat(1020), "path_too_long"],
    ["/demo/" + "s".repeat(1020) + "/append-batch", "path_too_long"],
  ]);
});

Deno.test("parsePath() reads snapshots of all possible streams", () => {
  check([
    ["/demo/hello/snapshot", "snapshot of demo/hello"],
    ["/demo/hello/snapshot/5", "snapshot 5 of demo/hello"],
    ["/demo/hello/snapshot/abc", "snapshot abc of demo/hello"],
    ["/demo/hello/snapshot/%35", "snapshot 5 of demo/hello"],
    ["/demo/hello/snaps%68ot/now", "snapshot now of demo/hello"],
    ["/demo/a%2Fb/snapshot", "snapshot of demo/a/b"],
    ["/demo/snapshot/snapshot", "snapshot of demo/snapshot"],
    ["/demo/snapshot", "bucketed demo/snapshot"],
    ["/_default/x/snapshot", "snapshot of _default/x"],
    ["/abc/x/snapshot", "snapshot of abc/x"],
    ["/Any%20Text!/x/snapshot/5", "snapshot 5 of Any Text!/x"],
    ["/été/x/snapshot", "snapshot of été/x"],
    ["/demo/streams/snapshot/5", "snapshot 5 of demo/streams"],
    ["/v1/x/snapshot", "snapshot of v1/x"],
    ["/v1/stream/snapshot", "flat _default/snapshot"],
    ["/v1/stream/snapshot/5", "flat snapshot/5"],
    ["/%761/stream/snapshot", "snapshot of v1/stream"],
    ["/v1/stream/demo/x/snapshot", "flat demo/x/snapshot"],
    ["/demo/hello/snapshot/", "invalid_path"],
    ["/demo/hello/snapshot/%zz", "invalid_path"],
    ["/demo/hello/snapshot/..", "invalid_path"],
    ["/demo/hello/snapshot/5/6", "not_found"],
    ["/demo/hello/snapshots", "not_found"],
    ["/demo/hello/snapshot%2F{offset}", "not_found"],
    ["/demo/__ds/snapshot", "not_found"],
    ["/de%2Fmo/x/snapshot", "invalid_bucket_id"],
    ["/__demo/x/snapshot", "reserved_name"],
    ["/healthz/x/snapshot", "reserved_name"],
    ["/demo/" + "s".repeat(1019) + "/snapshot", "snapshot of demo/" + "s".repeat(1019)],
    ["/demo/" + "s".repeat(1020) + "/snapshot", "path_too_long"],
    ["/demo/" + "%E2%82%AC".repeat(340) + "/snapshot/5", "path_too_long"],
  ]);
});

Deno.test("parsePath() only reads bootstrap in paths with a bucket", () => {
  check([
    ["/demo/hello/bootstrap", "bootstrap demo/hello"],
    ["/demo/bootstrap/bootstrap", "bootstrap demo/bootstrap"],
    ["/workspace/a%2Fb/bootstrap", "bootstrap workspace/a/b"],
    ["/demo/hello/boot%73trap", "bootstrap demo/hello"],
    ["/_default/x/bootstrap", "bootstrap _default/x"],
    ["/demo/bootstrap", "bucketed demo/bootstrap"],
    ["/v1/stream/demo/hello/bootstrap", "flat demo/hello/bootstrap"],
    ["/demo/hello/bootstrap/x", "not_found"],
    ["/demo/streams/bootstrap", "bootstrap demo/streams"],
    ["/abc/x/bootstrap", "bootstrap abc/x"],
  ]);
});

Deno.test("parsePath() refuses reserved bucket names and those with a slash", () => {
  check([
    ["/de%2Fmo", "invalid_bucket_id"],
    ["/de%2Fmo/x", "invalid_bucket_id"],
    ["/v1/%73tream", "bucketed v1/stream"],
    ["/v1/stream/a%2Fb/c", "invalid_bucket_id"],
    ["/v1/stream", "invalid_bucket_id"],
    ["/__demo", "reserved_name"],
    ["/__demo/x", "reserved_name"],
    ["/%5F_demo/x", "reserved_name"],
    ["/metrics/x", "reserved_name"],
    ["/healthz/streams", "reserved_name"],
    ["/v1/stream/__demo/x", "reserved_name"],
    ["/v1/stream/readyz/x", "reserved_name"],
  ]);
});

Deno.test("parsePath() doesn't take reserved paths for streams", () => {
  check([
    ["/v1/stream/__ds", "not_found"],
    ["/v1/stream/__ds/subscriptions", "fixed /__ds/subscriptions"],
    ["/v1/stream/%5F%5Fds/subscriptions/a", "not_found"],
    ["/v1/stream/__ds%2Fsubscriptions", "not_found"],
    ["/v1/stream/demo/__ds/jwks.json", "not_found"],
    ["/v1/stream/__ds/subscriptions/a/other", "not_found"],
    ["/demo/__ds", "not_found"],
    ["/demo/__ds%2Fjwks.json", "not_found"],
    ["/demo/__dsx", "bucketed demo/__dsx"],
    ["/demo/hello/unknown", "not_found"],
  ]);
});

Deno.test("parsePath() refuses empty segments, dots, NUL bytes and broken UTF-8", () => {
  const paths = [
    "",
    "*",
    "demo/x",
    "//",
    "/demo/",
    "/demo//x",
    "/v1/stream/",
    "/v1/stream/x/",
    "/v1/stream//x",
    "/v1/stream/a//b",
    "/demo/a%2F%2Fb",
    "/demo/%2Fb",
    "/demo/.",
    "/demo/..",
    "/demo/%2e%2E",
    "/v1/stream/a/../b",
    "/v1/stream/a/%2e/b",
    "/demo/a%2F..%2Fb",
    "/demo/a%00b",
    "/demo/a\0b",
    "/demo/a%",
    "/demo/a%2",
    "/demo/a%zz",
    "/demo/%ff",
    "/demo/%C0%AF",
    "/demo/%ED%A0%80",
    "/demo/\ud800",
  ];
  check(paths.map((path) => [path, "invalid_path"]));
  check([["/demo/...", "bucketed demo/..."], ["/demo/.a", "bucketed demo/.a"]]);
});

Deno.test("parsePath() allows 1024 bytes of UTF-8 for bucket, slash and stream", () => {
  check([
    ["/demo/" + "x".repeat(1019), "bucketed demo/" + "x".repeat(1019)],
    ["/demo/" + "x".repeat(1020), "path_too_long"],
    ["/v1/stream/" + "x".repeat(1015), "flat _default/" + "x".repeat(1015)],
    ["/v1/stream/" + "x".repeat(1016), "path_too_long"],
    ["/demo/" + "%F0%9F%98%80".repeat(254) + "abc", "bucketed demo/" + "😀".repeat(254) + "abc"],
    ["/demo/" + "%F0%9F%98%80".repeat(255), "path_too_long"],
    ["/demo/" + "%E2%82%AC".repeat(340), "path_too_long"],
  ]);
});

const segment = fc.string({ unit: "grapheme", minLength: 1, maxLength: 20 }).filter((text) =>
  text !== "." && text !== ".." && !/[\0/]/.test(text) && text.isWellFormed()
);
const streamId = fc.array(segment, { minLength: 1, maxLength: 4 })
  .map((segments) => segments.join("/")).filter((id) => !isControlStreamId(id));

/** Path of a key as `/v1/stream/…`, percent-encoded. Works for every stream. */
function flatPath(key: string): string {
  const bucket = bucketOf(key);
  const id = streamIdOf(key);
  const segments = id.split("/").map(encodeURIComponent).join("/");
  return `/v1/stream/${encodeURIComponent(bucket)}/${segments}`;
}

/** Path of a key as `/{bucket}/{stream}`, percent-encoded. Only works for regular bucket names. */
function bucketedPath(key: string): string {
  return `/${encodeURIComponent(bucketOf(key))}/${encodeURIComponent(streamIdOf(key))}`;
}

Deno.test("parsePath() reads what flatPath() writes", async () => {
  const bucket = segment.filter((id) => !isReservedBucketId(id) && id !== "__ds");
  await fc.assert(fc.property(bucket, streamId, (bucket, id) => {
    const key = `${bucket}/${id}`;
    assert.equal(outcome(flatPath(key)), `flat ${key}`);
  }));
});

Deno.test("parsePath() reads what bucketedPath() writes", async () => {
  const bucket = fc.stringMatching(/^[a-z0-9][a-z0-9_-]{3,63}$/)
    .filter((id) => !isReservedBucketId(id));
  await fc.assert(fc.property(bucket, streamId.filter((id) => id !== "streams"), (bucket, id) => {
    const key = `${bucket}/${id}`;
    assert.equal(outcome(bucketedPath(key)), `bucketed ${key}`);
  }));
});

Deno.test("parsePath() never throws or returns a broken key", async () => {
  const piece = fc.oneof(
    fc.constantFrom("/", "%", "%2F", "%2e", "..", "v1", "stream", "__ds", "demo", "%00", "%ff"),
    fc.string({ unit: anyCharacter, maxLength: 3 }),
  );
  await fc.assert(
    fc.property(fc.array(piece, { maxLength: 12 }), (pieces) => {
      const route = parsePath("/" + pieces.join(""), PATTERNS);
      if (typeof route === "string" || route.key === "") return;
      assert.ok(route.key.isWellFormed());
      assert.doesNotMatch(route.key, /^__|\0|\/\/|^\/|\/$|(^|\/)\.\.?(\/|$)/);
    }),
    { numRuns: 1000 },
  );
});

Deno.test("parseStreamReference() reads all forms of paths and the server's URLs", () => {
  const forms = ["/demo/hello", "demo/hello", "/v1/stream/demo/hello", "v1/stream/demo/hello"];
  const urls = ["http://node:4437/demo/hello", "HTTPS://Node:4437/v1/stream/demo/hello"];
  for (const text of [...forms, ...urls]) {
    assert.equal(parseStreamReference(text, "node:4437"), "demo/hello", text);
  }
  assert.equal(parseStreamReference("a/b", "node"), "a/b");
  const elsewhere = "http://other/demo/hello";
  assert.equal(parseStreamReference(elsewhere, "node:4437"), undefined);
  assert.equal(parseStreamReference(elsewhere), "demo/hello", "whose token must cover it");
  for (
    const text of [
      "",
      "/",
      "hello",
      "/demo",
      "demo/streams",
      "//demo/x",
      "demo/../x",
      "http://node",
    ]
  ) {
    assert.equal(parseStreamReference(text, "node"), undefined, text);
  }
});

Deno.test("parsePath() accepts the plural that other servers use", () => {
  check([
    ["/v1/streams/a", "flat _default/a"],
    ["/v1/streams/chats/a%20b", "flat chats/a b"],
    ["/v1/streams/bootstrap", "bootstrap v1/streams"],
    ["/v1/streams", "streams v1"],
    ["/v1/streams/__ds", "not_found"],
  ]);
});

Deno.test("parsePath() knows the paths of the proxy if it is on", () => {
  const on = new Set([...PATTERNS, "/v1/proxy", "/v1/proxy/{id}"]);
  const rows: [path: string, on: string, off: string][] = [
    ["/v1/proxy", "/v1/proxy ", "/{bucket}/{stream} v1/proxy"],
    ["/v1/proxy/0a-b", "/v1/proxy/{id} proxy/0a-b", "not_found"],
    ["/v1/proxy/a/b", "not_found", "not_found"],
    ["/v1/proxy/a%2Fb", "not_found", "not_found"],
  ];
  for (const [path, ...expected] of rows) {
    const found = [on, PATTERNS].map((patterns) => {
      const route = parsePath(path, patterns);
      return typeof route === "string" ? route : `${route.pattern} ${route.key}`;
    });
    assert.deepEqual(found, expected, path);
  }
});

Deno.test("parsePath() finds the stream of a Yjs document", () => {
  check([
    ["/v1/yjs/notes/docs/minutes", "document notes/minutes"],
    ["/v1/yjs/notes/docs/team/docs/caf%C3%A9", "document notes/team/docs/café"],
    ["/v1/yjs/notes/docs/team%2Fminutes", "document notes/team/minutes"],
    ["/v1/yjs/a%2Fb/docs/minutes", "invalid_bucket_id"],
    ["/v1/yjs/__all/docs/minutes", "reserved_name"],
    ["/v1/yjs/notes/docs/__ds/minutes", "not_found"],
    ["/v1/yjs/notes/docs/team%2F..%2Fminutes", "invalid_path"],
    ["/v1/yjs/notes/docs", "not_found"],
    ["/v1/yjs/notes/minutes", "not_found"],
    ["/v1/yjs", "bucketed v1/yjs"],
  ]);
});

Deno.test("parsePath() finds streams below /v1/state, and keeps the stream v1/state", () => {
  check([
    ["/v1/state/a", "flat _default/a"],
    ["/v1/state/chats/a%20b/bootstrap", "flat chats/a b/bootstrap"],
    ["/v1/state/metrics/a", "reserved_name"],
    ["/v1/state/__ds", "not_found"],
    ["/v1/state/__ds/jwks.json", "fixed /__ds/jwks.json"],
    ["/v1/state", "bucketed v1/state"],
    ["/v1/state/bootstrap", "bootstrap v1/state"],
    ["/v1/state/snapshot/1", "snapshot 1 of v1/state"],
  ]);
});
