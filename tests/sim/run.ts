/**
 * Runs many seeds: `deno run -A tests/sim/run.ts --seeds 200 [--from 1]`. To repeat one of them:
 * `--seed 123 [--verbose]`. Without `--from` or `--seed`, the seeds are new. `--marks` lists the
 * marked branches that no seed has reached.
 *
 * `--nodes 3` sets the number of nodes for every run. `--subscriptions 3` sets the number of
 * simultaneous subscriptions, without other clients. `--folds 3` does the same for streams with
 * folds. `--replicas 3` sets the number of replicas of each group; by default, each node has one.
 * `--jobs 2` distributes the seeds to this number of processes. If a flag is repeated, the last one
 * is used.
 *
 * One seed in five has an operator and another one features, unless one of those flags shapes the
 * runs. A third of those with an operator have features, too. `--operator` and `--features` give them
 * to every seed.
 *
 * @module
 */

import { randomInt } from "node:crypto";
import type { Feature } from "./features/feature.ts";
import { FEATURES } from "./features/mod.ts";
import { drawFeatures, withFeatures } from "./features/plan.ts";
import { runJobs } from "./jobs.ts";
import { unreachedLine, watchMarks } from "./marks.ts";
import { simulateOperator } from "./operator/simulation.ts";
import {
  onlyFolds,
  onlySubscriptions,
  type Plan,
  withFolds,
  withReplicas,
  withSubscriptions,
} from "./plan.ts";
import { SimRandom } from "./random.ts";
import { simulate } from "./simulation.ts";

const PROGRESS_EVERY = 100;
/** What seeds have in addition to clients and faults, in turn. */
const EXTRAS = ["subscriptions", "nothing", "folds", "operator", "features"] as const;
const PLANS: Record<string, (plan: Plan) => Plan> = {
  subscriptions: withSubscriptions,
  folds: withFolds,
};
/** Slower seeds are reported. */
const SLOW_MS = 10_000;
/** New seeds begin below this. Only the low 32 bits of a seed count. */
const FIRST_SEED_MAX = 2 ** 31;

const FLAGS =
  "--seeds, --from, --seed, --nodes, --subscriptions, --folds, --replicas, --jobs, --verbose, --marks, " +
  "--operator, --features";

/** The options of the command line. */
interface Options {
  readonly first: number;
  readonly count: number;
  readonly verbose: boolean;
  readonly marks: boolean;
  readonly operator: boolean;
  readonly features: boolean;
  readonly nodes: number | undefined;
  readonly subscriptions: number | undefined;
  readonly folds: number | undefined;
  readonly replicas: number | undefined;
  readonly jobs: number;
}

function parse(args: readonly string[]): Options {
  let first: number | undefined;
  let count = 200;
  let verbose = false;
  let nodes: number | undefined;
  let subscriptions: number | undefined;
  let folds: number | undefined;
  let replicas: number | undefined;
  let jobs = 1;
  for (let at = 0; at < args.length; at++) {
    const flag = args[at];
    if (flag === "--verbose") {
      verbose = true;
      continue;
    }
    if (flag === "--marks" || flag === "--operator" || flag === "--features") continue;
    if (!FLAGS.split(", ").includes(`${flag}`)) {
      throw new Error(`unknown flag ${flag}; there are ${FLAGS}`);
    }
    const value = Number(args[++at]);
    if (!Number.isInteger(value) || value < 0) throw new Error(`${flag} takes a number`);
    if (flag === "--seeds") count = value;
    else if (flag === "--from") first = value;
    else if (flag === "--seed") [first, count] = [value, 1];
    else if (flag === "--nodes") nodes = value;
    else if (flag === "--subscriptions") subscriptions = value;
    else if (flag === "--folds") folds = value;
    else if (flag === "--replicas") replicas = value;
    else jobs = value;
  }
  if (first === undefined) console.log(`first seed ${first = randomInt(FIRST_SEED_MAX)}`);
  const [marks, operator] = [args.includes("--marks"), args.includes("--operator")];
  const features = args.includes("--features");
  const shape = { nodes, subscriptions, folds, replicas };
  return { first, count, verbose, marks, operator, features, jobs, ...shape };
}

