/**
 * Subscriptions in the groups of their streams.
 *
 * A group has a _cursor set_ for each subscription with a pattern, and for those that name streams of the
 * group. It contains the streams of the subscription, and a cursor for each stream with new events.
 * Streams without new events need no memory. The home group of a bucket also knows which of the
 * bucket's streams are named, because a bucket is deleted together with its subscriptions.
 *
 * A group informs the subscription's home group when it gets the first new events. It only does so
 * again after the home group knows that there are no more. The events in between are a _backlog_. Its
 * number is the index of the entry that has started it, so that old messages can be recognized:
 *
 * ```text
 * append ──► a backlog begins ──► `report_pending` in the home ──► `mark_reported` here
 * the home wakes a worker ──► `offer_streams` here: cursors, or the backlog is over
 * ```
 *
 * @module
 */

import { lastBoundary, noneKnown, segmentAt } from "../read/boundaries.ts";
import { olderThan } from "../read/times.ts";
import { earliestOf, type Stream } from "../stream.ts";
import { Tally } from "../tally.ts";
import type { StreamKey } from "../types.ts";
import { weighCursorSet, weighPositions } from "../weights.ts";
import { CursorIndex } from "./cursor_index.ts";
import {
  awaitsBackfill,
  BEFORE_SNAPSHOT,
  type CursorSet,
  enqueue,
  isBeforeSnapshot,
  markIfCut,
  unmarkCut,
} from "./cursor_set.ts";
import { Queue } from "./queue.ts";
import type { CursorSavepoint } from "./savepoint.ts";

/** How long the revision of a deleted subscription is stored, in ms of group time. */
const TOMBSTONE_MS = 3_600_000;

/** All cursor sets of a group. */
export class CursorTable {
  readonly #byId = new Map<string, CursorSet>();
  /** Revisions of deleted subscriptions, the oldest first. */
  readonly #gone = new Map<string, { readonly revision: number; readonly stampMs: number }>();
  readonly #index = new CursorIndex();
  /** Cursor sets with a backlog that the home group doesn't know about. */
  readonly unreported = new Set<CursorSet>();
  /** All cursor sets with a current backlog, plus stale entries that `waiting()` removes. */
  readonly #withBacklog = new Set<CursorSet>();
  /** Cursor sets whose backfill of existing messages is still running. */
  readonly backfilling = new Set<CursorSet>();
  /** A savepoint for each backup that this replica takes part in. */
  readonly savepoints = new Set<CursorSavepoint>();
  readonly #footprint = new Tally(weighCursorSet);
  readonly #positionFootprint = new Tally(weighPositions);

  /** Number of subscriptions. */
  get size(): number {
    return this.#byId.size;
  }

  get(id: string): CursorSet | undefined {
    const cursorSet = this.#byId.get(id);
    // Commands mutate the cursor set that this returns, so its memory must be measured again.
    if (cursorSet !== undefined) this.touch(cursorSet);
    return cursorSet;
  }

  /** Bytes of memory for all cursor sets, without their cursors. */
  footprint(): number {
    return this.#footprint.sum();
  }

  /** Bytes of memory for all cursors. */
  positionFootprint(): number {
    return this.#positionFootprint.sum();
  }

  /** Number of deleted subscriptions whose revision is stored. */
  goneCount(): number {
    return this.#gone.size;
  }

  /** Marks a cursor set as changed, so that its memory use is measured again. */
  touch(cursorSet: CursorSet): void {
    this.#footprint.touch(cursorSet);
    this.#positionFootprint.touch(cursorSet);
  }

  /** Returns all cursor sets in order of creation. */
  all(): Iterable<CursorSet> {
    return this.#byId.values();
  }

