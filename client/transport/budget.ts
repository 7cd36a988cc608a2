/**
 * The time that a request may spend on retries, and the timeout of each attempt.
 *
 * @module
 */

import { raceWithTimeout } from "../abort.ts";
import { SetupError } from "../error_kinds.ts";
import { BODY_MS_MAX, TICK_MS } from "./body.ts";
import type { ServerRequest } from "./request.ts";

/** The default of `retryMs`. */
export const RETRY_MS = 30_000;
/** After this time without a response, the connection or the node may be dead. */
const SILENCE_MS = 3_000;
/** After each timeout, the next one is longer by this factor, since the server may just be busy. */
const BUSY_SCALE = 1.5;
/** After a sleep, runtimes may have several dead connections and use them one after another. */
const AWAKE_SCALE = 1 / 3;
/** The last attempt can use this much time of the request, even with a shorter `retryMs`. */
const LAST_ATTEMPT_MS = 15_000;
/** Uploads get extra time, for at least 50 kB/s. */
const BYTES_PER_MS_MIN = 50;
/** If a timer is this late, the machine has slept. */
const SLEEP_MS_MIN = 5_000;

/** Why a wait has no result. After `woken`, the machine, the page or its network was away. */
export type NoResult = "timeout" | "woken";

/** @throws {TypeError} for a value such as NaN, with which no wait would take any time */
export function checkRetryMs(retryMs: number | undefined): void {
  if (Number.isNaN(Number(retryMs ?? 0))) {
    throw new SetupError("the option retryMs must be a number");
  }
}

/** Counts how long the server hasn't answered. Sleep, uploads and long-polls don't count. */
export class RetryBudget {
  readonly #request: ServerRequest;
  readonly #retryMs: number;
  readonly #uploadMs: number;
  #spentMs = 0;
  /** The factor for the next timeout. */
  #scale = 1;

  constructor(request: ServerRequest, retryMs: number) {
    this.#request = request;
    this.#retryMs = retryMs;
    this.#uploadMs = (request.body?.length ?? 0) / BYTES_PER_MS_MIN;
  }

  /** Whether an attempt that starts now isn't followed by another one after its timeout. */
  get isLastAttempt(): boolean {
    return !!this.#request.once || this.#spentMs >= this.#retryMs;
  }

  /** The longest delay after which there is time for a retry. Negative if there is none. */
  get leftMs(): number {
    return this.#retryMs - this.#spentMs;
  }

  /** Counts time that the request has spent elsewhere. */
  charge(ms: number): void {
    this.#spentMs += ms;
  }

  /** Counts the time of a body that has failed. */
  chargeBody(startMs: number): void {
    this.#spentMs += clamp(Date.now() - startMs, BODY_MS_MAX);
  }

  /**
   * Waits for the first result, until the timeout of the attempt that has just started.
   *
   * @param pollMs how long the server may hold that attempt back
   */
  waitForAttempt<T extends object>(
    results: readonly Promise<T>[],
    pollMs: number,
  ): Promise<T | NoResult> {
    const freeMs = pollMs + this.#uploadMs * Math.max(this.#scale, 1);
    return this.wait(results, this.#timeoutMs(), freeMs);
  }

  /** Waits for the first result, for as long as a token function gets before it is called again. */
  waitForToken<T extends object>(results: readonly Promise<T>[]): Promise<T | NoResult> {
    return this.wait(results, this.#hedgeMs());
  }

  /** Adapts the next timeout to why an attempt has had no response. */
  noteSilence(why: NoResult): void {
    this.#scale = why === "woken" ? AWAKE_SCALE : this.#scale * BUSY_SCALE;
  }

  /** Waits for the first result, for `freeMs` that don't count and then `ms` that do. */
  async wait<T extends object>(
    results: readonly Promise<T>[],
    ms: number,
    freeMs = 0,
  ): Promise<T | NoResult> {
    const { signal, once } = this.#request;
    let hasReturned = false;
    // A long upload shouldn't start again because the user has changed tabs.
    const onReturn = once || this.#uploadMs > 1_000 ? undefined : () => hasReturned = true;
    for (let leftMs = ms + freeMs; leftMs > 0; leftMs -= TICK_MS) {
      const tickMs = Math.min(leftMs, TICK_MS);
      const startMs = Date.now();
      const result = await raceWithTimeout(tickMs, results, signal, onReturn);
      if (result || hasReturned) {
        this.#spentMs += Math.max(clamp(Date.now() - startMs, tickMs) - freeMs, 0);
        return result ?? "woken";
      }
      this.#spentMs += Math.max(tickMs - freeMs, 0);
      freeMs = Math.max(freeMs - tickMs, 0);
      if (!once && Date.now() - startMs > tickMs + SLEEP_MS_MIN) return "woken";
    }
    return "timeout";
  }

  #timeoutMs(): number {
    const { silenceMs } = this.#request;
    if (!this.isLastAttempt) return silenceMs ?? this.#hedgeMs();
    const leastMs = Math.min(SILENCE_MS, silenceMs ?? SILENCE_MS * this.#scale);
    const totalMs = Math.max(LAST_ATTEMPT_MS, Math.min(this.#retryMs, RETRY_MS));
    return Math.max(totalMs - this.#spentMs, leastMs);
  }

  /** How long an attempt may be silent before another one starts. */
  #hedgeMs(): number {
    const usualMs = SILENCE_MS * this.#scale;
    return Math.max(
      Math.min(this.#retryMs - this.#spentMs, usualMs),
      Math.min(SILENCE_MS, usualMs),
    );
  }
}

/** Limits a difference of wall-clock times, which can jump in both directions. */
function clamp(ms: number, maxMs: number): number {
  return Math.min(Math.max(ms, 0), maxMs);
}
