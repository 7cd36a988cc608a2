import type { Slab, Slice } from "../types.ts";
import { SLAB_BYTES, type SlabAllocator } from "./log.ts";

/** Reserves memory in shared slabs. Larger data gets its own slab. */
export class SlabFiller {
  private readonly allocate: SlabAllocator;
  readonly #slabBytes: number;
  #slab: Slab | undefined;
  #used = 0;

  /** @param allocate creates slabs */
  constructor(allocate: SlabAllocator, slabBytes: number = SLAB_BYTES) {
    this.allocate = allocate;
    this.#slabBytes = slabBytes;
  }

  /** Returns unused memory of this length. */
  reserve(length: number): Slice {
    if (length > this.#slabBytes) {
      return { slab: this.allocate(length), start: 0, end: length };
    }
    let slab = this.#slab;
    if (slab === undefined || this.#used + length > slab.bytes.length) {
      slab = this.#slab = this.allocate(this.#slabBytes);
      this.#used = 0;
    }
    const start = this.#used;
    this.#used = start + length;
    return { slab, start, end: start + length };
  }
}
