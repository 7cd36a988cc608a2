/**
 * One run in which one node after the other is impaired in one way. It checks liveness: once the cluster
 * has had time to notice, requests through the other nodes succeed, and so do those of a client that
 * knows all nodes. Leaders stay where they are, and only a node that can't serve is unready.
 *
 * @module
 */

import type { Health } from "../../../protocol/mod.ts";
import { simulateGlobals } from "../globals.ts";
import { peerList } from "../node_setup.ts";
import { drawOperatorPlan, type OperatorPlan } from "../operator/plan.ts";
import { clientUrl, Site } from "../operator/site.ts";
import { oneOf } from "../plan.ts";
import { SimRandom } from "../random.ts";
import type { SimNode } from "../sim_node.ts";
import type { Outcome } from "../simulation.ts";
import { Violation } from "../violation.ts";
import { FAULTS, type Impaired } from "./faults.ts";
import { Traffic } from "./traffic.ts";

/** From this time after a fault's beginning or end on, the rules hold. */
export const SETTLE_MS = 20_000;
/** For how long they are checked during each fault. */
const CHECKED_MS = 25_000;
/** Time for all nodes to lead their groups again. A disk counts as slow for half a minute. */
const RECOVER_MS = 60_000;
const FAULTS_PER_RUN = 2;
const RUN_MS_MAX = 600_000;

/** A cluster under load. */
export interface Scene {
  readonly site: Site;
  readonly traffic: Traffic;
  readonly random: SimRandom;
}

/** Changes for a run. */
export interface ImpairmentOptions {
  /** Parts of the plan that don't depend on the seed. */
  readonly plan?: Partial<OperatorPlan>;
  /** Replicas of each group. By default, three, or one on each node. */
  readonly replicas?: number | undefined;
  /** Options of all nodes, which replace the usual ones. */
  readonly options?: Partial<Site["options"]> | undefined;
  readonly print?: ((line: string) => void) | undefined;
  /** What happens instead of random faults. */
  readonly story?: (scene: Scene) => Promise<void>;
}

/** Runs the simulation of impaired nodes for a seed. */
export async function simulateImpairments(
  seed: number,
  { plan: given, replicas, options, print, story = impairInTurn }: ImpairmentOptions = {},
): Promise<Outcome> {
  const random = new SimRandom(seed);
  const plan: OperatorPlan = {
    ...drawOperatorPlan(random.fork(), oneOf(random, [3, 3, 3, 5])),
    groups: oneOf(random, [3, 5]),
    coldBackend: oneOf(random, ["s3", "s3", "s3", "fs", "none"] as const),
    replaceAfterMs: RUN_MS_MAX,
    commandVersion: undefined,
    isMemory: false,
    isBrisk: false,
    ...given,
  };
  const site = new Site(plan, random.fork(), print), { clock, http } = site;
  site.trace.line(JSON.stringify(plan));
  site.options = {
    ...site.options,
    replicas: replicas ?? (plan.nodes > 3 && random.chance(0.6) ? 3 : undefined),
    // Without uploads, a group rejects appends within the time of a fault.
    ...plan.coldBackend !== "none" &&
      { coldFlushMinHotBytes: 8 << 10, coldFlushMaxBytes: 16 << 10 },
    ...plan.coldBackend === "s3" && { coldMaxHotBytesPerGroup: 64 << 10 },
    ...options,
  };
  using _globals = simulateGlobals({ clock, random: random.fork(), fetch: http.fetch });
  const scene = { site, traffic: new Traffic(site, random.fork()), random: random.fork() };
  await site.drive(run(scene, story), RUN_MS_MAX, () => {
    if (site.replicas.failure !== undefined) throw site.replicas.failure;
  }).catch((error) => site.fail(error));
  return site.end(seed);
}

async function run(scene: Scene, story: (scene: Scene) => Promise<void>): Promise<void> {
  const { site, traffic } = scene;
  const ids = Array.from({ length: site.plan.nodes }, (_, at) => at + 1);
  await Promise.all(ids.map(() => site.addMachine({ raftPeers: peerList(ids) }).start()));
  await traffic.start();
  await site.pause(SETTLE_MS);
  await story(scene);
  await traffic.audit();
}

