/**
 * Simulated time for programs that use the global clock and timers. Hours pass in milliseconds:
 *
 * ```ts
 * using time = new VirtualTime();
 * await time.until(stream.append(1)); // runs all timers that are due before that
 * time.sleep(3_600_000); // like a sleep of the machine
 * ```
 *
 * @module
 */

import { setImmediate } from "node:timers";
import { SimClock } from "../sim/clock.ts";
import { GlobalTimers } from "../sim/globals.ts";

/** Turns of the event loop after which everything has happened that doesn't need a timer. */
const TURNS = 10;

/** Replaces `Date.now()`, `setTimeout()` and `setInterval()` until it is disposed. */
export class VirtualTime implements Disposable {
  readonly #clock = new SimClock();
  readonly #setRealTimeout = setTimeout.bind(globalThis);
  readonly #timers: GlobalTimers;
  readonly #hasSockets: boolean;

  /** With `hasSockets`, some real milliseconds pass before each timer. */
  constructor({ hasSockets = false } = {}) {
    this.#hasSockets = hasSockets;
    this.#clock.wallOffsetMs = Date.now();
    this.#timers = new GlobalTimers(this.#clock);
  }

  get nowMs(): number {
    return this.#clock.wallMs();
  }

  /** Number of active timers. */
  get pending(): number {
    return this.#timers.pending;
  }

  /** Lets time pass until a promise is settled. */
  async until<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const settle = () => {
      isSettled = true;
    };
    promise.then(settle, settle);
    for (;;) {
      for (let turn = 0; turn < TURNS && !isSettled; turn++) {
        await new Promise<void>((resolve) => {
          if (this.#hasSockets) this.#setRealTimeout(resolve, 0);
          else setImmediate(resolve);
        });
      }
      if (isSettled) return promise;
      if (!await this.#clock.step()) throw new Error("nothing will happen any more");
    }
  }

  /** Moves the clock forward without running timers. */
  sleep(ms: number): void {
    this.#clock.wallOffsetMs += ms;
  }

  [Symbol.dispose](): void {
    this.#timers[Symbol.dispose]();
  }
}
