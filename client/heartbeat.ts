/**
 * Shows whether the work of another request is still running.
 *
 * A serverless platform can cancel an invocation and keep its process. No `finally` runs then, and
 * its promises never settle. So state that outlives a request only proves that work is running while
 * a timer of that invocation still fires.
 *
 * @module
 */

const BEAT_MS = 1_000;
/** After so many missed beats, nobody relies on the work any more. */
const MISSED_MAX = 3;
/** After this time without a beat, its state can be deleted. */
const ENDED_MS = 60_000;

/** A timer of the invocation that has created this object. It doesn't keep a process alive. */
export class Heartbeat {
  readonly #timer: ReturnType<typeof setInterval>;
  #lastMs = Date.now();
  /** Shows progress even if `Date` is frozen, as in an app's tests. */
  #beats = 0;
  #isStopped = false;

  /** @param isNeeded asked at each beat; the timer stops once it returns false */
  constructor(isNeeded: () => boolean = () => true) {
    this.#timer = setInterval(() => {
      this.#lastMs = Date.now();
      this.#beats++;
      if (!isNeeded()) this.stop();
    }, BEAT_MS);
    Object(this.#timer).unref?.();
  }

  /** Whether it has just beaten. After a pause of the whole process, this is false for a moment. */
  get isAlive(): boolean {
    return Date.now() - this.#lastMs <= MISSED_MAX * BEAT_MS;
  }

  /** Whether it has been silent for so long that its state can be deleted. */
  get hasEnded(): boolean {
    return Date.now() - this.#lastMs > ENDED_MS;
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** Call this when the work ends. */
  stop(): void {
    this.#isStopped = true;
    clearInterval(this.#timer);
  }

  /**
   * Waits for work of this invocation. Returns false if it was cut off. This compares two timers, so
   * a pause of the whole process doesn't count.
   */
  waitFor(work: Promise<unknown>): Promise<boolean> {
    return new Promise((resolve) => {
      let seen = this.#beats;
      let missed = 0;
      const end = (hasSettled: boolean) => {
        clearInterval(timer);
        resolve(hasSettled);
      };
      const timer = setInterval(() => {
        missed = this.#beats === seen ? missed + 1 : 0;
        seen = this.#beats;
        if (missed >= MISSED_MAX) end(false);
      }, BEAT_MS);
      work.then(() => end(true), () => end(true));
    });
  }
}
