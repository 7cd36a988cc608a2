import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { gunzipSync, zstdDecompressSync } from "node:zlib";
import { patterned } from "../../tests/cold/expectations.ts";
import { encode } from "./encoders.ts";

Deno.test("encode() keeps many bodies of all sizes apart that wait at the same time", async () => {
  const lengths = [1_024, 32_768, 32_769, 524_287, 524_288, 524_289, 1_500_000, 1 << 20];
  await Promise.all(
    lengths.flatMap((length, seed) =>
      (["zstd", "gzip"] as const).map(async (encoding) => {
        const slab = { bytes: patterned(length + 7, seed + encoding.charCodeAt(0)) };
        const slices = [{ slab, start: 7, end: 900 }, { slab, start: 900, end: length + 7 }];
        const unpack = encoding === "zstd" ? zstdDecompressSync : gunzipSync;
        const bytes = unpack(await encode(encoding, slices));
        assert.equal(Buffer.compare(bytes, slab.bytes.subarray(7)), 0, `${encoding} ${length}`);
      })
    ),
  );
});

Deno.test("encode() lets other work run while it compresses a large body", async () => {
  const slab = { bytes: patterned(4 << 20) };
  let turns = 0;
  let next = setImmediate(function count() {
    turns++;
    next = setImmediate(count);
  });
  await encode("zstd", [{ slab, start: 0, end: slab.bytes.length }]);
  clearImmediate(next);
  assert.ok(turns >= 7, `${turns}`);
});
