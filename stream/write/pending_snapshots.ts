/**
 * Publishing a StreamSnapshot deletes the messages before it. While a subscription needs some of
 * them, the snapshot is _pending_: it is stored, but nothing reads it until it is _promoted_.
 *
 * | Event | The stream's pending snapshots |
 * | --- | --- |
 * | a later one has to wait, too | the oldest stays, so that a busy stream is still compacted; the new one replaces the other |
 * | nobody needs the messages before one | the leader proposes to promote it |
 * | retention is about to cut the stream | one is promoted first, see {@linkcode pendingBeforeCut} |
 * | one is to be promoted, but a fold that was bound since forbids it | it is dropped |
 * | a snapshot is published at or after one | it is dropped |
 * | the stream is deleted or replaced | all are dropped |
 * | the stream is forked or copied | they stay with the source |
 *
 * `snapshot_commands.ts` applies the commands.
 *
 * @module
 */

import type { GroupData } from "../group_data.ts";
import type { StreamSnapshot } from "../outcomes.ts";
import { earliestOf, pendingOf, rareOf, type Stream, updateSize } from "../stream.ts";
import type { StreamCut } from "./retention_queue.ts";

/** Replaces the pending snapshots of a stream. They must be sorted by their offsets. */
export function setPending(
  state: GroupData,
  stream: Stream,
  snapshots: readonly StreamSnapshot[],
): void {
  const old = pendingOf(stream), { objects } = state.cold;
  if (old.length + snapshots.length === 0) return;
  state.exportHook?.preserve(stream);
  for (const { number, length } of snapshots) objects.refer(number, length, true);
  for (const { number, length } of old) objects.drop(number, length, state.stampMs);
  rareOf(stream).pending = snapshots.length > 0 ? snapshots : undefined;
  if (snapshots.length > 0) state.withPending.add(stream);
  else state.withPending.delete(stream);
  updateSize(stream);
}

/** Whether a snapshot at `position` would delete messages that a subscription needs at `nowMs`. */
export function deletesNeeded(
  { cursorSets }: GroupData,
  stream: Stream,
  position: number,
  nowMs: number,
): boolean {
  return position > Math.max(earliestOf(stream), cursorSets.firstNeeded(stream, nowMs));
}

/**
 * Returns the snapshot to promote before retention deletes the messages before `to`. The first one
 * that covers them all loses the fewest jobs, and makes the cut unnecessary.
 */
export function pendingBeforeCut(stream: Stream, to: number): StreamSnapshot | undefined {
  const pending = pendingOf(stream);
  return pending.find(({ offset }) => offset >= to) ?? pending.at(-1);
}

/**
 * Checks up to `limit` streams, and returns the pending snapshots that can be promoted. The next
 * call continues with the other streams.
 */
export function duePromotions(state: GroupData, nowMs: number, limit: number): StreamCut[] {
  const { withPending } = state, cuts: StreamCut[] = [];
  for (const stream of [...withPending.values().take(limit)]) {
    withPending.delete(stream);
    withPending.add(stream);
    const due = pendingOf(stream)
      .findLast(({ offset }) => !deletesNeeded(state, stream, offset, nowMs));
    if (due) cuts.push({ key: stream.key, incarnation: stream.incarnation, to: due.offset });
  }
  return cuts;
}