async function impairInTurn(scene: Scene): Promise<void> {
  const { site, random } = scene;
  const names = Object.keys(FAULTS)
    .filter((name) => name !== "s3" || site.plan.coldBackend === "s3");
  for (let count = 0; count < FAULTS_PER_RUN; count++) {
    await impair(scene, oneOf(random, names), oneOf(random, site.machines));
  }
}

/** Impairs a node, checks the rules, ends the fault, and checks that the node recovers. */
export async function impair(scene: Scene, name: string, victim: SimNode): Promise<void> {
  const { site, traffic, random } = scene;
  const fault = FAULTS[name]?.(site, victim, random);
  if (fault === undefined) throw new Error(`there is no fault ${name}`);
  const title = `${victim.hostname}, ${name} (${fault.detail})`;
  const wrong = (what: string) => new Violation("liveness", `${title}: ${what}`);
  const requireSuccess = (fromMs: number, isChecked: (via: SimNode | undefined) => boolean) => {
    const failure = traffic.failures.find(({ via, beganMs }) =>
      beganMs >= fromMs && isChecked(via)
    );
    if (failure !== undefined) throw wrong(`at ${Math.round(failure.beganMs)}, ${failure.text}`);
  };
  site.trace.line(`impaired: ${title}`);
  await site.pause(SETTLE_MS);
  const settledMs = site.nowMs, terms = termsOf(site);
  await site.pause(CHECKED_MS);
  requireSuccess(settledMs, (via) => via !== victim || fault.serves === true);
  // A group may still go back to the node that should lead it.
  const flapping = termsOf(site).findIndex((term, group) => term > (terms[group] ?? 0) + 1);
  if (flapping >= 0) throw wrong(`the leader of group ${flapping} keeps changing`);
  const complaint = await complaintAbout(site, victim, fault);
  if (complaint !== undefined) throw wrong(complaint);
  fault.end();
  site.trace.line(`repaired: ${title}`);
  const repairedMs = site.nowMs;
  await site.pause(SETTLE_MS + 5_000);
  requireSuccess(repairedMs + SETTLE_MS, () => true);
  if (!await site.until(() => victim.runtime?.shard.fitness.flags === 0, RECOVER_MS)) {
    throw wrong(`it never recovers from the flags ${victim.runtime?.shard.fitness.flags}`);
  }
}

/** What is wrong with the leaders, the readiness or the diagnosis; undefined if nothing is. */
async function complaintAbout(
  site: Site,
  victim: SimNode,
  { handsOver, isIsolated, serves, diagnosis }: Impaired,
): Promise<string | undefined> {
  if (handsOver && victim.groups.some(({ leads }) => leads)) return "it still leads";
  for (const machine of site.machines) {
    const response = await fetch(`${clientUrl(machine)}/readyz`), text = await response.text();
    const isWrong = machine === victim && !serves ? isIsolated && response.ok : !response.ok;
    if (isWrong) return `/readyz of ${machine.hostname} says ${text}`;
    const { sentence, nodes } = await healthOn(machine);
    if (/table is damaged/.test(sentence)) return `${machine.hostname} says: ${sentence}`;
    if (machine === victim || diagnosis === undefined) continue;
    if (diagnosis.test(sentence) && `${nodes}` === `${victim.nodeId}`) continue;
    return `${machine.hostname} says: ${sentence}`;
  }
  const readers = victim.runtime?.plane?.facts().liveReaders.now;
  if (isIsolated && readers !== 0) return `it still has ${readers} live readers`;
}

/** The health of the cluster, as a node sees it. */
export async function healthOn(machine: SimNode): Promise<Health> {
  return await (await fetch(`${clientUrl(machine)}/__ursula/health`)).json();
}

/** By group: the latest term that has had a leader. */
export function termsOf({ machines, plan }: Site): number[] {
  const terms = Array.from({ length: plan.groups }, () => 0);
  for (const { id, core } of machines.flatMap(({ groups }) => groups)) {
    if (core.leader !== undefined) terms[id] = Math.max(terms[id] ?? 0, core.term);
  }
  return terms;
}
