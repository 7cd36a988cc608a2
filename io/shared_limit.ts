/**
 * A limit for a whole node that several threads use. Dividing it evenly would waste the parts of
 * idle threads, so a thread may borrow what the others don't use.
 *
 * @module
 */

/** A structured clone of this shares its counters. */
export interface SharedLimit {
  /** The limit for all threads together. */
  readonly total: number;
  /**
   * A thread may always use this much, so it never waits for another one. The total is then exceeded
   * until the borrowers have finished their work.
   */
  readonly assured: number;
  /** What all threads use. With several counters, the limit applies to each. */
  readonly used: BigInt64Array;
}

/** Creates a {@linkcode SharedLimit}. */
export function sharedLimit(total: number, assured: number, counters: number = 1): SharedLimit {
  const used = new BigInt64Array(new SharedArrayBuffer(counters * BigInt64Array.BYTES_PER_ELEMENT));
  return { total, assured, used };
}

/** One thread's use of a limit, in whole numbers. */
export class Allowance {
  readonly #most: number;
  readonly #shared: SharedLimit | undefined;
  readonly #counter: number;
  #used = 0;

  /**
   * @param most the limit for this thread alone
   * @param shared undefined if no other thread limits this one
   * @param counter selects one of its counters; any whole number from 0
   */
  constructor(most: number, shared?: SharedLimit, counter: number = 0) {
    this.#most = most;
    this.#shared = shared;
    this.#counter = counter % (shared?.used.length ?? 1);
  }

  /** What this thread uses. */
  get used(): number {
    return this.#used;
  }

  /** What this thread may use, whatever the others do. */
  get assured(): number {
    return Math.min(this.#most, this.#shared?.assured ?? Infinity);
  }

  /** The most that this thread may use, given what the others use now. */
  get limit(): number {
    const shared = this.#shared;
    if (shared === undefined) return this.#most;
    const others = Number(Atomics.load(shared.used, this.#counter)) - this.#used;
    return Math.min(this.#most, Math.max(shared.assured, shared.total - others));
  }

  /** Whether this thread would stay within the limits if it used this much more. */
  allows(more: number): boolean {
    return this.#used + more <= this.limit;
  }

  /** Counts a change of this thread's use, whether or not the limits allow it. */
  add(change: number): void {
    this.#used += change;
    if (this.#shared !== undefined) Atomics.add(this.#shared.used, this.#counter, BigInt(change));
  }
}
