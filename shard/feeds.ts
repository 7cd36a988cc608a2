/**
 * The life of a shard's feeds. Each has one watch of its stream, however many readers it has.
 *
 * ```text
 * read() or open() ──► watching ──► no readers: lingers for a second ──► closed
 *                       ▲    │ the watch is lost, or the stream ends        ▲
 *                       └────┴► resumed, wherever a replica is ── if not ───┘
 * ```
 *
 * @module
 */

import {
  isBucketWatch,
  type LiveEvent,
  type MaybePromise,
  NO_LEADER,
  type ReadRequest,
  type ReadResult,
  type Watcher,
  watchRequest,
} from "../group/mod.ts";
import type { Timer } from "../io/mod.ts";
import type { StreamKey } from "../stream/mod.ts";
import type { FanOut } from "./fan_out/fan_out.ts";
import { Feed } from "./feed.ts";
import type { GroupAccess } from "./group_access.ts";

/** A feed without readers is closed at the second of these checks, so within a second. */
const LINGER_CHECK_MS = 500;
/** Maximum number of feeds without readers. All of them may be closed at once. */
const LINGERING_MAX = 4_096;

/** The result of a read, with the feed that it has opened. The caller must cancel that. */
export type FedResult = ReadResult & { readonly feed?: Feed };
/** A feed, or the reason why there is none. */
type Opened = Feed | Exclude<ReadResult, { plan: unknown }>;

/** The watch of a feed. */
interface Watch {
  readonly name: string;
  readonly group: number;
  readonly request: Pick<ReadRequest, "key" | "touch">;
  readonly watcher: Watcher;
  incarnation: string | undefined;
  /** Undefined until the watch has begun, and after its end. */
  feed: Feed | undefined;
  /** While the watch begins or is resumed: the events that have arrived before its result. */
  early: LiveEvent[] | undefined;
}

/** The feeds of one shard. Readers that extend a stream's TTL have another one than those that don't. */
export class Feeds {
  /** Returns for how many more readers there is memory. A lingering feed counts as one. */
  spareReaders: () => number = () => Infinity;
  readonly #access: Pick<GroupAccess, "read" | "unwatch" | "continues">;
  readonly #fanOut: FanOut;
  /** By name, for the incarnation that was opened last. */
  readonly #watches = new Map<string, Watch>();
  /** The names for which a read is under way that may begin a watch. */
  readonly #reading = new Set<string>();
  readonly #opening = new Map<string, Promise<Opened>>();
  /** The watches without readers, oldest first, and whether a check has found them so. */
  readonly #lingering = new Map<Watch, boolean>();
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(access: Pick<GroupAccess, "read" | "unwatch" | "continues">, fanOut: FanOut) {
    this.#access = access;
    this.#fanOut = fanOut;
  }

  /** Number of streams that this shard watches. */
  get size(): number {
    return this.#watches.size;
  }

  /** Number of readers of each stream that were added before a time of the wall clock. */
  readers(timeMs: number): Map<StreamKey, number> {
    const readers = new Map<StreamKey, number>();
    for (const { request: { key }, feed } of this.#watches.values()) {
      if (feed === undefined || feed.size === 0 || isBucketWatch(key)) continue;
      readers.set(key, (readers.get(key) ?? 0) + feed.countBefore(timeMs));
    }
    return readers;
  }

