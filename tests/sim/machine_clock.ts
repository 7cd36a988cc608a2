import type { Clock, Timer } from "../../io/mod.ts";
import type { SimClock } from "./clock.ts";

/**
 * The clock of one simulated machine. While the machine is paused, time continues but nothing runs:
 * everything that is due waits, and runs at once afterwards, like after SIGSTOP and SIGCONT.
 */
export class MachineClock implements Clock {
  readonly #clock: SimClock;
  /** Timers that were due during a pause, or undefined without a pause. */
  #held: (() => void)[] | undefined;
  /** Until when the only thread is blocked. */
  #busyUntilMs = -Infinity;

  #wallOffsetMs: number;
  #leastOffsetMs: number;

  constructor(clock: SimClock, wallOffsetMs: number) {
    this.#clock = clock;
    this.#wallOffsetMs = this.#leastOffsetMs = wallOffsetMs;
  }

  /** Difference between the wall clock and the time of the run. Faults let it jump. */
  get wallOffsetMs(): number {
    return this.#wallOffsetMs;
  }

  set wallOffsetMs(offsetMs: number) {
    this.#wallOffsetMs = offsetMs;
    this.#leastOffsetMs = Math.min(this.#leastOffsetMs, offsetMs);
  }

  /** The time of the wall clock with the smallest difference that it ever had. */
  get leastWallMs(): number {
    return this.monotonicMs() + this.#leastOffsetMs;
  }

  get paused(): boolean {
    return this.#held !== undefined;
  }

  pause(): void {
    this.#held ??= [];
  }

  /** Ends the pause. Timers that were due run one after the other. */
  resume(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const run of held) this.#clock.setTimer(0, run);
  }

  /** Blocks the thread. After this call it is later, and nothing else has run. */
  block(ms: number): void {
    this.#busyUntilMs = this.monotonicMs() + ms;
  }

  monotonicMs(): number {
    return Math.max(this.#clock.monotonicMs(), this.#busyUntilMs);
  }

  wallMs(): number {
    return this.monotonicMs() + this.wallOffsetMs;
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    let isCancelled = false;
    const run = () => {
      if (isCancelled) return;
      const leftMs = this.#leftMs();
      if (leftMs > 0) timer = this.#clock.setTimer(leftMs, run);
      else if (this.#held === undefined) callback();
      else this.#held.push(run);
    };
    let timer = this.#clock.setTimer(delayMs + this.#leftMs(), run);
    return {
      cancel() {
        isCancelled = true;
        timer.cancel();
      },
    };
  }

  #leftMs(): number {
    return this.monotonicMs() - this.#clock.monotonicMs();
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
}
