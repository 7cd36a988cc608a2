/**
 * Decides when collected writes are sent.
 *
 * @module
 */

/**
 * Time between two requests while writes keep coming. Readers wait half of it on average. At 2,000
 * appends a second, 5 ms would take nearly twice the CPU time, in the server and in the client.
 */
export const PACE_MS = 15;

/**
 * Holds items back while others are under way, and hands them over together:
 *
 * - at once if there are no others, so that a lone writer never depends on a timer;
 * - at once if as many wait as were ever open lately. These are loops that wait for their results,
 *   so no more can come;
 * - at once if one is urgent and no request is under way. Otherwise, one such loop among other
 *   writers would only get one append per `PACE_MS`;
 * - otherwise `PACE_MS` after the last request, for each request that is under way. So a slow server
 *   gets fewer connections, but a request that hangs doesn't stop the next ones.
 */
export class Pace<T> {
  readonly #send: (items: T[]) => void;
  readonly #onIdle: () => void;
  #waiting: T[] = [];
  /** Requests without a first result, and their items. */
  #requests = 0;
  #underWay = 0;
  /** The most items that were waiting or under way, since the timer last ran out. */
  #crowd = 0;
  #sentMs = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #isDue = false;

  /** @param send has to call {@linkcode Pace.begin} for each request */
  constructor(send: (items: T[]) => void, onIdle: () => void) {
    this.#send = send;
    this.#onIdle = onIdle;
  }

  /** Whether nothing waits or is under way. */
  get isIdle(): boolean {
    return !this.#requests && !this.#waiting.length;
  }

  add(item: T, isUrgent: boolean): void {
    const { isIdle } = this;
    const count = this.#waiting.push(item);
    const skipsTimer = !this.#requests && (isUrgent || count >= this.#crowd);
    this.#crowd = Math.max(this.#crowd, count + this.#underWay);
    if (this.#isDue) return;
    if (isIdle || skipsTimer) {
      this.#isDue = true;
      // Other calls at the same moment go along.
      Promise.resolve().then(() => this.#flush());
    } else if (count === 1) this.#plan();
  }

  /** Counts a request as under way, until the result is called for the first time. */
  begin(items: number): () => void {
    let isOver = false;
    this.#requests++;
    this.#underWay += items;
    return () => {
      if (isOver) return;
      isOver = true;
      this.#requests--;
      this.#underWay -= items;
      if (this.isIdle) this.#onIdle();
      else if (this.#waiting.length && this.#requests) this.#plan();
    };
  }

  #plan(): void {
    const gapMs = PACE_MS * Math.max(this.#requests, 1);
    // The clock may have been set back.
    const passedMs = Math.max(Date.now() - this.#sentMs, 0);
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => {
      this.#crowd = this.#waiting.length + this.#underWay;
      this.#flush();
    }, Math.max(gapMs - passedMs, 0));
  }

  #flush(): void {
    const items = this.#waiting;
    clearTimeout(this.#timer);
    this.#waiting = [];
    this.#isDue = false;
    this.#sentMs = Date.now();
    this.#send(items);
    if (this.isIdle) this.#onIdle();
  }
}
