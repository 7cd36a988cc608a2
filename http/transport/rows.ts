/**
 * The rows of a compacted stream in a response. They aren't stored, so they can't be read again at a
 * client's pace. Instead, all readers take their parts from one buffer.
 *
 * @module
 */

import { copySlices, type ReadPlan, type Slice, sliceOf } from "../../stream/mod.ts";
import type { HeldBytes, NamedBytes, Outgoing } from "./outgoing.ts";

const COMMA = sliceOf(Uint8Array.of(0x2c));
const EMPTY_ARRAY_BYTES = "[]".length;

/** A plan with a compacted stream's rows instead of its messages. */
export interface RowsPlan extends ReadPlan {
  /** A JSON array of change events. */
  readonly rows: NamedBytes;
}

/** Returns the rows of a plan if it has any, and they are longer than `bytesMax`. */
export function longRows(plan: ReadPlan | RowsPlan, bytesMax: number): NamedBytes | undefined {
  return "rows" in plan && plan.rows.bytes.length > bytesMax ? plan.rows : undefined;
}

/**
 * Returns a JSON array's elements as they would be stored, each followed by a comma, without a copy.
 *
 * @param from and `to` select a part. They count from the first element
 */
export function storedSlices(array: Uint8Array, from = 0, to = Infinity): Slice[] {
  if (array.length <= EMPTY_ARRAY_BYTES) return [];
  const elements = array.subarray(1, -1), part = sliceOf(elements.subarray(from, to));
  return to > elements.length ? [part, COMMA] : [part];
}

/** Hands one reader the rows in parts, in stored form. Holds them until it is released. */
export class RowParts {
  readonly #held: HeldBytes;
  #at = 0;

  constructor(outgoing: Outgoing, rows: NamedBytes) {
    this.#held = outgoing.hold(rows);
  }

  /** Whether the last part has been taken. */
  get isDone(): boolean {
    return this.#at >= this.#held.bytes.length - "[".length;
  }

  /** Returns a copy of the next part, because a view would outlast the release. */
  next(bytesMax: number): Uint8Array {
    const part = copySlices(storedSlices(this.#held.bytes, this.#at, this.#at + bytesMax));
    this.#at += part.length;
    return part;
  }

  /** Call this once. */
  release(): void {
    this.#held.release();
  }
}
