import { bucketWatch } from "../../group/mod.ts";
import type { Clock, Timer } from "../../io/mod.ts";
import { Audience, type FanOut, Feed, type Feeds } from "../../shard/mod.ts";
import type { StreamKey } from "../../stream/mod.ts";

/** A listener that is notified of new streams in a bucket. */
export interface NewStreamsReader {
  onCreated(key: StreamKey): void;
  /** Called when this node may miss new streams from now on. */
  onLost(): void;
}

/**
 * If a group has no leader, its new streams can't be watched. Readers are then disconnected
 * after this time, so that they reconnect. An election takes less.
 */
const INCOMPLETE_MS = 3_000;

const decoder = new TextDecoder();

/** Notifies a shard's live reads of new streams. Readers of a bucket share one watch per group. */
export class NewStreams {
  readonly #feeds: Feeds;
  readonly #groupCount: number;
  readonly #clock: Clock;
  readonly #fanOut: FanOut;
  readonly #buckets = new Map<string, BucketReaders>();

  constructor(feeds: Feeds, groupCount: number, clock: Clock, fanOut: FanOut) {
    this.#clock = clock;
    this.#fanOut = fanOut;
    this.#feeds = feeds;
    this.#groupCount = groupCount;
  }

  /**
   * Adds a reader. Resolves once the reader can no longer miss a new stream. The result is a
   * function that removes the reader.
   */
  async follow(bucket: string, reader: NewStreamsReader): Promise<() => void> {
    let readers = this.#buckets.get(bucket);
    if (readers === undefined) {
      const groups = Array.from({ length: this.#groupCount }, (_, group) => group);
      const feeds = groups.map(async (group) => {
        // Each group needs its own feed, so its id takes the place of the incarnation.
        const found = await this.#feeds.open(group, bucketWatch(bucket), `${group}`);
        return found instanceof Feed ? found : undefined;
      });
      const added = readers = new BucketReaders(
        Promise.all(feeds),
        this.#clock,
        this.#fanOut,
        () => {
          if (this.#buckets.get(bucket) === added) this.#buckets.delete(bucket);
        },
      );
      this.#buckets.set(bucket, added);
    }
    const leave = readers.add(reader);
    await readers.ready;
    return leave;
  }
}

/** The readers of one bucket. */
class BucketReaders {
  readonly ready: Promise<void>;
  /** The readers. They receive the keys of new streams, and finally `undefined` if a watch ends. */
  readonly #readers: Audience<NewStreamsReader, StreamKey | undefined>;
  readonly #onOver: () => void;
  /** One function per group, which unsubscribes from its feed. */
  #unwatch: (() => void)[] = [];
  #timer: Timer | undefined;
  #isLost = false;

  /** @param onOver called when no reader may be added any more */
  constructor(
    feeds: Promise<(Feed | undefined)[]>,
    clock: Clock,
    fanOut: FanOut,
    onOver: () => void,
  ) {
    this.#onOver = onOver;
    this.#readers = new Audience(fanOut, {
      serve: (reader, unseen) => this.#serve(reader, unseen),
      bytesOf: (key) => key?.length ?? 0,
    });
    this.ready = feeds.then((found) => {
      // Groups without a leader have no feed. Current readers find their streams when they
      // reconnect. New readers get fresh watches, because the groups may have leaders by then.
      if (found.includes(undefined)) {
        onOver();
        this.#timer = clock.setTimer(INCOMPLETE_MS, () => this.#lose());
      }
      this.#unwatch = found.filter((feed) => feed !== undefined).map((feed) => this.#watch(feed));
      // One group's feed may have ended while the feeds of other groups were still being opened.
      if (found.some((feed) => feed?.ended)) this.#lose();
    });
  }

  /** Adds a reader, and returns a function that removes it. */
  add(reader: NewStreamsReader): () => void {
    const seat = this.#readers.add(reader);
    return () => {
      if (this.#readers.remove(seat) && this.#readers.size === 0) this.#end();
    };
  }

  /** Publishes the keys that a group's feed reports. Returns a function that stops this. */
  #watch(feed: Feed): () => void {
    let { position } = feed;
    const onTurn = (): void => {
      while (position < feed.position) {
        const batch = feed.batchFrom(position, Infinity);
        // A missing batch means that there were too many new stream names to send or to retain.
        if (batch === undefined) return this.#lose();
        position = batch.to;
        for (const key of decoder.decode(batch.bytes).split("\n")) {
          if (key !== "") this.#readers.publish(key);
        }
      }
    };
    const seat = feed.add({ onTurn, onEnd: () => this.#lose() });
    return () => feed.remove(seat);
  }

  #serve(reader: NewStreamsReader, unseen: number): void {
    const keys = this.#readers.latest(unseen);
    if (keys.length < unseen) return reader.onLost();
    for (const key of keys) {
      if (key === undefined) reader.onLost();
      else reader.onCreated(key);
    }
  }

  #lose(): void {
    if (this.#isLost) return;
    this.#isLost = true;
    this.#end();
    this.#readers.publish(undefined);
  }

  #end(): void {
    this.#onOver();
    this.#timer?.cancel();
    for (const unwatch of this.#unwatch.splice(0)) unwatch();
  }
}
