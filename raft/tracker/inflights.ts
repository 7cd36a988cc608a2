/**
 * Appends to a follower that it hasn't acknowledged.
 *
 * Invariant: last indexes ascend from `#start` on, and `entries` and `bytes` are the totals.
 */
export class Inflights {
  #last: number[] = [];
  #entries: number[] = [];
  #bytes: number[] = [];
  #start = 0;
  entries = 0;
  /** Size of the entries. */
  bytes = 0;

  readonly #entriesMax: number;
  readonly #bytesMax: number;

  constructor(entriesMax: number, bytesMax: number) {
    this.#entriesMax = entriesMax;
    this.#bytesMax = bytesMax;
  }

  /** Whether a limit is reached. */
  get full(): boolean {
    return this.entries >= this.#entriesMax || this.bytes >= this.#bytesMax;
  }

  /** Number of entries that can still be sent; at least one unless {@linkcode full}. */
  get entriesLeft(): number {
    return this.#entriesMax - this.entries;
  }

  /** Bytes that may still be sent. */
  get bytesLeft(): number {
    return this.#bytesMax - this.bytes;
  }

  /** Adds an append with `entries` entries, the last of them at index `last`. */
  add(last: number, entries: number, bytes: number): void {
    this.#last.push(last);
    this.#entries.push(entries);
    this.#bytes.push(bytes);
    this.entries += entries;
    this.bytes += bytes;
  }

  /** Removes the appends up to `match`, which the follower has acknowledged. */
  free(match: number): void {
    while (this.#start < this.#last.length && (this.#last[this.#start] ?? Infinity) <= match) {
      this.entries -= this.#entries[this.#start] ?? 0;
      this.bytes -= this.#bytes[this.#start] ?? 0;
      this.#start++;
    }
    // Emptying the arrays each time would reallocate them for nearly every append.
    if (this.#start > 64 && this.#start * 2 > this.#last.length) {
      this.#last.splice(0, this.#start);
      this.#entries.splice(0, this.#start);
      this.#bytes.splice(0, this.#start);
      this.#start = 0;
    }
  }

  clear(): void {
    this.#last.length = this.#entries.length = this.#bytes.length = 0;
    this.#start = this.entries = this.bytes = 0;
  }
}
