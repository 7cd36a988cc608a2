/**
 * Applies the commands for subscriptions in the groups of their streams, see `cursor_table.ts`.
 *
 * @module
 */

import { SINCE } from "../codec/codec.ts";
import type { CommandOf } from "../commands.ts";
import { originsOf } from "../copies/lineage.ts";
import { positionAt } from "../gaps.ts";
import type { GroupData } from "../group_data.ts";
import type { Outcome } from "../outcomes.ts";
import type { Stream } from "../stream.ts";
import { copyText } from "../text.ts";
import type { StreamKey } from "../types.ts";
import {
  awaitsBackfill,
  configureQueue,
  type Cursor,
  CursorSet,
  moveTo,
  offered,
} from "./cursor_set.ts";
import { loseIdleLetters, settleRisks } from "./losses.ts";
import { newPast } from "./past.ts";
import { Pattern } from "./pattern.ts";
import { ackOne, offerOne } from "./queue_commands.ts";
import { dropCursorIfStray, dropStrays, takeOver } from "./strays.ts";

/** Applies a new subscription, or a change to one. */
export function applyOpenCursors(state: GroupData, command: CommandOf<"open_cursors">): Outcome {
  const { id, version, revision, home, pattern, wakeStream, links, parallel } = command;
  const { cursorSets } = state;
  const done = movedLinks(state, links, wakeStream);
  if (revision <= cursorSets.revisionOf(id)) return done;
  const known = cursorSets.get(id);
  const cursorSet = known?.version === version ? known : new CursorSet(id, version, home);
  const configure = () => {
    cursorSet.revision = revision;
    cursorSet.pattern = pattern === undefined ? undefined : new Pattern(pattern);
    cursorSet.wakeStream = wakeStream;
    cursorSet.links = new Set(links);
    configureQueue(cursorSet, parallel);
  };
  const { deadLetters } = cursorSet;
  const hadQueue = cursorSet.queue !== undefined;
  if (cursorSet !== known && command.past !== undefined) {
    cursorSet.past = newPast(state, command.past);
  }
  takeOver(state, [wakeStream, parallel?.deadLetters], () => {
    if (cursorSet === known) {
      cursorSets.change(cursorSet, configure);
    } else {
      configure();
      cursorSets.put(cursorSet);
    }
  });
  if (state.commandVersion >= SINCE.failureTracking && cursorSet.deadLetters !== deadLetters) {
    cursorSet.queue?.forgetAll();
    // Open dead letters only count as lost if the dead-letter stream is replaced. If it is just
    // removed, they stay open, because a later deploy may bring the stream back.
    if (deadLetters && cursorSet.deadLetters) loseIdleLetters(state, cursorSet);
  }
  // Switching `concurrency` on or off has made the home group forget all backlogs. So start a new
  // backlog, which will be reported to it.
  if (hadQueue !== (parallel !== undefined) && cursorSet.open > 0) {
    cursorSet.isOver = true;
    cursorSets.begin(cursorSet, state.index);
  }
  dropStrays(state, cursorSet);
  return done;
}

/** Returns those of the given paths at which there is a fork that is stored in another group. */
function movedLinks(
  { commandVersion, paths }: GroupData,
  links: readonly StreamKey[],
  wakeStream: StreamKey | undefined,
): Outcome {
  if (commandVersion < SINCE.localLinks) return { ok: "done" };
  const keys = wakeStream === undefined ? links : [...links, wakeStream];
  const moved = keys.flatMap((key) => {
    const path = paths.get(key);
    return path === undefined ? [] : [{ key, group: path.target }];
  });
  return { ok: "watched", moved };
}

/**
 * Applies a change to the streams of a subscription. Before command version 6, the group must have all
 * earlier changes.
 */
export function applyRelinkCursors(
  state: GroupData,
  command: CommandOf<"relink_cursors">,
): Outcome {
  const { id, since, revision, links } = command;
  const { cursorSets, streams, commandVersion } = state;
  const known = cursorSets.revisionOf(id);
  const done = movedLinks(state, links.map(({ key }) => key), command.wakeStream);
  // Skip outdated revisions. Since command version 6, a revision can arrive in several commands, so
  // one that equals the known revision must still be applied.
  if (commandVersion < SINCE.localLinks ? revision <= known : revision < known) return done;
  const cursorSet = cursorSetFor(state, command);
  if (
    cursorSet === undefined || (commandVersion < SINCE.localLinks && cursorSet.revision !== since)
  ) {
    return { refused: "subscription_not_found" };
  }
  cursorSet.revision = revision;
  for (const { key, linked } of links) {
    cursorSets.link(cursorSet, key, linked);
    const stream = streams.get(key);
    if (!linked && stream !== undefined) dropCursorIfStray(state, cursorSet, stream);
  }
  return done;
}

/** Returns the cursor set of a subscription, and creates it if it is new to this group. */
function cursorSetFor(
  state: GroupData,
  { id, version, home, wakeStream, parallel, past }: CommandOf<"relink_cursors">,
): CursorSet | undefined {
  const { cursorSets, commandVersion } = state;
  const known = cursorSets.get(id);
  if (known?.version === version) return known;
  if (home === undefined || commandVersion < SINCE.localLinks) return undefined;
  const cursorSet = new CursorSet(copyText(id), version, home);
  cursorSet.wakeStream = wakeStream;
  configureQueue(cursorSet, parallel);
  if (past !== undefined) cursorSet.past = newPast(state, past);
  takeOver(state, [wakeStream, parallel?.deadLetters], () => cursorSets.put(cursorSet));
  return cursorSet;
}

