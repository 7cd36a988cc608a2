import type { Clock, CoreTime, Timer } from "../../io/mod.ts";

/** Other threads use a simulated core for this time, and then leave it alone for the same time. */
const CONTENDED_MS = 2_000;

/** Simulated work takes no time, so its pauses do. Other events then fall between two slices. */
const AFTER_IO_MS = 8;

const NO_TIMER: Timer = { cancel() {} };

/** The clock of one process on a simulated machine. Its timers end with the process. */
export class ProcessClock implements Clock {
  readonly #machine: Clock;
  #dead = false;

  constructor(machine: Clock) {
    this.#machine = machine;
  }

  /** No timer of this process runs from now on. */
  close(): void {
    this.#dead = true;
  }

  monotonicMs(): number {
    return this.#machine.monotonicMs();
  }

  wallMs(): number {
    return this.#machine.wallMs();
  }

  uptimeMs(): number | undefined {
    return this.#machine.uptimeMs?.();
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    if (this.#dead) return NO_TIMER;
    return this.#machine.setTimer(delayMs, () => {
      if (!this.#dead) callback();
    });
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
    this.setTimer(AFTER_IO_MS, callback);
  }

  /**
   * Returns the times of a thread that always has work. Sometimes it has to wait for its core, and
   * sometimes not.
   */
  coreTime(): CoreTime {
    const nowMs = this.monotonicMs();
    const waves = Math.floor(nowMs / (2 * CONTENDED_MS));
    const contendedMs = waves * CONTENDED_MS + Math.min(nowMs % (2 * CONTENDED_MS), CONTENDED_MS);
    return { ranMs: 0.3 * nowMs, waitedMs: 0.65 * contendedMs };
  }
}
