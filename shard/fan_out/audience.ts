import { DenseList, type Slot } from "../dense_list.ts";
import type { FanOut } from "./fan_out.ts";

/**
 * Maximum bytes of items that an audience keeps for readers that haven't seen them yet. Beyond
 * this, it drops its oldest items.
 */
const RETAINED_BYTES_MAX = 1024 * 1024;
/**
 * An audience (the readers that all get the same items) can always keep this many bytes of items,
 * even if other audiences have used up the shard's budget.
 */
const RETAINED_BYTES_MIN = 32 * 1024;
/** Memory of a retained item besides its data. */
const ITEM_BYTES = 128;

/** A reader's membership in an {@linkcode Audience}, with its progress. */
export type Seat<Reader> = Slot<{
  readonly reader: Reader;
  /** How many items had been published at the reader's last turn, or when it joined. */
  seen: number;
  /** When it joined, by the wall clock. */
  readonly sinceMs: number;
}>;

/** What the owner of an {@linkcode Audience} provides. */
export interface AudienceHost<Reader, Item> {
  /** Called in a reader's turn. @param unseen number of items published since its last turn */
  serve(reader: Reader, unseen: number): void;
  /** Bytes of data that an item keeps in memory. */
  bytesOf(item: Item): number;
  /** Called when all readers have had a turn. */
  onSweepEnd?(): void;
}

/**
 * Readers that all get the same items. Publishing an item takes constant time. A _sweep_ then gives
 * each reader a turn, in which it gets everything that is new by then. Under load, readers therefore
 * get larger batches, and none waits longer than one sweep.
 */
export class Audience<Reader, Item> {
  readonly #fanOut: FanOut;
  readonly #host: AudienceHost<Reader, Item>;
  readonly #seats = new DenseList<Seat<Reader>["item"]>();
  #retained: Item[] = [];
  #retainedBytes = 0;
  #published = 0;
  #isSweeping = false;
  /** The result of the last call of `latest()`, which the next reader usually needs, too. */
  #latest: readonly Item[] | undefined;

  constructor(fanOut: FanOut, host: AudienceHost<Reader, Item>) {
    this.#fanOut = fanOut;
    this.#host = host;
  }

  /** Number of readers. */
  get size(): number {
    return this.#seats.size;
  }

  /** The newest items, oldest first. Kept until all readers have seen them, if memory allows. */
  get retained(): readonly Item[] {
    return this.#retained;
  }

  /**
   * Returns the newest `count` items, or all retained items if there are fewer. Repeated calls
   * with the same count return the same array.
   */
  latest(count: number): readonly Item[] {
    const length = Math.min(count, this.#retained.length);
    if (this.#latest?.length === length) return this.#latest;
    return this.#latest = this.#retained.slice(this.#retained.length - length);
  }

  /** Adds a reader, which gets the items that are published from now on. */
  add(reader: Reader): Seat<Reader> {
    return this.#seats.add({ reader, seen: this.#published, sinceMs: this.#fanOut.clock.wallMs() });
  }

  /** Removes a reader; false if it was removed before. */
  remove(seat: Seat<Reader>): boolean {
    return this.#seats.remove(seat);
  }

  /** Returns a copy of the list of readers, so that readers can leave during an iteration. */
  seats(): Seat<Reader>[] {
    return this.#seats.slots();
  }

  /** Retains an item, and schedules a turn for each reader. */
  publish(item: Item): void {
    this.#published++;
    this.#retained.push(item);
    this.#latest = undefined;
    this.#count(this.#host.bytesOf(item) + ITEM_BYTES);
    while (this.#retainsTooMuch) this.#dropOldest();
    if (!this.#isSweeping) this.#sweep();
  }

  /** Gives a reader its turn now, if it has not seen everything. */
  serve({ index, item }: Seat<Reader>): void {
    const unseen = this.#published - item.seen;
    if (index < 0 || unseen === 0) return;
    item.seen = this.#published;
    // `FanOut.guard()` would need a closure for each delivery.
    try {
      this.#host.serve(item.reader, unseen);
    } catch (reason) {
      this.#fanOut.report(reason);
    }
  }

  get #retainsTooMuch(): boolean {
    if (this.#retainedBytes <= RETAINED_BYTES_MIN) return false;
    const { retainedBytes, retainedBytesMax } = this.#fanOut;
    return this.#retainedBytes > RETAINED_BYTES_MAX || retainedBytes > retainedBytesMax;
  }

  #dropOldest(): void {
    this.#count(-this.#host.bytesOf(this.#retained.shift() as Item) - ITEM_BYTES);
  }

  #count(bytes: number): void {
    this.#retainedBytes += bytes;
    this.#fanOut.retainedBytes += bytes;
  }

  #sweep(): void {
    this.#isSweeping = true;
    // The list of readers is copied when the scheduled job first runs, not here, so that
    // `publish()` stays fast.
    let seats: Seat<Reader>[] | undefined;
    let at = 0, covered = 0;
    this.#fanOut.deliver(() => {
      if (seats === undefined) covered = this.#published;
      seats ??= this.seats();
      const seat = seats[at++];
      if (seat !== undefined) this.serve(seat);
      if (at < seats.length) return true;
      this.#endSweep(covered);
      return false;
    });
  }

  /**
   * Ends a pass over all readers: drops the first `covered` items, which all of them have seen.
   * Starts another pass if more items were published meanwhile.
   */
  #endSweep(covered: number): void {
    const newer = this.#published - covered;
    while (this.#retained.length > newer) this.#dropOldest();
    this.#latest = undefined;
    this.#isSweeping = false;
    this.#host.onSweepEnd?.();
    if (newer > 0) this.#sweep();
  }
}
