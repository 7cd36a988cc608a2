import type { Clock } from "../../io/mod.ts";
import type { BusyStreamStatus } from "../../protocol/mod.ts";
import type { StreamKey } from "../../stream/mod.ts";
import type { Feeds } from "../feeds.ts";
import { largestKeysOf, Rates } from "./rates.ts";

/** Finds the streams with the most appends, bytes and live readers. */
export class BusyStreams {
  readonly #feeds: Feeds;
  readonly #appends: Rates;
  readonly #bytes: Rates;

  constructor(clock: Clock, feeds: Feeds) {
    this.#feeds = feeds;
    this.#appends = new Rates(clock);
    this.#bytes = new Rates(clock);
  }

  /** Counts an append. */
  add(key: StreamKey, bytes: number): void {
    this.#appends.add(key, 1);
    this.#bytes.add(key, bytes);
  }

  /** Whether appends are counted. Otherwise, {@linkcode BusyStreams.add} does nothing. */
  get isCounting(): boolean {
    return this.#appends.isCounting;
  }

  /**
   * Returns undefined until appends have been counted for a second.
   *
   * @param askedMs when all shards were asked, by the wall clock. Later reads don't count, or a
   * client whose next long-poll goes to another shard could be counted by both
   */
  report(askedMs: number): BusyStreamStatus[] | undefined {
    const appends = this.#appends.report(), bytes = this.#bytes.report();
    if (appends === undefined || bytes === undefined) return undefined;
    const readers = this.#feeds.readers(askedMs);
    return Array.from(largestKeysOf(appends, bytes, readers), (key) => ({
      stream: key,
      appends_per_second: appends.get(key) ?? 0,
      bytes_per_second: bytes.get(key) ?? 0,
      live_readers: readers.get(key) ?? 0,
    }));
  }
}
