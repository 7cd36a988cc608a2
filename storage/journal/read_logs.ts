/**
 * Reads a journal without keeping its entries in memory, whether they are committed or not.
 *
 * @module
 */

import type { StoredEntry } from "../types.ts";
import type { GroupTrack } from "./group_track.ts";
import { recover, type RecoveryOptions } from "./recovery.ts";

/** Gets an entry, whose payload it must not keep. The reader waits for the promise, if any. */
export type OnEntry = (group: number, entry: StoredEntry) => Promise<void> | undefined;

/**
 * Returns the state of each group at the end of a journal.
 *
 * @param onEntry gets each group's entries in the order of its log. These include entries that a
 * later record replaces, or that a later snapshot mark covers.
 * @throws JournalDamaged, DiskError, or Error if the journal is missing
 */
export async function readLogs(
  place: Omit<RecoveryOptions, "sinkOf">,
  onEntry: OnEntry = () => undefined,
): Promise<ReadonlyMap<number, GroupTrack>> {
  const { tracks, segments } = await recover({
    ...place,
    sinkOf: (group) => ({
      takesReplaced: true,
      isFinal: () => true,
      accept: (entry) => onEntry(group, entry),
    }),
  });
  const newest = segments.at(-1);
  if (newest === undefined) {
    throw new Error(`${place.directory}: the files of journal ${place.journal} are missing`);
  }
  newest.close();
  return tracks;
}
