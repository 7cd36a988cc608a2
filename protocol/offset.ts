/**
 * Offsets (protocol §8): positions in bytes, written as 20 digits.
 *
 * @module
 */

/** Number of digits. Offsets have leading zeros, so that they sort as text. */
export const OFFSET_DIGITS = 20;

/**
 * The value that stands in for an offset that is too large for a JavaScript number. No stream gets
 * this long.
 */
export const OFFSET_BEYOND_ANY_TAIL: number = Number.MAX_SAFE_INTEGER;

/**
 * The protocol's reference server has offsets of the form `FILE_POSITION`: two numbers with this
 * many digits each.
 */
const HALF_DIGITS = 16;
const PAIR_LENGTH = HALF_DIGITS * 2 + 1;
const ZERO = 0x30;
const UNDERSCORE = 0x5f;

/** `ZEROS[n]` is the padding for a number with `n` digits. */
const ZEROS: readonly string[] = Array.from(
  { length: OFFSET_DIGITS + 1 },
  (_, digits) => "0".repeat(OFFSET_DIGITS - digits),
);

/** Formats a position. @param offset from 0 to 2^53 - 1 */
export function formatOffset(offset: number): string {
  // This is the fastest conversion in V8, and takes half the time of `padStart`.
  const digits = "" + offset;
  return ZEROS[digits.length] + digits;
}

/**
 * Parses an offset from a client: `-1` is `"start"`, and `now` is `"now"`. A position has 1 to 20
 * digits, or the form of the reference server, `0000000000000000_NNNNNNNNNNNNNNNN`. Returns
 * undefined for anything else. Positions that no stream can have become
 * {@linkcode OFFSET_BEYOND_ANY_TAIL}.
 */
export function parseOffset(text: string): number | "start" | "now" | undefined {
  const length = text.length;
  if (length <= OFFSET_DIGITS) {
    if (length === 2 && text === "-1") return "start";
    if (length === 3 && text === "now") return "now";
    return length === 0 ? undefined : clamped(digitsBetween(text, 0, length));
  }
  if (length !== PAIR_LENGTH || text.charCodeAt(HALF_DIGITS) !== UNDERSCORE) return undefined;
  const file = digitsBetween(text, 0, HALF_DIGITS);
  const position = digitsBetween(text, HALF_DIGITS + 1, PAIR_LENGTH);
  if (file < 0 || position < 0) return undefined;
  return file === 0 ? clamped(position) : OFFSET_BEYOND_ANY_TAIL;
}

/**
 * The `id` of an event, or another position in one incarnation: `OFFSET~INCARNATION`. It can be
 * used wherever a request has an offset.
 */
export interface EventId {
  /** The offset, still as text. {@linkcode parseOffset} parses it. */
  readonly offset: string;
  /** Undefined for a plain offset. */
  readonly incarnation: string | undefined;
  /**
   * Whether it ends with `!`. The reader then knows why it can't get more, and the server can stop
   * its reconnects.
   */
  readonly isLast: boolean;
}

/** Writes an {@linkcode EventId}. */
export function formatEventId(offset: string, incarnation: string, isLast = false): string {
  return isLast ? `${offset}~${incarnation}!` : `${offset}~${incarnation}`;
}

/**
 * Parses an {@linkcode EventId} or an offset. A malformed id is returned whole, as an offset that
 * {@linkcode parseOffset} rejects: a mismatch would tell the client that its stream was deleted.
 */
export function parseEventId(text: string): EventId {
  const isLast = text.endsWith("!");
  const end = isLast ? text.length - 1 : text.length;
  const tilde = text.indexOf("~");
  const incarnation = tilde < 0 ? undefined : parseIncarnation(text.slice(tilde + 1, end));
  return incarnation === undefined || NOT_OF_INCARNATIONS.test(incarnation)
    ? { offset: text.slice(0, end), incarnation: undefined, isLast }
    : { offset: text.slice(0, tilde), incarnation, isLast };
}

/** Matches a character that no incarnation has. */
const NOT_OF_INCARNATIONS = /[^\w.-]/;

/** The length at which an incarnation is truncated. Real ones are far shorter. */
const INCARNATION_LENGTH_MAX = 256;

/**
 * Parses the incarnation in a request. A value that is too long for a log entry is truncated, and
 * still matches no stream.
 */
export function parseIncarnation(text: string | null | undefined): string | undefined {
  return text?.slice(0, INCARNATION_LENGTH_MAX);
}

/**
 * Combines the two incarnations that a request can name. If they differ, the result matches no
 * stream.
 */
export function agreedIncarnation(
  one: string | undefined,
  other: string | undefined,
): string | undefined {
  if (one === undefined || other === undefined || one === other) return one ?? other;
  return `${one}~${other}`;
}

/**
 * Parses the decimal digits from `start` to `end`. Returns -1 if there is another character. The
 * result can exceed 2^53.
 */
function digitsBetween(text: string, start: number, end: number): number {
  let value = 0;
  for (let at = start; at < end; at++) {
    const digit = text.charCodeAt(at) - ZERO;
    if (digit < 0 || digit > 9) return -1;
    value = value * 10 + digit;
  }
  return value;
}

function clamped(value: number): number | undefined {
  if (value < 0) return undefined;
  return value < OFFSET_BEYOND_ANY_TAIL ? value : OFFSET_BEYOND_ANY_TAIL;
}
