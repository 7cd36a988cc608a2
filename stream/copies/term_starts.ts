/**
 * Where the last Raft terms begin in a group's log.
 *
 * A cluster that starts from an old disk reuses log indexes and terms, but not timestamps. It always
 * continues in a new term, so what it has lost was written in the pause before that term began.
 * `ursulactl copy` uses this to tell a lost stream from a deleted one.
 *
 * @module
 */

/** Number of terms that a group remembers. `protocol/copy_state.ts` tells clients the same. */
export const TERM_STARTS_MAX = 256;

/** The first command of a term. Terms without a command have none. */
export interface TermStart {
  readonly term: number;
  readonly index: number;
  readonly stampMs: number;
  /** Timestamp of the command before it. The log has no entry between the two times. */
  readonly previousMs: number;
}

/** Adds a start, and drops the oldest one if the list is full. */
export function withTermStart(starts: readonly TermStart[], start: TermStart): TermStart[] {
  return [...starts.slice(1 - TERM_STARTS_MAX), start];
}
