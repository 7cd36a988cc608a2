import type { LiveEvent } from "../group/mod.ts";
import type { StreamFacts } from "../stream/mod.ts";
import { Audience, type AudienceHost, type Seat } from "./fan_out/audience.ts";
import type { FanOut } from "./fan_out/fan_out.ts";
import { FeedBatch, joinEvents } from "./feed_batch.ts";

/**
 * Maximum number of batches that a feed caches. Readers that are served one after the other mostly
 * need the same batch.
 */
const BATCHES_MAX = 16;
const EMPTY = new Uint8Array(0);

/** A live reader. */
export interface FeedReader {
  /** Called in the reader's turn if the feed has changed. See {@linkcode Feed.batchFrom}. */
  onTurn(): void;
  /**
   * Called after the last turn, when the incarnation has ended or the watch was lost. The reader
   * must end its read.
   */
  onEnd(): void;
}

/** A stream with live readers on this shard. */
export class Feed implements AudienceHost<FeedReader, LiveEvent> {
  readonly facts: StreamFacts;
  readonly #readers: Audience<FeedReader, LiveEvent>;
  readonly #onIdle: () => void;
  /** The batches that were built for readers since the last event, each with its size limit. */
  #batches: { readonly batch: FeedBatch; readonly bytesMax: number }[] | undefined;
  /** Number of readers that are about to be added; see `announce()`. They keep the watch open. */
  #announced = 0;
  #position: number;
  #closed: boolean;
  #ended = false;
  #lost = false;

  constructor(facts: StreamFacts, fanOut: FanOut, onIdle: () => void) {
    this.facts = facts;
    this.#readers = new Audience(fanOut, this);
    this.#position = facts.tail;
    this.#closed = facts.closed;
    this.#onIdle = onIdle;
  }

  /** Number of readers. */
  get size(): number {
    return this.#readers.size;
  }

  /** Number of readers that were added before a time of the wall clock. */
  countBefore(timeMs: number): number {
    return this.#readers.seats().filter(({ item }) => item.sinceMs < timeMs).length;
  }

  /** The end of the newest event. Readers only reach it in their next turn. */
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

  /** Whether the feed ended because its replica lost the watch. The stream may still exist. */
  get lost(): boolean {
    return this.#lost;
  }

  /**
   * Registers a reader that is about to be added, so that the watch stays open for it. Follow up
   * with {@linkcode Feed.add} or {@linkcode Feed.cancel}.
   */
  announce(): this {
    this.#announced++;
    return this;
  }

  /** Adds a reader. */
  add(reader: FeedReader): Seat<FeedReader> {
    if (this.#announced > 0) this.#announced--;
    return this.#readers.add(reader);
  }

  /** Removes a reader. */
  remove(seat: Seat<FeedReader>): void {
    if (!this.#readers.remove(seat) || this.#ended) return;
    if (this.#readers.size === 0 && this.#announced === 0) this.#onIdle();
  }

  /** Undoes `announce()` for a reader that won't be added after all. */
  cancel(): void {
    if (this.#announced > 0) this.#announced--;
    if (this.#readers.size === 0 && this.#announced === 0 && !this.#ended) this.#onIdle();
  }

  /** Adds an event, in constant time. Readers get it in their next turn. */
  deliver(event: LiveEvent): void {
    if (event.ended) {
      this.#ended = true;
      this.#lost = event.lost === true;
    } else {
      this.#position = event.to;
      this.#closed = event.closed;
    }
    this.#batches = undefined;
    this.#readers.publish(event);
  }

  /**
   * Returns the data after a reader's position. Returns undefined if the feed doesn't have it, and
   * the reader has to read the stream itself.
   *
   * @param bytesMax limits how many events are merged. A single event can be longer
   */
  batchFrom(from: number, bytesMax: number): FeedBatch | undefined {
    if (from === this.#position) return new FeedBatch(from, EMPTY, this);
    for (const { batch, bytesMax: limit } of this.#batches ?? []) {
      const fits = limit === bytesMax || (batch.upToDate && batch.bytes.length <= bytesMax);
      if (batch.from === from && fits) return batch;
    }
    const bytes = joinEvents(this.#readers.retained, from, bytesMax);
    if (bytes === undefined) return undefined;
    const batch = new FeedBatch(from, bytes, this);
    const batches = this.#batches ??= [];
    if (batches.push({ batch, bytesMax }) > BATCHES_MAX) batches.shift();
    return batch;
  }

  serve(reader: FeedReader): void {
    reader.onTurn();
    if (this.#ended) reader.onEnd();
  }

  bytesOf({ from, to, slices }: LiveEvent): number {
    return slices === undefined ? 0 : to - from;
  }

  onSweepEnd(): void {
    this.#batches = undefined;
  }
}
