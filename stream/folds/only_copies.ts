/**
 * Finds the changes of a fold that would lose the only copy of deleted messages. From command
 * version 23 on, the caller has to ask for that with `discards`.
 *
 * @module
 */

import type { FoldSettings } from "../commands.ts";
import { isDraft } from "../copies/drafts.ts";
import type { GroupData } from "../group_data.ts";
import { inKeyOrder, streamOf } from "../parking/scans.ts";
import { earliestOf, retentionOf, type Stream } from "../stream.ts";
import type { StreamKey } from "../types.ts";
import { supports } from "./folds.ts";
import { DISCARDED, inherits, snapshotFor } from "./state_names.ts";

/** Most streams that are searched at once, which takes a few milliseconds if they are parked. */
const SEARCHED_MAX = 500;

/**
 * Whether a stream would lose the only copy of deleted messages if `next` became its fold.
 *
 * @param replaces see {@linkcode inherits}
 */
export function losesOnlyCopy(
  { folds }: GroupData,
  stream: Stream,
  next: FoldSettings | undefined,
  replaces: boolean,
): boolean {
  if (earliestOf(stream) === 0) return false;
  const { snapshot, folded, spare } = stream.rare ?? {};
  const current = folds.of(stream)?.settings;
  const fold = next && supports(next, stream) ? next.fold : undefined;
  const isLostBy = (name: string | undefined): boolean =>
    name !== undefined && name !== DISCARDED && !inherits(fold, name, replaces);
  if (current === undefined) {
    if (fold === undefined) return false;
    if (snapshot === undefined) return isLostBy(spare?.fold);
    return snapshot.fold !== DISCARDED && snapshotFor(stream, fold) === undefined;
  }
  if (snapshot === undefined) return folded?.stored !== undefined && isLostBy(current.fold);
  if (snapshotFor(stream, current.fold) === undefined) return false;
  // The snapshot stays, but without a fold, a limit deletes it together with the next message.
  if (fold === undefined) return retentionOf(stream) !== undefined;
  // A client's snapshot may be meant for the new fold, unless that replaces the one that uses it.
  return (replaces || current.trims || snapshot.fold !== undefined) && isLostBy(current.fold);
}

/**
 * Searches some of a bucket's streams for one that may lose the only copy of deleted messages if
 * `next` became the bucket's fold. Returns its `key`, or the `last` one if there are more to search.
 *
 * @param after the `last` of the previous result
 */
export function findOnlyCopy(
  state: GroupData,
  id: string,
  next: FoldSettings | undefined,
  after: StreamKey | undefined,
): { readonly key?: StreamKey; readonly last?: StreamKey } {
  const bucket = state.buckets.get(id);
  let count = 0;
  for (const found of bucket ? inKeyOrder(state, bucket, `${id}/`, after) : []) {
    const stream = streamOf(state, found), { key } = stream;
    const isConcerned = stream.rare?.fold === undefined && !stream.softDeleted && !isDraft(key);
    if (isConcerned && mayLoseOnlyCopy(state, stream, next)) return { key };
    if (++count >= SEARCHED_MAX) return { last: key };
  }
  return {};
}

function mayLoseOnlyCopy(state: GroupData, stream: Stream, next: FoldSettings | undefined) {
  const current = state.folds.of(stream)?.settings;
  // A fold with `trims` can publish its first state between the search and the change.
  const mayPublish = current?.trims === true && stream.tail > 0;
  const isOther = current && next && supports(next, stream) && !inherits(next.fold, current.fold);
  return mayPublish && isOther || losesOnlyCopy(state, stream, next, current !== undefined);
}
