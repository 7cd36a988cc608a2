/**
 * The cursors of one subscription in one group: how far it is in each stream with new events.
 *
 * @module
 */

import type { Loss, ParallelSettings } from "../commands.ts";
import { isDraft } from "../copies/drafts.ts";
import { offsetAt } from "../gaps.ts";
import type { OfferedStream } from "../outcomes.ts";
import { earliestOf, type Stream } from "../stream.ts";
import { compareUtf8, copyText } from "../text.ts";
import type { StreamKey } from "../types.ts";
import { bucketOf } from "../write/buckets.ts";
import type { Pattern } from "./pattern.ts";
import { Queue } from "./queue.ts";

/** Bucket of streams whose path after `/v1/stream/` has one segment. */
export const DEFAULT_BUCKET = "_default";

/** Maximum number of streams to check when looking for the oldest unacknowledged event. */
const SCANNED_MAX = 1_000;

/** How far a subscription has processed a stream with new events. */
export interface Cursor {
  /** All data before this position is acknowledged. */
  position: number;
  /**
   * The generation (number) of the lease that has the stream, or 0 if none has it. Only that lease
   * can move the cursor.
   */
  claimedBy: number;
  /** Where the stream ended when it was given to the lease `claimedBy`. */
  offered: number;
  /** A group time at or before the append of the oldest unacknowledged event. */
  sinceMs: number;
}

/**
 * The progress of a backfill: the scan of a group's existing streams that finds earlier messages
 * for a new subscription. See `past.ts`.
 */
export interface Backfill {
  /**
   * Creation index of the last stream visited. If the backfill goes by key (`after` is set), this
   * is instead the number of batches done.
   */
  mark: number;
  /** The last key visited, ordered by bucket and then by key. Since command version 17. */
  after: string | undefined;
  /** Log index at which the group got the subscription. Later streams need no backfill. */
  readonly end: number;
  /** Messages from before this group time are skipped. */
  readonly sinceMs: number;
  /** Whether it begins with each stream's snapshot. Since command version 24. */
  readonly hasSnapshots: boolean | undefined;
  /** Whether it marks the streams that lack their beginning. Since command version 25. */
  readonly marksCuts: boolean | undefined;
}

/**
 * Events between two offsets that were deleted while a worker may have been processing them. They
 * only count as lost if the worker doesn't acknowledge them. See `losses.ts`.
 */
export interface Risk {
  readonly from: number;
  readonly to: number;
  readonly messages: number;
}

/** The position of a hold that begins with the stream's snapshot. Since command version 24. */
export const BEFORE_SNAPSHOT = -1;

/**
 * Unprocessed events (jobs) of a copied stream, which workers don't get until an operator releases
 * them. See `copies/cursors.ts`.
 */
export interface Hold {
  /** Position of the first event that is withheld from workers, or {@linkcode BEFORE_SNAPSHOT}. */
  readonly position: number;
  /**
   * Whether an append to the stream also releases the events. An append shows that the application
   * has switched to the copy.
   */
  readonly endsAtAppend: boolean;
}

/** The cursors of one subscription in the streams of one group. */
export class CursorSet {
  readonly id: string;
  readonly version: number;
  readonly home: number;
  /** The last revision of the subscription that this group has applied. */
  revision = 0;
  pattern: Pattern | undefined = undefined;
  wakeStream: StreamKey | undefined = undefined;
  /**
   * Streams that were added by name. Before command version 6, this includes streams that are in
   * other groups.
   */
  links: Set<StreamKey> = new Set();
  readonly cursors = new Map<Stream, Cursor>();
  /**
   * Copied streams whose events are withheld from workers. They only get a cursor once released.
   */
  held: Map<Stream, Hold> | undefined = undefined;
  /** Bytes of events that were deleted since the last acknowledgement, by stream. */
  deleted: Map<Stream, number> | undefined = undefined;
  /**
   * Streams that lacked their beginning when the backfill came, until their first acknowledgement.
   * Keys let an emptied stream be parked while it waits for an event. Since command version 25.
   */
  cut: Set<StreamKey> | undefined = undefined;
  /**
   * Events that were deleted before any worker processed them. `atMs` is group time. Since command
   * version 14.
   */
  loss: Loss | undefined = undefined;
  /**
   * Deleted events that a worker may have read and may still finish, by the generation of its lease
   * and by stream key. Keys are used because a `Stream` can end in the meantime.
   */
  atRisk: Map<number, Map<StreamKey, Risk>> | undefined = undefined;
  /** Number of streams with new events. */
  open = 0;
  /**
   * Index of the log entry that started the most recent backlog, or 0. It identifies the backlog.
   */
  since = 0;
  /** Group time when streams were last given to a lease. */
  offeredMs = 0;
  /** The generation (number) of the last lease that was given streams. */
  generation = 0;
  /** Whether the last backlog has ended. */
  isOver = true;
  /** Whether the home group knows about the backlog. */
  isReported = false;
  /** The work queue, if the subscription has `concurrency`. */
  queue: Queue | undefined = undefined;
  /**
   * The generations whose workers have begun to process their events; undefined if workers don't say
   * so.
   */
  begun: Set<number> | undefined = undefined;
  /** Progress of the backfill of existing messages, while it runs. */
  past: Backfill | undefined = undefined;

