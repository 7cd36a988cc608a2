/**
 * Gives the streams of a subscription with `concurrency` to workers, and takes them back, see
 * `queue.ts`.
 *
 * @module
 */

import { SINCE } from "../codec/codec.ts";
import type { CommandOf, StreamReturn } from "../commands.ts";
import { originsOf } from "../copies/lineage.ts";
import { offsetAt, positionAt } from "../gaps.ts";
import type { GroupData } from "../group_data.ts";
import type { OfferedStream, Outcome } from "../outcomes.ts";
import { earliestOf, type Stream } from "../stream.ts";
import { copyText } from "../text.ts";
import {
  type Cursor,
  type CursorSet,
  deletionsBefore,
  enqueue,
  isBeforeSnapshot,
  moveTo,
} from "./cursor_set.ts";
import { pauseMsOf, type Queue, type Retry, withJitter } from "./queue.ts";
import { ackRetry, retryOf } from "./retries.ts";

/**
 * Gives the next free stream to a lease, see `applyOfferStreams()`. With generation 0, only looks
 * at the next stream without claiming it.
 */
export function offerOne(
  state: GroupData,
  cursorSet: CursorSet,
  queue: Queue,
  { generation, folder }: CommandOf<"offer_streams">,
): Outcome {
  const { commandVersion } = state;
  let stream = queue.claims.get(generation);
  if (stream === undefined && generation > cursorSet.generation) {
    cursorSet.generation = generation;
    stream = give(state, cursorSet, queue, generation, folder);
  } else if (generation === 0) [stream] = queue.free;
  const streams = stream === undefined
    ? []
    : [offeredOne(state, cursorSet, queue, stream, generation)];
  const more = queue.free.size > 0;
  if (!more) cursorSet.isOver = true;
  const turn = commandVersion < SINCE.leaseTurns ? undefined : queue.turns.get(generation) ?? 0;
  return { ok: "offered", streams, more, over: more ? 0 : cursorSet.since, turn };
}

/** Gives the next waiting stream to a lease that has no stream. */
function give(
  { commandVersion, stampMs }: GroupData,
  cursorSet: CursorSet,
  queue: Queue,
  generation: number,
  folder: string | undefined,
): Stream | undefined {
  const stream = queue.free.oldest(commandVersion >= SINCE.folderTurns ? folder : undefined);
  const cursor = stream && cursorSet.cursors.get(stream);
  if (stream === undefined || cursor === undefined) return undefined;
  queue.free.delete(stream);
  queue.claims.set(generation, stream);
  cursor.claimedBy = generation;
  cursor.offered = stream.tail;
  cursorSet.offeredMs = stampMs;
  const [retry] = queue.retries.get(stream) ?? [];
  if (retry !== undefined) retry.claimedBy = generation;
  return stream;
}

function offeredOne(
  { recoveries }: GroupData,
  cursorSet: CursorSet,
  queue: Queue,
  stream: Stream,
  generation: number,
): OfferedStream {
  const { key, gaps, tail, incarnation } = stream;
  const explicit = cursorSet.links.has(key);
  const retry = generation > 0 ? retryOf(queue, stream, generation) : undefined;
  if (retry !== undefined) {
    const acked = offsetAt(gaps, retry.from), end = offsetAt(gaps, retry.to);
    const attempt = retry.expiries + 1;
    const replay = queue.letters.get(stream, retry.to)?.isReplay && { replay: true };
    return {
      key,
      explicit,
      acked,
      tail: end,
      incarnation,
      attempt,
      ...retry.expiries > 0 && { lostLeases: retry.expiries },
      retry: true,
      ...replay,
      ...originsOf(stream, recoveries, retry.from, retry.to),
    };
  }
  // Pass on the last error. If that failure didn't count as an attempt, `error` is the worker's
  // only sign that it should process events one at a time.
  const { error, expiries = 0 } = queue.troubles.get(stream) ?? {};
  const position = cursorSet.cursors.get(stream)?.position ?? tail;
  return {
    ...(error && { error }),
    ...expiries > 0 && { lostLeases: expiries },
    ...originsOf(stream, recoveries, position),
    key,
    explicit,
    acked: offsetAt(gaps, position),
    tail: offsetAt(gaps, tail),
    incarnation,
    attempt: attemptOf(queue, stream),
    ...deletionsBefore(cursorSet, stream, position),
  };
}

