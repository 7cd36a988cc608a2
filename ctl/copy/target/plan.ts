/**
 * Decides what to do with the stream that the target has. This only looks at descriptions.
 *
 * @module
 */

import { areRecoveriesDistinct } from "../../../client/workers/lineage.ts";
import { type CapturedStream, formatOffset, type LineageSegment } from "../../../protocol/mod.ts";
import {
  acceptedMsOf,
  hasOwnSchedule,
  isUntouched,
  noteOf,
  type Progress,
  progressOf,
} from "./progress.ts";
import { Conflict, lostMessages, type SourceDescription } from "../source/source.ts";

/** The action to take for one stream of the target. */
export type Plan =
  /** Create the stream, because it is missing or empty in the target. */
  | { readonly is: "create" }
  /** Replace the target's stream, an outdated copy that appending can't bring up to date. */
  | { readonly is: "replace" }
  /**
   * The target has the very same stream, not a copy: it was never deleted there, or a recovery has
   * brought it back.
   */
  | { readonly is: "keep" }
  /** Leave the target's stream alone, because it has everything that the source has, and more. */
  | { readonly is: "leave" }
  /** Append any new messages to the target's stream. The source has all its existing ones. */
  | { readonly is: "continue"; readonly from: Progress };

/** A stream of the source. */
export interface Original {
  readonly description: SourceDescription;
  /** A hash of the stream's cluster and name, from `originOf()`. */
  readonly origin: string;
  readonly isExact: boolean;
}

/**
 * Chooses the action for the target's stream `present`.
 *
 * @param mirrors whether to replace a copy whose original was replaced
 * @throws {Conflict}
 */
export function planFor(
  original: Original,
  present: CapturedStream | null,
  mirrors: boolean,
): Plan {
  const { description: source, origin, isExact } = original;
  if (present === null) return { is: "create" };
  if (present.incarnation === source.incarnation) return { is: "keep" };
  const progress = progressOf(present), isOwn = progress?.origin === origin;
  const isCopy = progress?.incarnation === source.incarnation && (isOwn || isExact);
  if (isCopy && isUntouched(present, progress)) {
    if (isFromOtherRecovery(present, source, progress)) throw lostMessages();
    return continuing(source, present, relocated(source, present, progress));
  }

  const shared = sharedLength(source, present) ?? -1, { tail_position: tail, closed } = present;
  const isAncestor = isCopyOf(source, present) && shared === tail;
  if (isOwn && mirrors && isUntouched(present, progress) && !isAncestor) {
    return replacing(source, present);
  }
  if (shared < tail && hasOnlyDelivered(present, source, shared)) return { is: "replace" };
  if (isCopy && source.offsets === undefined) {
    return leaving(source, present, hasAll(source, progress));
  }
  if (shared < 0) {
    if (progress === undefined && isBlank(present, source)) return { is: "create" };
    if (progress === undefined) throw new Conflict("another stream has this name", "other");
    if (!isOwn) throw new Conflict("it is a copy of another stream, or from another cluster");
    throw new Conflict("the source has replaced the stream that it is a copy of");
  }
  if (shared === tail && (!closed || source.closed && shared === source.tail_position)) {
    const { incarnation, offsets = [] } = source, offset = offsetAt(offsets, tail);
    return continuing(source, present, { origin, incarnation, offset, skip: 0, tail, closed });
  }
  if ((isCopy || isOwn) && progress.tail > shared) throw lostMessages();
  return leaving(source, present, shared === source.tail_position);
}

/**
 * Returns whether a former primary's only extra messages are deliveries of scheduled messages
 * that its standby has taken over.
 */
function hasOnlyDelivered(
  present: CapturedStream,
  source: SourceDescription,
  shared: number,
): boolean {
  const { before_deliveries: before } = present, isInUse = source.written_ms !== source.copied_ms;
  return before !== undefined && isInUse && isCopyOf(source, present) && before.tail <= shared &&
    before.ms === noteOf(source).writtenMs;
}

/** Updates a copy's offset in the source, where a repair gives lost messages new offsets. */
function relocated(source: SourceDescription, copy: CapturedStream, progress: Progress): Progress {
  const { offsets, history = [] } = source, { tail, skip } = progress;
  const isIntact = offsets && (commonLength(history, copy.history ?? []) ?? -1) >= tail;
  return isIntact ? { ...progress, offset: offsetAt(offsets, tail - skip) } : progress;
}

function continuing(source: SourceDescription, present: CapturedStream, from: Progress): Plan {
  const isAhead = from.offset !== source.first_offset && from.offset > source.tail_offset;
  if (isAhead || from.closed && !(source.closed && hasAll(source, from))) throw lostMessages();
  // If the source has already deleted messages that the copy still lacks, continuing would leave a
  // hole. A stream can't have one, so the copy is replaced.
  return source.first_position > from.tail ? replacing(source, present) : { is: "continue", from };
}

