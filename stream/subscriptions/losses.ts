/**
 * Counts the events that a limit or an expiry deletes before workers have processed them.
 *
 * A worker may have read an event before it is deleted, and still finish it. Such events are _at risk_,
 * and only count if the lease ends without their acknowledgement. The leader reports the total of its
 * group to the subscription's home, so that one group can answer for all.
 *
 * @module
 */

import { SINCE } from "../codec/codec.ts";
import type { CommandOf } from "../commands.ts";
import { offsetAt } from "../gaps.ts";
import type { GroupData } from "../group_data.ts";
import type { Outcome } from "../outcomes.ts";
import { noneKnown } from "../read/boundaries.ts";
import { olderThan } from "../read/times.ts";
import { earliestOf, type Stream } from "../stream.ts";
import { copyText } from "../text.ts";
import type { StreamKey } from "../types.ts";
import { addRisk, type CursorSet, isBeforeSnapshot, type Risk } from "./cursor_set.ts";
import { beginningFor } from "./cursor_table.ts";
import { countBetween } from "./message_counts.ts";
import type { Retry } from "./queue.ts";
import { retryOf } from "./retries.ts";

/**
 * A worker reads a stream shortly after claiming it, so it may also have read events that were
 * appended up to this long after the claim.
 */
const READ_DELAY_MS = 1_000;

/**
 * Counts the events before `position` that no worker has processed, because they are about to be
 * lost. Call this before any automatic deletion.
 */
export function countLosses(state: GroupData, stream: Stream, position: number): void {
  if (state.commandVersion < SINCE.countingLosses || state.cursorSets.size === 0) return;
  for (const cursorSet of state.cursorSets.of(stream)) {
    state.cursorSets.touch(cursorSet);
    const lose = (from: number, to: number, generation: number): void =>
      loseRange(state, cursorSet, stream, from, Math.min(to, position), generation);
    const { queue } = cursorSet, cursor = cursorSet.cursors.get(stream);
    const claimedBy = cursor?.claimedBy ?? 0;
    const retry = loseLetters(state, cursorSet, stream, position);
    const from = cursor?.position ?? beginningFor(cursorSet, stream) ?? stream.tail;
    const isClaimed = cursor !== undefined && claimedBy !== 0 &&
      (queue === undefined ? claimedBy === cursorSet.generation : retry === undefined);
    const readTo = isClaimed
      ? Math.max(from, cursor.offered, olderThan(stream, cursorSet.offeredMs + READ_DELAY_MS))
      : from;
    lose(from, readTo, claimedBy);
    lose(readTo, stream.tail, 0);
    // A stream that only has a snapshot expires, so there is no event to count for it.
    const losesSnapshot = state.commandVersion >= SINCE.deliveringSnapshots &&
      earliestOf(stream) === stream.tail && isBeforeSnapshot(stream, from);
    if (losesSnapshot) {
      const range = { from, to: stream.tail, messages: 1 };
      loseMessages(state, cursorSet, stream, range, isClaimed ? claimedBy : 0);
    }
  }
}

/**
 * Counts only the open letters before `position` as lost. This is the rule for the snapshots of
 * copies, and for all snapshots before command version 23.
 */
export function countLostLetters(state: GroupData, stream: Stream, position: number): void {
  if (state.commandVersion < SINCE.countingLostLetters || state.cursorSets.size === 0) return;
  for (const cursorSet of state.cursorSets.of(stream)) {
    state.cursorSets.touch(cursorSet);
    loseLetters(state, cursorSet, stream, position);
  }
}

/**
 * Counts the open dead letters that aren't being retried as lost. Call this when the dead-letter
 * stream changes, because they can't be retried after that.
 */
export function loseIdleLetters(
  { commandVersion, stampMs }: GroupData,
  cursorSet: CursorSet,
): void {
  cursorSet.queue?.letters.resolveIdle(({ key }) => {
    if (commandVersion >= SINCE.countingLostLetters) addLoss(cursorSet, key, 1, stampMs);
  });
}

/**
 * Counts the events before a position that have open dead letters as lost. Returns the retry that a
 * worker is running, if any.
 */
