/**
 * Uses the memory of large responses again. On Node, new memory for each would take more time than
 * sending it.
 *
 * A piece only returns when {@linkcode written} is called for it. Nobody does that on Deno, which
 * doesn't tell when it has written a piece, nor for clients that disconnect. Such pieces are garbage.
 *
 * @module
 */

import type { Slice } from "../../stream/mod.ts";

/** Size of the parts of a large response. */
export const PIECE_BYTES: number = 256 * 1024;
/** A shorter rest gets memory of its own size. */
const REST_BYTES_MIN = PIECE_BYTES / 4;

/** For each piece that a response has now: gives its memory back. */
const returns = new WeakMap<Uint8Array, () => void>();

/**
 * Reports that the runtime has passed a part of a body to the system, and will never read it again.
 * If it is from a pool, another response overwrites it from now on.
 */
export function written(piece: Uint8Array): void {
  returns.get(piece)?.();
  returns.delete(piece);
}

/** Memory for pieces. */
export class PiecePool {
  readonly #unusedMax: number;
  #unused: Uint8Array[] = [];

  /** @param bytesMax most memory to keep while no response uses it */
  constructor(bytesMax: number) {
    this.#unusedMax = Math.floor(bytesMax / PIECE_BYTES);
  }

  /** Copies the bytes of slices to pieces. Each may only be sent to one client, once. */
  copy(slices: readonly Slice[]): Uint8Array[] {
    const pieces: Uint8Array[] = [];
    let left = slices.reduce((sum, { start, end }) => sum + end - start, 0);
    let piece: Uint8Array = new Uint8Array(0);
    let filled = 0;
    for (const { slab, start, end } of slices) {
      for (let at = start; at < end;) {
        if (filled === piece.length) {
          pieces.push(piece = this.#take(Math.min(left, PIECE_BYTES)));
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

  /** Returns a piece with old bytes, all of which have to be overwritten. */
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
