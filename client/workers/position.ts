/**
 * Decides which events of an input an output's position stands for.
 *
 * A position's _origin_ is its incarnation and era. If the input has a record of that origin, the
 * record says how many events they share. Without one, the waiting events may only run if the origin
 * is older than they are.
 *
 * _Twins_ are recoveries that have drawn the same era. Only their ids tell their origins apart.
 *
 * @module
 */

import { toOffset } from "../encoding/offsets.ts";
import { findPathBelow } from "../encoding/path.ts";
import { ignoreErrors } from "../errors.ts";
import type { StreamRef } from "../resources/stream_ref.ts";
import {
  areRecoveriesDistinct,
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
  readonly recovery?: string | undefined;
}

/** Up to where an output has results. The incarnation is empty if it has none. */
export interface Position {
  readonly offset: string;
  readonly incarnation: string;
  readonly recovery?: string | undefined;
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
export interface Input extends Present {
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
  return (await ignoreErrors([404], reading))?.stream ?? undefined;
}

/**
 * Returns the position to store for the end of an event. At a cut, that is the one in the earlier
 * era, because a stream keeps no record of an era in which it got no events.
 */
export function positionToStore(stream: Input, end: string): Position {
  const { incarnation = "", tail_offset, records } = stream, eras = records?.offsets ?? [];
  const cut = eras.find(({ to }, i) => Number(end) - to === eras[i + 1]?.shift);
  const offset = cut ? toOffset(cut.shift + cut.to) : end;
  const era = eraOf(offset) === eraOf(tail_offset)
    ? stream
    : eras.find(({ shift }) => eraOf(shift) === eraOf(offset));
  return { offset, incarnation, recovery: era?.recovery };
}

/** Whether a claim lacks the records to place a position, or to store one at a cut. */
export function needsRecords(stream: Present, position: Position, next: string): boolean {
  const { offset, incarnation, recovery = "" } = position;
  if (eraOf(next) !== eraOf(stream.tail_offset)) return true;
  if (!incarnation) return false;
  // The lineage in a claim has no ids of recoveries.
  if (recovery !== (stream.recovery ?? "") || stream.lineage && eraOf(offset) > 0) return true;
  if (isInClaim(stream, position, next)) return false;
  // If even its first event is new, a stream shares nothing with another incarnation.
  return Number(next) % ERA_BYTES > 0 || !isNewTo(stream, incarnation, next);
}

/**
 * Returns up to where the events of a stream have results: "" if none have, and undefined if that is
 * unknown for the event at `next`.
 */
export function finishedOffset(
  stream: Input,
  position: Position,
  next: string,
): string | undefined {
  if (!position.incarnation) return "";
  if (isBeyondTail(stream, position)) return undefined;
  const recorded = recordedOffset(stream, position);
  if (recorded) return recorded > next && fitsTwins(stream, position) ? undefined : recorded;
  const claimed = presentOffset(stream, position.incarnation, position.offset);
  if (isInClaim(stream, position, next) && !hasTwin(stream, position)) return claimed;
  if (mayCover(stream, position, next)) return undefined;
  return claimed < next ? claimed : next;
}

/** Returns where an output's results begin, given that offset in the incarnation of its position. */
export function sinceOffset(stream: Input, position: Position, since: string): string {
  if (!since) return "";
  const recovery = eraOf(since) === eraOf(position.offset) ? position.recovery : undefined;
  const start = { ...position, offset: since, recovery };
  const claimed = hasTwin(stream, start) ? "" : presentOffset(stream, start.incarnation, since);
  return claimed || recordedOffset(stream, start) || "";
}

/** Whether a position of an unrecorded origin can stand for the event at `next`. */
function mayCover(stream: Input, position: Position, next: string): boolean {
  const { incarnation, offset } = position;
  if (isNewTo(stream, incarnation, next) || isOlder(stream, position, next)) return false;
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

function isInClaim(stream: Present, { incarnation, offset }: Position, next: string): boolean {
  const { lineage = [], tail_offset } = stream;
  const isOwn = incarnation === stream.incarnation && offset <= tail_offset &&
    [next, tail_offset].map(eraOf).includes(eraOf(offset));
  return isOwn || lineage.some((entry) =>
    entry.incarnation === incarnation &&
    eraOf(Number(offset) - entry.shift) === eraOf(entry.min_offset)
  );
}

/** A disk was rolled back, or the position is from a twin and has no id. */
function isBeyondTail({ records }: Input, position: Position): boolean {
  const { incarnation, offset } = position;
  return incarnation === records?.incarnation && eraOf(offset) === eraOf(records.tail_offset) &&
    offset > records.tail_offset && !areRecoveriesDistinct(position, records.offsets.at(-1) ?? {});
}

/** Returns the records of a position's incarnation and era, including those of twins. */
function segmentsOf({ records }: Input, { incarnation, offset }: Position): Segment[] {
  return [...records?.history ?? [], ...records?.offsets ?? []].filter((segment) => {
    const bytes = Number(offset) - segment.shift;
    return segment.incarnation === incarnation && bytes >= 0 && eraOf(bytes) <= eraOf(segment.to);
  });
}

function hasTwin(stream: Input, position: Position): boolean {
  return segmentsOf(stream, position).some((segment) => areRecoveriesDistinct(segment, position));
}

/** Whether a position has no id, and can be of several recorded recoveries. */
function fitsTwins(stream: Input, position: Position): boolean {
  const ids = segmentsOf(stream, position).flatMap(({ recovery }) => recovery || []);
  return !position.recovery && new Set(ids).size > 1;
}

/** Translates a position. Returns undefined without a record of its origin. */
function recordedOffset(stream: Input, position: Position): string | undefined {
  const lengths = segmentsOf(stream, position)
    .filter((segment) => !areRecoveriesDistinct(segment, position))
    .map(({ shift, to }) => Math.min(Number(position.offset) - shift, to));
  if (lengths.length === 0) return undefined;
  const shared = Math.max(...lengths), offsets = stream.records?.offsets ?? [];
  const era = offsets.find(({ to }) => shared < to) ?? offsets.at(-1);
  return toOffset(shared + (era?.shift ?? 0));
}

/** Whether an origin is known to be older than the event at `next`, so that it never had it. */
function isOlder(stream: Present, { incarnation, offset }: Position, next: string): boolean {
  const entry = entryAt(stream.lineage, Number(next));
  const first = entry?.incarnation ?? stream.incarnation ?? "";
  if (incarnation === first) return Number(offset) < Number(next) + (entry?.shift ?? 0);
  return isCreatedBefore(incarnation, first);
}
