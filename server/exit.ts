/**
 * Ends the process in time. Before Deno exits, it exports the last telemetry. If the collector
 * doesn't respond, this blocks the main thread forever.
 *
 * @module
 */

import process from "node:process";
import { Worker as NodeWorker } from "node:worker_threads";
import { isDeno } from "../io/runtime.ts";

/** Exit code of a node whose disk has failed. An operator should check the disk first. */
export const EXIT_FATAL = 70;

/** Timeout for the final telemetry export. */
const TELEMETRY_MS = 3_000;
/** If the main thread misses its exit deadline by this much, the process is killed. */
const HANG_MS = 1_000;

/** Ends the process. */
export function exit(code: number): never {
  if (isDeno) exitWithin(TELEMETRY_MS, code);
  process.exit(code);
}

/** Ends the process after `ms` if it still runs then, whatever the main thread does. */
export function exitWithin(ms: number, code: number): void {
  // The timer runs in a worker thread. Its source is inline, because otherwise every package
  // would have to ship a separate file for it.
  if (isDeno) {
    const source = `(${exitLater})(${ms}, ${code})`;
    new Worker(`data:text/javascript,${encodeURIComponent(source)}`, { type: "module" });
  } else if (ms === 0) {
    process.exit(code);
  } else {
    setTimeout(() => process.exit(code), ms).unref();
    // A Node.js worker can't set the exit code, so this is only a fallback for a hung main thread.
    const source = `setTimeout(() => process.kill(${process.pid}, "SIGKILL"), ${ms + HANG_MS})`;
    new NodeWorker(source, { eval: true }).unref();
  }
}

/** Runs in a worker, so it can't use anything outside of this function. */
function exitLater(ms: number, code: number): void {
  setTimeout(() => {
    try {
      const libraries: Record<string, string> = {
        darwin: "libSystem.dylib",
        windows: "ucrtbase.dll",
      };
      const library = libraries[Deno.build.os] ?? "libc.so.6";
      const system = Deno.dlopen(library, { _exit: { parameters: ["i32"], result: "void" } });
      system.symbols._exit(code);
    } catch {
      // The C library can't be loaded, so kill the process, although that loses the exit code.
      Deno.kill(Deno.pid, "SIGKILL");
    }
  }, ms);
}
