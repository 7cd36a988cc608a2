/**
 * Installations that tests need, in the user's cache directory.
 *
 * @module
 */

import { existsSync } from "node:fs";
import { mkdir, mkdtemp, rename, rm } from "node:fs/promises";
import { homedir } from "node:os";
import { join } from "node:path";
import process from "node:process";

/** Returns the path of a folder with this name. The first time, `install` fills it. */
export async function cached(
  name: string,
  install: (folder: string) => Promise<void> | void,
): Promise<string> {
  const cache = join(process.env.XDG_CACHE_HOME ?? join(homedir(), ".cache"), "ursula");
  const folder = join(cache, name);
  if (existsSync(folder)) return folder;
  await mkdir(cache, { recursive: true });
  // Tests that start at the same time wait for the first, instead of installing it, too.
  using lock = await Deno.open(`${folder}.lock`, { create: true, write: true });
  await lock.lock(true);
  if (existsSync(folder)) return folder;
  const building = await mkdtemp(join(cache, "installing-"));
  try {
    await install(building);
    // Renamed when it is complete, so that an aborted installation is never used.
    await rename(building, folder);
  } catch (error) {
    await rm(building, { recursive: true });
    throw error;
  }
  return folder;
}