  /**
   * Yields the cursor sets that have new events, or a retry that is waiting for its pause to end.
   */
  *waiting(): Iterable<CursorSet> {
    for (const cursorSet of this.#withBacklog) {
      // With a work queue, `isOver` isn't enough: the backlog can be over while workers are still
      // processing streams with unacknowledged events.
      if (cursorSet.queue === undefined ? cursorSet.isOver : !isWaiting(cursorSet)) {
        this.#withBacklog.delete(cursorSet);
      } else if (isWaiting(cursorSet)) yield cursorSet;
    }
  }

  /**
   * Call this when a cursor set pauses a stream, so that `waiting()` checks the cursor set even if
   * it has no new events.
   */
  notePause(cursorSet: CursorSet): void {
    this.#withBacklog.add(cursorSet);
  }

  /** Returns revisions of deleted subscriptions. */
  gone(): Iterable<[string, { readonly revision: number; readonly stampMs: number }]> {
    return this.#gone;
  }

  /** Returns the highest known revision of a subscription, or 0. */
  revisionOf(id: string): number {
    return this.#byId.get(id)?.revision ?? this.#gone.get(id)?.revision ?? 0;
  }

  put(cursorSet: CursorSet): void {
    // After a recovery, a group can have an earlier subscription with the same id.
    this.#drop(this.#byId.get(cursorSet.id));
    this.#byId.set(cursorSet.id, cursorSet);
    this.#gone.delete(cursorSet.id);
    if (cursorSet.past !== undefined) this.backfilling.add(cursorSet);
    this.#index.add(cursorSet);
    this.touch(cursorSet);
  }

  /** Runs `change`, which alters the streams that a cursor set includes, and updates the index. */
  change(cursorSet: CursorSet, change: () => void): void {
    this.#index.remove(cursorSet);
    change();
    this.#index.add(cursorSet);
    // Some streams may no longer belong to this cursor set, so invalidate their cached lists.
    this.#index.forgetChanges();
  }

  /** Adds or removes a stream by name. */
  link(cursorSet: CursorSet, key: StreamKey, linked: boolean): void {
    if (cursorSet.links.has(key) === linked) return;
    if (linked) cursorSet.links.add(key);
    else cursorSet.links.delete(key);
    this.#index.link(cursorSet, key, linked);
    this.touch(cursorSet);
  }

  /** Removes a cursor set and stores its revision. */
  remove(id: string, revision: number, stampMs: number): void {
    this.#drop(this.#byId.get(id));
    this.#byId.delete(id);
    this.#gone.delete(id);
    this.#gone.set(id, { revision, stampMs });
    for (const [oldest, tombstone] of this.#gone) {
      if (tombstone.stampMs + TOMBSTONE_MS >= stampMs) break;
      this.#gone.delete(oldest);
    }
  }

