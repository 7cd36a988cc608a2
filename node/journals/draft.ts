/**
 * The folder in which new journals are built. Nothing uses it until the identity names its files.
 *
 * @module
 */

import { messageOf } from "../../io/errors.ts";
import { type Disk, type LogLine, namesIn } from "../../io/mod.ts";
import { journalOf } from "../../shard/mod.ts";
import { checkSnapshot } from "../../shard/replica.ts";
import type { Identity, NewJournals } from "../../storage/identity.ts";
import { segmentsAmong } from "../../storage/journal/names.ts";
import { redistribute, type Redistribution } from "../../storage/journal/redistribute.ts";
import { RaftSnapshots } from "../../storage/raft_snapshots/mod.ts";
import { snapshotFiles, snapshotsIn } from "./snapshot_files.ts";

const DRAFT = "draft";

/** Options of {@linkcode writeDraft}. */
export interface DraftOptions
  extends Pick<Redistribution, "disk" | "random" | "log" | "segmentBytes" | "waitingBytesMax"> {
  /** The data directory. */
  readonly directory: string;
  /** Number of the new journals. */
  readonly count: number;
}

/** Returns the draft's folder. It is among the journals, which can be on a volume of their own. */
export function draftIn(directory: string): string {
  return `${directory}/journal/${DRAFT}`;
}

/**
 * Writes durable and verified journals into the draft, and returns what the commit has to record.
 *
 * @throws Error if that fails. The old journals are as good as before.
 */
export async function writeDraft(
  { journalCount: oldCount }: Identity,
  options: DraftOptions,
): Promise<NewJournals> {
  const { disk, directory, count } = options;
  const from = { directory: `${directory}/journal`, count: oldCount };
  const to = { directory: draftIn(directory), count };
  await removeDraft(disk, directory);
  await checkSnapshotFiles(disk, directory, oldCount);
  // New segments get names that no old one has, so the two can always be told apart. The gap makes
  // any reader refuse a journal that has both.
  const firstSequence = segmentsAmong(await disk.list(from.directory))
    .reduce((last, { sequence }) => Math.max(last, sequence), 0) + 2;
  const check = await snapshotCheckOf(disk, directory, oldCount);
  await redistribute({ ...options, from, to, journalOf, firstSequence, check });
  // After the commit, a failure would keep the node from starting, so do this before.
  for (let journal = 0; journal < count; journal++) {
    await disk.makeDirectory(snapshotsIn(directory, journal));
  }
  const written = segmentsAmong(await disk.list(to.directory));
  const segments = Array.from({ length: count }, (_, number) => {
    const own = written.filter(({ journal }) => journal === number);
    const [first, last] = [own[0], own.at(-1)];
    if (!first || !last) throw new Error(`${to.directory}: journal ${number} has vanished`);
    return [first.sequence, last.sequence] as const;
  });
  return { oldCount, segments };
}

/** Starts ignore a file in the folder of another journal. Once moved, it could replace the right one. */
async function checkSnapshotFiles(disk: Disk, directory: string, count: number): Promise<void> {
  for (const { group, journal, name } of await snapshotFiles(disk, directory)) {
    if (journal === journalOf(group, count)) continue;
    const path = `${snapshotsIn(directory, journal)}/${name}`;
    throw new Error(`${path} is not in the folder of its group; move it out of the data directory`);
  }
}

/** A start refuses a directory that lacks a RaftSnapshot, and should leave it as it is for the repair. */
async function snapshotCheckOf(
  disk: Disk,
  directory: string,
  count: number,
): Promise<Redistribution["check"]> {
  const stores: RaftSnapshots[] = [];
  for (let journal = 0; journal < count; journal++) {
    stores.push(await RaftSnapshots.open(disk, snapshotsIn(directory, journal)));
  }
  const indexes = new Map(
    stores.flatMap((store) => store.list()).map((one) => [one.group, one.index]),
  );
  return (group, snapshotIndex) => {
    const store = stores[journalOf(group, count)] as RaftSnapshots; // there is one for each journal
    checkSnapshot(group, store, indexes.get(group) ?? 0, { snapshotIndex });
  };
}

/** Deletes the draft's folder, if there is one. @throws DiskError */
export async function removeDraft(disk: Disk, directory: string): Promise<void> {
  if (!(await namesIn(disk, `${directory}/journal`)).includes(DRAFT)) return;
  const draft = draftIn(directory);
  // mark: a draft of journals is deleted
  for (const name of await disk.list(draft)) await disk.remove(`${draft}/${name}`);
  await disk.syncDirectory(draft);
  await disk.removeDirectory(draft);
}

/** Deletes a draft that wasn't committed. A failure is only logged, because a node can run with one. */
export async function discardDraft(disk: Disk, directory: string, log: LogLine): Promise<void> {
  await removeDraft(disk, directory).catch((reason) =>
    log(`cannot delete ${draftIn(directory)}: ${messageOf(reason)}; delete it yourself`, "warn")
  );
}