  /**
   * @param id `bucket/id`; the bucket is empty for a subscription of all buckets
   * @param version index of the entry in the home group that has created the subscription
   */
  constructor(id: string, version: number, home: number) {
    this.id = id;
    this.version = version;
    this.home = home;
  }

  /** The bucket of the subscription, or an empty text for all buckets. */
  get bucket(): string {
    return bucketOf(this.id);
  }

  /**
   * Group time of the oldest new event, or undefined without any. If there are many streams, only
   * checks those that have waited longest for a worker.
   */
  get waitsSinceMs(): number | undefined {
    let oldestMs: number | undefined;
    let scanned = 0;
    if (this.open === 0) return undefined;
    for (const [{ tail }, { position, sinceMs }] of this.cursors) {
      if (++scanned > SCANNED_MAX && oldestMs !== undefined) break;
      if (position < tail) oldestMs = Math.min(sinceMs, oldestMs ?? Infinity);
    }
    return oldestMs;
  }

  /**
   * Whether a stream is included in this cursor set, or is its wake or dead-letter stream. Only
   * then can adding or removing this cursor set affect the stream.
   */
  concerns(key: StreamKey): boolean {
    return key === this.wakeStream || key === this.deadLetters || this.links.has(key) ||
      this.matches(key);
  }

  /** The dead-letter stream, if any. */
  get deadLetters(): StreamKey | undefined {
    return this.queue?.settings.deadLetters;
  }

  matches(key: StreamKey): boolean {
    if (this.pattern === undefined || key === this.wakeStream || key === this.deadLetters) {
      return false;
    }
    const path = pathIn(this.bucket, key);
    return path !== undefined && !isDraft(key) && this.pattern.matches(path);
  }
}

/**
 * A stream's cached list of cursor sets. `changes` is the number of changes that the `CursorIndex`
 * had seen when the list was last known to be correct.
 */
export interface CachedCursorSets {
  readonly changes: number;
  readonly cursorSets: readonly CursorSet[];
}

/**
 * Returns the path of a stream for a subscription: after `/v1/stream/`, or in the bucket of the
 * subscription. Returns undefined for streams in other buckets.
 */
export function pathIn(bucket: string, key: StreamKey): string | undefined {
  const id = streamIdOf(key);
  if (bucket !== "") return bucketOf(key) === bucket ? id : undefined;
  return bucketOf(key) === DEFAULT_BUCKET && !id.includes("/") ? id : key;
}

/**
 * Returns a prefix shared by all keys in the bucket `id` that a subscription's pattern matches.
 * Returns undefined if the pattern can't match any key in that bucket.
 */
export function prefixIn({ bucket, pattern }: CursorSet, id: string): string | undefined {
  if (pattern === undefined) return undefined;
  // Drop the trailing slash, because `a/**` also matches `a` itself.
  const start = pattern.prefix.replace(/\/$/, "");
  if (bucket !== "") return bucket === id ? `${id}/${start}` : undefined;
  if (id === DEFAULT_BUCKET || start === "" || start === id) return `${id}/`;
  return start.startsWith(`${id}/`) ? start : undefined;
}

/** Returns a key without its bucket. */
export function streamIdOf(key: StreamKey): string {
  return key.slice(key.indexOf("/") + 1);
}

/**
 * Whether a scan for existing messages (backfill) is running and hasn't reached this stream yet.
 */
export function awaitsBackfill({ past }: CursorSet, { index, key, bucket }: Stream): boolean {
  if (past === undefined || index > past.end) return false;
  if (past.after === undefined) return index > past.mark;
  return (compareUtf8(bucket.id, bucketOf(past.after)) || compareUtf8(key, past.after)) > 0;
}