/** Returns which attempt a worker is about to make at a stream's next event, starting at 1. */
export function attemptOf(queue: Queue, stream: Stream): number {
  const { failures = 0, expiries = 0 } = queue.troubles.get(stream) ?? {};
  return failures + expiries + 1;
}

/** The stream that a lease has. */
interface Claim {
  readonly generation: number;
  readonly stream: Stream;
  readonly cursor: Cursor;
  /** Set if the lease works on the retry of a given-up event, instead of at the cursor. */
  readonly retry: Retry | undefined;
  /** False only if workers report when they begin to process events, and this one hasn't. */
  readonly hasBegun: boolean;
}

/**
 * Moves the cursor of the stream that a generation has, and gives the stream back with `end`. Returns
 * the backlog if there are free streams then.
 */
export function ackOne(
  state: GroupData,
  cursorSet: CursorSet,
  queue: Queue,
  ack: CommandOf<"ack">,
): Outcome {
  const { generation } = ack;
  const turn = queue.turns.get(generation) ?? 0;
  const isLate = ack.turn !== undefined && ack.turn !== turn && queue.claims.has(generation);
  if (isLate) return ackLate(state, cursorSet, queue, ack, turn);

  // Both of these read `cursorSet.begun`, so they come before it changes.
  const end = ack.end && effectiveReturn(state, cursorSet, queue, generation, ack.end);
  const claim = claimOf(cursorSet, queue, generation);
  if (end !== undefined) cursorSet.begun?.delete(generation);
  if (claim === undefined) return ackWithoutClaim(state, cursorSet, ack, end);

  const hasRetryFailed = advance(state, cursorSet, queue, claim, ack, end);
  if (ack.begun) (cursorSet.begun ??= new Set()).add(generation);
  if (end === undefined) return { ok: "acked", missing: [] };

  const isLost = takeBack(state, cursorSet, queue, claim, end) || hasRetryFailed;
  const next = ack.next ? giveNext(state, cursorSet, queue, claim, ack.folder, turn) : undefined;
  const backlog = updateBacklog(state, cursorSet, queue, next !== undefined);
  return { ok: "acked", missing: [], ...(isLost && { isLost }), ...(next && { next }), ...backlog };
}

function claimOf(cursorSet: CursorSet, queue: Queue, generation: number): Claim | undefined {
  const stream = queue.claims.get(generation);
  const cursor = stream && cursorSet.cursors.get(stream);
  if (stream === undefined || cursor === undefined) return undefined;
  const retry = retryOf(queue, stream, generation);
  const hasBegun = cursorSet.begun?.has(generation) ?? true;
  return { generation, stream, cursor, retry, hasBegun };
}

/**
 * Answers an ack that isn't for the lease's current `turn`, and changes nothing. If it repeats the
 * ack that got the lease its current stream, the answer has that stream again.
 */
function ackLate(
  state: GroupData,
  cursorSet: CursorSet,
  queue: Queue,
  ack: CommandOf<"ack">,
  turn: number,
): Outcome {
  const stream = queue.claims.get(ack.generation);
  const isRepeated = ack.next && ack.turn === turn - 1 && stream !== undefined;
  const next = isRepeated ? offeredOne(state, cursorSet, queue, stream, ack.generation) : undefined;
  return { ok: "acked", missing: [], next, isLate: true };
}

