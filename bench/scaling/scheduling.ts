/** Makes two shared cores behave more like many separate ones. @module */

import { CORES } from "../peers/cores.ts";
import type { Running } from "../peers/peer.ts";
import { startProcess } from "../peers/process.ts";

/**
 * The words to put before a command, so that its threads don't interrupt others when they wake. On
 * cores of their own, they wouldn't either.
 */
export const AS_BATCH: readonly string[] = ["chrt", "-b", "0"];

/**
 * Starts a loop on each core that only runs when nothing else does. A virtual core that halts loses
 * its caches, and is slow to wake.
 */
export function startSpinners(): Promise<Running[]> {
  // It looks for its parent now and then, so that it can't outlive a killed benchmark.
  const count = "i=0; while [ $i -lt 99999 ]; do i=$((i + 1)); done";
  const args = ["-i", "0", "sh", "-c", `while kill -0 ${Deno.pid}; do ${count}; done`];
  const answers = () => Promise.resolve(true);
  return Promise.all(
    CORES.map((core) =>
      startProcess({ command: "chrt", args, cores: [core], port: 0, prefix: "", answers })
    ),
  );
}
