/** A pending `acquire()`. */
interface Waiter {
  readonly size: number;
  readonly start: () => void;
}

/**
 * Limits the total size of work in progress, such as a number or bytes. Work that doesn't fit
 * waits, in order. Work that is larger than the limit runs alone.
 */
export class Semaphore {
  readonly #sizeMax: number;
  readonly #waitersMax: number;
  readonly #waiting = new Set<Waiter>();
  #size = 0;

  constructor(sizeMax: number, waitersMax: number) {
    this.#sizeMax = sizeMax;
    this.#waitersMax = waitersMax;
  }

  /** Total size of the work in progress. */
  get size(): number {
    return this.#size;
  }

  /** Number of waiters. */
  get waiting(): number {
    return this.#waiting.size;
  }

  /** Whether the wait queue is full. `acquire()` doesn't enforce this, so callers must check. */
  get isFull(): boolean {
    return this.#waiting.size >= this.#waitersMax;
  }

  /** Acquires `size` if that needs no waiting. Pair it with {@linkcode Semaphore.release}. */
  tryAcquire(size: number): boolean {
    if (this.#waiting.size > 0 || !this.#fits(size)) return false;
    this.#size += size;
    return true;
  }

  /** Acquires `size`, and waits if necessary. Rejects with the signal's reason. */
  acquire(size: number, signal: AbortSignal): Promise<void> {
    if (this.tryAcquire(size)) return Promise.resolve();
    return new Promise((resolve, reject) => {
      const stop = () => {
        this.#waiting.delete(waiter);
        reject(signal.reason);
        this.#next();
      };
      const waiter: Waiter = {
        size,
        start() {
          signal.removeEventListener("abort", stop);
          resolve();
        },
      };
      if (signal.aborted) return reject(signal.reason);
      signal.addEventListener("abort", stop, { once: true });
      this.#waiting.add(waiter);
    });
  }

  /** Releases `size`, and starts the waiters that fit. */
  release(size: number): void {
    this.#size -= size;
    this.#next();
  }

  /** Acquires a size of 1, runs `work`, and releases it. */
  async run<T>(signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    await this.acquire(1, signal);
    try {
      return await work();
    } finally {
      this.release(1);
    }
  }

  #fits(size: number): boolean {
    return this.#size === 0 || this.#size + size <= this.#sizeMax;
  }

  #next(): void {
    for (const waiter of this.#waiting) {
      if (!this.#fits(waiter.size)) return;
      this.#waiting.delete(waiter);
      this.#size += waiter.size;
      waiter.start();
    }
  }
}
