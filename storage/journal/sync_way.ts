import { type Backoff, backoffMs } from "../../io/mod.ts";

/** If the event loop notices the end of a sync sooner than this, syncs stay outside it. */
const BUSY_MS = 4;
/** If it takes longer than this, the disk is slow, and a sync on the event loop would block it. */
const DISK_MS = 100;
/** A sync on the event loop must be at least this many times faster. */
const GAIN = 16;
/**
 * Number of syncs on the event loop before the next one outside it. This detects that the event
 * loop isn't busy any more.
 */
const RUN = 32;
/** Time until the next attempt after one that wasn't faster. */
const BACKOFF: Backoff = { minMs: 1_000, maxMs: 60_000 };
/** Weight of a new measurement in the average. */
const SHARE = 1 / 2;

/** After this many syncs in a row without other writes, there is probably a single writer. */
const LONE_SYNCS = 4;
/**
 * Number of its syncs on the event loop before the next one outside it. This detects other writers,
 * whose syncs come one after another until then.
 */
const LONE_RUN = 8;
/** Its syncs only run on the event loop if they take at most this long outside it. */
const LONE_ASYNC_MS_MAX = 1;
/** After a sync that takes longer than this on the event loop, they run outside again. */
const LONE_HELD_MS_MAX = 4;

/**
 * Decides whether the next sync runs outside the event loop or on it.
 *
 * Normally it runs outside, so that other work can continue. But this needs two thread switches,
 * and it is better to block the event loop in two cases:
 *
 * - The event loop is busy, and notices the end late. With a fast disk, this takes many times longer
 *   than the sync itself, and the whole batch waits. A single sync is enough to detect a slow disk,
 *   and then there are no more attempts for a while.
 * - A single writer waits for a fast disk. The thread switches take as long as the sync, and there
 *   is little else to do.
 */
export class SyncWay {
  /** Whether to run the syncs of a single writer on the event loop. */
  readonly #holdsLone: () => boolean;
  /** Number of syncs in a row during which nothing else was written. */
  #lone = 0;
  #asyncMs = 0;
  /** Number of syncs that are left to run on the event loop. */
  #left = 0;
  #triesAtMs = 0;
  /** Attempts in a row that weren't faster. */
  #failures = 0;

  constructor(holdsLone: () => boolean = () => false) {
    this.#holdsLone = holdsLone;
  }

  /** Whether the next sync should run on the event loop. */
  holds(nowMs: number): boolean {
    if (this.#left > 0 || this.isLone) return true;
    return this.#asyncMs >= BUSY_MS && this.#asyncMs <= DISK_MS && nowMs >= this.#triesAtMs;
  }

  /**
   * Adds how long a sync outside the event loop took until the event loop noticed its end.
   * @param wasLone whether nothing else was written meanwhile
   */
  recordAsync(tookMs: number, wasLone = false): void {
    this.#lone = wasLone && this.#holdsLone() ? Math.min(this.#lone + 1, LONE_SYNCS) : 0;
    const beforeMs = this.#asyncMs === 0 ? tookMs : this.#asyncMs;
    this.#asyncMs = beforeMs + SHARE * (tookMs - beforeMs);
  }

  /** Adds how long a sync on the event loop took. */
  held(tookMs: number, nowMs: number): void {
    if (this.isLone) {
      if (tookMs > LONE_HELD_MS_MAX) this.#lone = 0;
      else if (++this.#lone === LONE_SYNCS + LONE_RUN) this.#lone = LONE_SYNCS - 1;
    } else if (tookMs * GAIN > this.#asyncMs) {
      this.#left = 0;
      this.#triesAtMs = nowMs + backoffMs(BACKOFF, ++this.#failures);
    } else if (this.#left === 0) {
      this.#left = RUN;
    } else if (--this.#left === 0) {
      this.#asyncMs = 0;
      this.#failures = 0;
    }
  }

  /** Whether a single writer waits for a fast disk. */
  get isLone(): boolean {
    return this.#lone >= LONE_SYNCS && this.#asyncMs <= LONE_ASYNC_MS_MAX;
  }
}
