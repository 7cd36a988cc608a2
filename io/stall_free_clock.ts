/**
 * A clock for timeouts that skips the time in which the thread was stalled or suspended. Afterwards,
 * the thread hasn't yet seen what has happened meanwhile, so nothing should time out at once.
 *
 * Its owner calls `tick()` regularly, and a long gap between two ticks only counts as `stepMsMax`.
 * Each `nowMs` is a time of the monotonic clock.
 */
export class StallFreeClock {
  readonly #stepMsMax: number;
  #lastTickMs: number | undefined;
  #elapsedMs = 0;

  /**
   * @param stepMsMax the most time that counts between two ticks
   * @param startMs when the clock starts; by default at its first tick
   */
  constructor(stepMsMax: number, startMs?: number) {
    this.#stepMsMax = stepMsMax;
    this.#lastTickMs = startMs;
  }

  /** The time that has counted up to the last tick. */
  get elapsedMs(): number {
    return this.#elapsedMs;
  }

  /** The time that has counted up to `nowMs`. This is not a tick. */
  elapsedMsAt(nowMs: number): number {
    return this.#elapsedMs + this.#stepMs(nowMs);
  }

  /** Advances the clock, and returns by how many milliseconds. */
  tick(nowMs: number): number {
    const stepMs = this.#stepMs(nowMs);
    this.#elapsedMs += stepMs;
    this.#lastTickMs = nowMs;
    return stepMs;
  }

  #stepMs(nowMs: number): number {
    return Math.min(nowMs - (this.#lastTickMs ?? nowMs), this.#stepMsMax);
  }
}