/** Removes a deleted subscription. */
export function applyCloseCursors(
  { cursorSets, stampMs }: GroupData,
  { id, revision }: CommandOf<"close_cursors">,
): Outcome {
  if (revision > cursorSets.revisionOf(id)) cursorSets.remove(id, revision, stampMs);
  return { ok: "done" };
}

/** Marks backlogs as reported to their home groups. */
export function applyMarkReported(
  { cursorSets }: GroupData,
  { backlogs }: CommandOf<"mark_reported">,
): Outcome {
  for (const { id, version, since } of backlogs) {
    const cursorSet = cursorSets.get(id);
    if (cursorSet?.version !== version || cursorSet.since !== since) continue;
    cursorSet.isReported = true;
    cursorSets.unreported.delete(cursorSet);
  }
  return { ok: "done" };
}

/**
 * Gives streams with new events to a generation, starting with those that have waited longest.
 * Without any, the backlog ends, and the next event starts another one.
 *
 * If a generation asks again, it gets no additional streams. Its worker could otherwise get another
 * stream with the same key. Generation 0 only peeks.
 */
export function applyOfferStreams(state: GroupData, command: CommandOf<"offer_streams">): Outcome {
  const { cursorSets, stampMs } = state;
  const { id, version, generation, limit } = command;
  const cursorSet = cursorSets.get(id);
  const isPeek = generation === 0;
  const isLate = !isPeek && cursorSet?.queue === undefined &&
    generation < (cursorSet?.generation ?? 0);
  if (cursorSet?.version !== version || isLate) {
    return { ok: "offered", streams: [], more: false, over: 0 };
  }
  if (cursorSet.queue !== undefined) {
    const outcome = offerOne(state, cursorSet, cursorSet.queue, command);
    if (cursorSet.isOver) cursorSets.unreported.delete(cursorSet);
    return outcome;
  }
  const isAgain = !isPeek && generation === cursorSet.generation;
  const given: [Stream, Cursor][] = [];
  for (const [stream, cursor] of cursorSet.cursors) {
    if (cursor.position >= stream.tail) {
      if (!awaitsBackfill(cursorSet, stream)) cursorSet.cursors.delete(stream);
    } else if (given.length === limit) break;
    else if (!isAgain || cursor.claimedBy === generation) given.push([stream, cursor]);
  }
  if (!isPeek && given.length > 0) claim(cursorSet, generation, given, stampMs);
  const more = cursorSet.open > given.length;
  if (given.length > 0 || more) {
    // Include the incarnation, because the stream can be replaced before the worker reads it.
    const streams = given.map((one) => ({
      ...offered(cursorSet, one),
      incarnation: one[0].incarnation,
      ...originsOf(one[0], state.recoveries, one[1].position),
    }));
    return { ok: "offered", streams, more, over: 0 };
  }
  cursorSet.isOver = true;
  cursorSets.unreported.delete(cursorSet);
  return { ok: "offered", streams: [], more, over: cursorSet.since };
}

function claim(
  cursorSet: CursorSet,
  generation: number,
  given: readonly [Stream, Cursor][],
  stampMs: number,
): void {
  cursorSet.generation = generation;
  cursorSet.offeredMs = stampMs;
  for (const [stream, cursor] of given) {
    cursor.claimedBy = generation;
    cursor.offered = stream.tail;
    cursorSet.cursors.delete(stream);
    cursorSet.cursors.set(stream, cursor);
  }
}

/**
 * Moves the cursors of streams that a generation got. They never go back. Once a later generation
 * got streams, the worker's lease is over, even if it was valid when the request started.
 *
 * @returns streams that aren't in this group, but may be in another one
 */
export function applyAck(state: GroupData, command: CommandOf<"ack">): Outcome {
  const { id, version, generation, acks } = command;
  const cursorSet = state.cursorSets.get(id);
  const missing: StreamKey[] = [];
  if (cursorSet?.version !== version) return { refused: "subscription_not_found" };
  for (const savepoint of state.cursorSets.savepoints) {
    for (const { key } of acks) {
      // Only look at streams in memory, because a stream with a cursor is never parked.
      const stream = state.streams.resident.get(key);
      if (stream !== undefined) savepoint.preserve(cursorSet, stream);
    }
  }
  if (cursorSet.queue !== undefined) {
    const outcome = ackOne(state, cursorSet, cursorSet.queue, command);
    if (!("isLate" in outcome)) settleRisks(state, cursorSet, command);
    return outcome;
  }
  settleRisks(state, cursorSet, command);
  if (generation < cursorSet.generation) return { refused: "subscription_fenced" };
  for (const { key, offset } of acks) {
    const stream = state.streams.get(key);
    if (stream === undefined) {
      missing.push(key);
      continue;
    }
    const cursor = cursorSet.cursors.get(stream);
    if (cursor?.claimedBy !== generation) continue;
    const position = Math.min(positionAt(stream.gaps, offset), stream.tail);
    if (position > cursor.position) moveTo(cursorSet, stream, cursor, position);
  }
  return { ok: "acked", missing };
}
