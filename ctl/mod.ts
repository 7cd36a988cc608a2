/**
 * `ursulactl` manages an Ursula cluster, and reads and writes its streams from a terminal.
 * docs/ursulactl.md explains what `--help` does not say.
 *
 * Run this module as a program, or import {@linkcode ursulactl} to run commands in your own
 * program:
 *
 * ```ts ignore
 * import { ursulactl } from "@ursula/server/ctl";
 *
 * process.exitCode = await ursulactl(["status", "--config", "nodes.json"]);
 * ```
 *
 * @module
 */

// To read the code, begin with `program.ts`, which lists all commands. `verbs/` has the options and
// the code of each. They talk to one node with `client.ts`, to all with `cluster.ts`, and reach the
// terminal and files only through `machine.ts`, so that tests can replace these.

import process from "node:process";
import { endWithNpm } from "../io/npm.js";
import { requireRuntime } from "../io/runtime.ts";

/**
 * Runs a command with the standard input and output of this process.
 *
 * @param args the command and its options, such as `["status", "--config", "nodes.json"]`
 * @returns the exit code: 0 done, 1 failed, 2 stopped early to keep the cluster safe
 */
export function ursulactl(args: readonly string[]): Promise<number> {
  return runSince(performance.now(), args);
}

async function runSince(startedMs: number, args: readonly string[]): Promise<number> {
  // Check before importing: an outdated runtime can't load the other modules.
  requireRuntime();
  const [{ ownMachine }, { run }] = await Promise.all([
    import("./own_machine.ts"),
    import("./program.ts"),
  ]);
  return await run(args, Object.create(ownMachine, { startedMs: { value: startedMs } }));
}

async function main(): Promise<void> {
  endWithNpm();
  const { configureFetch } = await import("./own_machine.ts");
  configureFetch();
  process.exit(await runSince(0, process.argv.slice(2)));
}

if (import.meta.main) void main();
