/**
 * The clock and the timers of the machine.
 *
 * @module
 */

import { uptime } from "node:os";
import { setImmediate } from "node:timers";
import { threadCoreTime } from "./machine.ts";
import type { Clock, CoreTime, Timer } from "./mod.ts";
import { isDeno, isGranted } from "./runtime.ts";

/** The longest delay that `setTimeout` supports. It fires immediately for longer delays. */
const TIMER_DELAY_MS_MAX = 2 ** 31 - 1;

/**
 * The event loop iterations between two polls for I/O while the loop is busy. Deno only polls in
 * every 61st (Tokio's `event_interval`). An empty iteration takes about 1 µs, whereas a 0 ms timer
 * would leave the core idle for 2 ms.
 */
const TURNS_PER_POLL = isDeno ? 61 : 1;
/**
 * The longest that `afterIo()` waits for those iterations, which can take seconds if they aren't
 * empty. Tokio counts their tasks toward its interval too, so a loop that busy polls sooner.
 */
const POLL_WAIT_MS_MAX = 16;

export class SystemClock implements Clock {
  #timers = new Set<SystemTimer>();
  #deferredFirst: (() => void)[] = [];
  #deferred: (() => void)[] = [];
  #deferredLast: (() => void)[] = [];
  #scheduled = false;
  #closed = false;

  monotonicMs(): number {
    return performance.now();
  }

  wallMs(): number {
    return Date.now();
  }

  uptimeMs(): number | undefined {
    if (!isGranted({ name: "sys", kind: "osUptime" })) return undefined;
    try {
      return uptime() * 1_000;
    } catch {
      // Node reads a file for this.
      return undefined;
    }
  }

  coreTime(): CoreTime | undefined {
    return threadCoreTime();
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    const timer = new SystemTimer(this.#timers, callback, performance.now() + delayMs);
    if (!this.#closed) timer.arm();
    return timer;
  }

  // All callbacks share one `setImmediate` per iteration, which takes microseconds and runs after
  // the current I/O. A 0 ms timer could wait for two iterations.
  defer(callback: () => void): void {
    if (this.#closed) return;
    this.#deferred.push(callback);
    this.#schedule();
  }

  deferLast(callback: () => void): void {
    if (this.#closed) return;
    this.#deferredLast.push(callback);
    this.#schedule();
  }

  deferFirst(callback: () => void): void {
    if (this.#closed) return;
    this.#deferredFirst.push(callback);
    this.#schedule();
  }

  afterIo(callback: () => void): void {
    let left = TURNS_PER_POLL, untilMs: number | undefined;
    const turn = (): void => {
      if (this.#closed) return;
      // Count from the first iteration, because the caller's work can continue after the call.
      const nowMs = this.monotonicMs();
      untilMs ??= nowMs + POLL_WAIT_MS_MAX;
      if (--left > 0 && nowMs < untilMs) setImmediate(turn);
      else callback();
    };
    if (!this.#closed) setImmediate(turn);
  }

  /** Cancels all callbacks and accepts no new ones, so that the process can end. */
  close(): void {
    this.#closed = true;
    this.#deferredFirst = [];
    this.#deferred = [];
    this.#deferredLast = [];
    for (const timer of this.#timers) timer.cancel();
  }

  #schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    setImmediate(this.#runDeferred);
  }

  readonly #runDeferred = (): void => {
    this.#run(this.#deferredFirst);
    this.#run(this.#deferred);
    this.#scheduled = false;
    if (this.#deferredFirst.length + this.#deferred.length > 0) this.#schedule();
    this.#run(this.#deferredLast);
  };

  /** Empties a list and runs its callbacks. Those that they add stay in it. */
  #run(callbacks: (() => void)[]): void {
    if (callbacks.length === 0) return;
    for (const callback of callbacks.splice(0)) if (!this.#closed) callback();
  }
}

class SystemTimer implements Timer {
  readonly pending: Set<SystemTimer>;
  readonly callback: () => void;
  readonly dueMs: number;
  #id: ReturnType<typeof setTimeout> | undefined;

  constructor(
    pending: Set<SystemTimer>,
    callback: () => void,
    dueMs: number,
  ) {
    this.pending = pending;
    this.callback = callback;
    this.dueMs = dueMs;
  }

  arm(): void {
    this.pending.add(this);
    const delayMs = Math.max(0, this.dueMs - performance.now());
    this.#id = setTimeout(this.#fire, Math.min(Math.ceil(delayMs), TIMER_DELAY_MS_MAX));
  }

  cancel(): void {
    this.pending.delete(this);
    clearTimeout(this.#id);
  }

  readonly #fire = (): void => {
    if (this.dueMs > performance.now()) return this.arm();
    this.pending.delete(this);
    this.callback();
  };
}
