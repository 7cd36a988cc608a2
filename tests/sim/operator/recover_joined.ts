/**
 * The recovery of a cluster that grew with `--join`, as `docs/recovery.md` describes it.
 *
 * @module
 */

import { hasReplicas } from "../../../node/placement/table.ts";
import { oneOf } from "../plan.ts";
import type { SimNode } from "../sim_node.ts";
import { Violation } from "../violation.ts";
import { Checks } from "./checks.ts";
import type { Operator } from "./operator.ts";
import { insist } from "./procedures.ts";
import { peerAddress } from "./site.ts";

const START_MS = 60_000;

/** The machines that have groups, by rising id. None unless they all run without `--raft-peer`. */
export function joinedMachines({ nodes, checks }: Operator): SimNode[] {
  const placed = checks.members.table?.nodes.filter(hasReplicas) ?? [];
  const machines = placed.flatMap(({ id }) => nodes.filter(({ nodeId }) => nodeId === id));
  const isListed = nodes.some(({ options }) => options.raftPeers !== undefined);
  return isListed || machines.length < placed.length ? [] : machines;
}

/** Makes a backup, loses all disks, and recovers on the same machines, which must keep their ids. */
export async function recoverJoined(operator: Operator): Promise<void> {
  const { site, random } = operator;
  const machines = joinedMachines(operator);
  const [first, ...others] = machines;
  if (first === undefined || others.length === 0) return;
  const ids = machines.map(({ nodeId }) => nodeId);
  const backupMs = site.nowMs;
  await insist(operator, "backup");
  if (`${joinedMachines(operator).map(({ nodeId }) => nodeId)}` !== `${ids}`) return;
  for (const writer of operator.writers) writer.mayLoseSince(backupMs);
  for (const machine of site.machines) {
    if (machine.running) machine.cutPower();
    machine.wipe();
    if (!machines.includes(machine)) site.retired.add(machine);
  }
  site.isRecovered = true;
  operator.checks = new Checks(site, 1);
  for (const [at, machine] of machines.entries()) {
    const through = oneOf(random, at === 0 ? others : machines.slice(0, at));
    // Not everybody adds `--join` to the first server.
    const join = machine.nodeId === 1 && random.chance(0.3) ? undefined : [peerAddress(through)];
    machine.options = { ...machine.options, join, recover: "latest" };
    site.clock.setTimer(random.next() * 3_000, () => site.start(machine));
  }
  await site.until(() => machines.every((machine) => site.isUp(machine)), START_MS);
  const now = machines.map((machine) => site.isUp(machine) ? machine.nodeId : "nothing");
  if (`${now}` !== `${ids}`) throw new Violation("ids", `nodes ${ids} are recovered as ${now}`);
  await insist(operator, "wait-ready");
}