  #drop(cursorSet: CursorSet | undefined): void {
    if (cursorSet === undefined) return;
    this.#index.remove(cursorSet);
    this.unreported.delete(cursorSet);
    this.#withBacklog.delete(cursorSet);
    this.backfilling.delete(cursorSet);
    this.#footprint.remove(cursorSet);
    this.#positionFootprint.remove(cursorSet);
    // Free the cursor set's maps now. Streams keep a cached reference to the cursor set until their
    // next append, which may never come.
    cursorSet.cursors.clear();
    cursorSet.deleted = undefined;
    cursorSet.cut = undefined;
    cursorSet.held = undefined;
    cursorSet.atRisk = undefined;
    cursorSet.queue &&= new Queue(cursorSet.queue.settings);
  }

  /**
   * Resets all cursor sets after a recovery: releases the streams that workers had, and has all
   * backlogs reported again, because the home groups no longer know of them.
   */
  restart(): void {
    for (const cursorSet of this.#byId.values()) {
      for (const cursor of cursorSet.cursors.values()) cursor.claimedBy = 0;
      const { queue } = cursorSet;
      for (const stream of queue?.claims.values() ?? []) {
        const cursor = cursorSet.cursors.get(stream);
        if (queue !== undefined && cursor !== undefined) enqueue(cursorSet, queue, stream, cursor);
      }
      queue?.claims.clear();
      queue?.turns.clear();
      for (const retry of [...queue?.retries.values() ?? []].flat()) retry.claimedBy = 0;
      if (queue !== undefined && queue.free.size > 0) cursorSet.isOver = false;
      cursorSet.isReported = false;
      if (!cursorSet.isOver) this.unreported.add(cursorSet);
    }
  }

  /**
   * Call this after importing or repairing all cursor sets. Rebuilds the lists of their backlogs.
   */
  restored(): void {
    for (const cursorSet of this.#byId.values()) {
      this.touch(cursorSet);
      if (isWaiting(cursorSet)) this.#withBacklog.add(cursorSet);
      if (cursorSet.isOver) continue;
      this.#withBacklog.add(cursorSet);
      if (!cursorSet.isReported) this.unreported.add(cursorSet);
    }
  }

  of(stream: Stream): readonly CursorSet[] {
    return this.#index.of(stream);
  }

  /** Returns the lowest {@linkcode firstNeededBy} of all subscriptions, or Infinity. */
  firstNeeded(stream: Stream, nowMs: number): number {
    let from = Infinity;
    for (const cursorSet of this.size === 0 ? [] : this.of(stream)) {
      from = Math.min(from, firstNeededBy(cursorSet, stream, nowMs));
    }
    return from;
  }

  /** Returns the last known end of a message at or before {@linkcode CursorTable.firstNeeded}. */
  neededFrom(stream: Stream, nowMs: number): number {
    const from = this.firstNeeded(stream, nowMs);
    if (from === Infinity) return from;
    // A worker can stop in the middle of a message, so round down to the start of that message.
    const segment = stream.log && segmentAt(stream.log, from, noneKnown);
    return segment === undefined ? from : lastBoundary(segment, from);
  }

  /** Returns the cursor sets that a new stream would have. */
  matching(key: StreamKey): readonly CursorSet[] {
    return this.#index.find(key);
  }

  /**
   * Returns the cursor sets that list the stream `key` by name, or use it as their wake stream or
   * dead-letter stream.
   */
  naming(key: StreamKey): readonly CursorSet[] {
    return this.#index.naming(key);
  }

  /**
   * Returns the cursor sets that concern a bucket. A set that is limited to the bucket maps to no
   * keys. Any other set maps to the keys of its links in the bucket.
   */
  ofBucket(bucket: string): ReadonlyMap<CursorSet, readonly StreamKey[]> {
    return this.#index.ofBucket(bucket);
  }

  /**
   * Called when the entry at `index` has appended data to a stream at `position`.
   *
   * @param isQuiet whether the data counts as processed. A cursor can't skip data, so this only
   * affects subscriptions that have no cursor in the stream
   */
  appended(
    stream: Stream,
    position: number,
    index: number,
    stampMs: number,
    isQuiet = false,
  ): void {
    for (const cursorSet of this.of(stream)) {
      const hold = cursorSet.held?.get(stream);
      if (hold !== undefined) {
        if (hold.endsAtAppend && !isQuiet) this.release(cursorSet, stream, index, stampMs);
        continue;
      }
      const cursor = cursorSet.cursors.get(stream);
      if (cursor === undefined ? isQuiet : cursor.position < position) continue;
      const from = cursor === undefined ? beginningFor(cursorSet, stream) : undefined;
      if (from !== undefined) markIfCut(cursorSet, stream);
      this.#open(cursorSet, stream, from ?? position, index, stampMs);
    }
  }

  /**
   * Makes a subscription start reading a stream at a position. Does nothing if it already has a
   * cursor or held jobs in that stream.
   */
  beginAt(
    cursorSet: CursorSet,
    stream: Stream,
    position: number,
    index: number,
    stampMs: number,
  ): void {
    if (!cursorSet.cursors.has(stream) && !cursorSet.held?.has(stream) && position < stream.tail) {
      this.#open(cursorSet, stream, position, index, stampMs);
    }
  }

  /** Releases a held stream, so that workers get its unprocessed events and its queued retries. */
  release(cursorSet: CursorSet, stream: Stream, index: number, stampMs: number): void {
    const { tail } = stream, { queue, cursors } = cursorSet;
    const position = beginningFor(cursorSet, stream) ?? tail;
    if (!dropHold(cursorSet, stream)) return;
    this.touch(cursorSet);
    for (const { from, to, isRetried } of queue?.letters.of(stream) ?? []) {
      if (isRetried) queue?.addRetry(stream, { from, to, claimedBy: 0, expiries: 0 });
    }
    if (position < tail) return this.#open(cursorSet, stream, position, index, stampMs);
    const cursor = { position: tail, claimedBy: 0, offered: 0, sinceMs: stampMs };
    if (queue !== undefined) enqueue(cursorSet, queue, stream, cursor);
    else if (awaitsBackfill(cursorSet, stream)) cursors.set(stream, cursor);
    if (queue?.retries.has(stream)) this.begin(cursorSet, index);
  }

  /** Ends the holds on all streams whose keys have a prefix. */
  releaseAll(prefix: string, index: number, stampMs: number): void {
    for (const cursorSet of this.all()) {
      for (const stream of cursorSet.held?.keys() ?? []) {
        if (stream.key.startsWith(prefix)) this.release(cursorSet, stream, index, stampMs);
      }
    }
  }

  /** Number of holds, on all streams or on those whose keys have a prefix. */
  holdCount(prefix: string = ""): number {
    let count = 0;
    for (const { held } of this.all()) {
      if (prefix === "") count += held?.size ?? 0;
      else for (const { key } of held?.keys() ?? []) if (key.startsWith(prefix)) count++;
    }
    return count;
  }

  /** Creates a cursor at a stream's first new event, and starts a backlog if there is none. */
  #open(
    cursorSet: CursorSet,
    stream: Stream,
    position: number,
    index: number,
    stampMs: number,
  ): void {
    const { queue, cursors } = cursorSet;
    const known = cursors.get(stream);
    const cursor = known ?? { position, claimedBy: 0, offered: 0, sinceMs: stampMs };
    cursor.sinceMs = stampMs;
    if (known === undefined) cursors.set(stream, cursor);
    this.#positionFootprint.touch(cursorSet);
    cursorSet.open++;
    this.#withBacklog.add(cursorSet);
    if (queue !== undefined) {
      // If a worker has the stream, don't queue it. That worker either processes the new events,
      // too, or the stream is queued when the worker releases it.
      if (cursor.claimedBy !== 0) return;
      enqueue(cursorSet, queue, stream, cursor);
    }
    this.begin(cursorSet, index);
  }

  /** Begins a backlog unless there is one. */
  begin(cursorSet: CursorSet, index: number): void {
    if (!cursorSet.isOver) return;
    cursorSet.since = index;
    cursorSet.isOver = false;
    cursorSet.isReported = false;
    this.unreported.add(cursorSet);
    this.#withBacklog.add(cursorSet);
  }

  /** Advances a stream's cursors to `position`. Call this before deleting the data up to there. */
  trimmed(stream: Stream, position: number, index: number): void {
    if (this.size === 0) return;
    for (const cursorSet of this.of(stream)) {
      this.#positionFootprint.touch(cursorSet);
      cursorSet.queue?.forget(stream, (to) => to <= position);
      const cursor = cursorSet.cursors.get(stream);
      if (cursor === undefined || cursor.position >= position) continue;
      const { queue, deleted = new Map<Stream, number>() } = cursorSet;
      cursorSet.deleted = deleted;
      deleted.set(stream, (deleted.get(stream) ?? 0) + position - cursor.position);
      cursor.position = position;
      if (position === stream.tail) cursorSet.open--;
      queue?.troubles.delete(stream);
      if (queue === undefined || cursor.claimedBy !== 0) continue;
      queue.dequeue(stream);
      enqueue(cursorSet, queue, stream, cursor);
      if (queue.free.size > 0) this.begin(cursorSet, index);
    }
  }

  /** Called when a snapshot has replaced messages. Holds among them now begin with it, as cursors do. */
  replaced(stream: Stream): void {
    for (const { held } of this.size === 0 ? [] : this.of(stream)) {
      const hold = held?.get(stream);
      if (hold === undefined || !isBeforeSnapshot(stream, hold.position)) continue;
      held?.set(stream, { ...hold, position: BEFORE_SNAPSHOT });
    }
  }

  /** Called when a stream has ended. Removes its cursors. */
  ended(stream: Stream): void {
    for (const savepoint of this.savepoints) savepoint.forget(stream);
    if (this.size === 0) return;
    for (const cursorSet of this.of(stream)) {
      dropCursor(cursorSet, stream);
      this.#positionFootprint.touch(cursorSet);
    }
  }
}

