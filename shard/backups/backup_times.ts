import { LruCache } from "../../io/mod.ts";

/** How many issued times are remembered: far more than there are backups in progress. */
const REMEMBERED_MAX = 1_000;

/** Issues a unique millisecond for each backup id. Group 0's leader does this for all nodes. */
export class BackupTimes {
  readonly #taken = new LruCache<true, number>(REMEMBERED_MAX);

  /** Reserves and returns the first unused time at or after `wantedMs`. */
  take(wantedMs: number): number {
    let ms = wantedMs;
    while (this.#taken.peek(ms)) ms++;
    this.#taken.set(ms, true);
    return ms;
  }
}
