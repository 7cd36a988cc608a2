/** An LRU cache that evicts entries when their total size exceeds its capacity. */
export class LruCache<Value> {
  readonly #most: number;
  readonly #entries = new Map<string, { readonly value: Value; readonly size: number }>();
  #size = 0;

  /** @param most the capacity, as the sum of the entries' sizes */
  constructor(most: number) {
    this.#most = most;
  }

  /** The sum of the entries' sizes. */
  get size(): number {
    return this.#size;
  }

  /** Returns a value, and marks it as the most recently used. */
  get(key: string): Value | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined) return undefined;
    this.#entries.delete(key);
    this.#entries.set(key, entry);
    return entry.value;
  }

  /** Adds a value, or replaces it. */
  set(key: string, value: Value, size: number = 1): void {
    this.delete(key);
    this.#entries.set(key, { value, size });
    this.#size += size;
    this.shrink(this.#most);
  }

  /** Evicts entries until their total size is at most `most`. */
  shrink(most: number): void {
    for (const oldest of this.#entries.keys()) {
      if (this.#size <= most) break;
      this.delete(oldest);
    }
  }

  delete(key: string): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    this.#entries.delete(key);
    this.#size -= entry.size;
  }

  clear(): void {
    this.#entries.clear();
    this.#size = 0;
  }
}
