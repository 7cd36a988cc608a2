/**
 * Subscriptions that begin with existing messages of existing streams.
 *
 * A group can have a million of these streams, so its leader goes through them in portions: by key, or
 * before command version 17, in the order of their creation.
 * An append to a stream that the backfill hasn't reached yet creates its cursor early.
 *
 * @module
 */

import { SINCE } from "../codec/codec.ts";
import type { CommandOf } from "../commands.ts";
import type { GroupData } from "../group_data.ts";
import type { Outcome } from "../outcomes.ts";
import { inKeyOrder } from "../parking/scans.ts";
import type { Stream } from "../stream.ts";
import type { StreamKey } from "../types.ts";
import { bucketOf } from "../write/buckets.ts";
import { type Backfill, type CursorSet, markIfCut, prefixIn } from "./cursor_set.ts";
import { beginningFor } from "./cursor_table.ts";

/** Number of streams that one `backfill` command visits, if it goes by order of creation. */
const PORTION = 500;

/**
 * Limits the keys that one `backfill` command visits. A key that matches the subscription counts as
 * `MATCH_COST` keys, because its stream may have to be loaded from a table.
 */
const KEYS_PER_PORTION = 2_000;
const MATCH_COST = 10;

/**
 * Each backfill's iterator over the streams. It is kept between `backfill` commands, so that a
 * command doesn't have to skip all the streams that were already visited.
 */
const iterators = new WeakMap<Backfill, Iterator<Stream>>();

/** The `past` of a subscription from the beginning, which starts with each stream's snapshot. */
export const PAST_BEGINNING = 0;
/** The `past` for the earliest time: all messages that exist, even those without a recorded time. */
export const PAST_TIME_MIN = 1;

/** Starts a backfill: a scan of the streams that exist now, for messages from `sinceMs` on. */
export function newPast({ index, commandVersion }: GroupData, sinceMs: number): Backfill {
  const after = commandVersion < SINCE.parking ? undefined : "/";
  const past = {
    mark: 0,
    end: index,
    sinceMs,
    after,
    hasSnapshots: undefined,
    marksCuts: undefined,
  };
  if (commandVersion < SINCE.deliveringSnapshots || sinceMs > PAST_TIME_MIN) return past;
  const hasSnapshots = sinceMs === PAST_BEGINNING || undefined;
  const marksCuts = commandVersion >= SINCE.markingCuts ? hasSnapshots : undefined;
  return { ...past, sinceMs: 0, hasSnapshots, marksCuts };
}

/**
 * Scans the next batch of streams for existing messages. Does nothing unless the command's `mark`
 * equals the scan's current progress.
 */
export function applyBackfill(
  state: GroupData,
  { id, version, mark }: CommandOf<"backfill">,
): Outcome {
  const cursorSet = state.cursorSets.get(id);
  const past = cursorSet?.past;
  if (cursorSet?.version !== version || past?.mark !== mark) return { ok: "done" };
  const hasMore = past.after === undefined
    ? walkByIndex(state, cursorSet, past)
    : walkByKey(state, cursorSet, past, past.after);
  if (!hasMore) {
    cursorSet.past = undefined;
    state.cursorSets.backfilling.delete(cursorSet);
  }
  return { ok: "done" };
}

/**
 * Returns the next batch of stream keys to backfill. If more remain, `last` is the key after which
 * to continue.
 */
export function nextPortion(
  state: GroupData,
  cursorSet: CursorSet,
  after: string,
): { readonly keys: readonly StreamKey[]; readonly last?: string } {
  const linked = new Set(Array.from(cursorSet.links, bucketOf)), keys: StreamKey[] = [];
  let left = KEYS_PER_PORTION;
  for (const bucket of state.buckets.from(bucketOf(after))) {
    const start = `${bucket.id}/`;
    if (--left <= 0) return { keys, last: start };
    const prefix = linked.has(bucket.id) ? start : prefixIn(cursorSet, bucket.id);
    if (prefix === undefined) continue;
    for (
      const { key } of inKeyOrder(state, bucket, prefix, after.startsWith(start) ? after : start)
    ) {
      const isMatch = cursorSet.concerns(key);
      if (isMatch) keys.push(key);
      left -= isMatch ? MATCH_COST : 1;
      if (left <= 0) return { keys, last: key };
    }
  }
  return { keys };
}

function walkByKey(state: GroupData, cursorSet: CursorSet, past: Backfill, after: string): boolean {
  const { keys, last } = nextPortion(state, cursorSet, after);
  for (const key of keys) {
    const stream = state.streams.peek(key);
    if (stream !== undefined && stream.index <= past.end) openCursor(state, cursorSet, stream);
  }
  past.mark++;
  past.after = last;
  return last !== undefined;
}

/**
 * Backfills the next batch of streams in the order of their creation. The streams in memory are in
 * that order, because a stream can't be parked before the backfill has visited it.
 */
function walkByIndex(state: GroupData, cursorSet: CursorSet, past: Backfill): boolean {
  const streams = iterators.get(past) ?? state.streams.resident.values();
  iterators.set(past, streams);
  for (let scanned = 0; scanned < PORTION;) {
    const { done, value: stream } = streams.next();
    if (done || stream.index > past.end) return false;
    if (stream.index <= past.mark) continue;
    scanned++;
    openCursor(state, cursorSet, stream);
    past.mark = stream.index;
  }
  return true;
}

function openCursor(state: GroupData, cursorSet: CursorSet, found: Stream): void {
  const { cursorSets, streams, index, stampMs } = state, from = beginningFor(cursorSet, found);
  if (from === undefined || found.softDeleted || !cursorSets.of(found).includes(cursorSet)) return;
  markIfCut(cursorSet, found);
  const stream = from < found.tail ? streams.load(found.key) : undefined;
  if (stream !== undefined) cursorSets.beginAt(cursorSet, stream, from, index, stampMs);
  dropIdleCursor(state, cursorSet, found);
  state.noteChange(found);
}

/**
 * Removes a cursor that has no work left. It was only kept because a worker finished the stream
 * before the backfill reached it.
 */
function dropIdleCursor({ commandVersion }: GroupData, cursorSet: CursorSet, stream: Stream): void {
  if (commandVersion >= SINCE.retriesDuringBackfill && cursorSet.queue?.retries.has(stream)) return;
  const cursor = cursorSet.cursors.get(stream);
  if (cursor?.claimedBy === 0 && cursor.position >= stream.tail) cursorSet.cursors.delete(stream);
}