function replacing(source: SourceDescription, present: CapturedStream): Plan {
  if (!hasOwnSchedule(present) || hasSeen(source, present)) return { is: "replace" };
  throw new Conflict("it has to be copied anew, but has scheduled messages of its own");
}

function leaving(source: SourceDescription, present: CapturedStream, hasAll: boolean): Plan {
  if (hasAll && (present.closed || !source.closed)) return { is: "leave" };
  throw new Conflict(
    isCopyOf(source, present)
      ? "both sides have got messages that the other one lacks"
      : "somebody has written to the copy, and the source has more, too",
  );
}

/**
 * Whether a copy has reached the source's tail. Equal positions count, too, because a recovery of
 * the source raises its offsets without adding messages.
 */
function hasAll(source: SourceDescription, { offset, tail }: Progress): boolean {
  return offset === source.tail_offset || tail === source.tail_position;
}

/**
 * Whether `copy` was last copied from `original`. Either can be on either side: in a failback, the
 * source's stream is the copy.
 */
export function isCopyOf(copy: SourceDescription, original: SourceDescription): boolean {
  return progressOf(copy)?.incarnation === original.incarnation;
}

/** Whether `copy` was copied from `original`, and `original` has accepted no write since. */
export function hasSeen(copy: SourceDescription, original: SourceDescription): boolean {
  const { writtenMs } = noteOf(copy);
  return isCopyOf(copy, original) && writtenMs !== undefined &&
    writtenMs === acceptedMsOf(original);
}

/** Returns the position up to which two streams have the same messages; undefined if unrelated. */
export function sharedLength(one: SourceDescription, other: SourceDescription): number | undefined {
  // `history` says which streams the messages were first appended to. Renamed copies and those made
  // by older releases lack it, so also use the progress stored in each copy.
  const lengths = [
    commonLength(one.history ?? [], other.history ?? []),
    copiedLength(one, other),
    copiedLength(other, one),
  ].filter((length) => length !== undefined);
  return lengths.length === 0 ? undefined : Math.max(...lengths);
}

/** Returns the position up to which two histories agree; undefined if they are unrelated. */
export function commonLength(
  one: readonly LineageSegment[],
  other: readonly LineageSegment[],
): number | undefined {
  if (one[0] === undefined || one[0].incarnation !== other[0]?.incarnation) return undefined;
  for (let length = 0;;) {
    const [a, b] = [one, other].map((history) => history.find(({ to }) => to > length));
    if (!a || !b || !haveSameOrigin(a, b)) return length;
    length = Math.min(a.to, b.to);
  }
}

/** Whether two segments are of one incarnation, in the same recovery. */
export function haveSameOrigin(one: LineageSegment, other: LineageSegment): boolean {
  return one.incarnation === other.incarnation && one.shift === other.shift &&
    !areRecoveriesDistinct(one, other);
}

/**
 * Whether a copy has got messages from a recovery of its original that this version of it lacks.
 * The offset in the copy's progress then says nothing about this version.
 */
function isFromOtherRecovery(
  { history = [] }: SourceDescription,
  original: SourceDescription,
  { incarnation, tail }: Progress,
): boolean {
  return history.some((segment) => segment.incarnation === incarnation && segment.recovery) &&
    (commonLength(history, original.history ?? []) ?? tail) < tail;
}

/**
 * Returns the position up to which the original still has the messages of its copy. That can be
 * before the copy's end, because a recovery can cut off the original's last messages.
 */
function copiedLength(copy: SourceDescription, original: SourceDescription): number | undefined {
  const progress = progressOf(copy);
  if (progress?.incarnation !== original.incarnation) return undefined;
  if (isFromOtherRecovery(copy, original, progress)) return undefined;
  const shift = Number(progress.offset) + progress.skip - progress.tail;
  const kept = original.offsets?.findLast((segment) => segment.shift <= shift);
  return original.offsets && Math.min(progress.tail, kept?.to ?? 0);
}

/** Returns the offset of a position, given the `offsets` of a stream. */
export function offsetAt(offsets: readonly LineageSegment[], position: number): string {
  const segment = offsets.find(({ to }) => position < to) ?? offsets.at(-1);
  return formatOffset(position + (segment?.shift ?? 0));
}

/**
 * Whether a stream is empty and safe to replace. Apps and subscriptions create such streams
 * automatically.
 */
export function isBlank(present: CapturedStream, source: SourceDescription): boolean {
  return present.tail_position === 0 && !present.closed && present.base === undefined &&
    present.messages_for_later === 0 && present.content_type === source.content_type;
}
