/**
 * Relates the events of a restored or copied stream to the incarnations that they come from.
 *
 * Each recovery from a backup begins an _era_, whose offsets are a multiple of 2^40 higher than their
 * byte positions. A higher era needn't have the events of a lower one, so offsets of different eras
 * can only be compared within one stream.
 *
 * @module
 */

import { toOffset } from "../encoding/offsets.ts";
import { eventId } from "./event_id.ts";

/** The distance between the offsets of two consecutive eras. */
export const ERA_BYTES: number = 2 ** 40;

/** A range of a stream, which can be empty. Its offsets are those of the present stream. */
interface LineageEntry {
  /** Where its events come from. Several entries can have the same, even the stream's own. */
  readonly incarnation: string;
  readonly min_offset: string;
  readonly end_offset: string;
  /** Turns a present offset into one of `incarnation`. Can be negative. */
  readonly shift: number;
}

/** In the order of the stream. Undefined if all events were first appended to this incarnation. */
export type Lineage = readonly LineageEntry[] | undefined;

/** Returns the id that the event at `start` got where it was first appended. */
export function originalId(lineage: Lineage, incarnation: string, start: number): string {
  const entry = entryAt(lineage, start);
  return eventId(entry?.incarnation ?? incarnation, start + (entry?.shift ?? 0));
}

/** Returns the offset that the event at `start` had where it was first appended. */
export function originalOffset(lineage: Lineage, start: string): string {
  const shift = entryAt(lineage, Number(start))?.shift;
  return shift ? toOffset(Number(start) + shift) : start;
}

/** A stream as it is now. */
export interface Present {
  readonly incarnation: string | undefined;
  readonly tail_offset: string;
  readonly lineage?: Lineage;
  readonly recovery?: string | undefined;
}

/**
 * Returns up to where a stream has the events that `incarnation` had before `offset`, or "" if that
 * is unknown. Even its own offsets can have moved, if a copy has brought back what a recovery lost.
 */
export function presentOffset(stream: Present, incarnation: string, offset: string): string {
  if (!offset) return "";
  const exact: number[] = [], atLeast: number[] = [];
  for (const entry of stream.lineage ?? []) {
    const present = Number(offset) - entry.shift;
    const min = Number(entry.min_offset), end = Number(entry.end_offset);
    if (entry.incarnation !== incarnation || present < min || eraOf(present) > eraOf(min)) continue;
    if (present % ERA_BYTES <= end % ERA_BYTES) exact.push(present);
    // The source has got further events, which aren't those that follow here.
    else atLeast.push(end);
  }
  if (incarnation === stream.incarnation && eraOf(offset) <= eraOf(stream.tail_offset)) {
    atLeast.push(Number(offset));
  }
  const found = exact.length > 0 ? exact : atLeast;
  return found.length > 0 ? toOffset(Math.max(...found)) : "";
}

/** Returns undefined if the event at `start` was not copied. */
export function entryAt(lineage: Lineage, start: number): LineageEntry | undefined {
  return lineage?.find(({ end_offset }) => start < Number(end_offset));
}

/** Returns the number of the recovery that an offset belongs to, or 0. */
export function eraOf(offset: string | number): number {
  return Math.floor(Number(offset) / ERA_BYTES);
}

/** Whether two records are known to be from different recoveries. Older releases store no ids. */
export function areRecoveriesDistinct(
  one: { readonly recovery?: string | undefined },
  other: { readonly recovery?: string | undefined },
): boolean {
  return !!one.recovery && !!other.recovery && one.recovery !== other.recovery;
}

/** Whether one Raft log has created both incarnations, in this order. Each is `LOG.INDEX`. */
export function isCreatedBefore(one: string, other: string): boolean {
  const at = one.lastIndexOf(".") + 1;
  return at > 0 && other.startsWith(one.slice(0, at)) &&
    parseInt(one.slice(at), 36) < parseInt(other.slice(at), 36);
}
