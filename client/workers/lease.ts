/**
 * Keeps the lease of a claim alive, and acknowledges the events that are finished.
 *
 * @module
 */

import { after } from "../abort.ts";
import { acknowledge, type Claim, type HeldClaim, mustAnnounce } from "./claim.ts";

/** The shortest possible lease. */
const LEASE_MS_MIN = 1_000;
/** Even a short lease may still exist while the server doesn't answer, because it's busy. */
const RETRY_MS_MIN = 30_000;
/**
 * Finished events are acknowledged after this time or this many calls. One request can be in
 * flight, so a crash repeats twice as much at most.
 */
const ACK_MS = 500;
const ACK_CALLS = 100;
/** If a webhook's request is cut off, the server only waits 12 s for a heartbeat. */
const WEBHOOK_HEARTBEAT_MS_MAX = 3_000;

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
  /** Set if the lease may be over already. Resolves once it was extended. */
  readonly confirmed: Promise<void> | undefined;
  readonly #held: HeldClaim;
  readonly #options: LeaseOptions;
  readonly #everyMs: number;
  /** Only created for the first heartbeat, since most claims end before it. */
  #control: AbortController | undefined;
  #confirm: (() => void) | undefined;
  #cancelTimer: (() => void) | undefined;
  /** The heartbeat in flight. Never rejects. */
  #heartbeat: Promise<void> | undefined;
  /** When the claim or the last heartbeat was sent, and how many calls have finished since. */
  #sentMs: number;
  #finishedCalls = 0;

  constructor(held: HeldClaim, options: LeaseOptions) {
    this.#held = held;
    this.#options = options;
    this.#everyMs = heartbeatMsOf(held.claim);
    this.#sentMs = held.claim.sentMs ?? Date.now();
    // A webhook of any age can be late or replayed. Announcing an attempt checks the lease, too.
    const mayBeOver = held.claim.sentMs === undefined
      ? !held.claim.streams.every(mustAnnounce)
      : Date.now() - this.#sentMs >= this.durationMs;
    this.confirmed = mayBeOver ? new Promise((resolve) => this.#confirm = resolve) : undefined;
    if (mayBeOver) void this.#beat();
    else this.#schedule();
  }

  get durationMs(): number {
    return 3 * this.#everyMs;
  }

  /** Whether it has sent no heartbeat for much longer than it would wait for a response. */
  get isAbandoned(): boolean {
    return Date.now() - this.#sentMs > 2 * this.#retryMs;
  }

  /** How long a heartbeat is retried. */
  get #retryMs(): number {
    return Math.max(this.durationMs, RETRY_MS_MIN);
  }

  /** Whether the next call has to wait for an ack. Busy handlers keep timers from firing. */
  get needsAck(): boolean {
    return this.#finishedCalls >= ACK_CALLS ||
      (this.#finishedCalls > 0 && Date.now() - this.#sentMs >= ACK_MS);
  }

  /** A call of the handler has finished, and `offsets` has its end. */
  noteProgress(): void {
    if (++this.#finishedCalls === 1 && !this.#heartbeat) this.#schedule();
  }

  /** Resolves when the server knows of all finished calls, or the lease is lost. */
  async ackFinished(): Promise<void> {
    await this.#heartbeat;
    await (this.#finishedCalls > 0 ? this.#beat() : this.#heartbeat);
  }

  end(): void {
    this.#cancelTimer?.();
    this.#control?.abort();
  }

  #schedule(): void {
    const idleMs = this.#held.claim.sentMs === undefined ? WEBHOOK_HEARTBEAT_MS_MAX : Infinity;
    const everyMs = Math.min(this.#everyMs, this.#finishedCalls > 0 ? ACK_MS : idleMs);
    const passedMs = Math.max(0, Date.now() - this.#sentMs);
    this.#cancelTimer?.();
    this.#cancelTimer = after(Math.max(0, everyMs - passedMs), () => this.#beat());
  }

  #beat(): Promise<void> {
    this.#cancelTimer?.();
    return this.#heartbeat ??= this.#extend();
  }

  async #extend(): Promise<void> {
    const { offsets, onSlow, onLost } = this.#options;
    this.#control ??= new AbortController();
    const { signal } = this.#control;
    const silenceMs = this.#everyMs;
    const retryMs = this.#retryMs;
    const cancelSlow = after(silenceMs, onSlow);
    this.#sentMs = Date.now();
    this.#finishedCalls = 0;
    try {
      await acknowledge(this.#held, offsets, { done: false }, { signal, silenceMs, retryMs });
      this.#heartbeat = undefined;
      this.#confirm?.();
      if (!signal.aborted) this.#schedule();
    } catch (reason) {
      if (!signal.aborted) onLost(reason);
    } finally {
      cancelSlow();
    }
  }
}