/** Whether a worker at `position` has to load the stream's snapshot first. An empty one has no state. */
export function isBeforeSnapshot(stream: Stream, position: number): boolean {
  return position < earliestOf(stream) && (stream.rare?.snapshot?.length ?? 0) > 0;
}

/** Moves a stream to the end of the queue, or drops its cursor if it has no work left. */
export function enqueue(cursorSet: CursorSet, queue: Queue, stream: Stream, cursor: Cursor): void {
  cursorSet.cursors.delete(stream);
  const isOpen = cursor.position < stream.tail || queue.retries.has(stream);
  if (!isOpen) queue.remove(stream, cursor.claimedBy);
  if (isOpen || awaitsBackfill(cursorSet, stream)) cursorSet.cursors.set(stream, cursor);
  if (isOpen) queue.add(stream);
}

/**
 * Marks a stream whose first messages are deleted without a state in their place, if this is where
 * a replay begins in it. Call this before the stream gets a cursor.
 */
export function markIfCut(cursorSet: CursorSet, stream: Stream): void {
  if (!cursorSet.past?.marksCuts || earliestOf(stream) === 0 || isBeforeSnapshot(stream, 0)) return;
  const hasBegun = cursorSet.cursors.has(stream) || cursorSet.held?.has(stream);
  if (hasBegun || !awaitsBackfill(cursorSet, stream)) return;
  (cursorSet.cut ??= new Set()).add(copyText(stream.key));
}

export function unmarkCut(cursorSet: CursorSet, key: StreamKey): void {
  if (cursorSet.cut?.delete(key) && cursorSet.cut.size === 0) cursorSet.cut = undefined;
}

/** Returns what a worker at `position` is told about deleted events. */
export function deletionsBefore(
  { deleted, cut }: CursorSet,
  stream: Stream,
  position: number,
): Pick<OfferedStream, "lost" | "lacksBeginning"> {
  const lost = deleted?.get(stream);
  // A snapshot that was published since then stands for the beginning, too.
  const lacksBeginning = cut?.has(stream.key) && !isBeforeSnapshot(stream, position);
  return lacksBeginning ? { lost, lacksBeginning } : { lost };
}

/** Advances a cursor to the position up to which a worker has processed the stream. */
export function moveTo(
  cursorSet: CursorSet,
  stream: Stream,
  cursor: Cursor,
  position: number,
): void {
  cursor.position = position;
  cursorSet.deleted?.delete(stream);
  unmarkCut(cursorSet, stream.key);
  // If the worker has finished all that it was offered, the remaining events were appended after
  // the offer. So the time of the offer is a lower bound for their append times.
  if (position >= cursor.offered) cursor.sinceMs = cursorSet.offeredMs;
  if (position === stream.tail) cursorSet.open--;
}

/**
 * Records deleted events that the lease `generation` may still finish. If the lease already has
 * such a range in this stream, extends that range.
 */
export function addRisk(
  cursorSet: CursorSet,
  generation: number,
  key: StreamKey,
  risk: Risk,
): void {
  const risks = cursorSet.atRisk?.get(generation) ?? new Map<StreamKey, Risk>();
  const { from = risk.from, messages = 0 } = risks.get(key) ?? {};
  risks.set(key, { from, to: risk.to, messages: messages + risk.messages });
  (cursorSet.atRisk ??= new Map()).set(generation, risks);
}

/**
 * Creates or reconfigures the work queue of a cursor set. Removes it if `settings` is undefined.
 */
export function configureQueue(cursorSet: CursorSet, settings: ParallelSettings | undefined): void {
  if (settings === undefined && cursorSet.queue === undefined) return;
  const known = settings && cursorSet.queue;
  const queue = cursorSet.queue = known ?? (settings && new Queue(settings));
  const streams = settings && known ? known.configure(settings) : [...cursorSet.cursors.keys()];
  for (const stream of streams) {
    const cursor = cursorSet.cursors.get(stream);
    if (cursor === undefined) continue;
    if (known === undefined) cursor.claimedBy = 0;
    if (queue !== undefined) enqueue(cursorSet, queue, stream, cursor);
  }
}

/** Returns a stream with new events for a worker, with offsets as clients see them. */
export function offered(
  cursorSet: CursorSet,
  [stream, cursor]: [Stream, Pick<Cursor, "position">],
) {
  return {
    key: stream.key,
    explicit: cursorSet.links.has(stream.key),
    acked: offsetAt(stream.gaps, cursor.position),
    tail: offsetAt(stream.gaps, stream.tail),
    ...deletionsBefore(cursorSet, stream, cursor.position),
  };
}
