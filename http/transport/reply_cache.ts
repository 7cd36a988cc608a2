import { type Clock, LruCache, type Timer } from "../../io/mod.ts";

/** An entry expires when it hasn't been used for a whole period of this length. */
export const CACHE_PERIOD_MS = 30_000;
/** The memory of an entry besides its bytes. */
const ENTRY_BYTES = 512;

interface Entry {
  readonly value: unknown;
  readonly bytes: number;
  /** The last period in which it was used. */
  period: number;
}

/**
 * Lets readers share the work of fetching and compressing snapshots and states. A name must stand
 * for bytes that never change, and come from a lookup for the current request. So deleted data is
 * never served to a new reader, and expires because nobody uses it.
 */
export class ReplyCache {
  readonly #bytesMax: number;
  readonly #clock: Clock;
  readonly #entries: LruCache<Entry>;
  readonly #underWay = new Map<string, Promise<unknown>>();
  #period = 0;
  /** The size of the entries that were used in this period. */
  #usedBytes = 0;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(clock: Clock, bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#clock = clock;
    this.#entries = new LruCache(bytesMax);
  }

  /** The memory that the entries take. */
  get bytes(): number {
    return this.#entries.size;
  }

  /** Whether a value of this size fits without evicting another. */
  hasRoomFor(bytes: number): boolean {
    return this.bytes + ENTRY_BYTES + bytes <= this.#bytesMax;
  }

  /** Whether the value with this name is cached or being made. */
  has(name: string): boolean {
    return this.#underWay.has(name) || this.#entries.peek(name) !== undefined;
  }

  /**
   * Returns the value with this name. Concurrent callers share one call of `make`.
   *
   * @param bytesOf returns a value's memory, or undefined if it must not be cached
   */
  get<T>(
    name: string,
    make: () => Promise<T>,
    bytesOf: (value: T) => number | undefined,
  ): Promise<T> {
    const entry = this.#entries.get(name);
    if (entry !== undefined) {
      if (entry.period !== this.#period) this.#usedBytes += entry.bytes;
      entry.period = this.#period;
      return Promise.resolve(entry.value as T);
    }
    const making = this.#underWay.get(name) ?? make().then((value) => {
      this.#keep(name, value, ENTRY_BYTES + (bytesOf(value) ?? Infinity));
      return value;
    }).finally(() => this.#underWay.delete(name));
    this.#underWay.set(name, making);
    return making as Promise<T>;
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#entries.clear();
  }

  #keep(name: string, value: unknown, bytes: number): void {
    if (bytes > this.#bytesMax || this.#isClosed) return;
    this.#entries.set(name, { value, bytes, period: this.#period }, bytes);
    this.#usedBytes += bytes;
    this.#timer ??= this.#clock.setTimer(CACHE_PERIOD_MS, () => this.#expire());
  }

  #expire(): void {
    // The entries that were used in this period are the newest, so exactly the others are evicted.
    this.#entries.shrink(this.#usedBytes);
    this.#usedBytes = 0;
    this.#period++;
    this.#timer = this.bytes > 0
      ? this.#clock.setTimer(CACHE_PERIOD_MS, () => this.#expire())
      : undefined;
  }
}
