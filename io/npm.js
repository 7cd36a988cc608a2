// @ts-check
/**
 * Running under `npx` or `npm run`. This is JavaScript because `deploy/npm/deno.js` also needs it,
 * and Node starts faster without TypeScript.
 *
 * @module
 */

import { readFileSync } from "node:fs";
import process from "node:process";

const POLL_MS = 500;
const isWindows = process.platform === "win32";

/**
 * Sends this process SIGTERM when `npx` or `npm run` was stopped.
 *
 * @returns {() => void} cancels that
 */
export function endWithNpm() {
  // On Windows, that would kill a process that is already stopping after Ctrl-C.
  if (isWindows) return () => {};
  return onNpmEnd(() => process.kill(process.pid, "SIGTERM"));
}

/**
 * Calls a function once the `npx` or `npm run` that started this process was stopped. No signal
 * tells that: npm only passes some on to the shell between itself and this process, and the shell
 * passes on none.
 *
 * @param {() => void} onEnd
 * @returns {() => void} stops watching
 */
export function onNpmEnd(onEnd) {
  if (process.env.npm_command === undefined) return () => {};
  const parent = process.ppid;
  // If npm is killed, its shell keeps running, and only gets another parent.
  const npm = isShellOfNpm(parent) ? parentOf(parent) : undefined;
  const poll = setInterval(() => {
    if (isParent(parent) && (npm === undefined || (parentOf(parent) ?? npm) === npm)) return;
    clearInterval(poll);
    onEnd();
  }, POLL_MS);
  poll.unref();
  return () => clearInterval(poll);
}

/** @param {number} pid */
function isParent(pid) {
  if (!isWindows) return process.ppid === pid;
  // Windows keeps the id of a parent that has ended. It also ends npm's shell together with npm.
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}

/**
 * Whether a process is the shell in which npm runs its script. Only Linux tells, but the shell of
 * macOS replaces itself with the command anyway.
 *
 * @param {number} pid
 */
function isShellOfNpm(pid) {
  const script = process.env.npm_lifecycle_script;
  const [, flag, command = ""] = readProc(pid, "cmdline")?.split("\0") ?? [];
  return script !== undefined && flag === "-c" && command.startsWith(script);
}

/** @param {number} pid */
function parentOf(pid) {
  return /^PPid:\s+(\d+)$/m.exec(readProc(pid, "status") ?? "")?.[1];
}

/**
 * Returns undefined on other systems, without the permission, or if file descriptors are short.
 *
 * @param {number} pid
 * @param {string} name
 */
function readProc(pid, name) {
  try {
    return readFileSync(`/proc/${pid}/${name}`, "utf8");
  } catch {
    return undefined;
  }
}
