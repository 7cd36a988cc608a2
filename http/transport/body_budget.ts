import { SMALL_BYTES_MAX } from "../../shard/mod.ts";
import { ExceedTurn } from "./exceed_turn.ts";

/** Bodies up to this size may exceed the limit by the fraction `SHORT_RESERVE`. */
const SHORT_BYTES_MAX = 16 * 1024;
const SHORT_RESERVE = 1 / 64;
/** The part of the limit that is always available, besides one body of any size. */
const ASSURED_PART = 1 / 8;
/** A body is in memory several times: as received, joined, in its stored form, and in the log. */
const COPIES = 4;

/** The cell of the shared count with the KiB of all large bodies. */
const ALL = 0;
/** The cell with the KiB of the large bodies that are still arriving. */
const ARRIVING = 1;
/** The cell that belongs to {@linkcode ExceedTurn}. */
const TURN = 2;
const CELLS = 3;

/** Options of {@linkcode BodyBudget}. */
export interface BodyBudgetOptions {
  /** The limit for all bodies of the shard. */
  readonly bytesMax: number;
  /** KiB of the large bodies of all shards, from {@linkcode sharedBodyCount}. */
  readonly shared?: Int32Array | undefined;
  /** Returns the shard's part of the memory that the process has left. */
  readonly freeBytes?: () => number;
  /** The size of a body for whose copies the process keeps memory beyond `freeBytes`. */
  readonly reservedFor?: number;
  /** Returns whether the node has so much hot data that it hurries to flush it. */
  readonly hasBacklog?: () => boolean;
}

/** Creates a count that all threads can read and write. */
export function sharedBodyCount(): Int32Array {
  return new Int32Array(new SharedArrayBuffer(CELLS * Int32Array.BYTES_PER_ELEMENT));
}

/**
 * Limits the memory of request bodies, from the arrival of their bytes until their response.
 * Announced bytes don't count, so that slow clients can't use up the limit.
 *
 * The limit shrinks as the process runs out of memory, and can be less than the largest valid body.
 * So one body of the node may exceed it: a write that is alone always fits, and small ones fit
 * beside it.
 */
export class BodyBudget {
  /** The total size of the shard's bodies. */
  bytes = 0;
  readonly bytesMax: number;
  /** Which arriving body may exceed the limit if bodies block each other. */
  readonly turn: ExceedTurn;
  readonly #shared: Int32Array;
  readonly #freeBytes: () => number;
  readonly #reservedFor: number;
  readonly #hasBacklog: () => boolean;
  /** The sizes of the shard's large bodies, except those that wait. */
  readonly #large: number[] = [];
  /** The total size of the shard's large bodies. */
  #largeBytes = 0;
  /** The part of `bytes` that belongs to waiting bodies. */
  #waitingBytes = 0;

  constructor({ bytesMax, shared, freeBytes, reservedFor, hasBacklog }: BodyBudgetOptions) {
    this.bytesMax = bytesMax;
    this.#shared = shared ?? new Int32Array(CELLS);
    this.turn = new ExceedTurn(this.#shared.subarray(TURN, TURN + 1));
    this.#freeBytes = freeBytes ?? (() => Infinity);
    this.#reservedFor = reservedFor ?? 0;
    this.#hasBacklog = hasBacklog ?? (() => false);
  }

  /** Whether there is room for a body. @param held how many of its bytes are counted already */
  fits(length: number, held: number = 0): boolean {
    const { bytesMax } = this, assured = bytesMax * ASSURED_PART;
    const total = this.bytes - held + length;
    const isSmall = length <= SMALL_BYTES_MAX;
    if (total <= assured || (isSmall && total === length)) return true;
    const isShort = length <= SHORT_BYTES_MAX, reserve = isShort ? bytesMax * SHORT_RESERVE : 0;
    const limit = isShort ? bytesMax + reserve : Math.min(bytesMax, this.#freeBytes() / COPIES);
    if (total <= limit) return true;
    const own = this.#large.indexOf(held);
    const largest = this.#large.reduce(
      (most, one, at) => at === own ? most : Math.max(most, one),
      0,
    );
    // Small bodies don't wait behind those that wait.
    if (isSmall) return total - largest - this.#waitingBytes <= assured + reserve;
    if (length <= largest) return total - largest <= assured;
    // This body would be the one that exceeds the limit.
    return 1024 * (Atomics.load(this.#shared, ALL) - sharedKiB(held)) <= assured;
  }

  /** Whether a body is within `bytesMax`. If it doesn't fit all the same, free memory is short. */
  isWithinLimit(length: number, held: number): boolean {
    return this.bytes - held + length <= this.bytesMax;
  }

  /**
   * Whether an arriving body, of which `held` bytes are counted, may exceed the limit in its turn.
   * That is so if the limit is taken by other arriving bodies, which are only in memory once.
   */
  mayExceed(held: number): boolean {
    const complete = Atomics.load(this.#shared, ALL) - Atomics.load(this.#shared, ARRIVING);
    return !this.#needsFlushes && 1024 * complete <= this.bytesMax * ASSURED_PART &&
      this.#largeBytes - held <= this.bytesMax;
  }

  /**
   * Whether the process has memory for the copies of a body that has waited. Very large ones that
   * follow each other without a gap would otherwise pile up garbage.
   */
  hasHeadroom(length: number, held: number): boolean {
    if (length <= this.bytesMax * ASSURED_PART) return true;
    return this.#freeBytes() + held + COPIES * Math.max(0, this.#reservedFor - length) >= 0;
  }

  /** Whether an upload of this size should pause until flushes have made room for its copies. */
  shouldPause(length: number): boolean {
    return length > this.bytesMax * ASSURED_PART && this.#needsFlushes;
  }

  get #needsFlushes(): boolean {
    return this.#hasBacklog() && this.#freeBytes() / COPIES < this.bytesMax;
  }

  /** Counts a body. */
  add(length: number): void {
    this.bytes += length;
    if (length <= SMALL_BYTES_MAX) return;
    this.#large.push(length);
    this.#largeBytes += length;
    Atomics.add(this.#shared, ALL, sharedKiB(length));
  }

  /** Stops counting a body that was added with this length. */
  remove(length: number): void {
    this.bytes -= length;
    if (length <= SMALL_BYTES_MAX) return;
    this.#large.splice(this.#large.indexOf(length), 1);
    this.#largeBytes -= length;
    Atomics.sub(this.#shared, ALL, sharedKiB(length));
  }

  /** Changes how many bytes of an arriving body are counted. At its end, change them to 0. */
  resize(held: number, length: number): void {
    this.remove(held);
    this.add(length);
    Atomics.add(this.#shared, ARRIVING, sharedKiB(length) - sharedKiB(held));
  }

  /** Notes that a body that was added with this length waits, until `resume()`. */
  suspend(length: number): void {
    this.#waitingBytes += length;
    if (length > SMALL_BYTES_MAX) this.#large.splice(this.#large.indexOf(length), 1);
  }

  /** Undoes `suspend()`. */
  resume(length: number): void {
    this.#waitingBytes -= length;
    if (length > SMALL_BYTES_MAX) this.#large.push(length);
  }

  /** Counts a body while `work` runs. */
  async hold<T>(length: number, work: () => Promise<T>): Promise<T> {
    this.add(length);
    try {
      return await work();
    } finally {
      this.remove(length);
    }
  }
}

/** What a body adds to the shared count. */
function sharedKiB(length: number): number {
  return length <= SMALL_BYTES_MAX ? 0 : Math.ceil(length / 1024);
}