/** Answers the ack of a lease that has no stream. It is refused unless it says nothing new. */
function ackWithoutClaim(
  state: GroupData,
  cursorSet: CursorSet,
  { generation, acks }: CommandOf<"ack">,
  end: StreamReturn | undefined,
): Outcome {
  // Mark this lease's generation as used, so that an `offer_streams` command that arrives late
  // can't give the expired lease a stream.
  if (end?.as === "expired") cursorSet.generation = Math.max(cursorSet.generation, generation);
  const isKnown = acks.every(({ key, offset }) => isAcked(state, cursorSet, key, offset));
  return isKnown ? { ok: "acked", missing: [] } : { refused: "subscription_fenced" };
}

/**
 * Moves the claim's retry, or else its cursor, to the acknowledged offset.
 *
 * @returns whether a retry has failed permanently
 */
function advance(
  state: GroupData,
  cursorSet: CursorSet,
  queue: Queue,
  { stream, cursor, retry }: Claim,
  { acks }: CommandOf<"ack">,
  end: StreamReturn | undefined,
): boolean {
  const offset = acks.find(({ key }) => key === stream.key)?.offset ?? 0;
  const position = Math.min(positionAt(stream.gaps, offset), stream.tail);
  if (retry !== undefined) return ackRetry(state, queue, stream, retry, position, end);
  if (position > cursor.position) {
    moveTo(cursorSet, stream, cursor, position);
    queue.troubles.delete(stream);
  }
  return false;
}

/**
 * Takes a stream back from its lease, records a failure, and queues the stream if it has more work.
 *
 * @returns whether the stream's event has failed permanently
 */
function takeBack(
  state: GroupData,
  cursorSet: CursorSet,
  queue: Queue,
  claim: Claim,
  end: StreamReturn,
): boolean {
  const { generation, stream, cursor, retry } = claim;
  queue.claims.delete(generation);
  queue.turns.delete(generation);
  cursor.claimedBy = 0;
  let isGone = false;
  if (retry !== undefined) {
    // `ackRetry()` has dealt with a failure that counts. Any other one pauses the retry.
    if (end.isUncounted && retry.from < retry.to) {
      fail(state, queue, stream, cursor.position, { ...end, until: undefined });
      state.cursorSets.notePause(cursorSet);
    }
  } else if (isDeleted(state, cursorSet, stream, cursor.position, end)) {
    // mark: an event fails after a limit has deleted it
    isGone = true;
  } else if (isEventAtFault(queue, claim, end)) {
    fail(state, queue, stream, cursor.position, end);
  }
  const trouble = end.as === "failed" ? queue.troubles.get(stream) : undefined;
  if (trouble !== undefined) queue.reporters.set(trouble, generation);
  enqueue(cursorSet, queue, stream, cursor);
  return isGone || queue.lost.has(stream);
}

/** Whether the way in which a lease has ended counts against the event at the cursor. */
function isEventAtFault(
  queue: Queue,
  { stream, cursor, hasBegun }: Claim,
  end: StreamReturn,
): boolean {
  if (end.as === "done" || cursor.position >= stream.tail) return false;
  if (end.as === "failed") return true;
  // An expired lease counts against the event on the first attempt. On later attempts, it only does
  // if the worker had begun to process the event.
  return hasBegun || attemptOf(queue, stream) === 1;
}

/** Gives another stream to a lease that has just given back the stream of its `turn`. */
function giveNext(
  state: GroupData,
  cursorSet: CursorSet,
  queue: Queue,
  { generation, cursor }: Claim,
  folder: string | undefined,
  turn: number,
): OfferedStream | undefined {
  // A worker that hasn't finished its stream is giving it back so that other streams, in any group,
  // get a turn. So don't give it the next stream of this group.
  const yields = state.commandVersion >= SINCE.folderTurns && cursor.position < cursor.offered;
  if (yields) return undefined;
  const stream = give(state, cursorSet, queue, generation, folder);
  if (stream === undefined) return undefined;
  queue.turns.set(generation, turn + 1);
  return offeredOne(state, cursorSet, queue, stream, generation);
}

