/**
 * Compresses single blocks with zstd.
 *
 * A block takes about 0.1 ms, so the calls are synchronous, and callers let other work run between
 * blocks. The asynchronous functions would gain nothing: Deno runs them on the event loop, too, and
 * on Node, they would compete for threads with the journal's syncs.
 *
 * @module
 */

import { constants, zstdCompressSync, zstdDecompressSync } from "node:zlib";

/** Higher levels take longer, and save hardly more in blocks of this size. */
export const COMPRESSION_LEVEL = 1;

/** A frame that is larger than this part of its data isn't worth the time that readers need. */
const FRAME_SHARE_MAX = 7 / 8;
/** Bytes of a block that show whether it is random, and how many values text has among them. */
const SAMPLES = 512;
const TEXT_VALUES_MAX = 180;

/** Returns the frame for a block's data, in memory of its own; undefined if it saves too little. */
export function compressBlock(payload: Uint8Array, level: number): Uint8Array | undefined {
  // Both runtimes know `pledgedSrcSize`, but not all declarations of `node:zlib` do.
  const options = {
    pledgedSrcSize: payload.length,
    params: { [constants.ZSTD_c_compressionLevel]: level, [constants.ZSTD_c_checksumFlag]: 1 },
  };
  const frame = zstdCompressSync(payload, options);
  return frame.length <= payload.length * FRAME_SHARE_MAX ? new Uint8Array(frame) : undefined;
}

/** Returns the data of a frame; undefined unless it has exactly `length` bytes. Stops at more. */
export function decompressBlock(frame: Uint8Array, length: number): Uint8Array | undefined {
  // With a spare byte, one piece of memory is enough.
  const chunkSize = Math.max(constants.Z_MIN_CHUNK, length + 1);
  try {
    const data = zstdDecompressSync(frame, { maxOutputLength: length, chunkSize });
    // Deno returns what it has of an incomplete frame.
    return data.length === length
      ? new Uint8Array(data.buffer, data.byteOffset, length)
      : undefined;
  } catch {
    return undefined;
  }
}

/** Whether a block seems to be encrypted or compressed already. Much faster than an attempt. */
export function looksRandom(payload: Uint8Array): boolean {
  const seen = new Uint8Array(256);
  let values = 0;
  for (let sample = 0; sample < SAMPLES; sample++) {
    const value = payload[Math.floor(sample * payload.length / SAMPLES)] ?? 0;
    if (seen[value] === 0) values++;
    seen[value] = 1;
  }
  return values > TEXT_VALUES_MAX;
}