  /** Reads a stream, and opens its feed in the same call, unless there is or may soon be one. */
  read(group: number, request: ReadRequest): MaybePromise<FedResult> {
    const name = nameOf(request.key, "", request.touch);
    if (this.#watches.has(name) || this.#reading.has(name)) {
      return this.#access.read(group, request);
    }
    const result = this.#readAndWatch(name, group, request);
    if (!(result instanceof Promise)) return result;
    this.#reading.add(name);
    return result.finally(() => this.#reading.delete(name));
  }

  /** Returns a stream's feed, if it is open. The caller must add a reader to it, or cancel. */
  find(key: StreamKey, incarnation: string, touch: boolean): Feed | undefined {
    const watch = this.#watches.get(nameOf(key, incarnation, touch));
    if (watch?.incarnation !== incarnation) return undefined;
    this.#lingering.delete(watch);
    return watch.feed?.announce();
  }

  /** Like {@linkcode Feeds.find}, but opens the feed if there is none. */
  async open(group: number, key: StreamKey, incarnation: string, touch = true): Promise<Opened> {
    const known = this.find(key, incarnation, touch);
    if (known !== undefined) return known;
    const name = nameOf(key, incarnation, touch), id = `${group} ${incarnation} ${name}`;
    const underWay = this.#opening.get(id);
    // The caller that began it keeps the feed open until all others have been announced.
    if (underWay !== undefined) {
      return await underWay.then((one) => one instanceof Feed ? one.announce() : one);
    }
    const request = watchRequest(key, incarnation, touch);
    const opening = Promise.resolve(this.#readAndWatch(name, group, request))
      .then((result) => "plan" in result ? result.feed ?? NO_LEADER : result);
    this.#opening.set(id, opening);
    try {
      return await opening;
    } finally {
      this.#opening.delete(id);
    }
  }

  /** Closes the feeds without readers, and lets no others linger. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    for (const watch of this.#lingering.keys()) this.#stop(watch);
  }

  #readAndWatch(name: string, group: number, request: ReadRequest): MaybePromise<FedResult> {
    const { key, touch, incarnation } = request;
    const watcher: Watcher = (event) => this.#onEvent(watch, event);
    const watch: Watch = {
      name,
      group,
      request: { key, touch },
      watcher,
      incarnation,
      feed: undefined,
      early: [],
    };
    const result = this.#access.read(group, request, watcher);
    const begin = (found: ReadResult): FedResult => this.#begin(watch, found);
    return result instanceof Promise ? result.then(begin) : begin(result);
  }

  #begin(watch: Watch, result: ReadResult): FedResult {
    if (!("isWatched" in result)) return result;
    const { plan } = result, { key, touch } = watch.request;
    // A read and an `open()` of the same stream can be under way at the same time.
    let feed = this.find(key, watch.incarnation ??= plan.facts.incarnation, touch);
    if (feed !== undefined) {
      this.#stop(watch);
    } else {
      feed = watch.feed = new Feed(plan.facts, this.#fanOut, () => this.#linger(watch)).announce();
      this.#watches.set(watch.name, watch);
      this.#deliverEarly(watch);
    }
    return { plan, feed };
  }

  #onEvent(watch: Watch, event: LiveEvent): void {
    const { feed, early, request } = watch;
    if (early !== undefined) return void early.push(event);
    if (feed === undefined) return;
    const isWanted = !this.#lingering.has(watch) && !isBucketWatch(request.key);
    if (event.lost && isWanted && this.#access.continues) return void this.#resume(watch, feed);
    if (event.ended) this.#forget(watch);
    feed.deliver(event);
  }

  #deliverEarly(watch: Watch): void {
    const events = watch.early ?? [];
    watch.early = undefined;
    for (const event of events) this.#onEvent(watch, event);
  }

  /** Begins a lost watch again. Readers fetch the messages that it has missed themselves. */
  async #resume(watch: Watch, feed: Feed): Promise<void> {
    const { group, request: { key, touch }, watcher } = watch, from = feed.position;
    watch.early = [];
    const request = watchRequest(key, feed.facts.incarnation, touch);
    const result = await this.#access.read(group, request, watcher);
    // After a recovery that has lost messages, the stream can be shorter. Readers must notice that.
    if (watch.feed === undefined || !("plan" in result) || result.plan.facts.tail < from) {
      this.#stop(watch);
      const lost = "plan" in result || "unavailable" in result;
      return feed.deliver({ from, to: from, slices: [], closed: false, ended: true, lost });
    }
    const { tail: to, closed } = result.plan.facts;
    if (to > from || closed !== feed.closed) {
      feed.deliver({ from, to, slices: undefined, closed, ended: false });
    }
    this.#deliverEarly(watch);
  }

  /** Keeps a feed without readers for a moment, because a long-poll soon comes back. */
  #linger(watch: Watch): void {
    const { feed, request: { key, touch } } = watch;
    // A watch would extend the stream's TTL.
    const extendsTtl = touch && feed?.facts.ttlSeconds !== undefined;
    if (extendsTtl || isBucketWatch(key) || this.#isClosed) return this.#stop(watch);
    this.#lingering.set(watch, false);
    this.#timer ??= this.#fanOut.clock.setTimer(LINGER_CHECK_MS, () => this.#check());
    const max = Math.min(LINGERING_MAX, this.spareReaders());
    if (this.#lingering.size <= max) return;
    for (const oldest of this.#lingering.keys()) {
      if (this.#lingering.size > max) this.#stop(oldest);
      else break;
    }
  }

  #check(): void {
    for (const [watch, wasFound] of this.#lingering) {
      if (wasFound) this.#stop(watch);
      else this.#lingering.set(watch, true);
    }
    this.#timer = this.#lingering.size === 0
      ? undefined
      : this.#fanOut.clock.setTimer(LINGER_CHECK_MS, () => this.#check());
  }

  #stop(watch: Watch): void {
    this.#forget(watch);
    this.#access.unwatch(watch.group, watch.request.key, watch.watcher);
  }

  #forget(watch: Watch): void {
    watch.feed = watch.early = undefined;
    this.#lingering.delete(watch);
    if (this.#watches.get(watch.name) === watch) this.#watches.delete(watch.name);
  }
}

/** Only the watches of a bucket are told apart by their incarnations, because each group has one. */
function nameOf(key: StreamKey, incarnation: string, touch: boolean): string {
  return isBucketWatch(key) ? key + incarnation : `${touch ? "" : "-"}${key}`;
}
