import { FairQueue, type Owner } from "./fair_queue.ts";

/** Gives a place back. */
export type Leave = () => void;

/**
 * What to call when a signal aborts. Thousands can wait with the same signal, and each
 * `addEventListener()` compares the listener with all that it has.
 */
const onAbort = new WeakMap<AbortSignal, Set<() => void>>();

function callbacksOf(signal: AbortSignal): Set<() => void> {
  const known = onAbort.get(signal);
  if (known !== undefined) return known;
  const callbacks = new Set<() => void>();
  onAbort.set(signal, callbacks);
  signal.addEventListener("abort", () => callbacks.forEach((call) => call()), { once: true });
  return callbacks;
}

/** Limits how much work runs at once. The rest waits in a {@linkcode FairQueue}. */
export class Places {
  readonly #queue: FairQueue<(leave: Leave) => void>;
  readonly #nowMs: () => number;

  /**
   * @param most places of all, of a bucket, and so on. The last number is for the rest
   * @param nowMs without a clock, owners get equally many turns, however long these are
   */
  constructor(most: readonly number[], nowMs: () => number = () => 0) {
    this.#queue = new FairQueue(most);
    this.#nowMs = nowMs;
  }

  /** Whether nobody has a place or waits for one. */
  get isIdle(): boolean {
    return this.#queue.isIdle;
  }

  /** Waits for a place. Returns undefined if the signal aborts first. */
  enter(owner: Owner, signal?: AbortSignal): Promise<Leave | undefined> {
    if (signal?.aborted) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      const callbacks = signal && callbacksOf(signal);
      const giveUp = (): void => {
        this.#queue.delete(owner, begin);
        resolve(undefined);
      };
      const begin = (leave: Leave): void => {
        callbacks?.delete(giveUp);
        resolve(leave);
      };
      callbacks?.add(giveUp);
      this.#queue.add(owner, begin);
      this.#next();
    });
  }

  #next(): void {
    const turn = this.#queue.take();
    if (turn === undefined) return;
    const beganMs = this.#nowMs();
    turn.item(() => {
      turn.end(this.#nowMs() - beganMs);
      this.#next();
    });
    this.#next();
  }
}
