/**
 * Each row begins with a _summary_: a few numbers by which background work finds parked streams without
 * decoding them. The summary of a block has the minimum of each number, so a test that a row passes is
 * also passed by its block. A match is only a candidate.
 *
 * @module
 */

/** The places of the numbers, which have 32 bits each, big-endian. This is part of the format. */
export const SUMMARY = {
  /** In seconds since 1970: the end of its TTL, its expiry date, and the time of its oldest message. */
  idleUntil: 0,
  expiresAt: 4,
  oldestAt: 8,
  /** Its own maximum age in seconds. */
  maxAge: 12,
  /** Inverted: the bytes that count for the size limit of its bucket, and for the bucket's fold. */
  limitedBytes: 16,
  unfoldedBytes: 20,
  /** 0 if it has a fold of its own. */
  ownFold: 24,
  /** The lowest object number of its ranges, and inverted, the highest. */
  firstObject: 28,
  lastObject: 32,
} as const;

export const SUMMARY_BYTES = 36;

const NUMBER_MAX = 0xffff_ffff;

/** Returns a number of a summary, which is a lower bound. Without a value, it is 2^32 - 1. */
export function lowerBound(summary: Uint8Array, at: number): number {
  let value = 0;
  for (let i = at; i < at + 4; i++) value = value * 256 + (summary[i] ?? 0xff);
  return value;
}

/** Returns an inverted number of a summary. */
export function upperBound(summary: Uint8Array, at: number): number {
  const inverted = lowerBound(summary, at);
  return inverted === 0 ? Infinity : NUMBER_MAX - inverted;
}

/** Lowers a number of a summary, which begins with all bits set. */
export function lowerTo(summary: Uint8Array, at: number, value: number): void {
  if (value >= lowerBound(summary, at)) return;
  for (let i = 0; i < 4; i++) summary[at + i] = Math.max(0, value) >>> (24 - 8 * i);
}

/** Raises an inverted number. */
export function raiseTo(summary: Uint8Array, at: number, value: number): void {
  lowerTo(summary, at, NUMBER_MAX - value);
}

/** Adds the value of a row to the summary of its block. */
export function addToSummary(summary: Uint8Array, value: Uint8Array): void {
  for (let at = 0; at < SUMMARY_BYTES; at += 4) lowerTo(summary, at, lowerBound(value, at));
}
