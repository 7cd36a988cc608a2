/**
 * Runs a _suspect_ alone: an event that has lost its lease repeatedly, and may crash its process.
 * Its healthy neighbors would otherwise be retried with it until they are dead letters, too.
 *
 * A process holds one suspect at a time, and returns the others to the server. After each suspect,
 * ordinary events get a _share_: as much time as the suspect has blocked them.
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
/** How long a busy process leaves a suspect to idle ones before it makes room for it. */
const OFFER_MS = 3_000;
/** A returned suspect comes back this often during a share, within these limits for its pause. */
const RETURNS_PER_SHARE = 10;
const PAUSE_MS_MIN = 100;
const PAUSE_MS_MAX = 5_000;
const DECLINED_MAX = 1_000;

/** When a suspect was first declined, and the values of `#ended` and `#met` when it last was. */
interface Declined {
  readonly sinceMs: number;
  readonly ended: number;
  readonly met: number;
}

/** The claims that run in one process. */
export class Isolation {
  /** When each claim has begun to run. */
  readonly #running = new Map<Lease, number>();
  /** The suspect that runs, or waits for the running claims to end. */
  #suspect: { readonly lease: Lease; readonly sinceMs: number } | undefined;
  #share = { sinceMs: 0, ms: 0 };
  readonly #declined = new Map<string, Declined>();
  /** How many claims have run. */
  #ended = 0;
  /** How often a suspect was declined for the first time since a claim had run. */
  #met = 0;
  /** The longest time that a claim has run. */
  #longestMs = 0;

  /** Whether ordinary events have to wait, because a suspect runs or is about to. */
  get isReserved(): boolean {
    const lease = this.#suspect?.lease;
    return lease !== undefined && isLive(lease) && this.#ageOf(lease) < ALONE_MS_MAX;
  }

  /** How long a suspect should pause after `reserve()` has declined it. */
  get pauseMs(): number {
    const ms = Math.ceil(Math.max(this.#share.ms, this.#reservedMs) / RETURNS_PER_SHARE);
    return Math.min(Math.max(ms, PAUSE_MS_MIN), PAUSE_MS_MAX);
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
   * Stops ordinary events from starting, unless the suspect has to come back later.
   *
   * @param key identifies the suspect across its claims
   */
  reserve(lease: Lease, key: string): boolean {
    if (this.#suspect && isLive(this.#suspect.lease)) return false;
    const { sinceMs = Date.now(), ended, met } = this.#declined.get(key) ?? {};
    const isBusy = this.#ages().length > 0;
    // A declined suspect goes to the back of its group's queue, and the groups take turns. So no job
    // waits if, since then, none has run and no further suspect has come.
    const isNeeded = isBusy || ended !== this.#ended || met !== this.#met;
    const declines = isNeeded && isWithin(this.#share.sinceMs, this.#share.ms) ||
      isBusy && isWithin(sinceMs, OFFER_MS);
    // With a full table, accept this suspect. Otherwise, each could look new for ever.
    if (this.#declined.size >= DECLINED_MAX) this.#declined.clear();
    else if (declines) {
      if (ended !== this.#ended) this.#met++;
      this.#declined.set(key, { sinceMs, ended: this.#ended, met: this.#met });
      return false;
    }
    this.#declined.delete(key);
    this.#suspect = { lease, sinceMs: Date.now() };
    return true;
  }

  /**
   * After `reserve()`, waits for the running claims to end, and enters. Returns false instead if one
   * has run for longer than this lease, and twice as long as any claim before. It may never end.
   */
  async enterAlone(lease: Lease, signal: AbortSignal): Promise<boolean> {
    for (let ages = this.#ages(); ages.length > 0; ages = this.#ages()) {
      if (ages.some((ms) => ms > Math.max(lease.durationMs, 2 * this.#longestMs))) return false;
      await sleep(POLL_MS, signal);
    }
    this.enter(lease);
    return true;
  }

  /** Call this at the end of each claim, even if it hasn't entered. */
  leave(lease: Lease): void {
    this.#longestMs = Math.max(this.#longestMs, this.#ageOf(lease));
    if (this.#running.delete(lease)) this.#ended++;
    if (this.#suspect?.lease !== lease) return;
    this.#share = { sinceMs: Date.now(), ms: Math.min(this.#reservedMs, ALONE_MS_MAX) };
    this.#suspect = undefined;
  }

  get #reservedMs(): number {
    return this.#suspect ? Date.now() - this.#suspect.sinceMs : 0;
  }

  #ages(): number[] {
    return [...this.#running.keys()].filter(isLive).map((lease) => this.#ageOf(lease));
  }

  #ageOf(lease: Lease): number {
    const nowMs = Date.now();
    return nowMs - (this.#running.get(lease) ?? nowMs);
  }
}

/** Whether a period still lasts. It also ends if the clock jumps back. */
function isWithin(sinceMs: number, ms: number): boolean {
  return Math.abs(Date.now() - sinceMs) < ms;
}

/** An edge runtime can end a request without running its cleanup. */
function isLive(lease: Lease): boolean {
  return !lease.isAbandoned;
}
