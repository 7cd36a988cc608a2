/**
 * A _stray_ is a stream that a cursor set refers to, but that doesn't belong to its subscription. The
 * cursor set doesn't learn when such a stream grows or ends, so a replica that imports it would get
 * another state than one that has applied the log.
 *
 * @module
 */

import { SINCE } from "../codec/codec.ts";
import type { GroupData } from "../group_data.ts";
import type { Stream } from "../stream.ts";
import type { StreamKey } from "../types.ts";
import { dropDefaultTtl } from "../write/bucket_policy.ts";
import { type CursorSet, unmarkCut } from "./cursor_set.ts";
import { dropCursor } from "./cursor_table.ts";
import type { Queue } from "./queue.ts";

/** Removes the cursor of a stream that doesn't belong to the subscription any more. */
export function dropCursorIfStray(
  { cursorSets }: GroupData,
  cursorSet: CursorSet,
  stream: Stream,
): void {
  if (!cursorSets.of(stream).includes(cursorSet)) dropCursor(cursorSet, stream);
}

/**
 * Removes a cursor set's references to streams that no longer belong to its subscription. Call this
 * after any change that can remove streams from the subscription.
 */
export function dropStrays(state: GroupData, cursorSet: CursorSet): void {
  const { cursors, deleted, queue } = cursorSet;
  const tables = state.commandVersion < SINCE.droppingStrays ? [cursors] : [
    cursors,
    cursorSet.held,
    deleted,
    queue?.failed,
    queue?.letters.open,
    queue?.letters.adopted,
  ];
  for (const table of tables) {
    for (const stream of table?.keys() ?? []) dropCursorIfStray(state, cursorSet, stream);
  }
  for (const key of cursorSet.cut ?? []) {
    if (!cursorSet.links.has(key) && !cursorSet.matches(key)) unmarkCut(cursorSet, key);
  }
}

/**
 * Runs `change`, which assigns a subscription's wake and dead-letter streams, and drops the strays
 * that result: the patterns of other subscriptions can lose these streams, see `CursorIndex`.
 */
export function takeOver(
  state: GroupData,
  keys: readonly (StreamKey | undefined)[],
  change: () => void,
): void {
  const before = keys.flatMap((key) => {
    const stream = key === undefined ? undefined : state.streams.get(key);
    return stream === undefined ? [] : [{ stream, cursorSets: state.cursorSets.of(stream) }];
  });
  change();
  if (state.commandVersion < SINCE.droppingStrays) return;
  for (const { stream, cursorSets } of before) {
    dropDefaultTtl(state, stream);
    for (const cursorSet of cursorSets) dropCursorIfStray(state, cursorSet, stream);
  }
}

/**
 * Removes the strays that earlier command versions allow. What an import derives from the cursors is
 * derived again, so that replicas agree whether or not they have begun with a RaftSnapshot.
 */
export function repairCursorSets(state: GroupData): void {
  const { cursorSets } = state;
  for (const cursorSet of cursorSets.all()) {
    const { cursors, deleted, queue } = cursorSet;
    for (const table of [cursors, deleted, queue?.failed, queue?.retries]) {
      for (const stream of table?.keys() ?? []) {
        const isGone = stream.ended || stream.softDeleted;
        if (!isGone && cursorSets.of(stream).includes(cursorSet)) continue;
        dropCursor(cursorSet, stream);
        // Also remove the stream from the queue, where it can have a retry without having a cursor.
        queue?.remove(stream, 0);
      }
    }
    if (queue !== undefined) repairQueue(cursorSet, queue, state.stampMs);
    cursorSet.open = 0;
    for (const [{ tail }, { position }] of cursors) if (position < tail) cursorSet.open++;
    if ((queue?.free.size ?? cursorSet.open) > 0) cursorSets.begin(cursorSet, state.index);
  }
  cursorSets.restored();
}

function repairQueue({ cursors }: CursorSet, queue: Queue, stampMs: number): void {
  for (const stream of queue.retries.keys()) {
    if (cursors.has(stream)) continue;
    cursors.set(stream, { position: stream.tail, claimedBy: 0, offered: 0, sinceMs: stampMs });
  }
  for (const [stream, { position, claimedBy }] of cursors) {
    if (claimedBy === 0 && (position < stream.tail || queue.retries.has(stream))) queue.add(stream);
  }
  // After an import, `turns` can have an entry for a lease whose stream has ended. Remove the
  // entries of all leases without a stream.
  for (const generation of queue.turns.keys()) {
    if (!queue.claims.has(generation)) queue.turns.delete(generation);
  }
}
