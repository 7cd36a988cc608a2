/**
 * The waiting items of one caller, whose streams take turns.
 *
 * Strict turns visit a long backlog in random order, and the cache misses then cost more than the
 * writes themselves. So streams whose backlogs are about equally long pool their turns, and spend
 * them in the order of arrival. A stream with much less or much more keeps its own turns.
 *
 * @module
 */

import { Fifo } from "../../shard/mod.ts";

/** A caller with fewer items than this has strict turns. */
export const POOLED_ITEMS_MIN = 1_024;
/** A stream pools its turns if its backlog is within this factor of the mean. */
const SPREAD_MAX = 2;

/** The items of one stream. */
class Line<Item> extends Fifo<Item> {
  /** Its entries in `#arrivals`. Fewer than `size` if it was passed over, more if it went ahead. */
  tickets = 0;
}

/** A position in the order of turns, which moves past the streams that aren't ready. */
export type Cursor<Item> = MapIterator<[string, Line<Item>]>;

/** A queue that is fair between streams, and keeps the order of each; see the module comment. */
export class StreamTurns<Item extends { readonly key: string }> {
  /** The number of items. */
  size = 0;
  /** In the order of their turns. */
  readonly #lines = new Map<string, Line<Item>>();
  /** A ticket for each item, in the order of arrival. */
  readonly #arrivals = new Fifo<Line<Item>>();

  /** The number of a stream's items. */
  sizeOf(key: string): number {
    return this.#lines.get(key)?.size ?? 0;
  }

  push(item: Item): void {
    const line = this.#lines.get(item.key) ?? new Line<Item>();
    if (line.size === 0) this.#lines.set(item.key, line);
    line.push(item);
    line.tickets++;
    this.#arrivals.push(line);
    this.size++;
  }

  cursor(): Cursor<Item> {
    return this.#lines.entries();
  }

  /** Removes an item for the next stream that can use its turn. */
  shift(cursor: Cursor<Item>, isReady: (item: Item) => boolean): Item | undefined {
    const oldest = this.#oldestPooled();
    const isOldestReady = oldest?.first !== undefined && isReady(oldest.first);
    for (const [key, own] of cursor) {
      const lends = isOldestReady && own.tickets >= own.size && this.#isPooled(own);
      const line = lends ? oldest : own, item = line.first;
      if (item === undefined || !(lends || isReady(item))) continue;
      if (lends) this.#dropTicket(line);
      line.shift();
      this.size--;
      // An entry of a `Map` that is deleted and set moves to the end, where cursors visit it again.
      this.#lines.delete(key);
      if (own.size > 0) this.#lines.set(key, own);
      if (line.size === 0) this.#lines.delete(item.key);
      return item;
    }
  }

  /** Returns the pooled stream that has the first ticket, and drops the tickets in front of it. */
  #oldestPooled(): Line<Item> | undefined {
    for (let line = this.#arrivals.first; line !== undefined; line = this.#arrivals.first) {
      if (line.tickets <= line.size) {
        if (this.size < POOLED_ITEMS_MIN) return undefined;
        if (this.#isPooled(line)) return line;
      }
      this.#dropTicket(line);
    }
  }

  #dropTicket(first: Line<Item>): void {
    this.#arrivals.shift();
    first.tickets--;
  }

  #isPooled({ size }: Line<Item>): boolean {
    const mean = this.size / this.#lines.size;
    return size * SPREAD_MAX >= mean && size <= mean * SPREAD_MAX;
  }
}
