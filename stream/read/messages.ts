/**
 * Plans reads that need the ends of messages, for range reads. Changes nothing.
 *
 * @module
 */

import { pieceOf } from "../cold/objects.ts";
import type { TimeRuns } from "../cold/packed.ts";
import type { ColdState } from "../cold/state.ts";
import { countUpTo } from "../hot/message_ends.ts";
import type { StreamFacts } from "../outcomes.ts";
import { earliestOf, factsOf, type Stream } from "../stream.ts";
import type { Slice } from "../types.ts";
import { type StoragePart, storageParts } from "./boundaries.ts";
import type { ReadRefusal } from "./read.ts";
import type { ColdPiece } from "./read_plan.ts";

/** A part of a stream in memory. */
export interface HotMessages {
  readonly from: number;
  readonly to: number;
  readonly slices: readonly Slice[];
  /** The end position of each message in the range, relative to `from`. */
  readonly ends: Uint32Array;
  readonly times: TimeEnds;
}

/**
 * When data was appended: pairs of a position, counted like message ends, and the time of the data
 * before it. For the times, see `times.ts`.
 */
export type TimeEnds = readonly number[];

/** A part of a stream in an object. */
export interface ColdMessages {
  readonly from: number;
  readonly to: number;
  /** The part from `from` to `to`, and the message lengths for {@linkcode endsWithin}. */
  readonly cold: ColdPiece;
  /**
   * Whether `to` is the end of the inherited data of a fork. It is then the end of a message, even
   * inside of a message of the source.
   */
  readonly isCut: boolean;
}

/** A part of a stream in memory and objects. */
export interface MessagePlan {
  readonly facts: StreamFacts;
  readonly from: number;
  readonly to: number;
  /** In order, without gaps. */
  readonly pieces: readonly (HotMessages | ColdMessages)[];
}

/** Plans to read the data between two offsets. Both can be inside of a message. */
export function readMessages(
  stream: Stream,
  from: number,
  to: number,
  incarnation: string | undefined,
  cold: ColdState,
): MessagePlan | ReadRefusal {
  const facts = factsOf(stream);
  if (incarnation !== undefined && incarnation !== stream.incarnation) {
    return { refused: "incarnation_mismatch", facts };
  }
  if (from < earliestOf(stream)) return { refused: "offset_trimmed", facts };
  const end = Math.max(from, Math.min(to, stream.tail));
  const pieces: (HotMessages | ColdMessages)[] = [];
  const { log } = stream;
  if (log === undefined || end === from) return { facts, from, to: end, pieces };
  for (const segment of storageParts(log, from, end, (number, at) => cold.findPinned(number, at))) {
    const start = Math.max(from, segment.from), limit = Math.min(end, segment.to);
    if (segment.cold === undefined) {
      pieces.push(hotMessages(segment, start, limit));
    } else {
      const piece = pieceOf(cold.objects, segment.cold, start, limit);
      pieces.push({ from: start, to: limit, cold: piece, isCut: limit === segment.to });
    }
  }
  return { facts, from, to: end, pieces };
}

function hotMessages({ hot, to: segmentEnd }: StoragePart, from: number, to: number): HotMessages {
  const ends = hot?.ends(from, to) ?? [];
  if (to === segmentEnd && ends.at(-1) !== to) ends.push(to);
  const counted = new Uint32Array(ends.map((end) => end - from));
  const times: number[] = [];
  for (let i = hot?.chunkAt(from) ?? 0; hot !== undefined && i < hot.chunks; i++) {
    if (hot.startOf(i) >= to) break;
    addTime(times, Math.min(hot.endOf(i), to) - from, hot.timeOf(i));
  }
  return { from, to, slices: hot?.slices(from, to) ?? [], ends: counted, times };
}

/**
 * Records that the data up to `end` was appended at `timeMs`. `times` is a flat list of pairs of an
 * end and a time.
 */
export function addTime(times: number[], end: number, timeMs: number): void {
  const last = times.length - 1;
  if (times[last] === timeMs) times[last - 1] = end;
  else times.push(end, timeMs);
}

/**
 * Returns the message ends of a part in an object, counted from its start.
 * @param ends message ends of its range, see `decodeRow`
 */
export function endsWithin(
  { from, to, cold, isCut }: ColdMessages,
  ends: Uint32Array,
): Uint32Array {
  const shift = from - cold.rangeFrom;
  const length = to - from;
  const within = ends.subarray(countUpTo(ends, shift), countUpTo(ends, shift + length));
  const isMissing = isCut && within[within.length - 1] !== shift + length;
  const found = new Uint32Array(within.length + (isMissing ? 1 : 0));
  for (let i = 0; i < within.length; i++) found[i] = (within[i] as number) - shift; // i < length
  if (isMissing) found[within.length] = length;
  return found;
}

/**
 * Returns the append times of a cold piece.
 *
 * @param ends message ends of the piece's whole range
 * @param runs append times of that range
 */
export function timesWithin(
  { from, to, cold }: ColdMessages,
  ends: Uint32Array,
  runs: TimeRuns,
): TimeEnds {
  const times: number[] = [];
  let messages = 0;
  for (let i = 0; i < runs.length; i += 2) {
    messages += runs[i] as number; // pairs
    const end = cold.rangeFrom + (ends[messages - 1] ?? 0);
    if (end > from) addTime(times, Math.min(end, to) - from, runs[i + 1] as number); // pairs
    if (end >= to) break;
  }
  return times;
}
