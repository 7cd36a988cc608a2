/**
 * The id that the operating system gives each boot of the machine.
 *
 * @module
 */

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import process from "node:process";
import { isGranted } from "./runtime.ts";

/** The registry key in which Windows counts its boots. */
const BOOT_KEY =
  "HKLM\\SYSTEM\\CurrentControlSet\\Control\\Session Manager\\Memory Management\\PrefetchParameters";

/** Returns the id of this boot; empty if it is unknown. */
export function bootId(): string {
  try {
    return readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
  } catch {
    return queryBootId();
  }
}

/** Asks a system program on macOS and Windows. Empty elsewhere, or if the program can't tell. */
export function queryBootId(
  platform: NodeJS.Platform = process.platform,
  run: (program: string, ...args: string[]) => string = outputOf,
): string {
  if (platform === "darwin") return run("/usr/sbin/sysctl", "-n", "kern.bootsessionuuid").trim();
  if (platform !== "win32") return "";
  // Without the full path, Windows would search the working directory first.
  const output = run(
    `${process.env.SystemRoot}\\System32\\reg.exe`,
    "query",
    BOOT_KEY,
    "/v",
    "BootId",
  );
  return /REG_DWORD\s+(\S+)/.exec(output)?.[1] ?? "";
}

function outputOf(program: string, ...args: string[]): string {
  if (!isGranted({ name: "run", command: program })) return "";
  try {
    return execFileSync(program, args, { encoding: "utf8", stdio: "pipe", windowsHide: true });
  } catch {
    return "";
  }
}
