/**
 * Virtual time: events run in the order of their due times, or in the order of their creation if
 * these are equal.
 *
 * @module
 */

import { nextTick } from "node:process";
import { setImmediate } from "node:timers";
import type { Clock, Timer } from "../../io/mod.ts";

class SimTimer implements Timer {
  readonly dueMs: number;
  readonly order: number;
  readonly callback: () => void;
  cancelled = false;

  constructor(dueMs: number, order: number, callback: () => void) {
    this.dueMs = dueMs;
    this.order = order;
    this.callback = callback;
  }

  cancel(): void {
    this.cancelled = true;
  }
}

/**
 * A clock that stands still until {@linkcode SimClock.run} or {@linkcode SimClock.step} advances
 * it. Between two events, all promises that can settle do so. That way a run only depends on its
 * seed.
 */
export class SimClock implements Clock {
  #nowMs = 0;
  #sleptMs = 0;
  #order = 0;
  /** A binary heap that starts with the next event. */
  #events: SimTimer[] = [];

  /** Difference between `wallMs` and `monotonicMs`. Tests change it to let the clock jump. */
  wallOffsetMs = Date.UTC(2026, 0, 1);

  monotonicMs(): number {
    return this.#nowMs;
  }

  wallMs(): number {
    return this.#nowMs + this.wallOffsetMs;
  }

  uptimeMs(): number {
    return this.#nowMs + this.#sleptMs;
  }

  /** Lets the machine sleep: the wall clock and the uptime go on, but not the monotonic clock. */
  suspend(ms: number): void {
    this.wallOffsetMs += ms;
    this.#sleptMs += ms;
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    const timer = new SimTimer(this.#nowMs + Math.max(0, delayMs), this.#order++, callback);
    this.#push(timer);
    return timer;
  }

  defer(callback: () => void): void {
    this.setTimer(0, callback);
  }

  deferFirst(callback: () => void): void {
    this.defer(callback);
  }

  deferLast(callback: () => void): void {
    this.setTimer(0, () => this.setTimer(0, callback));
  }

  afterIo(callback: () => void): void {
    this.deferLast(callback);
  }

  /** Runs the next event. Returns false if there is none. */
  async step(): Promise<boolean> {
    await settled();
    let timer = this.#pop();
    while (timer?.cancelled) timer = this.#pop();
    if (timer === undefined) return false;
    this.#nowMs = timer.dueMs;
    timer.callback();
    await turned();
    return true;
  }

  /** Runs the events of the next `durationMs`, and ends at that time. */
  async run(durationMs: number): Promise<void> {
    const endMs = this.#nowMs + durationMs;
    await turned();
    while (this.#nextMs() <= endMs) await this.step();
    this.#nowMs = endMs;
  }

  /**
   * Runs events until `outcome` settles, and returns its result.
   * @throws Error if there are no more events, or after `limitMs` of virtual time
   */
  async until<T>(outcome: Promise<T>, limitMs = 600_000): Promise<T> {
    let pending = true;
    const over = () => {
      pending = false;
    };
    outcome.then(over, over);
    const endMs = this.#nowMs + limitMs;
    await turned();
    while (pending && this.#nextMs() <= endMs) await this.step();
    if (pending) {
      throw new Error(
        `nothing came of it in ${this.#nowMs} ms of virtual time; ` +
          "it hangs, or waits for a real timer, file or socket",
      );
    }
    return await outcome;
  }

  #nextMs(): number {
    while (this.#events[0]?.cancelled) this.#pop();
    return this.#events[0]?.dueMs ?? Infinity;
  }

  #push(timer: SimTimer): void {
    const events = this.#events;
    let at = events.length;
    while (at > 0) {
      const parent = events[(at - 1) >> 1];
      if (parent === undefined || !before(timer, parent)) break;
      events[at] = parent;
      at = (at - 1) >> 1;
    }
    events[at] = timer;
  }

  #pop(): SimTimer | undefined {
    const events = this.#events;
    const first = events[0];
    const last = events.pop();
    if (last === undefined || events.length === 0) return first;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      const left = events[child];
      if (left === undefined) break;
      const right = events[child + 1];
      const smaller = right !== undefined && before(right, left) ? right : left;
      if (smaller === right) child++;
      if (!before(smaller, last)) break;
      events[at] = smaller;
      at = child;
    }
    events[at] = last;
    return first;
  }
}

function before(one: SimTimer, other: SimTimer): boolean {
  return one.dueMs < other.dueMs || (one.dueMs === other.dueMs && one.order < other.order);
}

/**
 * Resolves when the queue of microtasks is empty. A tick that a microtask asks for only runs then,
 * and costs much less than a turn of the event loop.
 */
async function settled(): Promise<void> {
  await undefined;
  await new Promise<void>((resolve) => nextTick(resolve));
}

/**
 * Resolves in the next turn of the event loop. Only such a turn reports a rejection that has no
 * handler yet, so each event ends with one.
 */
function turned(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
