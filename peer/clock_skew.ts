import { StallFreeClock } from "../io/mod.ts";

/** Clocks agree if they differ by at most this. */
export const WALL_OFFSET_MS_MAX = 1_000;
/** How long clocks must disagree before an operator is warned. */
const LASTING_MS = 10_000;

/**
 * Tells a wrong clock from a stalled thread. After a stall, old pings look like those of a clock that
 * is behind, but only until the next one arrives.
 */
export class ClockSkew {
  /** Runs while the clocks disagree. */
  #age: StallFreeClock | undefined;

  /** Whether the clocks have disagreed for long enough to warn. */
  get hasLasted(): boolean {
    return (this.#age?.elapsedMs ?? 0) >= LASTING_MS;
  }

  /** Call this at least once a second. @param nowMs on the monotonic clock */
  observe(agree: boolean, nowMs: number): void {
    if (agree) this.#age = undefined;
    else (this.#age ??= new StallFreeClock(WALL_OFFSET_MS_MAX)).tick(nowMs);
  }
}
