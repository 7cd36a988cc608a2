/**
 * Creates the folders that hold streams. Files have the usual mode, so their folders keep other
 * users out. Existing folders stay as they are.
 *
 * @module
 */

import { mkdir } from "node:fs/promises";
import { dirname } from "node:path";

/** Creates a directory that only its owner can enter. Missing folders above it get the usual mode. */
export async function makePrivateDirectory(path: string): Promise<void> {
  // Only touch the folders above if they are missing, because Deno may have no permission for them.
  await mkdir(path, { mode: 0o700 }).catch(async ({ code }: NodeJS.ErrnoException) => {
    if (code === "ENOENT") await mkdir(dirname(path), { recursive: true });
    await mkdir(path, { recursive: true, mode: 0o700 });
  });
}

/**
 * Creates a folder inside such a directory, and those between the two. They are open to the group,
 * because an operator may have made the directory for one, such as for a backup tool.
 */
export async function makeInnerFolder(path: string): Promise<void> {
  await mkdir(path, { recursive: true, mode: 0o770 });
}
