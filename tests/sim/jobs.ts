/** Runs a range of seeds in several processes. @module */

import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { isUnreachedLine, unreachedByAll } from "./marks.ts";

const PROGRAM = fileURLToPath(new URL("./run.ts", import.meta.url));
const TALLY = /^(\d+) passed, (\d+) failed$/;

/** Numbers of seeds. */
export interface Tally {
  readonly passed: number;
  readonly failed: number;
}

interface JobResult extends Tally {
  /** The lines about marks. Undefined if the process has died. */
  readonly unreached?: readonly string[];
}

/** Runs `count` seeds from `first` in `jobs` processes. After `stop`, each ends with its current seed. */
export async function runJobs(
  jobs: number,
  first: number,
  count: number,
  flags: readonly string[],
  stop: AbortSignal,
): Promise<Tally> {
  const each = Math.ceil(count / jobs);
  const parts: Promise<JobResult>[] = [];
  for (let from = first; from < first + count; from += each) {
    const seeds = Math.min(each, first + count - from);
    parts.push(runJob(["--from", `${from}`, "--seeds", `${seeds}`, ...flags], seeds, stop));
  }
  const results = await Promise.all(parts);
  const reports = results.map(({ unreached }) => unreached).filter((lines) => lines !== undefined);
  for (const line of unreachedByAll(reports)) console.log(line);
  const total = (name: keyof Tally) => results.reduce((sum, result) => sum + result[name], 0);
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
  stop.addEventListener("abort", () => child.kill("SIGINT"));
  const unreached: string[] = [];
  // If the process dies, all its seeds have failed.
  let result: JobResult = { passed: 0, failed: seeds };
  for await (const line of createInterface({ input: child.stdout })) {
    const tally = TALLY.exec(line);
    if (tally !== null) result = { passed: Number(tally[1]), failed: Number(tally[2]), unreached };
    else if (isUnreachedLine(line)) unreached.push(line);
    else console.log(line);
  }
  return result;
}
