/**
 * Compresses a body in _segments_ that don't refer to each other, and joins them to one gzip
 * member. So no encoder waits for a slow client, and responses can share segments. Several members
 * won't do: Chromium, Deno and curl silently stop after the first.
 *
 * @module
 */

import { constants, crc32, deflateRawSync } from "node:zlib";
import { joinBytes } from "../../stream/mod.ts";
import { GZIP_LEVEL } from "./encoders.ts";
import type { Outgoing, Piece } from "./outgoing.ts";

/** The most bytes that are compressed in one turn of the event loop. */
const STEP_BYTES = 128 * 1024;
/** Compressing a byte takes about as long as sending this many. */
const DEFLATE_COST = 24;
/** The same for a byte that is only copied and added to the checksum. */
const STORE_COST = 2;
/** Compression must save this fraction of a body to be worth its time. */
export const SAVED_PART_MIN: number = 1 / 16;
const SAMPLES = 1024;
/** How much is compressed on trial if all byte values are equally frequent. */
const TRIAL_BYTES = 16 * 1024;
/** A shorter segment is joined with the header or trailer, which is cheaper than another write. */
const JOINED_BYTES_MAX = 4 * 1024;

/** The header of a member without a name or time (RFC 1952 section 2.3). */
const HEADER = Uint8Array.of(0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff);
/** An empty block that is marked as the last one (RFC 1951 section 3.2.3). */
const LAST_BLOCK = Uint8Array.of(3, 0);
/** The last block, the checksum and the length. */
const TRAILER_BYTES = LAST_BLOCK.length + 8;
/** The polynomial of CRC-32. Here and below, the highest bit is the coefficient of x^0. */
const POLYNOMIAL = 0xedb88320;

/** Deflate blocks that end at a byte's boundary. */
export interface Segment {
  readonly deflated: Uint8Array;
  /** The CRC-32 of the original bytes. */
  readonly crc: number;
  /** The length of the original bytes. */
  readonly length: number;
}

/** A segment of a body. */
export interface NextSegment {
  readonly segment: Segment;
  readonly isLast: boolean;
}

/**
 * Compresses bytes in steps, which take turns with all other large responses.
 *
 * @param isStored whether to only frame the bytes, which also happens to steps that look random
 */
export async function segmentOf(
  outgoing: Outgoing,
  bytes: Uint8Array,
  isStored = false,
): Promise<Segment> {
  const steps: Uint8Array[] = [];
  let crc = 0;
  for (let at = 0; at < bytes.length; at += STEP_BYTES) {
    const step = bytes.subarray(at, at + STEP_BYTES);
    await outgoing.turn(step.length * (isStored ? STORE_COST : DEFLATE_COST));
    steps.push(deflate(step, isStored || !compresses(step) ? 0 : GZIP_LEVEL));
    crc = crc32(step, crc);
  }
  return { deflated: concatenated(steps), crc, length: bytes.length };
}

/** Guesses from samples whether bytes are worth compressing. Their content type doesn't tell. */
export function compresses(bytes: Uint8Array): boolean {
  if (bytes.length < SAMPLES) return true;
  // An odd distance doesn't keep hitting one field of records whose length is a power of two.
  const counts = new Uint16Array(256), distance = (Math.floor(bytes.length / SAMPLES) - 1) | 1;
  let equalPairs = 0;
  for (let n = 0; n < SAMPLES; n++) {
    const byte = bytes[n * distance] as number, count = counts[byte] as number; // both in range
    equalPairs += count;
    counts[byte] = count + 1;
  }
  const expectedIfRandom = SAMPLES * (SAMPLES - 1) / 2 / 256;
  if (equalPairs > 1.5 * expectedIfRandom) return true;
  // Evenly distributed bytes can still repeat.
  const trial = bytes.subarray(-TRIAL_BYTES);
  return saves(deflate(trial, GZIP_LEVEL).length, trial.length);
}

/** Whether a compressed length is short enough to be worth it. */
export function saves(compressed: number, original: number): boolean {
  return compressed <= original * (1 - SAVED_PART_MIN);
}

/** Returns a whole gzip body. */
export function gzipOf(segments: readonly Segment[]): Uint8Array {
  const member = new GzipMember();
  for (const segment of segments) member.add(segment);
  return concatenated([HEADER, ...segments.map(({ deflated }) => deflated), member.trailer()]);
}

/** Returns the length of a gzip body with only this segment. */
export function gzipLength({ deflated }: Segment): number {
  return HEADER.length + deflated.length + TRAILER_BYTES;
}

/**
 * Turns a source of segments into a source of the pieces of a gzip body. It only asks for a segment
 * when all of the previous one has been taken.
 */
export function gzipPieces(next: () => Promise<NextSegment>): () => Promise<Piece> {
  const member = new GzipMember();
  let ready: Uint8Array[] = [], hasBegun = false, hasEnded = false;
  return async () => {
    if (ready.length === 0) {
      const { segment, isLast } = await next();
      member.add(segment);
      ready = hasBegun ? [segment.deflated] : [HEADER, segment.deflated];
      if (isLast) ready.push(member.trailer());
      if (segment.deflated.length <= JOINED_BYTES_MAX) ready = [joinBytes(ready)];
      hasBegun = true;
      hasEnded = isLast;
    }
    const piece = ready.shift() as Uint8Array; // it has just been filled if it was empty
    return { piece, isLast: hasEnded && ready.length === 0 };
  };
}

/** Adds up the checksum and the length of a body's segments. */
class GzipMember {
  #crc = 0;
  #length = 0;

  add({ crc, length }: Segment): void {
    this.#crc = shifted(this.#crc, length) ^ crc;
    this.#length += length;
  }

  trailer(): Uint8Array {
    const bytes = new Uint8Array(TRAILER_BYTES), view = new DataView(bytes.buffer);
    bytes.set(LAST_BLOCK);
    view.setUint32(LAST_BLOCK.length, this.#crc, true);
    view.setUint32(LAST_BLOCK.length + 4, this.#length, true);
    return bytes;
  }
}

function deflate(bytes: Uint8Array, level: number): Uint8Array {
  return deflateRawSync(bytes, { level, finishFlush: constants.Z_SYNC_FLUSH });
}

/** Always copies, because the output of zlib is a view of a larger buffer. */
function concatenated(parts: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  return bytes;
}

/** Multiplies a checksum by x^(8 × `bytes`), which is its share in that of a longer text. */
function shifted(crc: number, bytes: number): number {
  for (let power = 0x00800000; bytes > 0; bytes >>>= 1, power = multiplied(power, power)) {
    if (bytes & 1) crc = multiplied(crc, power);
  }
  return crc;
}

/** Multiplies two polynomials modulo that of CRC-32. */
function multiplied(one: number, other: number): number {
  let product = 0;
  for (; one !== 0; one <<= 1, other = (other >>> 1) ^ (other & 1 ? POLYNOMIAL : 0)) {
    if (one & 0x80000000) product ^= other;
  }
  return product;
}
