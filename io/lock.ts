/**
 * Exclusive locks of files (`flock`). They belong to the opened file: the system removes them when
 * the process ends, however it ends, and processes on Deno and on Node exclude each other.
 *
 * @module
 */

import { spawn } from "node:child_process";
import { closeSync, constants, openSync } from "node:fs";
import process from "node:process";
import type { DiskLock } from "./mod.ts";
import { isDeno } from "./runtime.ts";

/** Flags of `open()` that lock the file: BSD's `O_EXLOCK | O_NONBLOCK`, and libuv's on Windows. */
const LOCK_FLAGS: Partial<Record<NodeJS.Platform, number>> = {
  darwin: 0x24,
  freebsd: 0x24,
  win32: 0x10000000,
};
/** Error codes of `open()` with these flags if another process has the lock. */
const LOCKED: readonly unknown[] = ["EAGAIN", "EWOULDBLOCK", "EBUSY"];
/** Exit code of `flock` if another process has the lock. */
const EXIT_LOCKED = 1;

/** Opens and locks a file. Returns undefined if another process has the lock. */
export async function lockedFile(path: string, readOnly: boolean): Promise<DiskLock | undefined> {
  if (isDeno) return await lockedByDeno(path, readOnly);
  const flags = readOnly ? constants.O_RDONLY : constants.O_RDWR | constants.O_CREAT;
  const lockFlags = LOCK_FLAGS[process.platform];
  let handle: number;
  try {
    handle = openSync(path, flags | (lockFlags ?? 0));
  } catch (error) {
    if (lockFlags !== undefined && LOCKED.includes((error as NodeJS.ErrnoException).code)) return;
    throw error;
  }
  let isHeld = lockFlags !== undefined;
  try {
    isHeld ||= await lockInherited(handle);
  } finally {
    if (!isHeld) closeSync(handle);
  }
  return isHeld ? { release: () => closeSync(handle) } : undefined;
}

async function lockedByDeno(path: string, readOnly: boolean): Promise<DiskLock | undefined> {
  const file = await Deno.open(path, { read: true, write: !readOnly, create: !readOnly });
  let isHeld = false;
  try {
    isHeld = await file.tryLock(true);
  } finally {
    if (!isHeld) file.close();
  }
  if (!isHeld) return undefined;
  return {
    release() {
      // A program that another thread is starting has a copy of the handle, which would keep the lock.
      file.unlockSync();
      file.close();
    },
  };
}

/**
 * Node can't lock files on Linux. The lock belongs to the opened file, so a program that inherits
 * the handle can lock it, and the lock remains when that program has ended.
 */
function lockInherited(handle: number): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const child = spawn("flock", ["-x", "-n", "3"], {
      stdio: ["ignore", "ignore", "ignore", handle],
    });
    child.once("error", ({ message }) => reject(new Error(`${NO_FLOCK} (${message})`)));
    child.once("exit", (code, signal) => {
      if (code === 0 || code === EXIT_LOCKED) resolve(code === 0);
      else reject(new Error(`flock failed with ${signal ?? `exit code ${code}`}`));
    });
  });
}

const NO_FLOCK = "on Node, the server locks its data with the program flock, which wasn't found: " +
  "install the package util-linux, or run the server on Deno";
