/**
 * Tells a thread that one of its lines has a message. While messages keep coming, the thread looks
 * for them in each iteration of its event loop, and senders needn't wake it, which takes system calls.
 *
 * ```
 * sender                          receiver
 * publish the bytes               find nothing, and mark the bell ASLEEP
 * if the bell is ASLEEP: ring     look again, and wait only if there is still nothing
 * ```
 *
 * Each writes before it reads, so at least one of them sees the other, and no wake-up is lost.
 *
 * @module
 */

const AWAKE = 0, ASLEEP = 1;
/** A bell has a cache line to itself. */
const BELL_BYTES = 64;

/** A thread's word in shared memory. A structured clone shares it. */
export type Bell = Int32Array;

/** Receives what has arrived on a line. Returns whether there was anything. */
export type Poll = () => boolean;

/** Creates a {@linkcode Bell}. */
export function newBell(): Bell {
  return new Int32Array(new SharedArrayBuffer(BELL_BYTES));
}

/** Wakes a bell's thread if it sleeps. Call this after publishing something for it. */
export function ring(bell: Bell): void {
  // Only the sender that finds it asleep writes, so that busy threads keep the word in their caches.
  if (Atomics.load(bell, 0) === AWAKE) return;
  if (Atomics.exchange(bell, 0, AWAKE) === ASLEEP) Atomics.notify(bell, 0);
}

/** Receives on all lines of a thread. */
export class Doorbell {
  readonly #bell: Bell;
  readonly #defer: (callback: () => void) => void;
  readonly #polls = new Set<Poll>();
  #isListening = false;

  /** @param defer calls back once in the event loop's current or next iteration */
  constructor(bell: Bell, defer: (callback: () => void) => void) {
    this.#bell = bell;
    this.#defer = defer;
  }

  /** Starts to poll a line, but not before the caller has returned. */
  add(poll: Poll): void {
    this.#polls.add(poll);
    // Something may have arrived before, and the wake-up for it has gone unused.
    if (this.#isListening) return ring(this.#bell);
    this.#isListening = true;
    this.#defer(this.#listen);
  }

  /** Stops polling a line. After the last one, nothing waits for the bell. */
  remove(poll: Poll): void {
    this.#polls.delete(poll);
    if (this.#polls.size === 0) ring(this.#bell);
  }

  readonly #listen = (): void => {
    if (this.#polls.size === 0) return void (this.#isListening = false);
    if (this.#pollAll()) return this.#defer(this.#listen);
    Atomics.store(this.#bell, 0, ASLEEP);
    if (this.#pollAll()) Atomics.store(this.#bell, 0, AWAKE);
    const wait = Atomics.waitAsync(this.#bell, 0, ASLEEP);
    if (wait.async) wait.value.then(this.#listen);
    else this.#defer(this.#listen);
  };

  #pollAll(): boolean {
    let hasAny = false;
    for (const poll of this.#polls) hasAny = poll() || hasAny;
    return hasAny;
  }
}
