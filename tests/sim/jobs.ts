/** Runs a range of seeds in several processes. @module */

import { isUnreachedLine, unreachedByAll } from "./marks.ts";

const TALLY = /^(\d+) passed, (\d+) failed$/;

/** Runs `count` seeds from `first` in `jobs` processes. Returns the number of failed ones. */
export async function runJobs(
  jobs: number,
  first: number,
  count: number,
  flags: readonly string[],
): Promise<number> {
  const each = Math.ceil(count / jobs);
  const parts: Promise<number>[] = [];
  const unreached: string[][] = [];
  for (let from = first; from < first + count; from += each) {
    const seeds = Math.min(each, first + count - from);
    parts.push(runJob(["--from", `${from}`, "--seeds", `${seeds}`, ...flags], seeds, unreached));
  }
  const failures = await Promise.all(parts);
  for (const line of unreachedByAll(unreached)) console.log(line);
  return failures.reduce((sum, failed) => sum + failed, 0);
}

/** @param unreached gets the lines about marks, unless the process dies */
async function runJob(
  flags: readonly string[],
  seeds: number,
  unreached: string[][],
): Promise<number> {
  const program = new URL("./run.ts", import.meta.url).pathname;
  const { stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", program, ...flags],
    stdout: "piped",
    stderr: "piped",
  }).output();
  const decoder = new TextDecoder();
  const all = decoder.decode(stdout).trimEnd().split("\n");
  const lines = all.filter((line) => !isUnreachedLine(line));
  const tally = TALLY.exec(lines.at(-1) ?? "");
  console.log((tally === null ? lines : lines.slice(0, -1)).join("\n"));
  if (tally !== null) unreached.push(all.filter(isUnreachedLine));
  if (tally !== null) return Number(tally[2]);
  // The process has died, so all its seeds have failed.
  console.log(decoder.decode(stderr));
  return seeds;
}
