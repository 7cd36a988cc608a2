/** Stands in for `sessionStorage` where that is missing, or belongs to somebody else. */
export class MemoryStorage {
  readonly #values = new Map<string, string>();

  /** The number of keys. */
  get length(): number {
    return this.#values.size;
  }

  /** Returns the key at this position. */
  key(index: number): string | null {
    return [...this.#values.keys()][index] ?? null;
  }

  /** Returns the value of a key, or null if there is none. */
  getItem(key: string): string | null {
    return this.#values.get(key) ?? null;
  }

  /** Stores a value. */
  setItem(key: string, value: string): void {
    this.#values.set(key, value);
  }

  /** Removes a key. */
  removeItem(key: string): void {
    this.#values.delete(key);
  }
}
