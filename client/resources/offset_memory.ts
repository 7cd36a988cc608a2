/**
 * Remembers which incarnation the offsets of one `Stream` object came from. A recreated or redacted
 * stream has the same offsets, so an offset alone would let a late write into it.
 *
 * @module
 */

import { toOffset } from "../encoding/offsets.ts";

/** Together, they take about 4 KiB. */
const OFFSETS_MAX = 256;

/** What has a place in a stream, such as a batch. */
export interface Placed {
  readonly offset: string;
  /** Where each of its messages begins. */
  readonly offsets?: readonly string[] | undefined;
  readonly incarnation: string | undefined;
}

/** The incarnations of the last offsets that a stream object has returned. */
export class OffsetMemory {
  /** How many appends, one after the other, had an outdated offset since the last one was noted. */
  refusals = 0;
  /** The oldest first. A string could keep the whole response alive that it was cut from. */
  readonly #positions: number[] = [];
  readonly #incarnations: (string | undefined)[] = [];
  /** The end of the stream according to the last refused append. */
  #end: Placed | undefined;

  note(offset: string, incarnation: string | undefined): void {
    const position = Number(offset), last = this.#incarnations.at(-1);
    this.refusals = 0;
    if (offset === this.#end?.offset) this.#end = undefined;
    if (position === this.#positions.at(-1) && incarnation === last) return;
    this.#positions.push(position);
    // Equal strings share their memory this way.
    this.#incarnations.push(incarnation === last ? last : incarnation);
    if (this.#positions.length <= OFFSETS_MAX) return;
    this.#positions.shift();
    this.#incarnations.shift();
  }

  /** Notes the offsets of a result, and returns that result. */
  keep<P extends Placed>(result: P): P {
    const { offset, offsets = [], incarnation } = result;
    // The start of a long page is worth more than the offsets right after it.
    for (const one of [...offsets.slice(1).slice(-OFFSETS_MAX), ...offsets.slice(0, 1), offset]) {
      this.note(one, incarnation);
    }
    return result;
  }

  /** Lets the next append use the offset of an error. That proves nothing about a state there. */
  noteEnd(offset: string, incarnation: string | undefined): void {
    this.#end = { offset, incarnation };
  }

  /** Lets the next append begin a stream that this object has created. */
  noteCreation(): void {
    this.noteEnd(toOffset(0), undefined);
  }

  /** Returns the incarnation for a state at this offset, or undefined if it is from elsewhere. */
  forState(offset: string): string | undefined {
    return this.#incarnations[this.#positions.lastIndexOf(Number(offset))];
  }

  /** The same for the `ifMatch` of an append. */
  forAppend(offset: string): string | undefined {
    return offset === this.#end?.offset ? this.#end.incarnation : this.forState(offset);
  }
}
