/**
 * The command line of `deno task sim`.
 *
 * @module
 */

import { randomInt } from "node:crypto";
import { Command, InvalidArgumentError } from "commander";

/** New seeds begin below this. Only the low 32 bits of a seed count. */
const FIRST_SEED_MAX = 2 ** 31;

/** What to simulate. */
export interface Options {
  readonly first: number;
  readonly count: number;
  readonly jobs: number;
  readonly verbose?: true;
  readonly marks?: true;
  readonly operator?: true;
  readonly features?: true;
  readonly copies?: true;
  readonly steps?: string;
  readonly impaired?: true;
  readonly floods?: true;
  readonly nodes?: number;
  readonly only?: readonly string[];
  readonly replicas?: number;
}

/** The flags that were given. */
type Flags = Partial<Omit<Options, "first" | "count"> & Record<"seeds" | "from" | "seed", number>>;

const SEEDS_DEFAULT = 10_000;

/** Each flag, with those that a run can't follow at the same time. */
const CONFLICTS = [
  ["seed", ["seeds", "from"]],
  ["only", ["operator", "features"]],
  ["replicas", ["operator"]],
  ["copies", ["only", "operator", "features", "replicas"]],
  ["impaired", ["only", "operator", "features", "copies"]],
  ["floods", ["only", "operator", "features", "replicas", "copies", "impaired"]],
] as const;

/** Why these flags don't work together; undefined if they do. */
export function conflictOf(flags: Flags): string | undefined {
  for (const [name, others] of CONFLICTS) {
    const other = others.find((other) => flags[other] !== undefined);
    if (flags[name] === undefined || other === undefined) continue;
    return `--${name} can't be used with --${other}; leave one of them out`;
  }
  if (flags.steps !== undefined && !flags.copies) return "--steps needs --copies";
  const { nodes = Infinity, replicas = 0 } = flags;
  return replicas > nodes ? `--replicas ${replicas} is more than --nodes ${nodes}` : undefined;
}

/** Reads the flags. Exits after `--help`, or if one is wrong. */
export function parseOptions(args: readonly string[]): Options {
  const command = new Command("deno task sim")
    .description(
      "Simulates a cluster for each seed. One seed in five has an operator, and another one has " +
        "features. A third of those with an operator have features, too. With --nodes, " +
        "--replicas or --only, seeds only have them if you ask for that.",
    )
    .option("--seeds <count>", `number of seeds (default: ${SEEDS_DEFAULT})`, atLeast(1))
    .option("--from <seed>", "the first seed (default: a new one)", atLeast(0))
    .option("--seed <seed>", "run only this seed", atLeast(0))
    .option("--jobs <count>", "number of processes", atLeast(1), 1)
    .option("--verbose", "print everything that happens, and use only one process")
    .option("--marks", "list the marked branches that no seed has reached")
    .option("--operator", "give every seed an operator")
    .option("--features", "let every seed switch on some features")
    .option("--copies", "only simulate restores, and copies between two clusters")
    .option("--steps <steps>", "with --copies: run these steps, as a failed walk prints them")
    .option("--impaired", "only simulate nodes that are half broken, and check liveness")
    .option("--floods", "only simulate floods of writes, and check their order and fairness")
    .option("--nodes <count>", "number of nodes at the beginning", atLeast(1))
    .option("--replicas <count>", "replicas of each group (default: one on each node)", atLeast(1))
    .option(
      "--only <features>",
      "only simulate these, such as leases,forks",
      (list) => list.split(","),
    )
    .showHelpAfterError("For all flags, add --help.")
    .parse(args, { from: "user" });
  const flags = command.opts<Flags & Pick<Options, "jobs">>();
  const conflict = conflictOf(flags);
  if (conflict !== undefined) command.error(`error: ${conflict}`);
  const { seeds = SEEDS_DEFAULT, from, seed, ...rest } = flags;
  if (seed !== undefined) return { ...rest, first: seed, count: 1, jobs: 1 };
  const first = from ?? randomInt(FIRST_SEED_MAX);
  if (from === undefined) console.log(`first seed ${first}`);
  return { ...rest, first, count: seeds };
}

function atLeast(least: number): (text: string) => number {
  return (text) => {
    if (/^\d+$/.test(text) && Number(text) >= least) return Number(text);
    throw new InvalidArgumentError(`Use a whole number of at least ${least}.`);
  };
}
