/**
 * What tests need in order to run on Linux, macOS and Windows.
 *
 * @module
 */

import { spawnSync } from "node:child_process";
import { isWindows } from "../io/runtime.ts";

const isLinux = Deno.build.os === "linux";

/** What a test can need, and whether this system has it. */
const FEATURES = {
  "/proc": isLinux,
  "several loopback addresses": isLinux,
  "shared ports": isLinux,
  "script of util-linux": isLinux,
  "a POSIX shell": !isWindows,
  "POSIX signals": !isWindows,
  "delivery after an abrupt close": !isWindows,
  "FIFOs": !isWindows,
  "ulimit": !isWindows,
};

/** Something that not every operating system has. */
export type Feature = keyof typeof FEATURES;

/** Options for `Deno.test()` that skip a test on systems without the feature, and say why. */
export function needing(feature: Feature, name: string): { name: string; ignore: boolean } {
  const ignore = !FEATURES[feature];
  return { name: ignore ? `${name} (skipped: needs ${feature})` : name, ignore };
}

/** Kills a process and its descendants on Windows, which has no signals for process groups. */
export function killTree(pid: number): void {
  spawnSync("taskkill", ["/pid", String(pid), "/t", "/f"], { stdio: "ignore" });
}
