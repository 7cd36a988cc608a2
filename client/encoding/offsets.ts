/**
 * Offsets, and the names of other places where readers can start.
 *
 * @module
 */

/**
 * A string literal that is neither a named position nor an offset. It catches typos in `from` at
 * compile time, and never matches the type `string`.
 */
export type Misspelled<F extends string> = F extends
  "beginning" | "start" | "now" | "state" | "checkpoint" | `${number}` ? never
  : Record<never, never> extends Record<F, F> ? never
  : F;

/** The offset that stands for the first message that a stream still has. */
export const BEGINNING = "-1";

/** Returns what the protocol calls this place. */
export function offsetFor(from: string): string {
  return from === "beginning" || from === "start" ? BEGINNING : from;
}

/** Converts an offset from listings and batches, which have numbers. */
export function toOffset(position: number): string {
  return String(position).padStart(20, "0");
}
