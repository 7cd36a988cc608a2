/**
 * The order in which hot data is flushed.
 *
 * @module
 */

/**
 * Streams or small objects with hot data, starting with the oldest. Not replicated, because the
 * state is enough to create it. An import adds them in order of creation. Times are in whole
 * seconds, which need less memory.
 */
export class HotQueue<T> {
  readonly #since = new Map<T, number>();

  get size(): number {
    return this.#since.size;
  }

  /** Returns the group time of the oldest hot data in ms, or undefined if there is no hot data. */
  get oldestMs(): number | undefined {
    for (const seconds of this.#since.values()) return seconds * 1000;
    return undefined;
  }

  /** Adds an item that had no hot data before. */
  add(item: T, stampMs: number): void {
    this.#since.set(item, Math.floor(stampMs / 1000));
  }

  remove(item: T): void {
    this.#since.delete(item);
  }

  /** Returns all items, starting with the oldest hot data. */
  items(): IteratorObject<T> {
    return this.#since.keys();
  }

  /** Yields the items of both queues in one order of age, so that neither starves the other. */
  *mergedWith<U>(other: HotQueue<U>): Generator<T | U, void, void> {
    const others = other.#since.entries();
    let next = others.next().value;
    for (const [item, seconds] of this.#since) {
      for (; next !== undefined && next[1] < seconds; next = others.next().value) yield next[0];
      yield item;
    }
    for (; next !== undefined; next = others.next().value) yield next[0];
  }
}
