import { offsetAt } from "../gaps.ts";
import type { GroupData } from "../group_data.ts";
import type { OfferedStream } from "../outcomes.ts";
import { streamOf } from "../parking/scans.ts";
import type { Row } from "../parking/table.ts";
import { pendingOf, type Stream } from "../stream.ts";
import type { StreamKey } from "../types.ts";
import { type CursorSet, offered, prefixIn } from "./cursor_set.ts";
import { firstNeededBy } from "./cursor_table.ts";
import { countMessages, type MessageCounts } from "./message_counts.ts";
import type { Queue } from "./queue.ts";

/** The streams of a subscription in a group. */
export interface LinkedStreams {
  /** Number of streams with new events. */
  readonly open: number;
  /**
   * A sample of the streams. Those that are failing, have new events or were added by name come
   * first, followed by those that only match the pattern.
   */
  readonly streams: readonly OfferedStream[];
  /**
   * The backlog's number, if the subscription has `concurrency` and streams are free for more
   * workers. The field name is part of the wire format.
   */
  readonly run?: number | undefined;
  /**
   * {@linkcode PendingEvents} describes this field and the following ones. They are absent if the
   * caller asked for at most one stream.
   */
  readonly failing?: number | undefined;
  readonly givenUp?: number | undefined;
  readonly error?: string | undefined;
  readonly messages?: number | undefined;
  readonly claimed?: number | undefined;
  readonly failingMs?: number | undefined;
  /** Number of unresolved dead letters, also those that are being retried or lack their stream. */
  readonly openLetters?: number | undefined;
}

/** Maximum number of streams that a listing tests against the subscription's pattern. */
const SCANNED_MAX = 10_000;
const PARKED_MAX = 1_000;

/** Returns up to `limit` streams of a subscription in this group. */
export function linkedStreams(
  state: GroupData,
  id: string,
  limit: number,
  prefix: string = "",
): LinkedStreams {
  const cursorSet = state.cursorSets.get(id);
  if (cursorSet === undefined) return { open: 0, streams: [] };
  const found = new Map<StreamKey, OfferedStream>();
  const add = (stream: Stream) => {
    const cursor = cursorSet.cursors.get(stream) ?? { position: stream.tail };
    if (found.size >= limit || !stream.key.startsWith(prefix)) return;
    const { error } = cursorSet.queue?.troubles.get(stream) ?? {};
    found.set(stream.key, { ...offered(cursorSet, [stream, cursor]), ...error && { error } });
  };
  const named = state.streams.get(prefix);
  if (named?.softDeleted === false && cursorSet.matches(prefix)) add(named);
  for (const stream of cursorSet.queue?.troubles.keys() ?? []) {
    if (found.size >= limit) break;
    add(stream);
  }
  let scanned = 0;
  for (const [stream, { position }] of cursorSet.cursors) {
    if (found.size >= limit || prefix !== "" && ++scanned > SCANNED_MAX) break;
    if (position < stream.tail) add(stream);
  }
  for (const key of cursorSet.links) {
    if (found.size >= limit) break;
    const stream = state.streams.get(key);
    if (stream?.softDeleted === false) add(stream);
  }
  const { pattern } = cursorSet;
  if (pattern !== undefined && found.size < limit) {
    scanned = 0;
    for (const stream of state.streams.resident.values()) {
      if (found.size >= limit || ++scanned > SCANNED_MAX) break;
      if (!stream.softDeleted && cursorSet.matches(stream.key)) add(stream);
    }
    for (const row of parkedOf(state, cursorSet, prefix).take(PARKED_MAX)) {
      if (found.size >= limit) break;
      if (cursorSet.matches(row.key)) add(streamOf(state, row));
    }
  }
  const backlog = cursorSet.queue !== undefined && cursorSet.queue.free.size > 0
    ? cursorSet.since
    : undefined;
  // Skip the counts if `limit` is 1. That limit is used to notify workers, and a notification only
  // needs the name of one stream.
  const more = limit > 1 &&
    {
      ...countMessages(state, cursorSet),
      ...failuresIn(cursorSet.queue),
      openLetters: cursorSet.queue?.letters.openCount,
    };
  return { open: cursorSet.open, streams: [...found.values()], run: backlog, ...more };
}

/**
 * Yields the parked streams that can match a subscription's pattern, judging by the pattern's
 * fixed prefix. Only includes keys that also start with `asked`.
 */
