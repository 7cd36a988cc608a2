import { COLD_READ_TIMEOUT_MS } from "../../group/mod.ts";
import type { Clock } from "../../io/mod.ts";

/**
 * A fetch that takes this long is near its timeout. A lower value would take a distant store for a
 * full link: a page can need four requests, one after the other.
 */
export const LATE_MS: number = 0.8 * COLD_READ_TIMEOUT_MS;
/** A narrowed window holds what its source delivers in this time. */
const TARGET_MS = 0.7 * COLD_READ_TIMEOUT_MS;
/** A timer can fire a little early. */
const TIMED_OUT_MS = 0.98 * COLD_READ_TIMEOUT_MS;
/** What a timeout leaves of the bytes on their way. It doesn't show how slow the source is. */
const TIMEOUT_PART = 1 / 2;
const BYTES_MIN = 1 << 20;
/** A window that has held nothing back for this long opens fully. Light load can't widen it. */
const FORGET_MS = 60_000;

interface Fetch {
  /** On the monotonic clock. */
  readonly beganMs: number;
  /** The bytes that were on their way then, including its own. */
  readonly loadBytes: number;
}

/**
 * Limits the bytes that are on their way from one source. On a full link, more fetches only slow
 * each other down until all of them time out. So the window narrows when fetches are late, and widens
 * as far as they would still be on time.
 */
export class FetchWindow {
  readonly #clock: Clock;
  readonly #bytesMax: number;
  /** Oldest first. */
  readonly #fetches = new Set<Fetch>();
  #limitBytes: number;
  #bytes = 0;
  #narrowedMs = -Infinity;
  /** When the window last narrowed, or had no room for a fetch. */
  #neededMs = -Infinity;

  constructor(clock: Clock, bytesMax: number) {
    this.#clock = clock;
    this.#bytesMax = this.#limitBytes = bytesMax;
  }

  /** The bytes that are on their way. */
  get bytes(): number {
    return this.#bytes;
  }

  get isNarrowed(): boolean {
    return this.#limitBytes < this.#bytesMax;
  }

  /** Whether a fetch of this size may begin. One always can. */
  fits(bytes: number): boolean {
    if (this.#bytes === 0 || this.#bytes + bytes <= this.#limitBytes) return true;
    this.#neededMs = this.#clock.monotonicMs();
    return false;
  }

  /** Counts a fetch. Call the result once, when it has ended in any way. */
  begin(bytes: number): () => void {
    const beganMs = this.#clock.monotonicMs();
    if (beganMs - this.#neededMs >= FORGET_MS) this.#limitBytes = this.#bytesMax;
    this.#bytes += bytes;
    const fetch: Fetch = { beganMs, loadBytes: this.#bytes };
    this.#fetches.add(fetch);
    return () => {
      this.#adapt(fetch, bytes);
      this.#fetches.delete(fetch);
      this.#bytes -= bytes;
    };
  }

  /** Learns from a fetch that has just ended, and wasn't counted. */
  noteUncounted(beganMs: number): void {
    const tookMs = this.#clock.monotonicMs() - beganMs;
    if (tookMs >= LATE_MS) this.#narrow(this.#bytesMax, tookMs);
  }

  #adapt(fetch: Fetch, bytes: number): void {
    const { beganMs, loadBytes } = fetch;
    const tookMs = this.#clock.monotonicMs() - beganMs;
    // Fetches of one crowd are late together, which is one piece of news.
    if (beganMs < this.#narrowedMs) return;
    if (tookMs >= LATE_MS) {
      this.#narrowedMs = beganMs + tookMs;
      return this.#narrow(Math.max(loadBytes, this.#bytes), tookMs);
    }
    // A fetch that overtakes others probably came from a cache, and says nothing about the link.
    const [oldest] = this.#fetches;
    if (fetch !== oldest) return;
    const onTimeBytes = loadBytes * Math.min(2, TARGET_MS / tookMs);
    const widerBytes = Math.min(onTimeBytes, this.#limitBytes + bytes, this.#bytesMax);
    this.#limitBytes = Math.max(this.#limitBytes, widerBytes);
  }

  #narrow(loadBytes: number, tookMs: number): void {
    const part = tookMs < TIMED_OUT_MS ? TARGET_MS / tookMs : TIMEOUT_PART;
    this.#limitBytes = Math.min(this.#limitBytes, Math.max(BYTES_MIN, loadBytes * part));
    this.#neededMs = this.#clock.monotonicMs();
  }
}
