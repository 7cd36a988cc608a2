/** Time over which growth is measured, at least. */
const WINDOW_MS = 30_000;
const LEAST_MS = 1_000;

interface Sight {
  readonly atMs: number;
  readonly bytes: number;
}

/** Tells how fast buckets or streams grow, from their sizes over the last 30 to 60 seconds. */
export class Growth {
  readonly #sights = new Map<string, readonly [older: Sight, newer: Sight]>();

  /** Notes a size. Returns bytes per second, or undefined if it is too early to tell. */
  see(name: string, bytes: number, atMs: number = performance.now()): number | undefined {
    const now = { atMs, bytes };
    let sights = this.#sights.get(name) ?? [now, now];
    if (atMs - sights[1].atMs >= WINDOW_MS) sights = [sights[1], now];
    this.#sights.set(name, sights);
    const [older] = sights;
    const ms = atMs - older.atMs;
    return ms < LEAST_MS ? undefined : (bytes - older.bytes) * 1000 / ms;
  }
}
