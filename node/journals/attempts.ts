/**
 * Counts the attempts to add journals that have crashed. Whatever ends them, such as a limit of memory
 * or of the time for a start, must not keep the node down for good.
 *
 * @module
 */

import { type Disk, isMissingFile } from "../../io/mod.ts";
import { readText, replaceFile } from "../../storage/identity.ts";

const ATTEMPTS_MAX = 2;
/** It is among the journals, so that it is set aside with them. */
const ATTEMPTS_FILE = "draft-attempts";

function pathIn(directory: string): string {
  return `${directory}/journal/${ATTEMPTS_FILE}`;
}

/** Returns the number of attempts that have begun, and never ended. */
export async function readAttempts(disk: Disk, directory: string): Promise<number> {
  try {
    return Number.parseInt(await readText(disk, pathIn(directory))) || 0;
  } catch (error) {
    if (isMissingFile(error)) return 0;
    throw error;
  }
}

/** Stores that number durably. For 0, there is no file. */
export async function writeAttempts(disk: Disk, directory: string, count: number): Promise<void> {
  const folder = `${directory}/journal`;
  if (count > 0) {
    return await replaceFile(disk, folder, ATTEMPTS_FILE, new TextEncoder().encode(`${count}\n`));
  }
  // A write that has failed leaves its temporary file.
  for (const name of await disk.list(folder)) {
    if (name.startsWith(ATTEMPTS_FILE)) await disk.remove(`${folder}/${name}`);
  }
  await disk.syncDirectory(folder);
}

/** @throws Error that says how to try again, if too many attempts have crashed */
export async function checkAttempts(disk: Disk, directory: string): Promise<void> {
  const count = await readAttempts(disk, directory);
  if (count < ATTEMPTS_MAX) return;
  // mark: a node stops trying to add journals
  throw new Error(
    `${count} attempts have crashed or were killed; to try again, give the start enough time and ` +
      `memory, delete ${pathIn(directory)}, and restart the node`,
  );
}