/**
 * Returns the position of the first byte that a worker still has to process, or that is retained
 * for an open dead letter at `nowMs`. Returns Infinity if there is none.
 */
export function firstNeededBy(cursorSet: CursorSet, stream: Stream, nowMs: number): number {
  const { cursors, queue } = cursorSet;
  const next = cursors.get(stream)?.position ?? beginningFor(cursorSet, stream) ?? Infinity;
  let from = Math.min(next, queue?.letters.retainedFrom(stream, nowMs) ?? Infinity);
  for (const retry of queue?.retries.get(stream) ?? []) from = Math.min(from, retry.from);
  return from < stream.tail ? from : Infinity;
}

function isWaiting({ open, queue }: CursorSet): boolean {
  return open > 0 || (queue !== undefined && queue.retries.size > 0 && queue.troubles.size > 0);
}

function dropHold(cursorSet: CursorSet, stream: Stream): boolean {
  const wasHeld = cursorSet.held?.delete(stream) ?? false;
  if (cursorSet.held?.size === 0) cursorSet.held = undefined;
  return wasHeld;
}

/** Removes the cursor of a stream that has ended, or no longer belongs to the subscription. */
export function dropCursor(cursorSet: CursorSet, stream: Stream): void {
  dropHold(cursorSet, stream);
  cursorSet.deleted?.delete(stream);
  unmarkCut(cursorSet, stream.key);
  cursorSet.queue?.forget(stream);
  cursorSet.queue?.letters.forget(stream, Infinity);
  const cursor = cursorSet.cursors.get(stream);
  if (cursor === undefined) return;
  if (cursor.position < stream.tail) cursorSet.open--;
  cursorSet.cursors.delete(stream);
  cursorSet.queue?.remove(stream, cursor.claimedBy);
}

/**
 * Returns where a subscription starts in a stream that is held or still awaits its backfill;
 * otherwise undefined. A start time in cold data rounds down to its range, as no object is read.
 */
export function beginningFor(cursorSet: CursorSet, stream: Stream): number | undefined {
  const hold = cursorSet.held?.get(stream), { past } = cursorSet;
  if (hold !== undefined) return startAt(stream, hold.position);
  if (past === undefined || !awaitsBackfill(cursorSet, stream)) return undefined;
  return startAt(stream, past.hasSnapshots ? BEFORE_SNAPSHOT : olderThan(stream, past.sinceMs));
}

/** Moves a position to what the stream still has. Workers find a snapshot by a read at 0. */
function startAt(stream: Stream, position: number): number {
  const loadsSnapshot = position === BEFORE_SNAPSHOT && isBeforeSnapshot(stream, 0);
  return loadsSnapshot ? 0 : Math.max(earliestOf(stream), position);
}
