/** Runs a range of seeds in several processes. @module */

import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { isUnreachedLine, unreachedByAll } from "./marks.ts";

const PROGRAM = fileURLToPath(new URL("./run.ts", import.meta.url));
const TALLY = /^(\d+) passed, (\d+) failed$/;

/** A process runs no more seeds than this, because its resident memory grows by megabytes with each. */
export const BATCH_SEEDS_MAX = 100;

/** Numbers of seeds. */
export interface Tally {
  readonly passed: number;
  readonly failed: number;
}

interface JobResult extends Tally {
  /** The lines about marks. Undefined if the process has died. */
  readonly unreached?: readonly string[];
}

/** Runs `count` seeds from `first` in `jobs` processes at a time. After `stop`, each ends with its current seed. */
export async function runJobs(
  jobs: number,
  first: number,
  count: number,
  flags: readonly string[],
  stop: AbortSignal,
): Promise<Tally> {
  const each = Math.min(BATCH_SEEDS_MAX, Math.ceil(count / jobs)), end = first + count;
  const results: JobResult[] = [], beganMs = performance.now();
  const total = (name: keyof Tally) => results.reduce((sum, result) => sum + result[name], 0);
  let next = first;
  const work = async () => {
    while (next < end && !stop.aborted) {
      const from = next, seeds = Math.min(each, end - from);
      next += seeds;
      results.push(
        await runJob(["--from", `${from}`, "--seeds", `${seeds}`, ...flags], seeds, stop),
      );
      const seconds = Math.round((performance.now() - beganMs) / 1000);
      console.log(
        `${total("passed") + total("failed")} seeds, ${total("failed")} failed, ${seconds} s`,
      );
    }
  };
  await Promise.all(Array.from({ length: jobs }, work));
  const reports = results.map(({ unreached }) => unreached).filter((lines) => lines !== undefined);
  for (const line of unreachedByAll(reports)) console.log(line);
  return { passed: total("passed"), failed: total("failed") };
}

/** Prints failures as they happen, because a run can take hours. */
async function runJob(
  flags: readonly string[],
  seeds: number,
  stop: AbortSignal,
): Promise<JobResult> {
  const child = spawn(Deno.execPath(), ["run", "-A", PROGRAM, ...flags], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  const interrupt = () => child.kill("SIGINT");
  stop.addEventListener("abort", interrupt);
  const unreached: string[] = [];
  // If the process dies, all its seeds have failed.
  let result: JobResult = { passed: 0, failed: seeds };
  for await (const line of createInterface({ input: child.stdout })) {
    const tally = TALLY.exec(line);
    if (tally !== null) result = { passed: Number(tally[1]), failed: Number(tally[2]), unreached };
    else if (isUnreachedLine(line)) unreached.push(line);
    else console.log(line);
  }
  stop.removeEventListener("abort", interrupt);
  return result;
}
