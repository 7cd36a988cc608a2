/**
 * Retries of given-up events. The stream's cursor has passed these events and never moves back, so
 * each retry is a separate unit of work. A worker that has a retry also has its stream.
 *
 * @module
 */

import { SINCE } from "../codec/codec.ts";
import type { CommandOf, StreamReturn } from "../commands.ts";
import { positionAt } from "../gaps.ts";
import type { GroupData } from "../group_data.ts";
import type { Outcome } from "../outcomes.ts";
import { earliestOf, type Stream } from "../stream.ts";
import type { StreamKey } from "../types.ts";
import { type CursorSet, enqueue, markIfCut } from "./cursor_set.ts";
import { beginningFor } from "./cursor_table.ts";
import { EXPIRIES_MORE, type Queue, type Retry } from "./queue.ts";

/** Maximum number of retries that the `retry` command queues per subscription and group. */
const RETRIES_MAX = 10_000;

/**
 * Queues events for a retry. Returns the streams that have ended, have lost these events, or don't
 * belong to the subscription. A writer of the dead-letter stream can name any stream in a letter.
 */
export function applyRetry(state: GroupData, { id, version, events }: CommandOf<"retry">): Outcome {
  const cursorSet = state.cursorSets.get(id);
  const queue = cursorSet?.version === version ? cursorSet.queue : undefined;
  if (cursorSet === undefined || queue === undefined) return { refused: "subscription_not_found" };
  const missing: StreamKey[] = [];
  /** Whether `givenUp` counts the currently given-up events, and not the all-time total. */
  const counts = state.commandVersion >= SINCE.failureTracking;
  const takesAnyStream = state.commandVersion < SINCE.retryingOwnStreams;
  let count = queue.retries.values().reduce((sum, { length }) => sum + length, 0);
  /** For each stream, the end positions of the events that are queued for a retry. */
  const endsOf = new Map<Stream, Set<number>>();
  for (const { key, incarnation, from: first, until } of events) {
    const stream = state.streams.get(key);
    const from = positionAt(stream?.gaps, first), to = positionAt(stream?.gaps, until);
    const isSame = stream?.incarnation === incarnation;
    const isThere = isSame && !stream.softDeleted &&
      from >= earliestOf(stream) && from < to && to <= stream.tail &&
      (takesAnyStream || state.cursorSets.of(stream).includes(cursorSet));
    if (!isThere || count >= RETRIES_MAX) {
      if (!isThere && counts) queue.uncountGivenUp(isSame ? stream : undefined, to);
      missing.push(key);
      continue;
    }
    const ends = endsOf.get(stream) ?? new Set(queue.retries.get(stream)?.map(({ to }) => to));
    endsOf.set(stream, ends);
    if (ends.has(to)) continue;
    ends.add(to);
    count++;
    if (counts) queue.uncountGivenUp(stream, to);
    const letter = queue.letters.get(stream, to);
    if (letter !== undefined) queue.letters.setRetried(letter, true);
    queueRetry(state, cursorSet, queue, stream, { from, to });
  }
  if (queue.free.size > 0) state.cursorSets.begin(cursorSet, state.index);
  return { ok: "acked", missing };
}

/** Queues a retry for an event that has no retry queued yet. */
export function queueRetry(
  state: GroupData,
  cursorSet: CursorSet,
  queue: Queue,
  stream: Stream,
  { from, to }: Pick<Retry, "from" | "to">,
): void {
  const hold = cursorSet.held?.get(stream);
  if (hold !== undefined) {
    // The stream is on hold, and releasing it also queues the retry. Only release it if it has no
    // held jobs. Otherwise, the retry waits until they are released.
    if (hold.position < stream.tail) return;
    return state.cursorSets.release(cursorSet, stream, state.index, state.stampMs);
  }
  queue.addRetry(stream, { from, to, claimedBy: 0, expiries: 0 });
  // If the scan for existing messages (backfill) hasn't reached this stream, create its cursor now.
  // Otherwise, the code below would put the cursor at the tail and skip those messages.
  const beginning = beginningFor(cursorSet, stream);
  if (beginning !== undefined && state.commandVersion >= SINCE.retriesDuringBackfill) {
    markIfCut(cursorSet, stream);
    state.cursorSets.beginAt(cursorSet, stream, beginning, state.index, state.stampMs);
  }
  const cursor = cursorSet.cursors.get(stream) ??
    { position: stream.tail, claimedBy: 0, offered: 0, sinceMs: state.stampMs };
  if (cursor.claimedBy === 0) enqueue(cursorSet, queue, stream, cursor);
}

/** Returns the stream's retry that the lease with this generation has claimed, if any. */
export function retryOf(queue: Queue, stream: Stream, generation: number): Retry | undefined {
  return queue.retries.get(stream)?.find(({ claimedBy }) => claimedBy === generation);
}

