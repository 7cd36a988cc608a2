import { SMALL_BYTES_MAX } from "../../shard/mod.ts";

/** Bodies up to this size may exceed the limit by the fraction `SHORT_RESERVE`. */
const SHORT_BYTES_MAX = 16 * 1024;
const SHORT_RESERVE = 1 / 64;
/** The part of the limit that is always available, besides one body of any size. */
const ASSURED_PART = 1 / 8;
/** A body is in memory several times: as received, joined, in its stored form, and in the log. */
const COPIES = 4;

/** Options of {@linkcode BodyBudget}. */
export interface BodyBudgetOptions {
  /** The limit for all bodies of the shard. */
  readonly bytesMax: number;
  /** KiB of the large bodies of all shards, from {@linkcode sharedBodyCount}. */
  readonly shared?: Int32Array | undefined;
  /** Returns the shard's part of the memory that the process has left. */
  readonly freeBytes?: () => number;
  /** Returns whether the node has so much hot data that it hurries to flush it. */
  readonly hasBacklog?: () => boolean;
}

/** Creates a count that all threads can read and write. */
export function sharedBodyCount(): Int32Array {
  return new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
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
  readonly #shared: Int32Array;
  readonly #freeBytes: () => number;
  readonly #hasBacklog: () => boolean;
  /** The sizes of the shard's large bodies. */
  readonly #large: number[] = [];

  constructor({ bytesMax, shared, freeBytes, hasBacklog }: BodyBudgetOptions) {
    this.bytesMax = bytesMax;
    this.#shared = shared ?? new Int32Array(1);
    this.#freeBytes = freeBytes ?? (() => Infinity);
    this.#hasBacklog = hasBacklog ?? (() => false);
  }

  /** Whether there is room for another body. */
  fits(length: number): boolean {
    const { bytesMax } = this, total = this.bytes + length, assured = bytesMax * ASSURED_PART;
    const isSmall = length <= SMALL_BYTES_MAX;
    if (total <= assured || (isSmall && total === length)) return true;
    const isShort = length <= SHORT_BYTES_MAX, reserve = isShort ? bytesMax * SHORT_RESERVE : 0;
    const limit = isShort ? bytesMax + reserve : Math.min(bytesMax, this.#freeBytes() / COPIES);
    if (total <= limit) return true;
    const largest = this.#large.reduce((one, other) => Math.max(one, other), 0);
    if (isSmall || length <= largest) return total - largest <= assured + reserve;
    // This body would be the one that exceeds the limit.
    return 1024 * Atomics.load(this.#shared, 0) <= assured;
  }

  /** Whether an upload of this size should pause until flushes have made room for its copies. */
  shouldPause(length: number): boolean {
    const { bytesMax } = this;
    return length > bytesMax * ASSURED_PART && this.#hasBacklog() &&
      this.#freeBytes() / COPIES < bytesMax;
  }

  /** Counts a body. */
  add(length: number): void {
    this.bytes += length;
    if (length <= SMALL_BYTES_MAX) return;
    this.#large.push(length);
    Atomics.add(this.#shared, 0, Math.ceil(length / 1024));
  }

  /** Stops counting a body that was added with this length. */
  remove(length: number): void {
    this.bytes -= length;
    if (length <= SMALL_BYTES_MAX) return;
    this.#large.splice(this.#large.indexOf(length), 1);
    Atomics.sub(this.#shared, 0, Math.ceil(length / 1024));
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