/** The features for a run with an operator, whose commands have no token. */
function featuresOf(seed: number): Feature[] {
  return drawFeatures(new SimRandom(seed)).filter((name) => name !== "tokens").flatMap((name) =>
    FEATURES[name] ?? []
  );
}

/** The first rejected promise that the server hasn't handled. */
let stray: unknown;

async function main(options: Options): Promise<number> {
  const { first, count, verbose, nodes, subscriptions, folds, replicas, jobs } = options;
  const flags = Object.entries({ nodes, subscriptions, folds, replicas })
    .flatMap(([name, value]) => value === undefined ? [] : [`--${name}`, `${value}`]);
  if (options.operator) flags.push("--operator");
  if (options.features) flags.push("--features");
  const isShaped = (nodes ?? subscriptions ?? folds ?? replicas) !== undefined;
  const only = subscriptions !== undefined
    ? onlySubscriptions(subscriptions)
    : folds === undefined
    ? undefined
    : onlyFolds(folds);
  if (jobs > 1) {
    const failed = await runJobs(jobs, first, count, options.marks ? [...flags, "--marks"] : flags);
    console.log(`${count - failed} passed, ${failed} failed`);
    return failed === 0 ? 0 : 1;
  }
  const print = verbose ? (line: string) => console.log(line) : undefined;
  const unreached = options.marks ? await watchMarks() : undefined;
  const beganMs = performance.now();
  let failed = 0;
  for (let seed = first; seed < first + count; seed++) {
    stray = undefined;
    const seedBeganMs = performance.now();
    const extra = EXTRAS[seed % EXTRAS.length] ?? "nothing";
    const isChosen = options.operator || options.features || isShaped;
    const hasOperator = options.operator || (!isChosen && extra === "operator");
    const hasFeatures = options.features ||
      (!isChosen && (extra === "features" || (hasOperator && seed % 3 === 0)));
    const plan = (drawn: Plan, random: SimRandom) => {
      const change = hasFeatures ? withFeatures : only ?? PLANS[extra];
      const whole = change?.(drawn, random) ?? drawn;
      return replicas === undefined ? whole : withReplicas(replicas)(whole);
    };
    const { failure, tail, digest } = hasOperator
      ? await simulateOperator(seed, {
        print,
        nodes,
        features: hasFeatures ? featuresOf(seed) : [],
      })
      : await simulate(seed, { print, nodes, plan });
    const reason = stray ?? failure;
    if (reason !== undefined) {
      failed++;
      if (!verbose && count === 1) console.log(tail.join("\n"));
      console.log(`seed ${seed} failed: ${reason instanceof Error ? reason.stack : reason}`);
      console.log(`replay: ${["deno task sim --seed", seed, ...flags].join(" ")}`);
    } else if (verbose) {
      console.log(`digest ${digest}`);
    }
    const seedMs = performance.now() - seedBeganMs;
    if (seedMs > SLOW_MS) console.log(`seed ${seed} took ${(seedMs / 1000).toFixed(0)} s`);
    const done = seed - first + 1;
    if (done % PROGRESS_EVERY === 0) {
      const seconds = (performance.now() - beganMs) / 1000;
      console.log(`${done} seeds, ${failed} failed, ${seconds.toFixed(0)} s`);
    }
  }
  for (const mark of await unreached?.() ?? []) console.log(unreachedLine(mark));
  console.log(`${count - failed} passed, ${failed} failed`);
  return failed === 0 ? 0 : 1;
}

const options = parse(Deno.args);
globalThis.addEventListener("unhandledrejection", (event) => {
  event.preventDefault();
  stray ??= event.reason;
});
Deno.exit(await main(options));
