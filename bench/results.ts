/**
 * `results.json` has every round behind the published figures, and `verdicts.json` has the latest
 * result for every budget. `deno task docs` makes the tables and the charts from the first.
 *
 * @module
 */

import { execFileSync } from "node:child_process";
import { cpus, totalmem } from "node:os";
import { node24 } from "../tests/nodejs/install.ts";
import { BUDGETS, keeps } from "./budgets.ts";
import { OTHERS, OTHERS_SHARE_MAX, type Sample } from "./samples.ts";
import type { Findings, Scenario, Settings } from "./scenarios/scenario.ts";

/** Rounds that a published figure needs. */
export const ROUNDS_MIN = 5;

const FILE = new URL("results.json", import.meta.url);
const VERDICTS_FILE = new URL("verdicts.json", import.meta.url);

/** For each subject and figure, its value in each round. */
export type Values = Record<string, Record<string, number[]>>;

/** A run of one scenario. */
export interface Result {
  readonly date: string;
  readonly commit: string;
  readonly machine: string;
  /** Length of a measurement. */
  readonly seconds: number;
  readonly values: Values;
}

/** How a run of one scenario compares with its budgets. */
export interface SavedVerdicts extends Pick<Result, "date" | "commit" | "seconds"> {
  readonly rounds: number;
  /** A line for each result that misses its budget. */
  readonly missed: readonly string[];
  /** The results by the name of the budget, and by its label. The label may be empty. */
  readonly values: Record<string, Record<string, number>>;
}

/** The latest verdicts, by scenario. */
export function readVerdicts(): Record<string, SavedVerdicts> {
  return JSON.parse(Deno.readTextFileSync(VERDICTS_FILE));
}

/** The published results, by scenario. */
export function readResults(): Record<string, Result> {
  return JSON.parse(Deno.readTextFileSync(FILE));
}

/**
 * Saves the verdicts of a scenario, and its figures if the run has enough rounds to be published.
 * Returns why this run can't be saved, if so.
 */
export async function saveResult(
  { name: scenario, roundsMin = ROUNDS_MIN }: Scenario,
  { rounds, seconds }: Pick<Settings, "rounds" | "seconds">,
  { samples, verdicts }: Findings,
): Promise<string | undefined> {
  const isPublished = rounds >= roundsMin;
  const problem = problemOf(samples, isPublished ? roundsMin : 0);
  if (problem !== undefined) return problem;
  const date = new Date().toISOString().slice(0, 10);
  const commit = outputOf("git", "rev-parse", "--short", "HEAD");
  const values = verdictValuesOf(verdicts);
  const saved: SavedVerdicts = { date, commit, rounds, seconds, missed: missesIn(values), values };
  const all = JSON.stringify({ ...readVerdicts(), [scenario]: saved }, null, 2);
  await Deno.writeTextFile(VERDICTS_FILE, `${all}\n`);
  if (!isPublished) return undefined;
  const result: Result = {
    date,
    commit,
    machine: `${cpus().length} cores of ${cpus()[0]?.model}, ` +
      `${Math.round(totalmem() / 2 ** 30)} GiB, ` +
      `Node ${outputOf(await node24(), "--version").slice(1)}, Deno ${Deno.version.deno}`,
    seconds,
    values: valuesOf(samples),
  };
  const text = JSON.stringify({ ...readResults(), [scenario]: result }, null, 2);
  // One line for the rounds of each figure.
  const compact = text.replace(
    /\[\s+([^\]]*?)\s+\]/g,
    (_, list) => `[${list.split(/\s+/).join(" ")}]`,
  );
  await Deno.writeTextFile(FILE, `${compact}\n`);
}

/** Why samples can't be published. Leaving out a failed round would flatter its server. */
export function problemOf(samples: readonly Sample[], roundsMin = ROUNDS_MIN): string | undefined {
  if (samples.length === 0) return "nothing was measured";
  for (const { subject, missing, failures, rounds, figures } of samples) {
    const failure = missing ?? failures[0];
    if (failure !== undefined) return `${subject}: ${failure}`;
    if (rounds.length < roundsMin) return `${subject} has fewer than ${roundsMin} rounds`;
    const isDisturbed = (figures[OTHERS] ?? 0) > OTHERS_SHARE_MAX;
    if (isDisturbed) return `${subject} was disturbed by other processes`;
    const numbers = [figures, ...rounds].flatMap(Object.values);
    if (!numbers.every(Number.isFinite)) return `${subject} has a figure that is not a number`;
  }
}

/** A figure that is measured outside the rounds has a single value. */
export function valuesOf(samples: readonly Sample[]): Values {
  const values: Values = {};
  for (const { subject, figures, rounds } of samples) {
    const own: Values[string] = values[subject] = {};
    for (const [name, value] of Object.entries(figures)) {
      const all = rounds.flatMap((round) => round[name] ?? []);
      own[name] = (all.length > 0 ? all : [value]).map((one) => Number(one.toPrecision(4)));
    }
  }
  return values;
}

/** Leaves out the budgets that weren't measured. */
export function verdictValuesOf(verdicts: Findings["verdicts"]): SavedVerdicts["values"] {
  const values: SavedVerdicts["values"] = {};
  for (const { budget: { name, label = "" }, value } of verdicts) {
    if (value === undefined || !Number.isFinite(value)) continue;
    const own = values[name] ??= {};
    if (label in own) throw new Error(`the budget ${name} needs a label for each of its results`);
    own[label] = Number(value.toPrecision(4));
  }
  return values;
}

/** Describes the results that miss their budgets. */
export function missesIn(values: SavedVerdicts["values"]): string[] {
  return Object.values(BUDGETS).flatMap(({ name, work, sense, must }) =>
    Object.entries(values[name] ?? {}).filter(([, value]) => !keeps(value, sense, must))
      .map(([label, value]) => `${work}${label && ` (${label})`} is ${value}, not ${sense} ${must}`)
  );
}

function outputOf(program: string, ...args: string[]): string {
  return execFileSync(program, args, { encoding: "utf8" }).trim();
}
