/**
 * Where readers start.
 *
 * @module
 */

/** A text that is known to be neither a place nor an offset. Never a variable of type `string`. */
export type Misspelled<F extends string> = F extends
  "beginning" | "start" | "now" | "state" | `${number}` ? never
  : Record<never, never> extends Record<F, F> ? never
  : F;

/** Returns what the protocol calls this place: `-1` for the beginning. */
export function offsetFor(from: string): string {
  return /^(beginning|start)$/.test(from) ? "-1" : from;
}