/**
 * Begins a backlog if streams wait for a worker, or ends it if the lease has just got the last one.
 * Returns the fields of the outcome that report this.
 */
function updateBacklog(
  state: GroupData,
  cursorSet: CursorSet,
  queue: Queue,
  hasGivenNext: boolean,
): { readonly run?: number; readonly over?: number } {
  if (queue.free.size > 0) {
    state.cursorSets.begin(cursorSet, state.index);
    return { run: cursorSet.since };
  }
  if (!hasGivenNext || cursorSet.isOver) return {};
  cursorSet.isOver = true;
  state.cursorSets.unreported.delete(cursorSet);
  return { over: cursorSet.since };
}

/**
 * Returns the way in which a worker released its stream, adjusted to the rules of the group's
 * command version.
 */
function effectiveReturn(
  { commandVersion }: GroupData,
  { begun }: CursorSet,
  queue: Queue,
  generation: number,
  sent: StreamReturn,
): StreamReturn {
  const { as, error, until, isUncounted } = sent;
  if (commandVersion < SINCE.workerDecisions) return { as, error, until };
  if (commandVersion < SINCE.crashHandling || as !== "expired") return sent;
  const stream = queue.claims.get(generation);
  const isRepeatedRetry = (stream && retryOf(queue, stream, generation)?.expiries || 0) > 0;
  // Decide whether the expired lease counts against the event. It does if the worker had begun.
  // Otherwise the event may not be to blame: it doesn't count if `isUncounted` is set, or if
  // workers report when they begin and this retry has expired before.
  const counts = begun?.has(generation) ? true : !isUncounted && !(isRepeatedRetry && begun);
  return counts ? { as, error } : { as: "done" };
}

/**
 * Whether the failed event no longer exists: while the worker had it, a retention limit deleted it
 * and moved the cursor past it.
 */
function isDeleted(
  { commandVersion }: GroupData,
  { deleted }: CursorSet,
  stream: Stream,
  position: number,
  { until }: StreamReturn,
): boolean {
  return commandVersion >= SINCE.ignoringDeletedFailures && deleted?.has(stream) === true &&
    until !== undefined && positionAt(stream.gaps, until) <= position;
}

/** Whether all events up to `offset` are already acknowledged, as after a repeated request. */
function isAcked(state: GroupData, cursorSet: CursorSet, key: string, offset: number): boolean {
  const stream = state.streams.get(key);
  const cursor = stream && cursorSet.cursors.get(stream);
  return stream === undefined ||
    positionAt(stream.gaps, offset) <= (cursor?.position ?? stream.tail);
}

/** Records a failure or an expired lease for a stream's next event, and sets its pause. */
function fail(
  { commandVersion, group, index, stampMs }: GroupData,
  queue: Queue,
  stream: Stream,
  position: number,
  { as, error, until, pauseMs: chosenMs, isUncounted, givesUp }: StreamReturn,
): void {
  if (commandVersion >= SINCE.failureTracking && queue.troubles.size === 0) {
    queue.failingMs = stampMs;
  }
  const trouble = queue.troubles.get(stream) ??
    {
      position,
      failures: 0,
      expiries: 0,
      error: "",
      end: undefined,
      untilMs: 0,
      decision: undefined,
    };
  if (!isUncounted) trouble[as === "expired" ? "expiries" : "failures"]++;
  const hasJitter = as === "expired" && commandVersion >= SINCE.crashHandling;
  const ownMs = hasJitter ? withJitter(pauseMsOf(trouble), group, index) : chosenMs;
  trouble.decision = givesUp ? "give_up" : ownMs === undefined ? undefined : "pause";
  if (isBlocking(commandVersion, stream, position)) trouble.decision = "block";
  trouble.error = error ?? trouble.error;
  const end = until === undefined ? 0 : Math.min(positionAt(stream.gaps, until), stream.tail);
  if (end > position) trouble.end = end;
  const pauseMs = ownMs ?? pauseMsOf(trouble);
  trouble.untilMs = pauseMs === 0 ? 0 : stampMs + pauseMs;
  queue.troubles.delete(stream);
  queue.troubles.set(stream, trouble);
}

