/**
 * Decides which events of an input an output's position stands for.
 *
 * A position's _origin_ is its incarnation and era. If the input has a record of that origin, the
 * record says how many events they share. Without one, the waiting events may only run if the origin
 * is older than they are.
 *
 * @module
 */

import { toOffset } from "../encoding/offsets.ts";
import { findPathBelow } from "../encoding/path.ts";
import { ignoreErrors } from "../errors.ts";
import type { StreamRef } from "../resources/stream_ref.ts";
import {
  entryAt,
  ERA_BYTES,
  eraOf,
  isCreatedBefore,
  type Present,
  presentOffset,
} from "./lineage.ts";

/** Records that an incarnation had the first `to` bytes of a stream, in the era that begins at `shift`. */
interface Segment {
  readonly incarnation: string;
  readonly shift: number;
  readonly to: number;
}

/** All records of a stream. A claim only has those of copied events that are still waiting. */
export interface Records {
  readonly incarnation: string;
  readonly tail_offset: string;
  /** Where its events were first appended, and which copies have had them. */
  readonly history: readonly Segment[];
  /** Its own eras. */
  readonly offsets: readonly Segment[];
}

/** A claimed stream, with its records if {@linkcode needsRecords} says so. */
interface Input extends Present {
  readonly records?: Records | undefined;
}

/** Returns undefined if the stream is deleted, or the server can't tell. */
export async function readRecords(
  { connection, paths }: StreamRef,
  signal: AbortSignal,
): Promise<Records | undefined> {
  const path = findPathBelow(paths, "copy-state");
  if (!path) return undefined;
  const reading = connection.json<{ stream: Records | null }>(path, { signal }, "stream");
  return (await ignoreErrors([404, "upgrade_unfinished"], reading))?.stream ?? undefined;
}

/**
 * Returns the offset to store for the end of an event. At a cut, that is the one in the earlier era,
 * because a stream keeps no record of an era in which it got no events.
 */
export function offsetToStore(records: Records | undefined, end: string): string {
  const eras = records?.offsets ?? [];
  const cut = eras.find(({ to }, i) => Number(end) - to === eras[i + 1]?.shift);
  return cut ? toOffset(cut.shift + cut.to) : end;
}

/** Whether a claim lacks the records to place a position, or to store one at a cut. */
export function needsRecords(stream: Present, position: string, next: string): boolean {
  const [offset = "", incarnation] = position.split("~");
  if (eraOf(next) !== eraOf(stream.tail_offset)) return true;
  if (!incarnation || isInClaim(stream, incarnation, offset, next)) return false;
  // If even its first event is new, a stream shares nothing with another incarnation.
  return Number(next) % ERA_BYTES > 0 || !isNewTo(stream, incarnation, next);
}

/**
 * Returns up to where the events of a stream have results: "" if none have, and undefined if that is
 * unknown for the event at `next`.
 */
export function finishedOffset(stream: Input, position: string, next: string): string | undefined {
  const [offset = "", incarnation] = position.split("~"), { records } = stream;
  if (!incarnation) return "";
  // Two recoveries have drawn the same era, or a disk was rolled back.
  if (records && isBeyondTail(records, incarnation, offset)) return undefined;
  const recorded = records && recordedOffset(records, incarnation, offset);
  if (recorded) return recorded;
  const claimed = presentOffset(stream, incarnation, offset);
  if (isInClaim(stream, incarnation, offset, next)) return claimed;
  if (mayCover(stream, incarnation, offset, next)) return undefined;
  return claimed < next ? claimed : next;
}

/** Returns where an output's results begin, given that offset in the incarnation of its position. */
export function sinceOffset(stream: Input, position: string, since: string): string {
  const [, incarnation = ""] = position.split("~"), { records } = stream;
  return presentOffset(stream, incarnation, since) ||
    since && records && recordedOffset(records, incarnation, since) || "";
}

/** Whether a position of an unrecorded origin can stand for the event at `next`. */
function mayCover(stream: Input, incarnation: string, offset: string, next: string): boolean {
  if (isNewTo(stream, incarnation, next) || isOlder(stream, incarnation, offset, next)) {
    return false;
  }
  // An unknown incarnation can be a recreated input, whose position has replaced a higher one.
  const isRelated = [stream, ...stream.lineage ?? [], ...stream.records?.history ?? []]
    .some((known) => known.incarnation === incarnation);
  return !isRelated || Number(offset) % ERA_BYTES > Number(next) % ERA_BYTES;
}

/**
 * Whether another incarnation never had the event at `next`. `ursulactl` adds an event to the
 * lineage before it brings results for it from a copy.
 */
function isNewTo(stream: Present, incarnation: string, next: string): boolean {
  return incarnation !== stream.incarnation && !entryAt(stream.lineage, Number(next));
}

function isInClaim(stream: Present, incarnation: string, offset: string, next: string): boolean {
  const { lineage = [], tail_offset } = stream;
  const isOwn = incarnation === stream.incarnation && offset <= tail_offset &&
    [next, tail_offset].map(eraOf).includes(eraOf(offset));
  return isOwn || lineage.some((entry) =>
    entry.incarnation === incarnation &&
    eraOf(Number(offset) - entry.shift) === eraOf(entry.min_offset)
  );
}

function isBeyondTail(records: Records, incarnation: string, offset: string): boolean {
  const tail = records.tail_offset;
  return incarnation === records.incarnation && eraOf(offset) === eraOf(tail) && offset > tail;
}

/** Translates an offset of `incarnation`. Returns undefined without a record of its era. */
function recordedOffset(
  { history, offsets }: Records,
  incarnation: string,
  offset: string,
): string | undefined {
  const lengths = [...history, ...offsets].flatMap((segment) => {
    const bytes = Number(offset) - segment.shift;
    const isInEra = bytes >= 0 && eraOf(bytes) <= eraOf(segment.to);
    return segment.incarnation === incarnation && isInEra ? Math.min(bytes, segment.to) : [];
  });
  if (lengths.length === 0) return undefined;
  const shared = Math.max(...lengths);
  const era = offsets.find(({ to }) => shared < to) ?? offsets.at(-1);
  return toOffset(shared + (era?.shift ?? 0));
}

/** Whether an origin is known to be older than the event at `next`, so that it never had it. */
function isOlder(stream: Present, incarnation: string, offset: string, next: string): boolean {
  const entry = entryAt(stream.lineage, Number(next));
  const first = entry?.incarnation ?? stream.incarnation ?? "";
  if (incarnation === first) return Number(offset) < Number(next) + (entry?.shift ?? 0);
  return isCreatedBefore(incarnation, first);
}
