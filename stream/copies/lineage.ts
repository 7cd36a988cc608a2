/**
 * Tracks the streams to which the messages of a copy were originally appended.
 *
 * A copy has a new incarnation, but event ids, dead letters and the inputs of other streams name the old
 * one. The _lineage_ translates them, only up to the copied tail: later positions are reused.
 *
 * Two recoveries of one backup share their incarnations, and can draw the same offsets for different
 * messages. So a segment also has the id of its recovery.
 *
 * @module
 */

import type { Recoveries } from "../export/recoveries.ts";
import { GAP_BYTES, type Gaps, offsetAt } from "../gaps.ts";

/**
 * A run of messages that were originally appended to the same incarnation. It reaches from the end
 * of the previous segment to the position `to`, and can be empty.
 */
export interface LineageSegment {
  readonly incarnation: string;
  /** Add this to a message's position to get the offset that it had in `incarnation`. */
  readonly shift: number;
  readonly to: number;
  /** The id of the recovery that has drawn `shift`. Since command version 22. */
  readonly recovery?: string | undefined;
}

/** What a copied stream records about the copying, apart from how far it has got. */
export interface CopyMetadata {
  /** Number of `copy_step` commands applied so far. */
  readonly revision: number;
  /**
   * The stream's `lastWriteAtMs` after the last `copy_step`. 0 if the stream had also been written
   * to by something other than the copy at that time.
   */
  readonly writtenMs: number;
  /** Text that `ursulactl` stores here. The server doesn't interpret it. */
  readonly note: string;
  readonly lineage: readonly LineageSegment[];
  /**
   * Where the copy began, or where the stream that it replaced ended, whichever is lower. A reader
   * that starts here has missed nothing. Undefined for 0, and before command version 24.
   */
  readonly firstPosition?: number | undefined;
}

/** The fields of a stream that are needed to tell where its messages were first appended. */
interface Descendant {
  readonly index: number;
  readonly incarnation: string;
  readonly gaps: Gaps;
  readonly tail: number;
  readonly rare: { readonly copy: CopyMetadata | undefined } | undefined;
}

/**
 * Tells a worker which stream a run of copied messages was first appended to. It is a
 * {@linkcode LineageSegment} with offsets of the copy instead of positions.
 */
export interface Ancestor {
  readonly incarnation: string;
  /**
   * Add this to an offset of the copy to get the offset in the original stream. Valid from
   * `minOffset` to `endOffset`.
   */
  readonly shift: number;
  readonly minOffset: number;
  readonly endOffset: number;
}

/**
 * Describes a stream's messages as segments of its own incarnation, ignoring any copying. Each
 * recovery from a backup shifts the offsets, and so starts another segment.
 */
export function ownSegments(
  { index, incarnation, gaps = [], tail }: Descendant,
  recoveries: Recoveries,
): LineageSegment[] {
  const segments: LineageSegment[] = [];
  let origin: Omit<LineageSegment, "to"> = { incarnation, shift: 0 };
  for (let i = 0; i < gaps.length; i += 2) {
    const [at = 0, number = 0] = gaps.slice(i, i + 2);
    if (at > tail) break;
    if (at > 0) segments.push({ ...origin, to: Math.ceil(at) });
    origin = { incarnation, shift: number * GAP_BYTES, recovery: recoveries.idFor(index, number) };
  }
  return [...segments, { ...origin, to: tail }];
}

/** Returns the lineage for a copy of this stream: where each message was first appended. */
export function historyOf(stream: Descendant, recoveries: Recoveries): LineageSegment[] {
  const lineage = stream.rare?.copy?.lineage ?? [], copiedTo = lineage.at(-1)?.to ?? 0;
  const all = [...lineage, ...ownSegments(stream, recoveries).filter(({ to }) => to >= copiedTo)];
  // An empty segment only records that its incarnation contained all earlier messages. So drop it
  // if a later segment records the same.
  const needed = all.filter((one, i) =>
    one.to !== all[i - 1]?.to || i === all.findLastIndex((other) => isAlike(one, other))
  );
  return needed.filter((one, i) => !isAlike(one, needed[i + 1]));
}

function isAlike(one: LineageSegment, other: LineageSegment | undefined): boolean {
  return one.incarnation === other?.incarnation && one.shift === other.shift &&
    one.recovery === other.recovery;
}

/**
 * Converts an offset in a stream that this one was copied from to a position in this copy. Returns
 * undefined if the copy doesn't have the messages before that offset.
 */
export function inheritedPosition(
  lineage: readonly LineageSegment[],
  incarnation: string,
  offset: number,
): number | undefined {
  const found = lineage.find((one) =>
    one.incarnation === incarnation && offset >= one.shift && offset - one.shift <= one.to
  );
  return found && offset - found.shift;
}

/**
 * Returns the id that the event at `position` had in the stream it was first appended to. Returns
 * undefined if the event wasn't copied.
 */
export function inheritedId({ rare }: Descendant, position: number): string | undefined {
  const found = rare?.copy?.lineage.find(({ to }) => position < to);
  return found && `${found.incarnation}.${(position + found.shift).toString(36)}`;
}

/** Tells a worker where the events between two positions are from. */
export function originsOf(
  stream: Descendant,
  recoveries: Recoveries,
  from: number,
  to: number = stream.tail,
): { readonly lineage?: Ancestor[]; readonly recovery?: string } {
  const copied = stream.rare?.copy?.lineage.filter((segment) => segment.to > from) ?? [];
  const recovery = recoveries.idFor(stream.index, (offsetAt(stream.gaps, to) - to) / GAP_BYTES);
  return {
    ...copied.length > 0 && { lineage: ancestorsOf(stream, recoveries, copied) },
    ...recovery && { recovery },
  };
}

function ancestorsOf(
  stream: Descendant,
  recoveries: Recoveries,
  copied: readonly LineageSegment[],
): Ancestor[] {
  const own = ownSegments(stream, recoveries);
  return copied.flatMap(({ incarnation, shift, to }) =>
    own.flatMap((run, i) => {
      const from = own[i - 1]?.to ?? 0;
      if (from >= to) return [];
      const endOffset = offsetAt(stream.gaps, Math.min(to, run.to));
      return { incarnation, shift: shift - run.shift, minOffset: from + run.shift, endOffset };
    })
  );
}
