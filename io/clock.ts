/**
 * The clock and the timers of the machine.
 *
 * @module
 */

import { setImmediate } from "node:timers";
import { threadCoreTime } from "./machine.ts";
import type { Clock, CoreTime, Timer } from "./mod.ts";
import { isDeno } from "./runtime.ts";

/** Longest delay of `setTimeout`. It runs longer ones immediately. */
const TIMER_DELAY_MS_MAX = 2 ** 31 - 1;

/**
 * Turns of the event loop between two checks for I/O while it has work. Deno only checks in every
 * 61st (Tokio's `event_interval`). Empty turns take about 1 µs each, whereas a timer of 0 ms would
 * leave the core idle for 2 ms.
 */
const TURNS_PER_POLL = isDeno ? 61 : 1;

export class SystemClock implements Clock {
  #timers = new Set<SystemTimer>();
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

  coreTime(): CoreTime | undefined {
    return threadCoreTime();
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    const timer = new SystemTimer(this.#timers, callback, performance.now() + delayMs);
    if (!this.#closed) timer.arm();
    return timer;
  }

  // Uses one `setImmediate` per turn for all callbacks. It takes microseconds and runs after the
  // current I/O. A timer of 0 ms could wait for two turns.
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

  afterIo(callback: () => void): void {
    let left = TURNS_PER_POLL;
    const turn = (): void => {
      if (this.#closed) return;
      if (left-- > 0) setImmediate(turn);
      else callback();
    };
    turn();
  }

  /** Cancels all callbacks and accepts no new ones, so that the process can end. */
  close(): void {
    this.#closed = true;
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
    const callbacks = this.#deferred;
    this.#deferred = [];
    for (const callback of callbacks) if (!this.#closed) callback();
    this.#scheduled = false;
    if (this.#deferred.length > 0) this.#schedule();
    const last = this.#deferredLast;
    this.#deferredLast = [];
    for (const callback of last) if (!this.#closed) callback();
  };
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
