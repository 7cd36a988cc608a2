/**
 * `Stream-Cursor` of live responses, which keeps caches from sending a client the same response again
 * (protocol §10.1).
 *
 * @module
 */

/** A cursor counts time intervals of this length (protocol §10.1). */
const INTERVAL_MS = 20_000;
/** 2024-10-09T00:00:00Z, the start of the first interval (protocol §10.1). */
const EPOCH_MS = 1_728_432_000_000;

/**
 * How much a long-poll's cursor increases per byte of the stream. One reader's cursor can be ahead
 * of other readers' cursors: by 1 after an empty response, and by up to 180 after a server's
 * random jitter (protocol §10.1). A single new byte outweighs both. Never lower this value: clients
 * and caches hold cursors, which must not go back.
 */
const STEPS_PER_BYTE = 200n;

/** The maximum number of digits in a client's cursor. Other servers issue cursors with 20. */
const CURSOR_DIGITS_MAX = 64;

/** Cursors below this value can be added exactly as numbers; larger ones need a `bigint`. */
const EXACT_MAX = 2 ** 52;

/** A cursor. It is a `bigint` if it may be too large for a number. */
export type Cursor = number | bigint;

/** Parses a cursor from a client. Returns undefined if it isn't valid. */
export function parseCursor(text: string): Cursor | undefined {
  if (text.length > CURSOR_DIGITS_MAX || !/^\d+$/.test(text)) return undefined;
  const cursor = Number(text);
  return cursor < EXACT_MAX ? cursor : BigInt(text);
}

/** Number of the current interval (protocol §10.1). */
export function intervalAt(wallMs: number): number {
  return Math.floor((wallMs - EPOCH_MS) / INTERVAL_MS);
}

/**
 * Cursor of a live response (protocol §10.1): the current interval, or the client's cursor plus 1 if
 * that is higher. A random step would keep readers from sharing their rendered events.
 */
export function cursorAfter(client: Cursor | undefined, wallMs: number): Cursor {
  const interval = intervalAt(wallMs);
  if (client === undefined || client < interval) return interval;
  return typeof client === "bigint" ? client + 1n : client + 1;
}

/**
 * The last eight digits of a long-poll's cursor are a hash of the stream's incarnation (the
 * "mark"). A cursor modulo this number gives those digits.
 */
const MARKS = 10 ** 8;

/** Returns an incarnation's mark: a hash of up to eight decimal digits. */
export function markOf(incarnation: string): number {
  let mark = 0;
  for (let at = 0; at < incarnation.length; at++) {
    mark = (mark * 31 + incarnation.charCodeAt(at)) % MARKS;
  }
  return mark;
}

/** Whether the client's cursor was issued for the incarnation whose hash is `mark`. */
export function isMarked(client: Cursor | undefined, mark: number): boolean {
  return client !== undefined && Number(BigInt(client) % BigInt(MARKS)) === mark;
}

/**
 * Cursor of a long-poll. It depends on the time and the position, so all readers at one position
 * request the same URL next, and a cache can collapse their requests. The client's cursor only
 * matters if the result wouldn't be higher.
 *
 * It ends with the mark of the incarnation. Most clients only send the offset and the cursor, and the
 * mark makes their URLs differ from those for an earlier stream at the same path.
 *
 * @param position the end of the response
 */
export function markedCursorAfter(
  client: Cursor | undefined,
  mark: number,
  wallMs: number,
  position: number,
): Cursor {
  const marks = BigInt(MARKS);
  const shared = BigInt(intervalAt(wallMs)) + BigInt(position) * STEPS_PER_BYTE;
  const least = client === undefined ? 0n : BigInt(client) / marks + 1n;
  return (shared > least ? shared : least) * marks + BigInt(mark);
}
