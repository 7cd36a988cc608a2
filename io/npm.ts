/**
 * Running under `npx` or `npm run`.
 *
 * @module
 */

import process from "node:process";
import { isWindows } from "./runtime.ts";

const POLL_MS = 500;

/**
 * Sends this process SIGTERM when `npx` or `npm run` was stopped: npm signals the shell between itself
 * and this process, and the shell ends without passing the signal on.
 */
export function endWithNpm(): void {
  // On Windows, the parent's id never changes, and Ctrl-C reaches every process of the console.
  if (isWindows || process.env.npm_command === undefined) return;
  const parent = process.ppid;
  const poll = setInterval(() => {
    if (process.ppid === parent) return;
    clearInterval(poll);
    process.kill(process.pid, "SIGTERM");
  }, POLL_MS);
  poll.unref();
}
