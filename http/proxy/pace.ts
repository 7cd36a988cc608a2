import { type Clock, pause } from "../../io/mod.ts";

/** Time between two rounds of appends, as in the client. Readers wait half of it on average. */
export const PACE_MS = 15;

/**
 * Lets the answers of a shard append at the same moments, so that they share a sync and the work around
 * it. An answer that is alone never waits.
 */
export class Pace {
  readonly #clock: Clock;
  /** When the last round began. */
  #lastMs = -Infinity;
  /** The only answer of the last or the coming round; undefined if it has several. */
  #only: object | undefined;
  #coming: Promise<void> | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves when an answer may append what has arrived. Undefined if it may do so now. */
  round(answer: object): Promise<void> | undefined {
    if (this.#coming !== undefined) {
      this.#only = undefined;
      return this.#coming;
    }
    const nowMs = this.#clock.monotonicMs();
    const waitMs = this.#only === answer ? 0 : this.#lastMs + PACE_MS - nowMs;
    this.#only = answer;
    if (waitMs <= 0) {
      this.#lastMs = nowMs;
      return undefined;
    }
    return this.#coming = pause(this.#clock, waitMs).then(() => {
      this.#lastMs = this.#clock.monotonicMs();
      this.#coming = undefined;
    });
  }
}
