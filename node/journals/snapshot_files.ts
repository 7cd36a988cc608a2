/**
 * The files of RaftSnapshots and tables, which are in the folder of their group's journal.
 *
 * @module
 */

import { type Disk, namesIn } from "../../io/mod.ts";

/** A file of a group. */
export interface SnapshotFile {
  readonly group: number;
  /** The journal whose folder has the file. */
  readonly journal: number;
  readonly name: string;
}

/** Returns the folder for the RaftSnapshots and tables of a journal's groups. */
export function snapshotsIn(directory: string, journal: number): string {
  return `${directory}/snapshots/${journal}`;
}

/** Lists the complete files in the folders of all journals, however many the identity names. */
export async function snapshotFiles(disk: Disk, directory: string): Promise<SnapshotFile[]> {
  const files: SnapshotFile[] = [];
  for (const folder of await namesIn(disk, `${directory}/snapshots`)) {
    if (!/^\d+$/.test(folder)) continue;
    const journal = Number(folder);
    for (const name of await namesIn(disk, snapshotsIn(directory, journal))) {
      const group = /^g(\d+)-[^.]+\.(snapshot|table|mirror)$/.exec(name)?.[1];
      if (group !== undefined) files.push({ group: Number(group), journal, name });
    }
  }
  return files;
}
