/**
 * Changes members like an operator: the requests are sent to the current leader until they have
 * succeeded.
 *
 * @module
 */

import type { Group } from "../../group/mod.ts";
import { oneOf } from "./plan.ts";
import type { SimRandom } from "./random.ts";
import type { SimNode } from "./sim_node.ts";
import { Violation } from "./violation.ts";
import { pause, type World } from "./world.ts";

/** While a majority is running, all groups must have the right members after this time. */
const CHANGED_MS_MAX = 40_000;
const LOOK_MS = 50;
/** How long the operator waits for a response. */
const ORDER_MS_MAX = 35_000;
const DEMOTED_MS_MAX = 3_000;

/** In one group, turns a voter into a learner, and later into a voter again. */
export async function demote(world: World, random: SimRandom): Promise<void> {
  const group = random.below(world.plan.groups);
  const leader = leaderOf(world, group);
  const member = oneOf(random, world.serving).member;
  if (leader === undefined) return;
  const { voters, outgoing } = leader.status().membership;
  if (outgoing.length > 0 || !voters.includes(member)) return;
  const refused = leader.changeMembership({
    voters: voters.filter((voter) => voter !== member),
    learners: [member],
  });
  world.trace.line(`group ${group}: ${member} only learns: ${refused ?? "ok"}`);
  await pause(world, random.next() * DEMOTED_MS_MAX);
  await establish(world);
}

/** Replaces the lost data directory of a node with its new one. */
export async function replace(world: World, node: SimNode): Promise<void> {
  node.isWiped = false;
  world.trace.line(`node ${node.id} is replaced by ${node.member}`);
  await establish(world);
}

/** Every group moves to the next nodes. */
export async function move(world: World): Promise<void> {
  shifts.set(world, (shifts.get(world) ?? 0) + 1);
  await establish(world);
}

/** How often the groups of a run have moved. */
const shifts = new WeakMap<World, number>();

/** The nodes that should have a group. */
function nodesOf(world: World, group: number): SimNode[] {
  const { serving, plan } = world;
  const first = group + (shifts.get(world) ?? 0);
  const count = Math.min(serving.length, plan.cluster?.replicas ?? serving.length);
  return Array.from(
    { length: count },
    (_, at) => serving[(first + at) % serving.length] as SimNode,
  );
}

/** Resolves when the right nodes, under their current store ids, are every group's voters. */
export async function establish(world: World): Promise<void> {
  const untilMs = world.clock.monotonicMs() + CHANGED_MS_MAX;
  const groups = Array.from({ length: world.plan.groups }, (_, group) => group);
  await Promise.all(groups.map(async (group) => {
    const wanted = nodesOf(world, group);
    while (!await isEstablished(world, group, wanted)) {
      if (world.clock.monotonicMs() >= untilMs) {
        throw new Violation("progress", `the members of group ${group} do not change`);
      }
      await pause(world, LOOK_MS);
    }
  }));
}

/** Sends the request to the current leader. Returns whether the group has the right members. */
async function isEstablished(
  world: World,
  group: number,
  wanted: readonly SimNode[],
): Promise<boolean> {
  const node = world.nodes.find((node) => leads(node, group));
  if (node === undefined) return false;
  const voters = wanted.map(({ id }) => id);
  const order = { order: "membership", voters } as const;
  const answer = await node.call((runtime) => runtime.order(group, order), ORDER_MS_MAX);
  const text = "refused" in answer ? answer.refused : Object.keys(answer).join();
  world.trace.line(`group ${group}: node ${node.id} is told the voters ${voters}: ${text}`);
  if (!("voters" in answer)) return false;
  // This means their current data directories, unless a node has lost its data directory meanwhile.
  return wanted.every(({ member, isWiped }) => isWiped || answer.voters.includes(member));
}

function leads({ machine, groups }: SimNode, group: number): boolean {
  return !machine.paused && groups.some(({ id, leads }) => id === group && leads);
}

function leaderOf(world: World, id: number): Group | undefined {
  const node = world.nodes.find((node) => leads(node, id));
  return node?.groups.find((group) => group.id === id);
}