function loseLetters(
  state: GroupData,
  cursorSet: CursorSet,
  stream: Stream,
  position: number,
): Retry | undefined {
  const lose = ({ from, to }: Pick<Retry, "from" | "to">, generation: number): void =>
    loseRange(state, cursorSet, stream, from, Math.min(to, position), generation);
  const { queue } = cursorSet, claimedBy = cursorSet.cursors.get(stream)?.claimedBy ?? 0;
  const retry = queue && claimedBy !== 0 ? retryOf(queue, stream, claimedBy) : undefined;
  if (retry !== undefined) lose(retry, claimedBy);
  for (const letter of queue?.letters.of(stream) ?? []) {
    if (letter.to !== retry?.to) lose(letter, 0);
  }
  return retry;
}

/**
 * Counts a range of deleted events as lost. If `generation` isn't 0, that lease's worker may have
 * read them and may still finish them, so they are only recorded as at risk.
 */
function loseRange(
  state: GroupData,
  cursorSet: CursorSet,
  stream: Stream,
  start: number,
  end: number,
  generation: number,
): void {
  const first = Math.max(start, earliestOf(stream));
  if (first >= end) return;
  // Don't use flushed data that is still in memory. It differs between replicas, and all replicas
  // must get the same count.
  const messages = Math.max(1, countBetween(stream, first, end, noneKnown));
  loseMessages(state, cursorSet, stream, { from: first, to: end, messages }, generation);
}

/** Like {@linkcode loseRange}, for a known number of messages between two positions. */
function loseMessages(
  { stampMs }: GroupData,
  cursorSet: CursorSet,
  { key, gaps }: Stream,
  { from, to, messages }: Risk,
  generation: number,
): void {
  if (generation === 0) return addLoss(cursorSet, key, messages, stampMs);
  const risk = { from: offsetAt(gaps, from), to: offsetAt(gaps, to), messages };
  addRisk(cursorSet, generation, key, risk);
}

/** Adds to a subscription's count of messages that were deleted before a worker processed them. */
export function addLoss(
  cursorSet: CursorSet,
  key: StreamKey,
  messages: number,
  atMs: number,
): void {
  cursorSet.loss = { messages: (cursorSet.loss?.messages ?? 0) + messages, atMs, key };
}

/**
 * Removes acknowledged events from `atRisk`. If the ack also releases the stream (`end` is set),
 * the lease's remaining events at risk count as lost.
 */
export function settleRisks(
  { stampMs }: GroupData,
  cursorSet: CursorSet,
  { generation, acks, end }: Pick<CommandOf<"ack">, "generation" | "acks" | "end">,
): void {
  const { atRisk } = cursorSet, risks = atRisk?.get(generation);
  if (atRisk === undefined || risks === undefined) return;
  for (const { key, offset } of acks) {
    const risk = risks.get(key);
    if (risk === undefined || offset <= risk.from) continue;
    const share = (risk.to - offset) / (risk.to - risk.from);
    const messages = Math.max(1, Math.round(share * risk.messages));
    if (offset >= risk.to) risks.delete(key);
    else risks.set(key, { from: offset, to: risk.to, messages });
  }
  if (end === undefined && risks.size > 0) return;
  for (const [key, { messages }] of risks) addLoss(cursorSet, key, messages, stampMs);
  atRisk.delete(generation);
  if (atRisk.size === 0) cursorSet.atRisk = undefined;
}

/**
 * Counts as lost all deleted events that workers might still have acknowledged. After a recovery,
 * no worker can acknowledge them any more.
 */
export function loseAllAtRisk(state: GroupData): void {
  for (const cursorSet of state.cursorSets.all()) {
    for (const generation of cursorSet.atRisk?.keys() ?? []) {
      settleRisks(state, cursorSet, { generation, acks: [], end: { as: "expired" } });
    }
  }
}

/**
 * In the home group: stores a group's total of messages that were deleted before a worker processed
 * them. Returns how many of them weren't known yet.
 */
export function applyReportLoss(
  { subscriptions }: GroupData,
  { id, version, group, loss }: CommandOf<"report_loss">,
): Outcome {
  const subscription = subscriptions.change(id);
  if (subscription?.version !== version) return { ok: "counted", messages: 0 };
  const known = subscription.lostByGroup?.get(group) ?? 0;
  if (loss.messages === known) return { ok: "counted", messages: 0 };
  // The reported total can be lower than the known one, if the report is stale or follows a
  // recovery. Never count that as a negative loss.
  const added = Math.max(0, loss.messages - known);
  (subscription.lostByGroup ??= new Map()).set(group, known + added);
  const before = subscription.loss;
  const { atMs, key } = before !== undefined && before.atMs > loss.atMs ? before : loss;
  subscription.loss = { messages: (before?.messages ?? 0) + added, atMs, key: copyText(key) };
  return { ok: "counted", messages: added };
}
