import assert from "node:assert/strict";
import { gunzipSync, zstdDecompressSync } from "node:zlib";
import { compressed } from "./compress.ts";
import type { HeaderMap } from "../reply.ts";
import { SharedBody } from "./shared_body.ts";

const LONG = new TextEncoder().encode("compress me ".repeat(100));

async function sent(
  acceptEncoding: string | null,
  contentType = "text/plain",
  body: Uint8Array = LONG,
) {
  const request = new Request("http://node/", {
    headers: acceptEncoding === null ? {} : { "accept-encoding": acceptEncoding },
  });
  const headers: HeaderMap = { etag: '"1"' };
  const sent = await compressed(request, contentType, headers, body);
  return { bytes: sent instanceof SharedBody ? sent.bytes : sent, headers };
}

Deno.test("compressed() uses gzip if the client accepts it, with a weak tag", async () => {
  const { bytes, headers } = await sent("br, gzip");
  assert.deepEqual(new Uint8Array(gunzipSync(bytes)), LONG);
  assert.deepEqual(headers, {
    etag: 'W/"1"',
    vary: "accept-encoding",
    "content-encoding": "gzip",
  });
});

Deno.test("compressed() reads Accept-Encoding like RFC 9110", async () => {
  const takes = ["gzip", "GZIP", "x-gzip", "deflate;q=1, gzip;q=0.5", "gzip ; q=0.001", " gzip "];
  for (const text of takes) {
    assert.equal((await sent(text)).headers["content-encoding"], "gzip", text);
  }
  for (const text of [null, "", "br", "gzip;q=0", "gzip;q=0.000", "identity", "not-gzip"]) {
    const { bytes, headers } = await sent(text);
    assert.equal(bytes, LONG, `${text}`);
    assert.deepEqual(headers, { etag: '"1"', vary: "accept-encoding" }, "caches keep them apart");
  }
});

Deno.test("compressed() prefers zstd, unless the client gives another encoding more weight", async () => {
  const rows = {
    "gzip, deflate, br, zstd": "zstd",
    "ZSTD": "zstd",
    "gzip;q=0.5, zstd;q=0.5": "zstd",
    "gzip;q=0.5, zstd;q=0.6, identity;q=0.6": "zstd",
    "gzip, zstd;q=0.9": "gzip",
    "gzip;q=0.1, zstd;q=0": "gzip",
    "gzip;q=0.5, zstd;q=0.5, identity": undefined,
    "zstd;q=0.0": undefined,
    "*": undefined,
  };
  for (const [text, encoding] of Object.entries(rows)) {
    const { bytes, headers } = await sent(text);
    assert.equal(headers["content-encoding"], encoding, text);
    assert.equal(headers["etag"], encoding === undefined ? '"1"' : 'W/"1"');
    if (encoding === "zstd") assert.deepEqual(new Uint8Array(zstdDecompressSync(bytes)), LONG);
  }
});

Deno.test("compressed() doesn't change short or compressed bodies", async () => {
  assert.equal((await sent("gzip", "text/plain", LONG.subarray(0, 1_023))).bytes.length, 1_023);
  assert.notEqual((await sent("gzip", "text/plain", LONG.subarray(0, 1_024))).bytes.length, 1_024);
  for (const type of ["image/png", "application/octet-stream", "application/gzip"]) {
    assert.deepEqual(await sent("gzip", type), { bytes: LONG, headers: { etag: '"1"' } }, type);
  }
  for (
    const type of ["application/json", "application/vnd.a+json; v=1", "Text/CSV", "application/xml"]
  ) {
    assert.equal((await sent("gzip", type)).headers["content-encoding"], "gzip", type);
  }
});

Deno.test("compressed() compresses a shared body only once", async () => {
  const shared = new SharedBody(LONG);
  const request = new Request("http://node/", { headers: { "accept-encoding": "gzip" } });
  const [one, other] = await Promise.all(
    [1, 2].map(() => compressed(request, "text/plain", {}, shared)),
  );
  assert.ok(one instanceof SharedBody);
  assert.equal(one, other);
  assert.deepEqual(new Uint8Array(gunzipSync(one.bytes)), LONG);
  const forZstd = new Request("http://node/", { headers: { "accept-encoding": "zstd" } });
  const third = await compressed(forZstd, "text/plain", {}, shared);
  assert.ok(third instanceof SharedBody);
  assert.deepEqual(new Uint8Array(zstdDecompressSync(third.bytes)), LONG);
});
