/** Limits the number of requests at the same time. The others wait in order. */
export class Turns {
  readonly #most: number;
  readonly #mostPerHost: number;
  readonly #underWay = new Map<string, number>();
  readonly #waiting = new Set<{ readonly host: string; readonly start: () => void }>();
  #count = 0;

  /**
   * @param most number of requests in total
   * @param mostPerHost number of requests to one host. Requests to other hosts overtake those that
   * wait for it. Otherwise, a receiver that no longer responds would delay all of them.
   */
  constructor(most: number, mostPerHost: number) {
    this.#most = most;
    this.#mostPerHost = mostPerHost;
  }

  /** Waits for a turn. Returns whether there is one; if so, call {@linkcode end} after it. */
  begin(host: string, signal?: AbortSignal): Promise<boolean> {
    if (signal?.aborted) return Promise.resolve(false);
    if (this.#isFree(host)) {
      this.#add(host, 1);
      return Promise.resolve(true);
    }
    return new Promise((resolve) => {
      const leave = () => {
        this.#waiting.delete(entry);
        resolve(false);
      };
      const start = () => {
        signal?.removeEventListener("abort", leave);
        resolve(true);
      };
      const entry = { host, start };
      this.#waiting.add(entry);
      signal?.addEventListener("abort", leave, { once: true });
    });
  }

  /** Ends a turn, and starts the next one. */
  end(host: string): void {
    this.#add(host, -1);
    for (const entry of this.#waiting) {
      if (!this.#isFree(entry.host)) continue;
      this.#waiting.delete(entry);
      this.#add(entry.host, 1);
      return entry.start();
    }
  }

  #isFree(host: string): boolean {
    return this.#count < this.#most && (this.#underWay.get(host) ?? 0) < this.#mostPerHost;
  }

  #add(host: string, change: 1 | -1): void {
    this.#count += change;
    const count = (this.#underWay.get(host) ?? 0) + change;
    if (count === 0) this.#underWay.delete(host);
    else this.#underWay.set(host, count);
  }
}
