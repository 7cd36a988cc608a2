import type { Direction, Transfers } from "../cold/monitored_store.ts";

/** Where a direction's two cells begin: the transfers in progress, and the KiB that have moved. */
const FIRST_CELL: Readonly<Record<Direction, number>> = { put: 0, get: 2 };
/** The length of the shared memory of {@linkcode NodeTransfers}. */
export const TRANSFER_CELLS = 4;

/** Adds up the large requests of all shards, which share the node's link to the store. */
export class NodeTransfers {
  readonly #cells: Int32Array;
  /** This shard's part of each cell. */
  readonly #own = new Int32Array(TRANSFER_CELLS);

  constructor(cells: Int32Array) {
    this.#cells = cells;
  }

  /** Publishes the current figures of this shard. */
  publish({ put, get }: Readonly<Record<Direction, Transfers>>): void {
    this.#publish(FIRST_CELL.put, put);
    this.#publish(FIRST_CELL.get, get);
  }

  /** Whether any shard has a transfer in progress. */
  isBusy(direction: Direction): boolean {
    return Atomics.load(this.#cells, FIRST_CELL[direction]) > 0;
  }

  /** Returns a function that tells how many bytes have moved since this call. */
  measure(direction: Direction): () => number {
    const at = FIRST_CELL[direction] + 1, first = Atomics.load(this.#cells, at);
    // The cell wraps around.
    return () => 1024 * ((Atomics.load(this.#cells, at) - first) >>> 0);
  }

  #publish(at: number, { pending, movedBytes }: Transfers): void {
    this.#set(at + 1, movedBytes / 1024 | 0);
    this.#set(at, pending);
  }

  #set(at: number, value: number): void {
    const change = value - (this.#own[at] ?? 0);
    if (change !== 0) Atomics.add(this.#cells, at, change);
    this.#own[at] = value;
  }
}
