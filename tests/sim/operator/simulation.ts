/**
 * One run with an operator. Commands and faults follow each other and overlap, while users append
 * and read. Then the advice of `status` has to repair the cluster, and all data has to be there.
 *
 * @module
 */

import type { Feature, FeatureUsers } from "../features/feature.ts";
import { simulateGlobals } from "../globals.ts";
import { peerList } from "../node_setup.ts";
import { SimRandom } from "../random.ts";
import type { Outcome } from "../simulation.ts";
import { followAdvice, repair } from "./advice.ts";
import { NOTICED_MS } from "./check_health.ts";
import { COMMANDS } from "./commands.ts";
import { ambush, FAULTS } from "./faults.ts";
import { checkReadiness } from "./load_balancer.ts";
import { Operator, type Step } from "./operator.ts";
import { drawOperatorPlan, type OperatorPlan } from "./plan.ts";
import { insist } from "./procedures.ts";
import { Reminders } from "./reminders.ts";
import { Site } from "./site.ts";
import { Writer } from "./users.ts";

const WRITERS = 2;
/** Besides the longest outage, no step takes longer. */
const STEP_MS_MAX = 300_000;

/** Changes for a run. */
export interface OperatorOptions {
  /** Number of nodes at the beginning. By default, it depends on the seed. */
  readonly nodes?: number;
  /** Receives every line of the trace immediately. */
  readonly print?: (line: string) => void;
  /** Features to use meanwhile. With any, there is no recovery, since they expect to lose nothing. */
  readonly features?: readonly Feature[];
  /** Parts of the plan that don't depend on the seed. */
  readonly plan?: Partial<OperatorPlan>;
  /** What a careful operator does instead of random steps. */
  readonly story?: Step["run"];
}

/** Runs the simulation with an operator for a seed. */
export async function simulateOperator(
  seed: number,
  { nodes, print, features = [], plan: given, story }: OperatorOptions = {},
): Promise<Outcome> {
  const random = new SimRandom(seed);
  const plan = { ...drawOperatorPlan(random.fork(), nodes), ...given };
  const site = new Site(plan, random.fork(), print);
  const { clock, trace, http } = site;
  trace.line(JSON.stringify(plan));
  for (const { options } of features) site.options = { ...site.options, ...options };
  using _globals = simulateGlobals({ clock, random: random.fork(), fetch: http.fetch });
  const writers: (Writer | Reminders)[] = Array.from(
    { length: WRITERS },
    (_, at) => new Writer(site, random.fork(), `writers/${at}`),
  );
  // Users of features connect when they are created, so the first machines have to exist by then.
  const createUsers = () => [
    ...writers,
    ...features.map(({ users }) => users(site, random.fork())),
  ];
  const operator = new Operator(site, random.fork(), writers);
  const resume = () => insist(operator, "subscriptions resume");
  writers.push(new Reminders(site, new SimRandom(seed), resume));
  const steps = Object.entries({ ...COMMANDS, ...FAULTS })
    .filter(([name]) => features.length === 0 || !name.startsWith("recover"))
    // Each seed does without some rows, so that the others meet more often.
    .filter(([name]) => name === "status" || random.chance(0.8));
  const limitMs = plan.steps * (STEP_MS_MAX + plan.replaceAfterMs);
  await site.drive(run(operator, steps, createUsers, story), limitMs, () => {
    operator.checks.look();
    if (site.replicas.failure !== undefined) throw site.replicas.failure;
  }).catch((error) => site.fail(error));
  return site.end(seed);
}

async function run(
  operator: Operator,
  steps: readonly [string, Step][],
  createUsers: () => readonly FeatureUsers[],
  story: Step["run"] | undefined,
): Promise<void> {
  const { site, random } = operator;
  const inBackground = (work: Promise<unknown>) => work.catch((error) => site.fail(error));
  const ids = Array.from({ length: site.plan.nodes }, (_, at) => at + 1);
  const raftPeers = ids.length > 1 ? peerList(ids) : undefined;
  const first = ids.map(() => site.addMachine({ raftPeers }));
  await Promise.all(first.map((machine) => machine.start()));
  const users = createUsers();
  const using = users.map((user) => inBackground(user.run()));
  inBackground(checkReadiness(operator));
  await site.pause(2_000);
  const begun: Promise<unknown>[] = [];
  const calmDown = async () => {
    operator.isCareful = true;
    await Promise.all(begun);
  };
  if (story !== undefined) {
    await calmDown();
    await story(operator);
  }
  for (let count = 0; story === undefined && count < site.plan.steps; count++) {
    const [name, step] = choose(operator, steps);
    site.trace.line(`step: ${name}`);
    if (step.isProcedure) {
      await calmDown();
      await repair(operator);
      await step.run(operator);
      operator.isCareful = false;
      continue;
    }
    if (random.chance(0.6)) ambush(operator);
    const work = inBackground(step.run(operator));
    begun.push(work);
    // Otherwise, the next step begins while this one goes on.
    if (random.chance(0.65)) await work;
    await site.pause(random.next() * (random.chance(0.3) ? 8_000 : 1_000));
    if (random.chance(0.3)) await operator.status();
  }
  site.trace.line("the faults end");
  await calmDown();
  await followAdvice(operator);
  // Whatever is still wrong has to last for some time before `status` can be held to it.
  await site.pause(NOTICED_MS);
  await repair(operator);
  site.draining = true;
  await Promise.all(using);
  for (const user of users) await user.audit();
}

function choose(operator: Operator, steps: readonly [string, Step][]): [string, Step] {
  const possible = steps.filter(([, { when }]) => when?.(operator) ?? true);
  let left = operator.random.next() * possible.reduce((sum, [, { weight }]) => sum + weight, 0);
  const chosen = possible.find(([, { weight }]) => (left -= weight) < 0);
  if (chosen === undefined) throw new Error("invariant: some step is always possible");
  return chosen;
}
