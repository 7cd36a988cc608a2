/**
 * Refuses data whose identity file is gone. With a new identity, the node would look for streams in
 * the wrong groups, and for cold objects in the wrong folder.
 *
 * @module
 */

import { type Disk, namesIn } from "../io/mod.ts";
import { COPY_FILE, IDENTITY_FILE, IdentityMismatch, readCopy } from "./identity.ts";

/**
 * Checks that a directory without an identity has no journal and no Raft snapshots. A first start
 * stores the identity before those, so it passes wherever it was interrupted.
 *
 * @throws IdentityMismatch that says how to open the data again
 */
export async function checkHasNoData(disk: Disk, directory: string): Promise<void> {
  if (!await hasData(disk, directory)) return;
  const path = `${directory}/${IDENTITY_FILE}`;
  const copy = await readCopy(disk, directory);
  const how = copy === undefined
    ? "put the file back, such as from a snapshot of this disk. If it is lost, move the directory " +
      "away, and then replace this node of a cluster, or start a single server from a backup with " +
      "--recover"
    : `to open it again, copy ${directory}/${COPY_FILE} to ${path}, and start with ` +
      `--raft-group-count ${copy.groupCount}. To start without it, or with --recover, move the ` +
      "whole directory away";
  throw new IdentityMismatch(path, `is missing, but the directory has data; ${how}`);
}

async function hasData(disk: Disk, directory: string): Promise<boolean> {
  const snapshots = `${directory}/snapshots`;
  const journals = (await namesIn(disk, snapshots)).filter((name) => /^\d+$/.test(name));
  // Empty folders remain when a node sets its data aside.
  for (const folder of [`${directory}/journal`, ...journals.map((n) => `${snapshots}/${n}`)]) {
    if ((await namesIn(disk, folder)).some(isOurs)) return true;
  }
  return false;
}

/** Whether a file isn't one that operating systems add to empty folders. */
function isOurs(name: string): boolean {
  return name !== "lost+found" && !name.startsWith(".");
}
