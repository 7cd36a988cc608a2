interface Entry<Key, Value> {
  readonly key: Key;
  readonly value: Value;
  readonly size: number;
  older: Entry<Key, Value> | undefined;
  newer: Entry<Key, Value> | undefined;
}

/**
 * An LRU cache that evicts entries when their total size exceeds its capacity.
 *
 * The order of use is a linked list. The order of a `Map` would be simpler, but V8 walks over its
 * deleted entries, so hits and evictions would get slower as the cache grows.
 */
export class LruCache<Value, Key = string> {
  readonly #capacity: number;
  readonly #entries = new Map<Key, Entry<Key, Value>>();
  #oldest: Entry<Key, Value> | undefined;
  #newest: Entry<Key, Value> | undefined;
  #size = 0;

  /** @param capacity the maximum sum of the entries' sizes */
  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  /** The sum of the entries' sizes. */
  get size(): number {
    return this.#size;
  }

  /** Returns a value, and marks it as the most recently used. */
  get(key: Key): Value | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined) return undefined;
    this.#unlink(entry);
    this.#linkAsNewest(entry);
    return entry.value;
  }

  /** Returns a value without marking it as used. */
  peek(key: Key): Value | undefined {
    return this.#entries.get(key)?.value;
  }

  /** Adds a value, or replaces it. */
  set(key: Key, value: Value, size: number = 1): void {
    this.delete(key);
    const entry: Entry<Key, Value> = { key, value, size, older: undefined, newer: undefined };
    this.#entries.set(key, entry);
    this.#linkAsNewest(entry);
    this.#size += size;
    this.shrink(this.#capacity);
  }

  /** Evicts entries until their total size is at most `sizeMax`. */
  shrink(sizeMax: number): void {
    while (this.#size > sizeMax && this.#oldest !== undefined) this.delete(this.#oldest.key);
  }

  delete(key: Key): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    this.#entries.delete(key);
    this.#unlink(entry);
    this.#size -= entry.size;
  }

  clear(): void {
    this.#entries.clear();
    this.#oldest = undefined;
    this.#newest = undefined;
    this.#size = 0;
  }

  #linkAsNewest(entry: Entry<Key, Value>): void {
    entry.older = this.#newest;
    if (this.#newest === undefined) this.#oldest = entry;
    else this.#newest.newer = entry;
    this.#newest = entry;
  }

  #unlink(entry: Entry<Key, Value>): void {
    const { older, newer } = entry;
    if (older === undefined) this.#oldest = newer;
    else older.newer = newer;
    if (newer === undefined) this.#newest = older;
    else newer.older = older;
    // Otherwise, a dead entry in the old generation would keep younger dead entries alive.
    entry.older = undefined;
    entry.newer = undefined;
  }
}
