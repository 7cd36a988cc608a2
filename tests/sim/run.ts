/**
 * Runs many seeds, or repeats one. `deno task sim --help` lists the flags.
 *
 * @module
 */

import { USUAL_NOISE } from "./cold_store.ts";
import { simulateCopies } from "./copies/simulation.ts";
import { parseSteps } from "./copies/walks/steps.ts";
import { FEATURES } from "./features/mod.ts";
import { drawFeatures, FOCUSED, isCalm, onlyFeatures, withFeatures } from "./features/plan.ts";
import { simulateFlood } from "./floods/simulation.ts";
import { simulateImpairments } from "./impairments/simulation.ts";
import { BATCH_SEEDS_MAX, runJobs } from "./jobs.ts";
import { unreachedLine, watchMarks } from "./marks.ts";
import { simulateOperator } from "./operator/simulation.ts";
import { type Options, parseOptions } from "./options.ts";
import { type Plan, withReplicas } from "./plan.ts";
import { SimRandom } from "./random.ts";
import { simulate } from "./simulation.ts";

/** What seeds have in addition to clients and faults, in turn. */
const EXTRAS = ["subscriptions", "nothing", "folds", "operator", "features"] as const;
const PLANS: Record<string, (plan: Plan) => Plan> = {
  subscriptions: (plan) => ({ ...plan, features: FOCUSED.subscriptions, thinkMsMax: 100 }),
  folds: (plan) => ({ ...plan, features: FOCUSED.folds, thinkMsMax: 100 }),
};
/** Slower seeds are reported. */
const SLOW_MS = 10_000;

/** The features for a run with an operator, whose commands have no token, and whose requests can hang. */
function featuresOf(seed: number): string[] {
  return drawFeatures(new SimRandom(seed)).filter((name) => name !== "tokens" && name !== "leases");
}

/** The first rejected promise that the server hasn't handled. */
let stray: unknown;
/** Aborted by Ctrl-C. The run then ends after the current seed, with its results so far. */
const stop = new AbortController();

async function main(options: Options): Promise<number> {
  const { first, count, verbose, nodes, only, replicas, jobs } = options;
  const flags = Object.entries({ nodes, only, replicas })
    .flatMap(([name, value]) => value === undefined ? [] : [`--${name}`, `${value}`]);
  if (options.operator) flags.push("--operator");
  if (options.features) flags.push("--features");
  if (options.copies) flags.push("--copies");
  if (options.steps) flags.push("--steps", options.steps);
  if (options.impaired) flags.push("--impaired");
  if (options.floods) flags.push("--floods");
  const isShaped = (nodes ?? only ?? replicas) !== undefined;
  if (!verbose && (jobs > 1 || count > BATCH_SEEDS_MAX)) {
    const { passed, failed } = await runJobs(
      jobs,
      first,
      count,
      options.marks ? [...flags, "--marks"] : flags,
      stop.signal,
    );
    console.log(`${passed} passed, ${failed} failed`);
    return failed === 0 ? 0 : 1;
  }
  const print = verbose ? (line: string) => console.log(line) : undefined;
  const steps = options.steps ? parseSteps(options.steps) : undefined;
  const unreached = options.marks ? await watchMarks() : undefined;
  let [done, failed] = [0, 0];
  for (let seed = first; seed < first + count && !stop.signal.aborted; seed++) {
    stray = undefined;
    const seedBeganMs = performance.now();
    const extra = EXTRAS[seed % EXTRAS.length] ?? "nothing";
    const isChosen = options.operator || options.features || options.copies || options.impaired ||
      options.floods || isShaped;
    const hasOperator = options.operator || (!isChosen && extra === "operator");
    const hasFeatures = options.features ||
      (!isChosen && (extra === "features" || (hasOperator && seed % 3 === 0)));
    const plan = (drawn: Plan, random: SimRandom) => {
      const change = hasFeatures ? withFeatures : only ? onlyFeatures(only) : PLANS[extra];
      const changed = change?.(drawn, random) ?? drawn;
      // A run without faults must log no warning. A short listing causes one, and so does a slow
      // request, because the simulator gives a whole backup less time than that can take.
      const storeNoise = isCalm(changed) ? { ...USUAL_NOISE, drags: 0, cuts: 0 } : USUAL_NOISE;
      const whole = { ...changed, storeNoise };
      return replicas === undefined ? whole : withReplicas(replicas)(whole);
    };
    const operated = hasOperator && hasFeatures ? featuresOf(seed) : [];
    const { failure, tail, digest, plan: { features = operated } } = options.copies
      ? await simulateCopies(seed, { print, nodes, steps })
      : options.floods
      ? await simulateFlood(seed, { print, plan: nodes ? { nodes } : {} })
      : options.impaired
      ? await simulateImpairments(seed, { print, replicas, plan: nodes ? { nodes } : {} })
      : hasOperator
      ? await simulateOperator(seed, {
        print,
        nodes,
        plan: { storeNoise: USUAL_NOISE },
        features: operated.flatMap((name) => FEATURES[name] ?? []),
      })
      : await simulate(seed, { print, nodes, plan });
    const reason = stray ?? failure;
    if (reason !== undefined) {
      failed++;
      if (!verbose && count === 1) console.log(tail.join("\n"));
      console.log(`seed ${seed} failed: ${reason instanceof Error ? reason.stack : reason}`);
      console.log(`features: ${features.join(", ") || "none"}`);
      const words = flags.map((flag) => flag.includes(" ") ? `"${flag}"` : flag);
      console.log(`replay: ${["deno task sim --seed", seed, ...words].join(" ")}`);
    } else if (verbose) {
      console.log(`digest ${digest}`);
    }
    const seedMs = performance.now() - seedBeganMs;
    if (seedMs > SLOW_MS) console.log(`seed ${seed} took ${(seedMs / 1000).toFixed(0)} s`);
    done++;
  }
  for (const mark of await unreached?.() ?? []) console.log(unreachedLine(mark));
  console.log(`${done - failed} passed, ${failed} failed`);
  return failed === 0 ? 0 : 1;
}

const options = parseOptions(Deno.args);
globalThis.addEventListener("unhandledrejection", (event) => {
  event.preventDefault();
  stray ??= event.reason;
});
Deno.addSignalListener("SIGINT", () => stop.abort());
Deno.exit(await main(options));
