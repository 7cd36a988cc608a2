import { isBucketWatch, joinSlices, type LiveEvent } from "../group/mod.ts";
import type { StreamFacts, StreamKey } from "../stream/mod.ts";
import { DenseList, type Slot } from "./dense_list.ts";
import type { GroupAccess } from "./group_access.ts";

/** New data of a stream for all live readers on this shard. It is rendered once for all of them. */
export class FeedBatch {
  readonly from: number;
  readonly to: number;
  /** Stored form of `from` to `to`; undefined if there was too much to send. */
  readonly bytes: Uint8Array | undefined;
  readonly closed: boolean;
  /** Number of readers when it arrived. */
  readonly readers: number;
  readonly #renderings = new Map<string | number | bigint, unknown>();
  #lastName: string | number | bigint | undefined;
  #last: unknown;

  constructor(event: LiveEvent, readers: number) {
    this.readers = readers;
    this.from = event.from;
    this.to = event.to;
    this.bytes = event.slices && joinSlices(event.slices);
    this.closed = event.closed;
  }

  /** Returns what `render` returned when this was first called with this name. */
  rendering<T>(name: string | number | bigint, render: () => T): T {
    // Most readers ask for the same name as the reader before them.
    if (name === this.#lastName) return this.#last as T;
    let rendered = this.#renderings.get(name) as T | undefined;
    if (rendered === undefined) this.#renderings.set(name, rendered = render());
    this.#lastName = name;
    this.#last = rendered;
    return rendered;
  }
}

/** A live reader. */
export interface FeedReader {
  /** Called with new data, or when the stream is closed. */
  onBatch(batch: FeedBatch): void;
  /** Called when the incarnation has ended, or this replica can no longer tell. End the read. */
  onEnd(): void;
}

/** A stream with live readers on this shard. */
export class Feed {
  readonly facts: StreamFacts;
  readonly #readers = new DenseList<FeedReader>();
  readonly #onIdle: () => void;
  /**
   * Readers that have asked for the feed and have not been added yet. The watch continues for them.
   */
  #announced = 0;
  #position: number;
  #closed: boolean;
  #ended = false;
  #lost = false;

  constructor(facts: StreamFacts, onIdle: () => void) {
    this.facts = facts;
    this.#position = facts.tail;
    this.#closed = facts.closed;
    this.#onIdle = onIdle;
  }

  /** Number of readers. */
  get size(): number {
    return this.#readers.size;
  }

  /** Offset up to which readers have received data. */
  get position(): number {
    return this.#position;
  }

  /** Whether the stream is closed, so that nothing follows after `position`. */
  get closed(): boolean {
    return this.#closed;
  }

  /** Whether there will be no more events. */
  get ended(): boolean {
    return this.#ended;
  }

  /** Whether it has ended because this replica can no longer tell. The stream may still exist. */
  get lost(): boolean {
    return this.#lost;
  }

  /** Announces a reader. Follow up with {@linkcode Feed.add} or {@linkcode Feed.cancel}. */
  announce(): this {
    this.#announced++;
    return this;
  }

  /** Adds a reader. */
  add(reader: FeedReader): Slot<FeedReader> {
    if (this.#announced > 0) this.#announced--;
    return this.#readers.add(reader);
  }

  /** Removes a reader. */
  remove(slot: Slot<FeedReader>): void {
    if (!this.#readers.remove(slot) || this.#ended) return;
    if (this.#readers.size === 0 && this.#announced === 0) this.#onIdle();
  }

  /** Cancels a reader that was announced. */
  cancel(): void {
    if (this.#announced > 0) this.#announced--;
    if (this.#readers.size === 0 && this.#announced === 0 && !this.#ended) this.#onIdle();
  }

  /** Passes an event on to all readers. */
  deliver(event: LiveEvent): void {
    if (event.ended) {
      this.#ended = true;
      this.#lost = event.lost === true;
      this.#readers.forEach((reader) => reader.onEnd());
      return;
    }
    this.#position = event.to;
    this.#closed = event.closed;
    const batch = new FeedBatch(event, this.#readers.size);
    this.#readers.forEach((reader) => reader.onBatch(batch));
  }
}

/** The feeds of one shard: one per stream and incarnation, however many readers it has. */
export class Feeds {
  readonly #access: GroupAccess;
  readonly #feeds = new Map<string, Promise<Feed | undefined> | Feed>();

  constructor(access: GroupAccess) {
    this.#access = access;
  }

  /** Number of streams that this shard watches. */
  get size(): number {
    return this.#feeds.size;
  }

  /** Number of readers of each stream. */
  readers(): Map<StreamKey, number> {
    const readers = new Map<StreamKey, number>();
    for (const [name, feed] of this.#feeds) {
      const key = name.slice(name.indexOf(" ") + 1);
      if (feed instanceof Feed && !isBucketWatch(key)) {
        readers.set(key, (readers.get(key) ?? 0) + feed.size);
      }
    }
    return readers;
  }

  /**
   * The feed of a stream; undefined if that incarnation doesn't exist (any more). The caller must
   * add a reader, because the stream is watched until then.
   *
   * @param touch whether its readers extend the stream's TTL. The others have a feed of their own.
   */
  open(
    group: number,
    key: StreamKey,
    incarnation: string,
    touch = true,
  ): Promise<Feed | undefined> | Feed | undefined {
    const name = `${incarnation} ${touch ? "" : "-"}${key}`;
    const known = this.#feeds.get(name);
    if (known !== undefined) return announced(known);
    let feed: Feed | undefined;
    let isWatching = false;
    let early: LiveEvent[] = [];
    const watcher = (event: LiveEvent) => {
      if (feed === undefined || !isWatching) return void early.push(event);
      if (event.lost && this.#access.continues && !isBucketWatch(key)) {
        return void resume(feed, event);
      }
      if (event.ended) this.#feeds.delete(name);
      feed.deliver(event);
    };
    const deliverEarly = () => {
      isWatching = true;
      const events = early;
      early = [];
      for (const event of events) watcher(event);
    };
    /** Watches the stream again, because this replica can no longer tell, but others may. */
    const resume = async (feed: Feed, lost: LiveEvent) => {
      isWatching = false;
      const facts = await this.#access.watch(group, key, incarnation, watcher, touch);
      const from = feed.position;
      if (this.#feeds.get(name) !== feed) {
        this.#access.unwatch(group, key, watcher);
      } else if (facts === undefined || facts.tail < from) {
        this.#feeds.delete(name);
        feed.deliver(lost);
      } else {
        const { tail: to, closed } = facts;
        if (to > from || closed !== feed.closed) {
          feed.deliver({ from, to, slices: undefined, closed, ended: false });
        }
        deliverEarly();
      }
    };
    const begin = (facts: StreamFacts | undefined): Feed | undefined => {
      this.#feeds.delete(name);
      if (facts === undefined) return undefined;
      feed = new Feed(facts, () => {
        this.#feeds.delete(name);
        this.#access.unwatch(group, key, watcher);
      });
      this.#feeds.set(name, feed);
      deliverEarly();
      return feed;
    };
    const watched = this.#access.watch(group, key, incarnation, watcher, touch);
    if (!(watched instanceof Promise)) return begin(watched)?.announce();
    const opening = watched.then(begin);
    this.#feeds.set(name, opening);
    return announced(opening);
  }
}

/** Announces all callers that wait for a feed before the first of them can leave it. */
function announced(
  feed: Promise<Feed | undefined> | Feed,
): Promise<Feed | undefined> | Feed {
  return feed instanceof Promise ? feed.then((opened) => opened?.announce()) : feed.announce();
}
