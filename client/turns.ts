/**
 * Runs work in the order of the calls, without waiting for an invocation that was cut off.
 *
 * @module
 */

import { Heartbeat } from "./heartbeat.ts";

interface Turn {
  readonly heartbeat: Heartbeat;
  readonly result: Promise<unknown>;
  /** The turn before it, until that has settled. */
  readonly waitsFor: { turn: Turn | undefined };
}

/** One queue for each key. */
export class Turns {
  readonly #last = new Map<string, Turn>();

  /** Runs `work` after all earlier work with this key, even if that fails. */
  async run<T>(key: string, work: () => T | Promise<T>): Promise<T> {
    const waitsFor = { turn: this.#last.get(key) };
    const result = endOf(waitsFor.turn).then(() => {
      waitsFor.turn = undefined;
      return work();
    });
    const turn = { heartbeat: new Heartbeat(), result, waitsFor };
    this.#last.set(key, turn);
    try {
      return await result;
    } finally {
      turn.heartbeat.stop();
      if (this.#last.get(key) === turn) this.#last.delete(key);
    }
  }

  /** Waits for all work with this key that has been started so far. */
  settled(key: string): Promise<void> {
    return endOf(this.#last.get(key));
  }
}

/** A turn that was cut off may have been waiting for one that still runs. */
async function endOf(last: Turn | undefined): Promise<void> {
  for (let turn = last; turn; turn = turn.waitsFor.turn) {
    if (await turn.heartbeat.waitFor(turn.result)) return;
  }
}
