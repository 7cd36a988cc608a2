import { FairQueue, type Owner } from "./fair_queue.ts";
import type { Allowance } from "./shared_limit.ts";

/** Releases a slot. */
export type Release = () => void;

/**
 * The abort callbacks of each signal, which share one listener. Thousands of waiters can have the
 * same signal, and each `addEventListener()` scans all existing listeners.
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

/** A fair semaphore: limits concurrent work, and queues the rest in a {@linkcode FairQueue}. */
export class FairSemaphore {
  readonly #queue: FairQueue<(leave: Release) => void>;
  readonly #nowMs: () => number;
  readonly #slots: Allowance | undefined;

  /**
   * @param most the slots by depth: in total, per bucket, and so on. The last number repeats
   * @param nowMs the clock. Without one, owners get equal numbers of turns instead of equal time
   * @param slots a further limit, which must assure this semaphore of a slot
   */
  constructor(most: readonly number[], nowMs: () => number = () => 0, slots?: Allowance) {
    this.#queue = new FairQueue(most);
    this.#nowMs = nowMs;
    this.#slots = slots;
  }

  /** Whether no slot is taken or waited for. */
  get isIdle(): boolean {
    return this.#queue.isIdle;
  }

  /** Waits for a slot, and returns its release function; undefined if the signal aborts first. */
  acquire(owner: Owner, signal?: AbortSignal): Promise<Release | undefined> {
    if (signal?.aborted) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      const callbacks = signal && callbacksOf(signal);
      const giveUp = (): void => {
        this.#queue.delete(owner, begin);
        resolve(undefined);
      };
      const begin = (leave: Release): void => {
        callbacks?.delete(giveUp);
        resolve(leave);
      };
      callbacks?.add(giveUp);
      this.#queue.add(owner, begin);
      this.#next();
    });
  }

  #next(): void {
    if (this.#slots?.allows(1) === false) return;
    const turn = this.#queue.take();
    if (turn === undefined) return;
    const beganMs = this.#nowMs();
    this.#slots?.add(1);
    turn.item(() => {
      this.#slots?.add(-1);
      turn.end(this.#nowMs() - beganMs);
      this.#next();
    });
    this.#next();
  }
}
