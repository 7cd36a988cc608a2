/**
 * Checks the runtime's version and permissions. This must be the first import, because other
 * packages could otherwise crash with a stack trace while they load.
 *
 * @module
 */

import { existsSync, realpathSync } from "node:fs";
import process from "node:process";
import { pathToFileURL } from "node:url";
import { isEmbedded } from "./embedded.ts";

/** The oldest supported versions, as in `engines` of `package.json`. */
const OLDEST_DENO = "2.9.0";
const OLDEST_NODE = "26.0.0";

/** The runtime's versions. Deno reports both a Deno and a Node version, Node only its own. */
interface Versions {
  readonly deno?: string;
  readonly node?: string;
}

/** Throws a clear error on an old runtime, before a missing function causes an obscure one. */
export function requireRuntime(versions: Versions = process.versions): void {
  const problem = problemWith(versions);
  if (problem !== undefined) throw new Error(problem);
}

/** Whether a Deno permission is granted. Trying an operation without it could prompt the user. */
export function isGranted(permission: Deno.PermissionDescriptor): boolean {
  return !isDeno || Deno.permissions.querySync(permission).state === "granted";
}

/** Whether this is Deno, and not Node. */
export const isDeno: boolean = "Deno" in globalThis;

/** Whether the operating system is Windows. */
export const isWindows: boolean = process.platform === "win32";

/** Whether this is an executable from `deno compile`. */
export const isCompiled: boolean = isDeno && Deno.build.standalone;

/**
 * Writes to standard error. If it is a pipe whose reader hangs, only this promise waits. On Deno,
 * `process.stderr` would block the thread.
 */
export async function writeStandardError(bytes: Uint8Array): Promise<void> {
  if (isDeno) {
    for (let at = 0; at < bytes.length;) at += await Deno.stderr.write(bytes.subarray(at));
  } else {
    await new Promise((resolve) => process.stderr.write(bytes, resolve));
  }
}

/**
 * Converts a version to a number for comparisons. Comparing with `localeCompare` instead would
 * take 30 ms to load the locale data.
 */
function rankOf(version: string): number {
  const [major = 0, minor = 0, patch = 0] = version.split(".", 3).map((part) => parseInt(part));
  return (major * 1000 + minor) * 1000 + patch;
}

function problemWith({ deno, node = "" }: Versions): string | undefined {
  const [name, version, oldest] = deno === undefined
    ? ["Node", node, OLDEST_NODE]
    : ["Deno", deno, OLDEST_DENO];
  if (rankOf(version) >= rankOf(oldest)) return undefined;
  const way = name === "Node"
    ? '. "npm pkg set allowScripts.node=true --json && npm install node@26" installs Node 26 for this folder'
    : '. "deno upgrade" installs the latest Deno';
  return `Ursula needs Node ${OLDEST_NODE} or Deno ${OLDEST_DENO}, or a later version of either, ` +
    `and this is ${name} ${version}${way}`;
}

/** URL of the module that was started; undefined if it isn't a file. */
function mainModule(): string | undefined {
  if (isDeno) {
    // If the program was started from JSR, `Deno.mainModule` is the `jsr:` specifier, so
    // translate it to the module's URL.
    const [own, ctl] = /^jsr:\/?@ursula\/server(?:@[^/]+)?(\/ctl)?$/.exec(Deno.mainModule) ?? [];
    if (own === undefined) return Deno.mainModule;
    return ctl ? import.meta.resolve("../ctl/mod.ts") : import.meta.resolve("../mod.ts");
  }
  const [, program = ""] = process.argv;
  // Resolve the path, because npm installs commands as symlinks.
  return existsSync(program) ? pathToFileURL(realpathSync(program)).href : undefined;
}

/** Exits if the runtime is unsuitable. Does nothing if another program imports the server. */
function checkProgram(): void {
  const main = mainModule();
  const isServer = main === import.meta.resolve("../mod.ts");
  if (!isServer && main !== import.meta.resolve("../ctl/mod.ts")) return;
  const problem = isServer && !isGranted({ name: "env" })
    ? "the server needs permissions: start it with deno run -A"
    : problemWith(process.versions);
  if (problem === undefined) return;
  console.error(`ursula: ${problem}`);
  process.exit(1);
}

// A single executable contains its runtime.
if (!isEmbedded) checkProgram();
