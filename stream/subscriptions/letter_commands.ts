/**
 * Finds the state of dead letters, and retries or discards them, see `letters.ts`. Any caller that
 * can write to a dead-letter stream can forge letters, so nothing in them is trusted.
 *
 * @module
 */

import { SINCE } from "../codec/codec.ts";
import type { CommandOf, LetterEvent } from "../commands.ts";
import { inheritedPosition } from "../copies/lineage.ts";
import { offsetAt, positionAt } from "../gaps.ts";
import type { GroupData } from "../group_data.ts";
import type { Outcome } from "../outcomes.ts";
import { earliestOf, type Stream } from "../stream.ts";
import { copyText } from "../text.ts";
import type { CursorSet } from "./cursor_set.ts";
import { beginningFor } from "./cursor_table.ts";
import type { LetterState } from "./letter_states.ts";
import type { Letters } from "./letters.ts";
import { addLoss } from "./losses.ts";
import { keepRetries, queueRetry } from "./retries.ts";

/**
 * The end positions of the events that are queued for a retry, by stream. This cache avoids a
 * linear search for each dead letter.
 */
type RetryEnds = Map<Stream, Set<number>>;

/** Why the last retry of a dead letter has failed, and when, in group time. */
export interface LetterFailure {
  /** The letter's index among those that were asked for. */
  readonly index: number;
  readonly error: string;
  readonly atMs: number;
}

/**
 * Returns the state of each dead letter, and the event that it refers to. If the event's stream has
 * been copied since, the event is returned with its offsets in the copy.
 */
export function letterStates(
  state: GroupData,
  id: string,
  named: readonly LetterEvent[],
): {
  readonly states: LetterState[];
  readonly events: LetterEvent[];
  /** For each letter, whether it was discarded. Absent if the group remembers no discard. */
  readonly discarded?: boolean[];
  /** The last failed retries of open letters. Absent if the group remembers none. */
  readonly failures?: LetterFailure[];
} {
  const events = named.map((event) => inCopy(state.streams.get(event.key), event));
  const cursorSet = state.cursorSets.get(id), ends: RetryEnds = new Map();
  const letters = cursorSet?.queue?.letters;
  return {
    states: events.map((event) => cursorSet ? stateOf(state, cursorSet, event, ends) : "gone"),
    events,
    ...letters?.discarded && { discarded: events.map((event) => letters.isDiscarded(event)) },
    ...letters?.failures && { failures: failuresOf(state, letters, events) },
  };
}

function failuresOf(
  { streams }: GroupData,
  letters: Letters,
  events: readonly LetterEvent[],
): LetterFailure[] {
  return events.flatMap(({ key, incarnation, until }, index) => {
    const stream = streams.get(key);
    if (stream?.incarnation !== incarnation) return [];
    const letter = letters.get(stream, positionAt(stream.gaps, until));
    const failure = letter && letters.failures?.get(letter);
    return failure === undefined ? [] : [{ index, error: failure.error, atMs: failure.atMs }];
  });
}

/**
 * If a dead letter's event is in a stream that `stream` was copied from, returns the same event
 * with the offsets that it has in the copy.
 */
function inCopy(stream: Stream | undefined, event: LetterEvent): LetterEvent {
  const lineage = stream?.rare?.copy?.lineage;
  if (!stream || !lineage || event.incarnation === stream.incarnation) return event;
  const from = inheritedPosition(lineage, event.incarnation, event.from);
  const to = inheritedPosition(lineage, event.incarnation, event.until);
  if (from === undefined || to === undefined) return event;
  const { incarnation, gaps } = stream;
  return { ...event, incarnation, from: offsetAt(gaps, from), until: offsetAt(gaps, to) };
}

