import type { CheckedModule, FoldRequest, FoldResult } from "../../folds/mod.ts";
import { type Clock, pause } from "../../io/mod.ts";
import type { SimRandom } from "./random.ts";

const FOLD_MS_MAX = 30;
/** Probability that the server can't fold, for reasons that have nothing to do with the fold. */
const UNABLE = 0.02;

/** Messages of this length can't be folded. */
export const BAD_LENGTH = 13;

/**
 * Folds messages without a thread. The state consists of all messages, one after the other, so it
 * shows missing and repeated messages.
 */
export class SimFoldExecutor {
  readonly #clock: Clock;
  readonly #random: SimRandom;
  #isClosed = false;

  constructor(clock: Clock, random: SimRandom) {
    this.#clock = clock;
    this.#random = random;
  }

  async fold({ state, messages }: FoldRequest): Promise<FoldResult> {
    await pause(this.#clock, this.#random.next() * FOLD_MS_MAX);
    if (this.#isClosed || this.#random.chance(UNABLE)) throw new Error("simulated: can't fold now");
    const bad = messages.findIndex(({ length }) => length === BAD_LENGTH);
    const good = bad < 0 ? messages : messages.slice(0, bad);
    const joined = new Uint8Array(good.reduce((sum, { length }) => sum + length, state.length));
    let at = state.length;
    joined.set(state);
    for (const message of good) {
      joined.set(message, at);
      at += message.length;
    }
    const result = { state: joined, folded: good.length, skipped: 0 };
    if (bad < 0) return result;
    return { ...result, failure: { reason: "trapped", detail: "simulated" } };
  }

  check(): Promise<CheckedModule> {
    return Promise.reject(new Error("simulated modules are not checked"));
  }

  close(): void {
    this.#isClosed = true;
  }
}
