/** Finds Node for tests that run on Deno. @module */

import { execFileSync } from "node:child_process";

/** Returns the executable behind `node` on the `PATH`, which may be a version manager's script. */
export function nodePath(): string {
  return execFileSync("node", ["-p", "process.execPath"], { encoding: "utf8" }).trim();
}
