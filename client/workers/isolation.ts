/**
 * Runs a _suspect_ alone: an event that has lost its lease repeatedly, and may crash its process.
 * Its healthy neighbors would otherwise be retried with it until they are dead letters, too.
 *
 * Claims poll instead of waking each other, because on an edge runtime, they belong to different
 * requests.
 *
 * @module
 */

import { sleep } from "../abort.ts";
import type { Lease } from "./lease.ts";

/** An event is a suspect from this many lost leases on. Most workers die for other reasons. */
export const SUSPECT_LEASES = 2;
/** How long a suspect keeps ordinary events from starting. It may hang, or wait for one of them. */
const ALONE_MS_MAX = 300_000;
const POLL_MS = 25;

/** The claims that run in one process. */
export class Isolation {
  /** When each claim has begun to run. */
  readonly #running = new Map<Lease, number>();
  /** Suspects that wait or run, in the order of their turns. */
  readonly #suspects = new Set<Lease>();
  /** The longest time that a claim has run. */
  #longestMs = 0;

  /** Whether ordinary events have to wait, because a suspect runs or is about to. */
  get isReserved(): boolean {
    const [first] = this.#liveSuspects();
    return first !== undefined && this.#ageOf(first) < ALONE_MS_MAX;
  }

  /** Resolves when ordinary events may start. */
  async whenFree(signal: AbortSignal): Promise<void> {
    while (this.isReserved) await sleep(POLL_MS, signal);
  }

  /** Call this when a claim begins to run, in the same step as a check of `isReserved`. */
  enter(lease: Lease): void {
    this.#running.set(lease, Date.now());
  }

  /**
   * Waits for the running claims to end, and enters. Returns false instead if one of them has run for
   * longer than this lease, and twice as long as any claim before. It may never end.
   */
  async enterAlone(lease: Lease, signal: AbortSignal): Promise<boolean> {
    this.#suspects.add(lease);
    for (;; await sleep(POLL_MS, signal)) {
      const ages = [...this.#running.keys()].filter(isLive).map((other) => this.#ageOf(other));
      if (ages.length === 0 && (this.#liveSuspects()[0] ?? lease) === lease) break;
      if (ages.some((ms) => ms > Math.max(lease.durationMs, 2 * this.#longestMs))) return false;
    }
    this.enter(lease);
    return true;
  }

  /** Call this at the end of each claim, even if it hasn't entered. */
  leave(lease: Lease): void {
    this.#longestMs = Math.max(this.#longestMs, this.#ageOf(lease));
    this.#running.delete(lease);
    this.#suspects.delete(lease);
  }

  #liveSuspects(): Lease[] {
    return this.#suspects.size === 0 ? [] : [...this.#suspects].filter(isLive);
  }

  #ageOf(lease: Lease): number {
    const nowMs = Date.now();
    return nowMs - (this.#running.get(lease) ?? nowMs);
  }
}

/** An edge runtime can end a request without running its cleanup. */
function isLive(lease: Lease): boolean {
  return !lease.isAbandoned;
}
