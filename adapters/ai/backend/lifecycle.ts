/**
 * The work of a handler that outlasts its requests, and how that ends at a shutdown.
 *
 * @module
 */

import { type Access, backoffMs, isRetryable, platform } from "@ursula/client";
import { isTemporary } from "../../errors.ts";
import { pause, untilAborted } from "../../pause.ts";
import { Running } from "./running.ts";

/** How long an answer is kept while Ursula can't be reached. */
export const OUTAGE_MS_MAX: number = 5 * 60_000;
/** How long interrupted answers have to be stored after a grace period. */
const STORE_MS = 3_000;
/** Longer timers fire at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** Runs tasks in the background until it is closed. */
export class Lifecycle {
  readonly #waitUntil: ((promise: Promise<unknown>) => void) | undefined;
  readonly #tasks = new Running<Promise<unknown>, Promise<unknown>>();
  readonly #closing = new AbortController();
  readonly #lastCall = new AbortController();
  readonly #deadline = new AbortController();
  #lastCallMs = Infinity;

  constructor(waitUntil: ((promise: Promise<unknown>) => void) | undefined) {
    this.#waitUntil = waitUntil;
  }

  /** Aborted when new questions must go to other processes. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  /** Aborted after half the grace period. An answer that began later would probably be cut off. */
  get lastCall(): AbortSignal {
    return this.#lastCall.signal;
  }

  get msToLastCall(): number {
    return this.#lastCallMs - performance.now();
  }

  /** Aborted when running answers must end. */
  get deadline(): AbortSignal {
    return this.#deadline.signal;
  }

  /** Lets work go on without its request. */
  keep(work: Promise<unknown>): void {
    const task = work.catch(console.error).finally(() => release());
    const release: () => void = this.#tasks.set(task, task);
    this.#waitUntil?.(task);
  }

  /** Retries idempotent work through an outage, or while there is no token, until the deadline. */
  async persist<T>(access: Access, work: () => Promise<T>): Promise<T> {
    const untilMs = performance.now() + OUTAGE_MS_MAX;
    for (let retries = 0;; retries++) {
      try {
        return await work();
      } catch (error) {
        if (platform.isPlatformLimit(error)) throw error;
        // The reads in it fail at once without a token, and with the function's own error.
        const mayPass = typeof access.token === "function"
          ? isTemporary(error, access)
          : isRetryable(error);
        if (!mayPass || this.deadline.aborted || performance.now() > untilMs) {
          throw error;
        }
        await pause(backoffMs(retries), this.deadline);
      }
    }
  }

  /** Resolves when all tasks have ended, but shortly after a grace period at the latest. */
  async close(graceMs: number): Promise<void> {
    const abortAfter = (ms: number, control: AbortController) =>
      ms > 0 ? setTimeout(() => control.abort(), Math.min(ms, TIMER_MS_MAX)) : void control.abort();
    this.#lastCallMs = Math.min(this.#lastCallMs, performance.now() + graceMs / 2);
    this.#closing.abort();
    const timers = [abortAfter(graceMs / 2, this.#lastCall), abortAfter(graceMs, this.#deadline)];
    const overdue = new AbortController(), givenUp = untilAborted(overdue.signal);
    if (graceMs > 0) timers.push(abortAfter(graceMs + STORE_MS, overdue));
    while (this.#tasks.size > 0 && !overdue.signal.aborted) {
      await this.#tasks.drain((task) => Promise.race([task, givenUp]));
    }
    for (const timer of timers) clearTimeout(timer);
  }
}
