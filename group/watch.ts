import { bucketOf } from "../protocol/mod.ts";
import { type GroupState, sliceOf } from "../stream/mod.ts";
import type { ReadFrom, ReadPlan, Slice, StreamFacts, StreamKey } from "../stream/mod.ts";
import { SILENT_MS_MAX } from "./options.ts";
import type { ReadIndex } from "./read_index.ts";

/** Above this many new bytes, an event carries no data, and readers fetch it themselves. */
export const NEW_BYTES_MAX: number = 256 * 1024;
/**
 * The data of an event is only longer than this if it is a single message. Readers don't know where
 * messages end, so they can only split data between events. This much fits into a line of SSE.
 */
export const EVENT_BYTES_MAX = 30_000;

/** A change of a stream. It is sent to each shard that has live readers of the stream. */
export interface LiveEvent {
  /** Position of the first byte. The previous event ended exactly here. */
  readonly from: number;
  /** The end of a message. Unless another event follows at once, this is the tail. */
  readonly to: number;
  /** Bytes from `from` to `to`, in stored form; undefined if there are too many, or some are gone. */
  readonly slices: readonly Slice[] | undefined;
  /** Whether the stream is closed, so that `to` is final. */
  readonly closed: boolean;
  /** Whether the watch is over: the stream was deleted or expired, or the watch was `lost`. */
  readonly ended: boolean;
  /**
   * Set if the watch `ended` because this replica is no longer up to date. The stream may still
   * exist.
   */
  readonly lost?: boolean;
}

/** Called once for each event of a stream, in order. */
export type Watcher = (event: LiveEvent) => void;

interface WatchedStream {
  readonly incarnation: string;
  sent: number;
  /** One watcher per shard with readers. For so few, an array takes less memory than a `Set`. */
  watchers: Watcher[];
}

const encoder = new TextEncoder();
const BUCKET_FACTS: StreamFacts = {
  incarnation: "",
  contentType: "text/plain",
  json: false,
  tail: 0,
  earliest: 0,
  closed: false,
  createdAtMs: 0,
  lastWriteAtMs: 0,
};

/** Returns the pseudo key for watching a bucket's new streams. No real stream has this key. */
export function bucketWatch(bucket: string): StreamKey {
  return `${bucket}/`;
}

/**
 * Whether this is a key of {@linkcode bucketWatch}. Such a watch can't continue once it is lost, because
 * no replica knows which streams were created meanwhile.
 */
export function isBucketWatch(key: StreamKey): boolean {
  return key.endsWith("/");
}

/** The watched streams of one group. */
export class Watches {
  readonly streams = new Map<StreamKey, WatchedStream>();
  /**
   * Keys of the streams that have at least one watcher that extends their TTL. They are kept apart
   * because a pattern can watch thousands of streams without extending their TTLs.
   */
  readonly #touchedKeys = new Set<StreamKey>();
  /** Watchers that don't extend the TTL of their stream. */
  readonly #untouching = new WeakSet<Watcher>();
  /** Keys of new streams that haven't been sent to bucket watchers yet. */
  readonly #created: StreamKey[] = [];
  /**
   * When `endIfStale()` last requested a read index for lack of room. `#asking` is set while that
   * request is pending.
   */
  #askedMs = 0;
  #asking = false;
  /**
   * Called when streams or subscriptions have changes that the subscription driver hasn't processed
   * yet.
   */
  onNews: ((of: "streams" | "subscriptions") => void) | undefined = undefined;

  /** Keys of the watched streams whose TTL must be extended while they are watched. */
  touchedKeys(): Iterable<StreamKey> {
    return this.#touchedKeys;
  }

  /** Whether any watch extends a TTL. */
  get extendsTtls(): boolean {
    return this.#touchedKeys.size > 0;
  }

  extendsTtlOf(key: StreamKey): boolean {
    return this.#touchedKeys.has(key);
  }

  /** Starts to watch a stream. Events follow from its current tail on. */
  add(key: StreamKey, facts: StreamFacts, watcher: Watcher, touch = true): StreamFacts {
    if (!touch) this.#untouching.add(watcher);
    let watched = this.streams.get(key);
    if (watched === undefined || watched.incarnation !== facts.incarnation) {
      watched = { incarnation: facts.incarnation, sent: facts.tail, watchers: [] };
      this.streams.set(key, watched);
      this.#touchedKeys.delete(key);
    }
    if (touch) this.#touchedKeys.add(key);
    if (watched.watchers.length === 0) watched.watchers = [watcher];
    else watched.watchers.push(watcher);
    return facts;
  }

