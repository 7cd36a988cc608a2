/**
 * Which fold can continue from which state. A state that outlasts its fold is named after it.
 *
 * @module
 */

import type { StreamSnapshot } from "../outcomes.ts";
import type { Stream } from "../stream.ts";
import { type BucketFold, COMPACTING_FOLD, type FoldTable } from "./folds.ts";

/** The name of a state that a caller has discarded. No fold reads it. */
export const DISCARDED = "";

const DIGEST = /^[0-9a-f]{64}$/;

/** Whether a fold, or the name of a state, is the digest of a module. */
export function isModule(fold: string): boolean {
  return DIGEST.test(fold);
}

/** Returns the name that all variants of a built-in fold share, or the digest of a module. */
export function kindOf(fold: string): string {
  return fold === COMPACTING_FOLD ? "state-protocol" : fold;
}

/**
 * Whether `fold` continues from the state of the fold `other`.
 *
 * @param replaces whether the caller has asked to replace `other`, and so vouches for a new module
 */
export function inherits(fold: string | undefined, other: string, replaces = false): boolean {
  if (fold === undefined) return false;
  return kindOf(fold) === kindOf(other) || replaces && isModule(fold) && isModule(other);
}

/** Returns the name of the states of a bucket's fold; undefined without a fold. */
export function stateNameIn(bucket: BucketFold | undefined): string | undefined {
  return bucket?.stateName ?? bucket?.settings?.fold;
}

/** Returns the name of the states of a stream's fold; undefined without a fold. */
export function stateNameOf(folds: FoldTable, stream: Stream): string | undefined {
  if (stream.rare?.fold !== undefined) return stream.rare.fold.settings.fold;
  return folds.of(stream) && stateNameIn(folds.buckets.get(stream.bucket.id));
}

/**
 * Returns the StreamSnapshot from which a fold starts: any that is neither discarded nor the state
 * of another built-in fold. A module can be written to understand the latter.
 */
export function snapshotFor({ rare }: Stream, fold: string): StreamSnapshot | undefined {
  const name = rare?.snapshot?.fold;
  const isUsable = name === undefined ||
    name !== DISCARDED && (isModule(fold) || inherits(fold, name));
  return isUsable ? rare?.snapshot : undefined;
}

/** Records whose state a stream's StreamSnapshot is. Forks keep theirs as it is. */
export function nameSnapshot({ rare }: Stream, fold: string): void {
  if (rare?.snapshot !== undefined) rare.snapshot = { ...rare.snapshot, fold };
}
