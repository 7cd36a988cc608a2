import { bucketWatch } from "../../group/mod.ts";
import type { Clock, Timer } from "../../io/mod.ts";
import type { Feed, FeedBatch, FeedReader, Feeds, Slot } from "../../shard/mod.ts";
import type { StreamKey } from "../../stream/mod.ts";

/** Who wants to know of new streams. */
export interface NewStreamsReader {
  onCreated(key: StreamKey): void;
  /** Called when this node may miss some from now on. */
  onLost(): void;
}

/** How long readers go on without a group that had no leader when they came. Elections are faster. */
const INCOMPLETE_MS = 3_000;

const decoder = new TextDecoder();

/** Tells live reads of a shard about new streams, by bucket. All groups of a bucket are watched once. */
export class NewStreams {
  readonly #feeds: Feeds;
  readonly #groupCount: number;
  readonly #clock: Clock;
  readonly #buckets = new Map<string, BucketReaders>();

  constructor(feeds: Feeds, groupCount: number, clock: Clock) {
    this.#clock = clock;
    this.#feeds = feeds;
    this.#groupCount = groupCount;
  }

  /** Adds a reader. Returns a function that removes it, once the reader misses no new stream. */
  async follow(bucket: string, reader: NewStreamsReader): Promise<() => void> {
    let readers = this.#buckets.get(bucket);
    if (readers === undefined) {
      const groups = Array.from({ length: this.#groupCount }, (_, group) => group);
      // Feeds tell streams apart by their incarnations.
      const feeds = groups.map((group) => this.#feeds.open(group, bucketWatch(bucket), `${group}`));
      const added = readers = new BucketReaders(Promise.all(feeds), this.#clock, () => {
        if (this.#buckets.get(bucket) === added) this.#buckets.delete(bucket);
      });
      this.#buckets.set(bucket, added);
    }
    readers.all.add(reader);
    await readers.ready;
    return () => readers.remove(reader);
  }
}

class BucketReaders implements FeedReader {
  readonly all = new Set<NewStreamsReader>();
  readonly ready: Promise<void>;
  readonly #onOver: () => void;
  #watches: { readonly feed: Feed; readonly slot: Slot<FeedReader> }[] = [];
  #timer: Timer | undefined;

  /** @param onOver called when no reader may be added any more */
  constructor(feeds: Promise<(Feed | undefined)[]>, clock: Clock, onOver: () => void) {
    this.#onOver = onOver;
    this.ready = feeds.then((found) => {
      // Groups without a leader are missing. Readers find their streams when they connect again. Those
      // that come later need watches of their own, because the groups may have leaders then.
      if (found.includes(undefined)) {
        onOver();
        this.#timer = clock.setTimer(INCOMPLETE_MS, () => this.onEnd());
      }
      this.#watches = found.filter((feed) => feed !== undefined)
        .map((feed) => ({ feed, slot: feed.add(this) }));
      // A feed can end while another one is opened.
      if (this.all.size === 0 || found.some((feed) => feed?.ended)) this.onEnd();
    });
  }

  remove(reader: NewStreamsReader): void {
    if (this.all.delete(reader) && this.all.size === 0) this.#end();
  }

  onBatch(batch: FeedBatch): void {
    // Another node had too many names to send.
    if (batch.bytes === undefined) return this.onEnd();
    for (const key of decoder.decode(batch.bytes).split("\n")) {
      if (key !== "") { for (const reader of [...this.all]) reader.onCreated(key); }
    }
  }

  onEnd(): void {
    const readers = [...this.all];
    this.all.clear();
    this.#end();
    for (const reader of readers) reader.onLost();
  }

  #end(): void {
    this.#onOver();
    this.#timer?.cancel();
    const watches = this.#watches;
    this.#watches = [];
    for (const { feed, slot } of watches) feed.remove(slot);
  }
}