  /**
   * Starts to watch for new streams of a bucket. Returns the facts of a pseudo stream whose events
   * contain the keys of the new streams, one per line.
   */
  addBucket(key: StreamKey, watcher: Watcher): StreamFacts {
    const facts = { ...BUCKET_FACTS, tail: this.streams.get(key)?.sent ?? 0 };
    return this.add(key, facts, watcher, false);
  }

  /** Remembers a created stream for {@linkcode Watches.notify}. */
  created(key: StreamKey): void {
    if (this.streams.size > 0) this.#created.push(key);
  }

  /** Tells all watchers what has changed. */
  notify(state: GroupState): void {
    const { changed, cursorSets, subscriptions } = state;
    if (cursorSets.unreported.size > 0) this.onNews?.("streams");
    if (subscriptions.news.size > 0) this.onNews?.("subscriptions");
    if (this.streams.size > 0) { for (const key of changed) this.wake(key, state); }
    changed.clear();
    for (const key of this.#created.splice(0)) {
      const watched = this.streams.get(bucketWatch(bucketOf(key)));
      if (watched === undefined) continue;
      const bytes = encoder.encode(`${key}\n`);
      const from = watched.sent;
      const to = from + bytes.length;
      watched.sent = to;
      const event = { from, to, slices: [sliceOf(bytes)], closed: false, ended: false };
      for (const watcher of watched.watchers) watcher(event);
    }
  }

  /** Stops watching. */
  remove(key: StreamKey, watcher: Watcher): void {
    const watched = this.streams.get(key);
    if (watched === undefined) return;
    watched.watchers = watched.watchers.filter((other) => other !== watcher);
    if (watched.watchers.every((other) => this.#untouching.has(other))) {
      this.#touchedKeys.delete(key);
    }
    if (watched.watchers.length === 0) this.streams.delete(key);
  }

  /** Sends a stream's watchers what has changed since their last event. */
  wake(key: StreamKey, state: GroupState): void {
    const watched = this.streams.get(key);
    if (watched === undefined) return;
    const read = (from: ReadFrom) => state.read(key, from, EVENT_BYTES_MAX, watched.incarnation);
    for (let isLast = false; !isLast;) {
      let result = read(watched.sent);
      // Some of the new messages were already trimmed in the same turn. Skip to the tail; readers
      // detect the gap.
      if ("refused" in result && result.refused === "offset_trimmed") result = read("now");
      if (!("slices" in result)) return this.#end(key, watched, false);
      const event = eventOf(result, watched.sent);
      watched.sent = event.to;
      isLast = event.to === result.facts.tail;
      for (const watcher of [...watched.watchers]) watcher(event);
    }
  }

  /**
   * Ends all watches if this replica may be missing entries. A replica without room for entries
   * still hears from its leader, so it periodically requests a read index to check that it has
   * applied everything.
   *
   * @param silentMs time since this replica last heard from a leader
   * @param reads calls back once this replica has applied everything that is committed now, or
   *   the request fails
   */
  endIfStale(
    nowMs: number,
    silentMs: number,
    hasRoom: boolean,
    reads: Pick<ReadIndex, "confirm">,
  ): void {
    if (this.streams.size === 0) return;
    if (silentMs > SILENT_MS_MAX) return this.endAll();
    const sinceMs = nowMs - this.#askedMs;
    if (this.#asking) {
      if (sinceMs > SILENT_MS_MAX) this.endAll();
    } else if (!hasRoom && sinceMs >= SILENT_MS_MAX / 2) {
      this.#asking = true;
      this.#askedMs = nowMs;
      reads.confirm(() => this.#asking = false);
    }
  }

  /** Ends all watches, because this replica no longer knows what is committed. */
  endAll(): void {
    for (const [key, watched] of [...this.streams]) this.#end(key, watched, true);
  }

  #end(key: StreamKey, watched: WatchedStream, lost: boolean): void {
    this.streams.delete(key);
    this.#touchedKeys.delete(key);
    const { sent } = watched;
    const event = { from: sent, to: sent, slices: [], closed: false, ended: true, lost };
    for (const watcher of watched.watchers) watcher(event);
  }
}

function eventOf(plan: ReadPlan, from: number): LiveEvent {
  const { tail, closed } = plan.facts;
  const hasData = plan.from === from && tail - from <= NEW_BYTES_MAX && plan.cold === undefined;
  const to = hasData ? plan.next : tail, slices = hasData ? plan.slices : undefined;
  return { from, to, slices, closed: closed && to === tail, ended: false };
}
