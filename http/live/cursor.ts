/**
 * `Stream-Cursor` of live responses, which keeps caches from sending a client the same response again
 * (protocol §10.1).
 *
 * @module
 */

/** Length of an interval (protocol §10.1). */
const INTERVAL_MS = 20_000;
/** 2024-10-09T00:00:00Z, the start of the first interval (protocol §10.1). */
const EPOCH_MS = 1_728_432_000_000;

/** Maximum of the random step, for a client whose cursor isn't behind (protocol §10.1). */
const JITTER_SECONDS_MAX = 3_600;

/** Maximum number of digits. Other servers send 20. */
const CURSOR_DIGITS_MAX = 64;

/** Sums of smaller numbers are exact. */
const EXACT_MAX = 2 ** 52;

/** A cursor. Those of this server are numbers, but other servers may have larger ones. */
export type Cursor = number | bigint;

/** Parses a cursor from a client. Returns undefined if it isn't valid. */
export function parseCursor(text: string): Cursor | undefined {
  if (text.length > CURSOR_DIGITS_MAX || !/^\d+$/.test(text)) return undefined;
  const cursor = Number(text);
  return cursor < EXACT_MAX ? cursor : BigInt(text);
}

/**
 * Cursor of a live response (protocol §10.1): the number of the current interval. If the client's
 * cursor isn't lower, the result is higher than that, so that cursors always increase.
 */
export function cursorAfter(client: Cursor | undefined, wallMs: number, random: number): Cursor {
  const interval = Math.floor((wallMs - EPOCH_MS) / INTERVAL_MS);
  if (client === undefined || client < interval) return interval;
  const jitterMs = (1 + Math.floor(random * JITTER_SECONDS_MAX)) * 1_000;
  const step = Math.max(1, Math.floor(jitterMs / INTERVAL_MS));
  return typeof client === "bigint" ? client + BigInt(step) : client + step;
}

/** The last eight digits of a long-poll's cursor depend on the incarnation. */
const MARKS = 10 ** 8;

/** The digits for an incarnation. */
export function markOf(incarnation: string): number {
  let mark = 0;
  for (let at = 0; at < incarnation.length; at++) {
    mark = (mark * 31 + incarnation.charCodeAt(at)) % MARKS;
  }
  return mark;
}

/** Whether the incarnation with this mark has sent the client's cursor. */
export function isMarked(client: Cursor | undefined, mark: number): boolean {
  return client !== undefined && Number(BigInt(client) % BigInt(MARKS)) === mark;
}

/**
 * Cursor of a long-poll, which ends with the mark of the incarnation. Most clients only send the offset
 * and the cursor. Because of the mark, their URLs differ from those for an earlier stream at the same
 * path, so caches can keep the responses.
 */
export function markedCursorAfter(
  client: Cursor | undefined,
  mark: number,
  wallMs: number,
  random: number,
): Cursor {
  const marks = BigInt(MARKS);
  const before = client === undefined ? undefined : BigInt(client) / marks;
  const interval = cursorAfter(before, wallMs, random);
  return BigInt(interval) * marks + BigInt(mark);
}
