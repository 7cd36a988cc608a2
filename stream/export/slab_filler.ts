/**
 * Memory for the data of an import.
 *
 * @module
 */

import { SLAB_BYTES, type SlabAllocator } from "../hot/log.ts";
import type { Slab, Slice } from "../types.ts";

/** Reserves memory in slabs of {@linkcode SLAB_BYTES}. Larger data gets its own slab. */
export class SlabFiller {
  private readonly allocate: SlabAllocator;
  #slab: Slab | undefined;
  #used = 0;

  /** @param allocate creates slabs */
  constructor(allocate: SlabAllocator) {
    this.allocate = allocate;
  }

  reserve(length: number): Slice {
    if (length > SLAB_BYTES) {
      return { slab: this.allocate(length), start: 0, end: length };
    }
    let slab = this.#slab;
    if (slab === undefined || this.#used + length > slab.bytes.length) {
      slab = this.#slab = this.allocate(SLAB_BYTES);
      this.#used = 0;
    }
    const start = this.#used;
    this.#used = start + length;
    return { slab, start, end: start + length };
  }
}
