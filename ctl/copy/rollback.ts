/**
 * Detects that a cluster was started from an old disk without `--restored`, and has lost entries.
 *
 * Its logs are then shorter than they were, or a term that began later has reused their indexes. A
 * cluster with an older release or an unfinished upgrade shows no terms, so only the first is visible.
 *
 * @module
 */

import {
  type CopyChanges,
  creatingEntryOf,
  isBehind,
  isCreatedBy,
  parseLogPosition,
  TERM_STARTS_MAX,
} from "../../protocol/mod.ts";

/** Where the logs of a cluster end now, and all term starts that its groups remember. */
export type Logs = Pick<CopyChanges, "cursor" | "terms">;

/** Whether the logs lack an entry up to a position that they had at a time, or are too new to tell. */
export function hasLostPosition(
  { cursor, terms = [] }: Logs,
  position: string,
  ms: number,
): boolean {
  const now = parseLogPosition(cursor), then = parseLogPosition(position);
  if (now.cluster !== then.cluster) return false;
  return isBehind(now, then) || terms.some((starts, group) => {
    const later = starts.filter((start) => start.ms > ms);
    return later.length === TERM_STARTS_MAX ||
      later.some(({ index }) => index <= (then.indexes[group] ?? 0));
  });
}

/** Whether the logs end before the entry that created a stream. They must be newer than its copy. */
export function hasLostCreation({ cursor }: Logs, incarnation = ""): boolean {
  return creatingEntryOf(incarnation) !== undefined &&
    !isCreatedBy(parseLogPosition(cursor), incarnation);
}

/** Whether a stream's group has no entry with the timestamp of one of its writes. */
export function hasLostWrite({ terms = [] }: Logs, incarnation = "", ms = 0): boolean {
  const starts = terms[creatingEntryOf(incarnation)?.group ?? -1] ?? [];
  return starts.some((start) => start.previous_ms < ms && ms < start.ms);
}
