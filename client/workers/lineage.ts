/**
 * Relates the events of a restored or copied stream to the incarnations that they come from.
 *
 * @module
 */

import { toOffset } from "../encoding/offsets.ts";
import { eventId } from "./event_id.ts";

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
  const entry = lineage?.find(({ end_offset }) => start < Number(end_offset));
  return eventId(entry?.incarnation ?? incarnation, start + (entry?.shift ?? 0));
}

/** Returns the present offset for one of another incarnation, or "" if the lineage has none. */
export function inheritedOffset(lineage: Lineage, incarnation: string, offset: string): string {
  let highest = -1;
  for (const entry of lineage ?? []) {
    const present = Number(offset) - entry.shift;
    if (entry.incarnation !== incarnation || present < Number(entry.min_offset)) continue;
    // The source may have got further events, which aren't those that follow here.
    highest = Math.max(highest, Math.min(present, Number(entry.end_offset)));
  }
  return highest >= 0 ? toOffset(highest) : "";
}
