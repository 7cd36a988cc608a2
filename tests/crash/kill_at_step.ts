/**
 * Preload this module to kill the server while it adds journals. It prints each change of a name from
 * the first attempt on, and dies before the one whose number is in `KILL_AT_STEP`.
 *
 * @module
 */

import { writeSync } from "node:fs";
import process from "node:process";
import { systemDisk } from "../../io/disk.ts";

const last = Number(process.env.KILL_AT_STEP);
let step = 0;

function before(operation: string, path: string): void {
  if (step === 0 && !path.includes("/journal/draft")) return;
  writeSync(2, `step ${++step}: ${operation} ${path.slice(path.lastIndexOf("/data/") + 6)}\n`);
  if (step === last) process.kill(process.pid, "SIGKILL");
}

const { rename, remove, removeDirectory } = systemDisk;
systemDisk.rename = (from, to) => (before("rename", to), rename(from, to));
systemDisk.remove = (path) => (before("remove", path), remove(path));
systemDisk.removeDirectory = (path) => (before("remove", path), removeDirectory(path));
