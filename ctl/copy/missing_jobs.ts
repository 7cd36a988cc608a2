/**
 * Finds the open jobs and the positions of outputs that a token keeps from a copy, and words that.
 *
 * @module
 */

import type { CopiedCursor } from "../../protocol/mod.ts";
import type { SourceDescription } from "./source/source.ts";
import { hasWork } from "./target/state.ts";

/**
 * What a copied stream lacks:
 *
 * - `jobs`: open jobs, because the source's token doesn't get them or their subscription
 * - `earlier_jobs`: open jobs that an earlier copy has left out, and this one can't add
 * - `positions`: how far it has got in its inputs, because the source's token doesn't get that
 * - `inputs`: a check of its inputs, which a token can't access; see `target/hidden_inputs.ts`
 */
export type Missing = "jobs" | "earlier_jobs" | "positions" | "inputs";

/** What decides whether a stream's copy lacks open jobs. */
export interface JobFacts {
  readonly source: SourceDescription;
  /** The source's cursors whose subscriptions the target doesn't get. */
  readonly orphans: readonly CopiedCursor[];
  /** Whether the existing copy lacks open jobs. */
  readonly lackedJobs: boolean;
  /** Whether this command sets all cursors with open jobs, even if they have to move back. */
  readonly setsCursors: boolean;
  /** Whether the target's workers get all the messages that this command copies. */
  readonly wakes: boolean;
}

/** Returns why a copy lacks open jobs after this command, if it does. */
export function missingJobs(
  { source, orphans, lackedJobs, setsCursors, wakes }: JobFacts,
): "jobs" | "earlier_jobs" | undefined {
  const isOpen = (cursor: CopiedCursor): boolean => hasWork(cursor, source);
  if (wakes && !lackedJobs) return undefined;
  if (source.has_open_jobs || orphans.some(isOpen)) return "jobs";
  const isLate = lackedJobs && orphans.length === 0 && !setsCursors;
  return isLate && source.work?.cursors.some(isOpen) ? "earlier_jobs" : undefined;
}

/** Describes what some streams lack. */
export function missingText(kind: Missing, [first, ...others]: readonly string[]): string {
  const streams = others.length > 0 ? `${first} and ${others.length} more` : first;
  return {
    jobs: `the open jobs of ${streams} are left out, because the source's token doesn't get ` +
      "them, or the target lacks their subscription",
    earlier_jobs: `an earlier copy has left out the open jobs of ${streams}, ` +
      "and this one can't add them",
    positions: `the source's token doesn't get the output positions of ${streams}`,
    inputs: `a token can't access the inputs of ${streams}`,
  }[kind];
}