function* parkedOf(
  state: GroupData,
  cursorSet: CursorSet,
  asked: string,
): Generator<Row, void, void> {
  if (state.streams.parked === 0) return;
  for (const { id } of state.buckets.from(cursorSet.bucket).take(SCANNED_MAX)) {
    const prefix = prefixIn(cursorSet, id);
    if (prefix?.startsWith(asked)) yield* state.streams.parkedRows({ prefix });
    else if (prefix && asked.startsWith(prefix)) yield* state.streams.parkedRows({ prefix: asked });
  }
}

/** The new events of a subscription in a group. */
export interface PendingEvents {
  readonly id: string;
  /** Number of streams with new events. */
  readonly streams: number;
  /** Age of the oldest new event. */
  readonly waitedMs: number;
  /**
   * Number of streams whose next event has failed. `givenUp` is the number of events that were
   * given up. Both are only set for subscriptions with `concurrency`.
   */
  readonly failing?: number | undefined;
  readonly givenUp?: number | undefined;
  /** The most recent error that a worker has reported for a failing stream. */
  readonly error?: string | undefined;
  /** Number of unacknowledged messages. See {@linkcode MessageCounts} for this and `claimed`. */
  readonly messages?: number | undefined;
  readonly claimed?: number | undefined;
  /** Group time since which at least one stream has been failing without a break, if known. */
  readonly failingMs?: number | undefined;
  /** Absent if no pending snapshot waits for the subscription. */
  readonly heldUp?: HeldUpSnapshots | undefined;
}

/** The streams of a group whose pending snapshots wait for one subscription. */
export interface HeldUpSnapshots {
  streams: number;
  /** Up to {@linkcode HELD_UP_NAMED_MAX} of them, each with the offset of its newest snapshot. */
  named: readonly { readonly key: StreamKey; readonly offset: number }[];
}

/** How many of the snapshots that a subscription holds up are named. The others are only counted. */
export const HELD_UP_NAMED_MAX = 10;

function heldUpSnapshots(state: GroupData, nowMs: number): Map<CursorSet, HeldUpSnapshots> {
  const found = new Map<CursorSet, HeldUpSnapshots>();
  for (const stream of state.withPending) {
    const position = pendingOf(stream).at(-1)?.offset ?? 0, { key, gaps } = stream;
    for (const cursorSet of state.cursorSets.of(stream)) {
      if (firstNeededBy(cursorSet, stream, nowMs) >= position) continue;
      const heldUp = found.getOrInsert(cursorSet, { streams: 0, named: [] });
      if (++heldUp.streams > HELD_UP_NAMED_MAX) continue;
      heldUp.named = [...heldUp.named, { key, offset: offsetAt(gaps, position) }];
    }
  }
  return found;
}

function failuresIn(
  queue: Queue | undefined,
): Pick<PendingEvents, "failing" | "givenUp" | "error" | "failingMs"> {
  if (queue === undefined) return {};
  const { troubles, givenUp, failingMs } = queue;
  let last: string | undefined;
  for (const { error } of troubles.values()) last = error || last;
  const failing = troubles.size;
  return { failing, givenUp, error: last, failingMs: failing > 0 ? failingMs : undefined };
}

/**
 * Returns the subscriptions that have new events or events that they have stopped retrying, or that
 * hold up a snapshot.
 */
export function pendingIn(state: GroupData, nowMs: number): PendingEvents[] {
  const found: PendingEvents[] = [], snapshots = heldUpSnapshots(state, nowMs);
  for (const cursorSet of state.cursorSets.all()) {
    const { id, open: streams, waitsSinceMs = nowMs, queue } = cursorSet;
    const heldUp = snapshots.get(cursorSet);
    if (streams === 0 && !queue?.givenUp && !queue?.retries.size && !heldUp) continue;
    const waitedMs = Math.max(0, nowMs - waitsSinceMs);
    const counts = countIfPossible(state, cursorSet);
    found.push({ id, streams, waitedMs, ...counts, ...failuresIn(queue), heldUp });
  }
  return found;
}

/**
 * Operators need the list of all subscriptions most when something is wrong, so one that can't be counted
 * is listed without numbers. A request for that subscription alone reports the error.
 */
function countIfPossible(state: GroupData, cursorSet: CursorSet): MessageCounts | undefined {
  try {
    return countMessages(state, cursorSet);
  } catch {
    return undefined;
  }
}
