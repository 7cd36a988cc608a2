/**
 * What happens to machines while the operator works.
 *
 * @module
 */

import { ADMIN_PATHS } from "../../../protocol/mod.ts";
import { oneOf } from "../plan.ts";
import type { SimNode } from "../sim_node.ts";
import type { Operator, Step } from "./operator.ts";
import { peerAddress } from "./site.ts";
import { writeWrongTable } from "./wrong_table.ts";

/** Longer than the 10 seconds after which nodes and moves give up on a node. */
const LONG_MS = 14_000;

/** The faults. Each ends by itself, or when the operator becomes careful. */
export const FAULTS: Readonly<Record<string, Step>> = {
  "a machine is off": {
    weight: 3,
    run: (operator) => outage(operator, operator.anyNode()),
  },
  "a machine is cut off": {
    weight: 1,
    when: ({ site }) => site.http.unreachable.size === 0,
    run: (operator) =>
      cutOff(
        operator,
        operator.anyNode(),
        () => operator.site.until(() => operator.isCareful, outageMs(operator)),
      ),
  },
  "a zone is off": {
    weight: 1.5,
    when: ({ site }) => site.plan.zones > 0,
    run(operator) {
      const [{ zone }, ms] = [operator.anyNode().options, outageMs(operator)];
      const machines = operator.nodes.filter(({ options }) => options.zone === zone);
      return Promise.all(machines.map((machine) => outage(operator, machine, ms)));
    },
  },
  "a disk is lost": {
    weight: 5,
    when: ({ nodes }) => nodes.length > 1,
    run: (operator) => restartEmpty(operator, operator.anyNode()),
  },
  "a bug writes a wrong table": {
    weight: 1.5,
    // Until an upgrade is finished, leaders have to believe the table.
    when: ({ site, checks }) => site.plan.commandVersion === undefined && !!checks.members.table,
    run: writeWrongTable,
  },
  "connections between nodes break": {
    weight: 1.5,
    when: ({ nodes }) => nodes.length > 1,
    async run(operator) {
      const { site, random } = operator;
      // Calls that are on their way lose the request or the reply.
      for (const endMs = site.nowMs + LONG_MS; site.nowMs < endMs && !operator.isCareful;) {
        const [one, other] = [operator.anyNode(), operator.anyNode()];
        if (one !== other) site.network.break(one.id, other.id);
        await site.pause(random.next() * 400);
      }
    },
  },
  "S3 is down": {
    weight: 1.5,
    when: ({ site }) => site.plan.coldBackend === "s3",
    async run(operator) {
      const { site } = operator;
      const bucket = site.buckets.at("s3://first");
      bucket.faults.isDown = true;
      await site.until(() => operator.isCareful, 4 * LONG_MS);
      await operator.status();
      bucket.heal();
    },
  },
  "connections of programs break": {
    weight: 1,
    async run(operator) {
      const { site } = operator;
      Object.assign(site.http.faults, { lostRequest: 0.1, lostResponse: 0.1 });
      await site.until(() => operator.isCareful, LONG_MS);
      Object.assign(site.http.faults, { lostRequest: 0, lostResponse: 0 });
    },
  },
};

/** Ends a machine's server, and starts it again later. */
export async function outage(
  operator: Operator,
  machine: SimNode,
  ms = outageMs(operator),
): Promise<void> {
  const { site, random } = operator;
  operator.recent = machine;
  if (!machine.running || (site.plan.isMemory && !canLose(operator, machine))) return;
  await oneOf(random, [() => machine.kill(), () => machine.cutPower(), () => machine.stop()])();
  // What is still off when the faults end has to be started on the advice of `status`.
  if (await site.until(() => operator.isCareful, ms)) return;
  if (!site.retired.has(machine)) site.start(machine);
}

/** Cuts a machine off from all others and from its users, while `wait` lasts. */
export async function cutOff(
  operator: Operator,
  machine: SimNode,
  wait: () => Promise<unknown>,
): Promise<void> {
  const { network, http } = operator.site;
  operator.recent = machine;
  network.isolate(machine.id);
  http.unreachable.add(machine.hostname);
  await wait();
  network.heal();
  http.unreachable.clear();
}

/** Short troubles that only matter if they fall between two requests of a command. */
const AMBUSHES: readonly ((operator: Operator, machine: SimNode) => Promise<unknown>)[] = [
  (operator, machine) => outage(operator, machine, operator.random.next() * 1_000),
  (operator, machine) =>
    operator.request("POST", ADMIN_PATHS.transfer(operator.anyGroup(), operator.typed()), machine),
  async ({ site }) => {
    site.http.faults.lostResponse = 1;
    await site.pause(site.http.options.latencyMsMax ?? 1);
    site.http.faults.lostResponse = 0;
  },
];

/** Prepares a short trouble for one of the operator's next requests. */
export function ambush(operator: Operator): void {
  const { site, random } = operator;
  // One look at the cluster takes two requests for each node.
  let left = 1 + random.below(4 * operator.nodes.length);
  operator.onRequest = (machine) => {
    if (--left !== 0 || operator.isCareful) return;
    site.clock.defer(() => {
      oneOf(random, AMBUSHES)(operator, machine).catch((error) => site.fail(error));
    });
  };
}

/** Lets a machine come back with an empty disk, if the cluster can bear it. Returns whether it did. */
export async function restartEmpty(operator: Operator, machine: SimNode): Promise<boolean> {
  const { site, random } = operator;
  if (!loseDisk(operator, machine)) return false;
  await site.pause(random.next() * 2_000);
  if (!site.retired.has(machine)) site.start(machine);
  await site.until(() => site.isUp(machine), 5_000);
  return true;
}

/** Whether every group keeps a majority if a machine loses its data now. */
export function canLose(operator: Operator, machine: SimNode): boolean {
  const { site, checks: { members, copies } } = operator;
  const isLost = (member: string) => (site.holderOf(member) ?? machine) === machine;
  const groups = [...members.groups.keys()];
  const quorums = groups.flatMap((group) => members.quorumsOf(group));
  if (quorums.some((voters) => 2 * voters.filter(isLost).length >= voters.length)) return false;
  // A learner may be about to become one of very few voters.
  return groups.every((group) => copies.floorOf(group) >= 3);
}

/** Stops a machine and empties its disk, unless that would cost a majority. Returns whether it did. */
function loseDisk(operator: Operator, machine: SimNode): boolean {
  if (!canLose(operator, machine)) return false;
  operator.recent = machine;
  if (machine.running) machine.cutPower();
  machine.wipe();
  // The first server needs `--join` to return, and the node that another has joined may be gone.
  if (machine.options.raftPeers === undefined) {
    const join = operator.nodes.filter((other) => other !== machine).map(peerAddress);
    machine.options = { ...machine.options, join };
  }
  return true;
}

function outageMs({ random, site }: Operator): number {
  return oneOf(random, [2_000, LONG_MS, site.plan.replaceAfterMs + LONG_MS]);
}
