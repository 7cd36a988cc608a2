/**
 * Puts committed journals into their place. Each step can be repeated, and syncs what an earlier
 * process may have done without a sync.
 *
 * @module
 */

import { messageOf } from "../../io/errors.ts";
import { type Disk, DiskError, type LogLine, namesIn } from "../../io/mod.ts";
import { journalOf } from "../../shard/mod.ts";
import {
  type Identity,
  type NewJournals,
  readCopy,
  removeCopy,
  writeIdentity,
} from "../../storage/identity.ts";
import { segmentName, segmentsAmong } from "../../storage/journal/names.ts";
import { writeAttempts } from "./attempts.ts";
import { draftIn, removeDraft } from "./draft.ts";
import { snapshotFiles, snapshotsIn } from "./snapshot_files.ts";

/**
 * Finishes the change of journals that an identity has committed, if any, and returns the identity
 * after it. The caller has the directory's lock.
 *
 * @throws Error that says how to go on
 */
export async function finishJournals(
  disk: Disk,
  directory: string,
  found: Identity,
  log: LogLine,
): Promise<Identity> {
  const { newJournals, ...identity } = found;
  if (newJournals === undefined) return found;
  try {
    // The commit may not be durable yet, or not be in the copy.
    await writeWithCopy(disk, directory, found);
    await moveSegments(disk, directory, newJournals);
    await moveSnapshots(disk, directory, identity.journalCount);
    await removeDraft(disk, directory);
    await removeOldSegments(disk, directory, newJournals);
    await writeAttempts(disk, directory, 0);
    // mark: a node has put new journals into place
    await writeWithCopy(disk, directory, identity);
  } catch (reason) {
    if (!(reason instanceof DiskError)) throw reason;
    throw new DiskError(
      reason.code,
      directory,
      `cannot finish adding journals: ${messageOf(reason)}; fix that and start the node again, ` +
        "without deleting any of its files",
    );
  }
  log(
    `this node now has ${identity.journalCount} journals instead of ${newJournals.oldCount}, so ` +
      "that more cores can run Raft groups",
  );
  return identity;
}

/**
 * On a full disk, the copy can stay as it was. An operator who restored that one would get an identity
 * that doesn't fit the files, so it is better to have none until the next write.
 */
async function writeWithCopy(disk: Disk, directory: string, identity: Identity): Promise<void> {
  await writeIdentity(disk, directory, identity);
  const journalsOf = (one?: Identity) => JSON.stringify([one?.journalCount, one?.newJournals]);
  if (journalsOf(await readCopy(disk, directory)) === journalsOf(identity)) return;
  await removeCopy(disk, directory);
  await disk.syncDirectory(directory);
}

async function moveSegments(
  disk: Disk,
  directory: string,
  { segments }: NewJournals,
): Promise<void> {
  const [draft, folder] = [draftIn(directory), `${directory}/journal`];
  const placed = new Set(await namesIn(disk, folder)),
    drafted = new Set(await namesIn(disk, draft));
  const names = segments.flatMap(([first, last], journal) =>
    Array.from({ length: last - first + 1 }, (_, at) => segmentName(journal, first + at))
  ).filter((name) => !placed.has(name));
  const missing = names.find((name) => !drafted.has(name));
  if (missing !== undefined) {
    throw new Error(
      `${draft}/${missing} is missing, so this node cannot finish adding journals; put the file ` +
        "back. If it is lost, move the data directory away, and then replace this node of a " +
        "cluster, or start a single server from a backup with --recover",
    );
  }
  for (const name of names) await disk.rename(`${draft}/${name}`, `${folder}/${name}`);
  await disk.syncDirectory(folder);
}

/** Groups can also move between the folders of old journals, such as from three to four. */
async function moveSnapshots(disk: Disk, directory: string, count: number): Promise<void> {
  const folders = Array.from({ length: count }, (_, journal) => snapshotsIn(directory, journal));
  // Some tools don't copy empty folders.
  for (const folder of folders) await disk.makeDirectory(folder);
  for (const { group, journal, name } of await snapshotFiles(disk, directory)) {
    const [from, to] = [journal, journalOf(group, count)].map((at) => snapshotsIn(directory, at));
    if (from !== to) await disk.rename(`${from}/${name}`, `${to}/${name}`);
  }
  for (const folder of folders) await disk.syncDirectory(folder);
}

async function removeOldSegments(
  disk: Disk,
  directory: string,
  { segments }: NewJournals,
): Promise<void> {
  const folder = `${directory}/journal`;
  for (const { journal, sequence } of segmentsAmong(await disk.list(folder))) {
    const [first = 0] = segments[journal] ?? [];
    if (sequence < first) await disk.remove(`${folder}/${segmentName(journal, sequence)}`);
  }
  await disk.syncDirectory(folder);
}
