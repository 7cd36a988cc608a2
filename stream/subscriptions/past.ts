/**
 * Subscriptions that begin with existing messages of existing streams.
 *
 * A group can have a million of these streams, so its leader goes through them in portions: by key, or
 * before command version 17, in the order of their creation.
 * An append to a stream that comes later creates its cursor early.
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
import { type CursorSet, type Past, prefixIn } from "./cursor_set.ts";
import { beginningFor } from "./cursor_table.ts";

/** Number of streams to look at for one command. */
const PORTION = 500;

/** The same by key, where a stream of the subscription counts as several, since it may be parked. */
const KEYS_PER_PORTION = 2_000;
const MATCH_COST = 10;

/** The next streams of a cursor set, so that each portion doesn't begin with all of those before. */
const iterators = new WeakMap<Past, Iterator<Stream>>();

/** Begins the backfill of the streams that exist now. */
export function newPast({ index, commandVersion }: GroupData, sinceMs: number): Past {
  return { mark: 0, end: index, sinceMs, after: commandVersion < SINCE.parking ? undefined : "/" };
}

/** Goes on through the streams from a mark, unless that has happened. */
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

/** Returns the next keys of a subscription's streams, and where to go on, unless they are the last. */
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
      if ((left -= isMatch ? MATCH_COST : 1) <= 0) return { keys, last: key };
    }
  }
  return { keys };
}

function walkByKey(state: GroupData, cursorSet: CursorSet, past: Past, after: string): boolean {
  const { keys, last } = nextPortion(state, cursorSet, after);
  for (const key of keys) {
    const stream = state.streams.peek(key);
    if (stream !== undefined && stream.index <= past.end) openCursor(state, cursorSet, stream);
  }
  past.mark++;
  past.after = last;
  return last !== undefined;
}

/** The streams ahead can't be parked, so they are still in the order of their creation. */
function walkByIndex(state: GroupData, cursorSet: CursorSet, past: Past): boolean {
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
  const stream = from < found.tail ? streams.load(found.key) : undefined;
  if (stream !== undefined) cursorSets.beginAt(cursorSet, stream, from, index, stampMs);
  dropIdleCursor(state, cursorSet, found);
  state.noteChange(found);
}

/** Removes a cursor that only says that a worker was faster than the search. */
function dropIdleCursor({ commandVersion }: GroupData, cursorSet: CursorSet, stream: Stream): void {
  if (commandVersion >= SINCE.retriesDuringBackfill && cursorSet.queue?.retries.has(stream)) return;
  const cursor = cursorSet.cursors.get(stream);
  if (cursor?.claimedBy === 0 && cursor.position >= stream.tail) cursorSet.cursors.delete(stream);
}
