/**
 * Pools the buffers of large responses. On Node, allocating a buffer takes longer than sending it.
 *
 * A piece only returns to the pool when {@linkcode written} is called for it. That never happens on
 * Deno, which doesn't report finished writes, or if the client disconnects. Such pieces are left
 * to the garbage collector.
 *
 * @module
 */

import type { Slice } from "../../stream/mod.ts";

/** Size of the parts of a large response. */
export const PIECE_BYTES: number = 256 * 1024;
/** A last piece below this size is allocated separately instead of taken from the pool. */
const REST_BYTES_MIN = PIECE_BYTES / 4;

/** For each pooled piece in use, the function that returns its buffer to the pool. */
const returns = new WeakMap<Uint8Array, () => void>();

/**
 * Reports that the runtime has passed a part of a body to the system, and will never read it again.
 * If it is from a pool, another response overwrites it from now on.
 */
export function written(piece: Uint8Array): void {
  returns.get(piece)?.();
  returns.delete(piece);
}

/** A pool of buffers for the pieces of responses. */
export class PiecePool {
  readonly #unusedMax: number;
  #unused: Uint8Array[] = [];

  /** @param bytesMax the maximum total size of free buffers to retain */
  constructor(bytesMax: number) {
    this.#unusedMax = Math.floor(bytesMax / PIECE_BYTES);
  }

  /**
   * Copies the slices' bytes into pooled buffers (pieces). The buffers get reused, so each piece
   * may only be sent once, to one client.
   */
  copy(slices: readonly Slice[]): Uint8Array[] {
    const pieces: Uint8Array[] = [];
    let left = slices.reduce((sum, { start, end }) => sum + end - start, 0);
    let piece: Uint8Array = new Uint8Array(0);
    let filled = 0;
    for (const { slab, start, end } of slices) {
      for (let at = start; at < end;) {
        if (filled === piece.length) {
          piece = this.#take(Math.min(left, PIECE_BYTES));
          pieces.push(piece);
          left -= piece.length;
          filled = 0;
        }
        const taken = slab.bytes.subarray(at, Math.min(end, at + piece.length - filled));
        piece.set(taken, filled);
        at += taken.length;
        filled += taken.length;
      }
    }
    return pieces;
  }

  /** Frees the memory that no response uses. */
  clear(): void {
    this.#unused = [];
  }

  /** Returns a piece that may contain stale data. The caller must overwrite all of it. */
  #take(length: number): Uint8Array {
    if (length < REST_BYTES_MIN) return new Uint8Array(length);
    const memory = this.#unused.pop() ?? new Uint8Array(PIECE_BYTES);
    const piece = memory.subarray(0, length);
    returns.set(piece, () => {
      if (this.#unused.length < this.#unusedMax) this.#unused.push(memory);
    });
    return piece;
  }
}
