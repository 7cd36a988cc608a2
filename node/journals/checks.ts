/**
 * Refuses a data directory whose journals aren't those that its identity names. Groups would be looked
 * for in the wrong journals, and begin empty.
 *
 * @module
 */

import { type Disk, DiskError, namesIn } from "../../io/mod.ts";
import {
  COPY_FILE,
  type Identity,
  IDENTITY_FILE,
  IdentityMismatch,
  readCopy,
} from "../../storage/identity.ts";
import { segmentsAmong } from "../../storage/journal/names.ts";
import { readLogs } from "../../storage/journal/read_logs.ts";
import { memberOf } from "../../storage/member.ts";
import { ReadOnlyDisk } from "../recovery/read_only_disk.ts";
import { snapshotFiles } from "./snapshot_files.ts";

/** Memory for entries that wait for earlier ones, in a journal that is only searched. */
const WAITING_BYTES_MAX = 16 << 20;

/**
 * Checks that no change of journals is unfinished, and that no data is in further journals. Changes
 * nothing.
 *
 * @throws IdentityMismatch that says what to do
 */
export async function checkJournals(disk: Disk, directory: string, found: Identity): Promise<void> {
  const path = `${directory}/${IDENTITY_FILE}`;
  if (found.newJournals !== undefined) {
    throw new IdentityMismatch(
      path,
      "belongs to a node that was interrupted while it added journals; start the node once on this " +
        "directory, without --recover, so that it finishes that",
    );
  }
  // Until a start is complete, the next one can choose fewer journals.
  const further = found.hasStarted ? await furtherJournal(disk, directory, found) : undefined;
  if (further === undefined) return;
  const copy = await readCopy(disk, directory);
  const how = copy?.storeId === found.storeId && copy.journalCount > further
    ? `copy ${directory}/${COPY_FILE} to ${path}`
    : `put back the ${IDENTITY_FILE} that belongs to these files. If it is lost, move the directory ` +
      "away, and then replace this node of a cluster, or recover a single server from a backup";
  throw new IdentityMismatch(
    path,
    `has journal count ${found.journalCount}, but the directory has data in at least ` +
      `${further + 1} journals; ${how}`,
  );
}

/** Returns the highest journal with data that the identity doesn't name; undefined without any. */
async function furtherJournal(
  disk: Disk,
  directory: string,
  found: Identity,
): Promise<number | undefined> {
  const { journalCount, formation } = found;
  const folder = `${directory}/journal`;
  const journalsOf = (files: readonly { journal: number }[]) =>
    new Set(files.map(({ journal }) => journal).filter((journal) => journal >= journalCount));
  const withData = journalsOf(await snapshotFiles(disk, directory));
  // A single node can have journals from an interrupted first start, which only hold its election.
  const beganAlone = formation?.members.length === 1 && formation.members[0] === memberOf(found);
  for (const journal of journalsOf(segmentsAmong(await namesIn(disk, folder)))) {
    if (withData.has(journal)) continue;
    if (!beganAlone || await mayHaveCommands(disk, folder, journal)) withData.add(journal);
  }
  return withData.size === 0 ? undefined : Math.max(...withData);
}

async function mayHaveCommands(disk: Disk, directory: string, journal: number): Promise<boolean> {
  const place = { disk: new ReadOnlyDisk(disk), directory, journal, log() {} };
  let hasCommands = false;
  try {
    await readLogs({ ...place, waitingBytesMax: WAITING_BYTES_MAX }, (_, { kind }) => {
      hasCommands ||= kind === "command";
      return undefined;
    });
    return hasCommands;
  } catch (reason) {
    if (reason instanceof DiskError) throw reason;
    // Nobody knows what a damaged journal holds.
    return true;
  }
}