/**
 * Records a worker's progress on a retry, and with `end`, releases it. A failure that counts as an
 * attempt ends the retry.
 *
 * @returns whether the retry has failed permanently
 */
export function ackRetry(
  state: GroupData,
  queue: Queue,
  stream: Stream,
  retry: Retry,
  position: number,
  end: StreamReturn | undefined,
): boolean {
  retry.from = Math.max(retry.from, Math.min(position, retry.to));
  if (end === undefined) return false;
  retry.claimedBy = 0;
  if (end.as === "expired") retry.expiries++;
  const isDone = retry.from >= retry.to;
  const hasFailed = end.as === "failed" && !end.isUncounted;
  if (!isDone && !hasFailed && retry.expiries <= EXPIRIES_MORE) return false;
  const retries = queue.retries.get(stream) ?? [];
  retries.splice(retries.indexOf(retry), 1);
  if (retries.length === 0) queue.retries.delete(stream);
  noteResult(state, queue, stream, retry, end);
  return !isDone;
}

/**
 * Updates an event's dead letter after a retry has ended. The dead letter is resolved if the whole
 * event was processed, and otherwise stays unresolved, with the new error.
 */
function noteResult(
  { commandVersion, stampMs }: GroupData,
  queue: Queue,
  stream: Stream,
  { from, to }: Retry,
  { error = "" }: StreamReturn,
): void {
  const { letters } = queue, letter = letters.get(stream, to);
  if (letter === undefined) {
    // The event has no open dead letter: either the retry began before the upgrade to the command
    // version that tracks letters, or the event was deleted.
    if (from < to && commandVersion >= SINCE.failureTracking) queue.giveUp(stream, to);
    if (from >= to && commandVersion >= SINCE.letterStatus && to > earliestOf(stream)) {
      letters.adopt(stream, to);
    }
  } else if (from >= to) letters.resolve(stream, to);
  else {
    letter.from = from;
    letters.setRetried(letter, false);
    if (commandVersion >= SINCE.retryFailures) {
      letters.setFailure(letter, { key: stream.key, error, atMs: stampMs });
    }
  }
}

/**
 * Drops the retries of deleted events. Call this after deleting messages. Otherwise, the worker
 * would read the snapshot or the oldest messages instead, and process them a second time.
 */
export function dropDeletedRetries(
  state: GroupData,
  stream: Stream,
): void {
  const { cursorSets, commandVersion } = state;
  if (commandVersion < SINCE.droppingDeletedRetries || cursorSets.size === 0) return;
  for (const cursorSet of cursorSets.of(stream)) {
    const { queue } = cursorSet;
    if (queue !== undefined && commandVersion >= SINCE.letterStatus) {
      cursorSets.touch(cursorSet);
      queue.letters.forget(stream, earliestOf(stream));
      queue.forget(stream, (to) => to <= earliestOf(stream));
    }
    const retries = queue?.retries.get(stream);
    if (queue === undefined || retries === undefined) continue;
    for (const retry of retries) {
      retry.from = Math.max(retry.from, Math.min(earliestOf(stream), retry.to));
    }
    // Drop the retries whose events were deleted, except those that a worker has claimed. They stay
    // until the worker releases them.
    keepRetries(
      state,
      cursorSet,
      queue,
      stream,
      ({ from, to, claimedBy }) => from < to || claimedBy !== 0,
    );
  }
}

/** Removes a stream's retries for which `stays` is false. No worker may have claimed those. */
export function keepRetries(
  state: GroupData,
  cursorSet: CursorSet,
  queue: Queue,
  stream: Stream,
  stays: (retry: Retry) => boolean,
): void {
  const retries = queue.retries.get(stream) ?? [], rest = retries.filter(stays);
  if (rest.length > 0) queue.retries.set(stream, rest);
  else queue.retries.delete(stream);
  const cursor = cursorSet.cursors.get(stream);
  if (cursor?.claimedBy !== 0) return;
  const endsPause = state.commandVersion >= SINCE.endingRetryPauses && rest[0] !== retries[0] &&
    isPausedByRetry(queue, stream);
  if (endsPause) {
    queue.dequeue(stream);
    queue.troubles.delete(stream);
  }
  const isIdle = rest.length === 0 && cursor.position >= stream.tail;
  if (isIdle || endsPause) enqueue(cursorSet, queue, stream, cursor);
  if (endsPause && !isIdle) state.cursorSets.begin(cursorSet, state.index);
}

/**
 * Whether the stream is paused because a worker asked for that during a retry. Such a pause can be
 * recognized by having no `end`, no failures and no expired leases.
 */
function isPausedByRetry({ troubles }: Queue, stream: Stream): boolean {
  const trouble = troubles.get(stream);
  return trouble?.decision === "pause" && trouble.end === undefined &&
    trouble.failures + trouble.expiries === 0;
}
