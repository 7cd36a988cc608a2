/** A link to a store whose transfers share its bandwidth, in simulated time. */

import { type Clock, pause } from "../../io/mod.ts";

const STEP_MS = 100;

/** One direction of one node's link. */
export class SlowLink {
  bytesPerSecond: number;
  /** The bytes of transfers that were aborted. */
  wastedBytes = 0;
  readonly #clock: Clock;
  #transfers = 0;

  constructor(clock: Clock, bytesPerSecond: number) {
    this.#clock = clock;
    this.bytesPerSecond = bytesPerSecond;
  }

  /** Resolves when all bytes have crossed the link. @throws the signal's reason */
  async carry(
    bytes: number,
    signal?: AbortSignal,
    onBytes?: (bytes: number) => void,
  ): Promise<void> {
    this.#transfers++;
    let left = bytes;
    try {
      while (left > 0) {
        await pause(this.#clock, STEP_MS, signal);
        signal?.throwIfAborted();
        const moved = Math.min(left, this.bytesPerSecond * STEP_MS / 1_000 / this.#transfers);
        left -= moved;
        if (moved > 0) onBytes?.(moved);
      }
    } finally {
      if (left > 0) this.wastedBytes += bytes - left;
      this.#transfers--;
    }
  }
}
