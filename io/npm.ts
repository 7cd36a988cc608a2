/**
 * Running under `npx` or `npm run`.
 *
 * @module
 */

import process from "node:process";

const POLL_MS = 500;

/**
 * Sends this process SIGTERM when `npx` or `npm run` was stopped: npm signals the shell between itself
 * and this process, and the shell ends without passing the signal on.
 */
export function endWithNpm(): void {
  if (process.env.npm_command === undefined) return;
  const parent = process.ppid;
  const poll = setInterval(() => {
    if (process.ppid === parent) return;
    clearInterval(poll);
    process.kill(process.pid, "SIGTERM");
  }, POLL_MS);
  poll.unref();
}