/**
 * Whether a failure at `position` must not be given up, because the stream's snapshot is next. The
 * events after it only make sense with its state, and a retry would come after them.
 */
function isBlocking(commandVersion: number, stream: Stream, position: number): boolean {
  return commandVersion >= SINCE.deliveringSnapshots && isBeforeSnapshot(stream, position);
}

/** Requeues the streams whose pause is over. */
export function applyEndPauses(
  state: GroupData,
  { id, version }: CommandOf<"end_pauses">,
): Outcome {
  const cursorSet = state.cursorSets.get(id);
  if (cursorSet?.version === version && cursorSet.queue !== undefined) {
    for (const stream of cursorSet.queue.endPauses(state.stampMs)) {
      requeue(state, cursorSet, cursorSet.queue, stream);
    }
  }
  return { ok: "done" };
}

/** Skips a given-up event, after it was written to the dead-letter stream if there is one. */
export function applyGiveUp(
  state: GroupData,
  { id, version, key, incarnation, from, to, place: sent }: CommandOf<"give_up">,
): Outcome {
  const place = sent && state.commandVersion >= SINCE.letterStatus
    ? { ...sent, incarnation: copyText(sent.incarnation) }
    : undefined;
  const cursorSet = state.cursorSets.get(id);
  const stream = state.streams.get(key);
  const queue = cursorSet?.version === version ? cursorSet.queue : undefined;
  const cursor = stream && cursorSet?.cursors.get(stream);
  const open = stream?.incarnation === incarnation ? queue?.letters.get(stream, to) : undefined;
  // A dead letter that was lost in a recovery or restore is written again. If the command has such
  // a newer location for it, store that location.
  const isLater = open?.place.incarnation === place?.incarnation
    ? open && place && open.place.offset < place.offset
    : state.commandVersion >= SINCE.drafts;
  if (open && place && isLater) open.place = place;
  const isSame = stream?.incarnation === incarnation && cursor?.position === from;
  if (cursorSet === undefined || !isSame || queue?.lost.delete(stream) !== true) {
    return { ok: "done" };
  }
  const trouble = queue.troubles.get(stream);
  if (trouble !== undefined && isBlocking(state.commandVersion, stream, from)) {
    // A snapshot has replaced the event since it failed.
    trouble.decision = "block";
    requeue(state, cursorSet, queue, stream);
    return { ok: "done" };
  }
  const end = Math.min(Math.max(from, to), stream.tail);
  moveTo(cursorSet, stream, cursor, end);
  queue.troubles.delete(stream);
  if (state.commandVersion < SINCE.failureTracking) queue.givenUpElse++;
  // Only track the event if there is a dead-letter stream. Without one, the event can never be
  // retried, so it would count as given up forever.
  else if (queue.settings.deadLetters !== undefined) {
    if (place === undefined) queue.giveUp(stream, end);
    else if (end > earliestOf(stream)) {
      const range = { from: Math.max(from, earliestOf(stream)), to: end };
      queue.letters.add(stream, {
        ...range,
        sinceMs: state.stampMs,
        place,
        isRetried: false,
        isReplay: false,
      });
    }
  }
  requeue(state, cursorSet, queue, stream);
  return { ok: "done" };
}

function requeue(state: GroupData, cursorSet: CursorSet, queue: Queue, stream: Stream): void {
  const cursor = cursorSet.cursors.get(stream);
  if (cursor !== undefined) enqueue(cursorSet, queue, stream, cursor);
  if (queue.free.size > 0) state.cursorSets.begin(cursorSet, state.index);
}