function stateOf(
  { streams, cursorSets }: GroupData,
  cursorSet: CursorSet,
  event: LetterEvent,
  retryEnds: RetryEnds,
): LetterState {
  const stream = streams.get(event.key), { queue } = cursorSet;
  if (queue === undefined || stream?.incarnation !== event.incarnation) return "gone";
  if (stream.softDeleted || !cursorSets.of(stream).includes(cursorSet)) return "gone";
  const to = positionAt(stream.gaps, event.until), start = positionAt(stream.gaps, event.from);
  const letter = queue.letters.get(stream, to);
  if (start >= to || to > stream.tail || (letter?.from ?? start) < earliestOf(stream)) {
    return "gone";
  }
  const retries = queue.retries.get(stream) ?? [];
  // Workers get a stream's retries in order, so only the first retry can be running.
  if (retries[0]?.to === to && retries[0].claimedBy !== 0) return "running";
  if (letter !== undefined) return letter.isRetried ? "queued" : "open";
  if (!retryEnds.has(stream)) retryEnds.set(stream, new Set(retries.map(({ to }) => to)));
  if (retryEnds.get(stream)?.has(to)) return "queued";
  const next = cursorSet.cursors.get(stream)?.position ?? beginningFor(cursorSet, stream);
  if (next !== undefined && next < to) {
    return next === start && queue.lost.has(stream) ? "giving_up" : "ahead";
  }
  return event.isTracked || queue.letters.isAdopted(stream, to) ? "resolved" : "open";
}

/** An action on dead letters. */
export type LetterAction = CommandOf<"change_letters">["action"];

/** For each action, the states that a dead letter must be in for the action to change it. */
export const CHANGED_STATES: Readonly<Record<LetterAction, readonly LetterState[]>> = {
  retry: ["open"],
  replay: ["open", "resolved"],
  discard: ["open", "queued"],
  forget: ["open"],
};

/** Applies an action to the dead letters whose state allows it. Returns their previous states. */
export function applyChangeLetters(
  state: GroupData,
  command: CommandOf<"change_letters">,
): Outcome {
  const { id, version, action, events } = command;
  const cursorSet = state.cursorSets.get(id);
  const queue = cursorSet?.version === version ? cursorSet.queue : undefined;
  if (cursorSet === undefined || queue === undefined) return { refused: "subscription_not_found" };
  const place = { ...command.place, incarnation: copyText(command.place.incarnation) };
  const { letters } = queue, ends: RetryEnds = new Map();
  const states = events.map((event): LetterState => {
    const found = stateOf(state, cursorSet, event, ends);
    const stream = state.streams.get(event.key);
    if (found === "gone" && !event.isTracked) queue.uncountGivenUp(undefined, 0);
    if (stream === undefined || found === "gone") return found;
    const from = positionAt(stream.gaps, event.from), to = positionAt(stream.gaps, event.until);
    const changes = CHANGED_STATES[action].includes(found);
    const isKnown = letters.get(stream, to) !== undefined;
    if (!event.isTracked && (changes || isKnown)) letters.adopt(stream, to);
    if (!changes) return found;
    if (state.commandVersion >= SINCE.rememberingDiscards) {
      letters.setDiscarded(event, action === "discard");
    }
    if (found === "open" && !isKnown) queue.uncountGivenUp(stream, to);
    if (action === "retry" || action === "replay") {
      const opened = { from, to, sinceMs: state.stampMs, place, isRetried: false };
      const letter = letters.add(stream, { ...opened, isReplay: found === "resolved" });
      letters.setRetried(letter, true);
      queueRetry(state, cursorSet, queue, stream, letter);
    } else {
      // `forget` means that the dead letter was deleted, so its event counts as lost. Before
      // command version 15, it only counted if the dead-letter stream still existed.
      const isLost = action === "forget" && (state.commandVersion >= SINCE.countingLostLetters ||
        letters.get(stream, to)?.place.incarnation === place.incarnation);
      if (isLost) addLoss(cursorSet, stream.key, 1, state.stampMs);
      letters.resolve(stream, to);
      ends.get(stream)?.delete(to);
      if (found === "queued") {
        keepRetries(state, cursorSet, queue, stream, (retry) => retry.to !== to);
      }
    }
    return found;
  });
  if (queue.free.size > 0) state.cursorSets.begin(cursorSet, state.index);
  return { ok: "letters", states };
}
