/** Far more than there are backups in progress. */
const REMEMBERED_MAX = 1_000;

/** Gives each backup a millisecond of its own for its id. The leader of group 0 does this for all nodes. */
export class BackupTimes {
  readonly #taken = new Set<number>();

  /** Returns the first time from this one on that no other backup has got. */
  take(wantedMs: number): number {
    let ms = wantedMs;
    while (this.#taken.has(ms)) ms++;
    this.#taken.add(ms);
    const [oldest = ms] = this.#taken;
    if (this.#taken.size > REMEMBERED_MAX) this.#taken.delete(oldest);
    return ms;
  }
}
