/**
 * Keeps the lease of a claim alive while its events are processed.
 *
 * @module
 */

import { after } from "../abort.ts";
import { acknowledge, type Claim, type HeldClaim } from "./claim.ts";

/** The shortest possible lease. */
const LEASE_MS_MIN = 1_000;
/** Even a short lease may still exist while the server doesn't answer, because it's busy. */
const RETRY_MS_MIN = 30_000;

/** Returns the time between two heartbeats. A lease survives the loss of two. */
export function heartbeatMsOf({ lease_ttl_ms = LEASE_MS_MIN }: Claim): number {
  return lease_ttl_ms / 3;
}

/** What a {@linkcode Lease} sends, and whom it informs. */
export interface LeaseOptions {
  /** The progress that each heartbeat acknowledges. */
  readonly offsets: ReadonlyMap<string, string>;
  /** Called if a response takes a third of the lease. */
  readonly onSlow: () => void;
  /** Called with the error if the lease can't be extended. */
  readonly onLost: (reason: unknown) => void;
}

/** Sends heartbeats, one at a time, from its creation until {@linkcode Lease.end}. */
export class Lease {
  /** Set if the claim came so late that the lease may be over. Resolves once it was extended. */
  readonly confirmed: Promise<void> | undefined;
  readonly #held: HeldClaim;
  readonly #options: LeaseOptions;
  readonly #everyMs: number;
  /** Only created for the first heartbeat, since most claims end before it. */
  #control: AbortController | undefined;
  #confirm: (() => void) | undefined;
  #cancelTimer: () => void;

  constructor(held: HeldClaim, options: LeaseOptions) {
    const { sentMs = Date.now() } = held.claim;
    this.#held = held;
    this.#options = options;
    this.#everyMs = heartbeatMsOf(held.claim);
    const mayBeOver = Date.now() - sentMs >= 3 * this.#everyMs;
    this.confirmed = mayBeOver ? new Promise((resolve) => this.#confirm = resolve) : undefined;
    this.#cancelTimer = this.#planAfter(sentMs);
  }

  end(): void {
    this.#cancelTimer();
    this.#control?.abort();
  }

  #planAfter(sentMs: number): () => void {
    const passedMs = Math.max(0, Date.now() - sentMs);
    return after(Math.max(0, this.#everyMs - passedMs), () => this.#extend());
  }

  async #extend(): Promise<void> {
    const { offsets, onSlow, onLost } = this.#options;
    this.#control ??= new AbortController();
    const { signal } = this.#control;
    const silenceMs = this.#everyMs;
    const retryMs = Math.max(3 * silenceMs, RETRY_MS_MIN);
    const sentMs = Date.now();
    const cancelSlow = after(silenceMs, onSlow);
    try {
      await acknowledge(this.#held, offsets, { done: false }, { signal, silenceMs, retryMs });
      this.#confirm?.();
      if (!signal.aborted) this.#cancelTimer = this.#planAfter(sentMs);
    } catch (reason) {
      if (!signal.aborted) onLost(reason);
    } finally {
      cancelSlow();
    }
  }
}
