/**
 * Finds old data on the disks of this machine.
 *
 * @module
 */

import { type Disk, isMissingFile } from "../../io/mod.ts";
import { quoted } from "../../protocol/mod.ts";
import { IDENTITY_FILE } from "../../storage/identity.ts";
import { whySetAside } from "../formation/old_data.ts";
import { type FolderLocation, noteOf } from "./notes.ts";

/** The name of a cluster's folder, in a cold store or among backups. */
const FORMATION = /^[0-9a-f]{16,64}$/;

/** The folders that the node currently uses. */
export interface OwnFolders {
  /** The data directory; undefined in memory mode. */
  readonly directory: string | undefined;
  /** The folder for cold objects; undefined if they aren't stored in a local folder. */
  readonly coldRoot: string | undefined;
  readonly formation: string;
}

/**
 * Returns a sentence for each folder with old data: in the data directory, next to the node's objects,
 * and in noted places.
 *
 * @throws DiskError if the data directory can't be read
 */
export async function oldFolders(
  disk: Disk,
  { directory, coldRoot, formation }: OwnFolders,
  noted: readonly FolderLocation[],
): Promise<string[]> {
  const inside = directory === undefined ? [] : await disk.list(directory);
  const places = [
    ...inside.map((name) => ({ path: `${directory}/${name}`, wasCold: name === "cold" })),
    ...coldRoot === undefined ? [] : [{ path: coldRoot, wasCold: false }],
    ...noted,
  ];
  const isUsed = (path: string) =>
    [directory, coldRoot && `${coldRoot}/${formation}`].some((own) =>
      own !== undefined && `${own}/`.startsWith(`${path}/`)
    );
  /** Keyed by path, so that a folder that is found in several ways is only listed once. */
  const found = new Map<string, string>();
  const add = (path: string, what: string) => {
    if (isUsed(path)) return;
    found.set(path, `${what}; once everything works, run there: rm -r ${quoted(path)}`);
  };
  for (const place of places) {
    const { path, wasCold } = place;
    const names: readonly string[] = await disk.list(path).catch((reason) => {
      const isGone = isMissingFile(reason);
      if (isGone || directory === undefined || !noted.includes(place)) return [];
      const command = `rm ${quoted(noteOf(directory, place))}`;
      found.set(
        path,
        `can't read ${path}, which may have old data; once that is gone, run there: ${command}`,
      );
      return [];
    });
    if (names.includes(IDENTITY_FILE)) {
      add(
        path,
        await whySetAside(disk, path) ?? `has the data directory of an earlier node in ${path}`,
      );
      continue;
    }
    for (const name of names.filter((name) => FORMATION.test(name))) {
      const folder = `${path}/${name}`;
      if (name !== formation) add(folder, `has data of an earlier cluster in ${folder}`);
      // A folder of this formation is only old data if the objects have moved out of it. Otherwise,
      // it is an operator's backup, or a link to the objects in use.
      else if (wasCold && coldRoot === undefined) {
        add(folder, `has objects from before a move in ${folder}`);
      }
    }
  }
  return [...found.values()];
}
