/**
 * The cursors of one subscription in one group: how far it is in each stream with new events.
 *
 * @module
 */

import type { Loss, ParallelSettings } from "../commands.ts";
import { isDraft } from "../copies/drafts.ts";
import { offsetAt } from "../gaps.ts";
import type { Stream } from "../stream.ts";
import { compareUtf8 } from "../text.ts";
import type { StreamKey } from "../types.ts";
import { bucketOf } from "../write/buckets.ts";
import type { Pattern } from "./pattern.ts";
import { Queue } from "./queue.ts";

/** Bucket of streams whose path after `/v1/stream/` has one segment. */
export const DEFAULT_BUCKET = "_default";

/** Number of streams to check for the oldest new event. */
const SCANNED_MAX = 1_000;

/** How far a subscription has processed a stream with new events. */
export interface Cursor {
  /** All data before this position is acknowledged. */
  position: number;
  /** The generation that got the stream. Only this one can move the cursor. 0 without one. */
  claimedBy: number;
  /** The tail of the stream at that time. */
  offered: number;
  /** Group time. All new events are later. */
  sinceMs: number;
}

/** How far a group has gone through its streams. */
export interface Past {
  /** Index of the entry that has created the last of them. With `after`, the number of portions. */
  mark: number;
  /** Since command version 17: the key that the walk has reached. It goes by bucket, then by key. */
  after: string | undefined;
  /** Index of the entry with the subscription: later streams are new. */
  readonly end: number;
  /** Messages from before this group time don't count. */
  readonly sinceMs: number;
}

/** Deleted events that a worker may still finish, between two offsets. See `losses.ts`. */
export interface Risk {
  readonly from: number;
  readonly to: number;
  readonly messages: number;
}

/** Copied jobs that wait for an operator, see `copies/cursors.ts`. */
export interface Hold {
  /** Where they begin. */
  readonly position: number;
  /** Whether an append releases them, too, because it shows that the app has switched to the copy. */
  readonly endsAtAppend: boolean;
}

/** The cursors of one subscription in the streams of one group. */
export class CursorSet {
  readonly id: string;
  readonly version: number;
  readonly home: number;
  /** The last change of its streams. */
  revision = 0;
  pattern: Pattern | undefined = undefined;
  wakeStream: StreamKey | undefined = undefined;
  /** Streams that were added by name. Before command version 6, also those of other groups. */
  links: Set<StreamKey> = new Set();
  readonly cursors = new Map<Stream, Cursor>();
  /** Streams with a hold. They have no cursor. */
  held: Map<Stream, Hold> | undefined = undefined;
  /** How many bytes of events were deleted since the last acknowledgement, if any. */
  deleted: Map<Stream, number> | undefined = undefined;
  /** What was deleted unprocessed, with a group time. Only since command version 14. */
  loss: Loss | undefined = undefined;
  /** By generation, and then by key, because the stream may have ended. */
  atRisk: Map<number, Map<StreamKey, Risk>> | undefined = undefined;
  /** Number of streams with new events. */
  open = 0;
  /** Index of the entry that has started the last backlog, or 0. */
  since = 0;
  /** Group time when a generation last got streams. */
  offeredMs = 0;
  /** The last generation that got streams. */
  generation = 0;
  /** Whether the last backlog has ended. */
  isOver = true;
  /** Whether the home group knows about the backlog. */
  isReported = false;
  /** With several leases. */
  queue: Queue | undefined = undefined;
  /**
   * The generations whose workers have begun to process their events; undefined if workers don't say
   * so.
   */
  begun: Set<number> | undefined = undefined;
  /** While existing messages are looked for. */
  past: Past | undefined = undefined;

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

  /** Whether adding or removing this cursor set affects a stream. */
  concerns(key: StreamKey): boolean {
    return key === this.wakeStream || key === this.deadLetters || this.links.has(key) ||
      this.matches(key);
  }

  /** The stream for events that were given up. */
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

/** The cursor sets of a stream, as of a number of changes to the index. */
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

/** Returns a prefix of all keys in a bucket that a subscription's pattern matches; undefined for none. */
export function prefixIn({ bucket, pattern }: CursorSet, id: string): string | undefined {
  if (pattern === undefined) return undefined;
  // `a/**` also matches `a`.
  const start = pattern.prefix.replace(/\/$/, "");
  if (bucket !== "") return bucket === id ? `${id}/${start}` : undefined;
  if (id === DEFAULT_BUCKET || start === "" || start === id) return `${id}/`;
  return start.startsWith(`${id}/`) ? start : undefined;
}

/** Returns a key without its bucket. */
export function streamIdOf(key: StreamKey): string {
  return key.slice(key.indexOf("/") + 1);
}

/** Whether a group still has to get to a stream. */
export function isAhead({ past }: CursorSet, { index, key, bucket }: Stream): boolean {
  if (past === undefined || index > past.end) return false;
  if (past.after === undefined) return index > past.mark;
  return (compareUtf8(bucket.id, bucketOf(past.after)) || compareUtf8(key, past.after)) > 0;
}

/** Puts a stream at the end of the queue. Without new events, it needs no memory. */
export function enqueue(cursorSet: CursorSet, queue: Queue, stream: Stream, cursor: Cursor): void {
  cursorSet.cursors.delete(stream);
  const isOpen = cursor.position < stream.tail || queue.retries.has(stream);
  if (!isOpen) queue.remove(stream, cursor.claimedBy);
  if (isOpen || isAhead(cursorSet, stream)) cursorSet.cursors.set(stream, cursor);
  if (isOpen) queue.add(stream);
}

/** A worker has processed a stream up to a position. */
export function moveTo(
  cursorSet: CursorSet,
  stream: Stream,
  cursor: Cursor,
  position: number,
): void {
  cursor.position = position;
  cursorSet.deleted?.delete(stream);
  // The remaining events came after the worker got the stream.
  if (position >= cursor.offered) cursor.sinceMs = cursorSet.offeredMs;
  if (position === stream.tail) cursorSet.open--;
}

/** Adds events behind those of the stream that are at risk already. */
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

/** Begins to give each worker one stream, or changes the limits. Without settings, stops that. */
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
    lost: cursorSet.deleted?.get(stream),
  };
}
