/**
 * Commands that take several steps, as `docs/operations.md` describes them.
 *
 * @module
 */

import type { ConfigInput } from "../../../node/mod.ts";
import { oneOf } from "../plan.ts";
import type { SimNode } from "../sim_node.ts";
import { Violation } from "../violation.ts";
import { outage, restartEmpty } from "./faults.ts";
import type { Operator } from "./operator.ts";
import { peerAddress } from "./site.ts";

const JOIN_MS = 8_000;
const RETRY_MS = 3_000;
const TRIES = 20;

/** Starts a new machine with `--join`. Some fail before they have everything. */
export async function join(operator: Operator, options: ConfigInput = {}): Promise<void> {
  const { site, random, checks: { members } } = operator;
  const machine = site.addMachine({ ...options, join: [peerAddress(operator.anyNode())] });
  site.start(machine);
  await site.until(() => members.has(machine), JOIN_MS);
  if (operator.isCareful || !random.chance(0.3)) return await site.pause(random.next() * JOIN_MS);
  await site.pause(random.next() * 1_000);
  if (!random.chance(0.3) || !await restartEmpty(operator, machine)) {
    await outage(operator, machine);
  }
}

/** Moves a node's groups away, stops it, and has the others forget it. */
export async function removeNode(operator: Operator): Promise<void> {
  const { site, checks: { members } } = operator;
  const id = operator.typed();
  const { code } = await operator.ctl(`remove-node --node ${id}`);
  const machine = operator.nodes.find(({ nodeId }) => nodeId === id);
  // Another command may have given it groups again.
  const isWanted = members.table?.nodes.some((node) => node.id === id && node.state === "active");
  if (code !== 0 || machine === undefined || isWanted || members.has(machine)) return;
  await retire(operator, machine);
  // The others only forget a node that they have missed for ten seconds.
  await site.pause(12_000);
  if (site.retired.has(machine)) await operator.ctl(`remove-node --node ${id}`);
}

/** Takes a machine out of service. */
export async function retire(operator: Operator, machine: SimNode): Promise<void> {
  const { site } = operator;
  site.retired.add(machine);
  // Machines that were told to join through it need another address.
  for (const other of site.inService) {
    if (!other.options.join?.includes(peerAddress(machine))) continue;
    const join = site.inService.filter((node) => node !== other).map(peerAddress);
    if (join.length > 0) other.options = { ...other.options, join };
    if (other.running && other.runtime === undefined) await site.restart(other);
  }
  await machine.stop();
}

/** A machine that was removed boots again, with its old disk. */
export async function bootRemoved(operator: Operator): Promise<void> {
  const { site } = operator;
  const machine = oneOf(operator.random, [...site.retired]);
  site.retired.delete(machine);
  machine.options = { ...machine.options, ...site.options };
  machine.commandVersion = site.commandVersion;
  site.start(operator.recent = machine);
  await site.until(() => site.isUp(machine), JOIN_MS);
}

/** Installs the current release, restarts the nodes, and raises the command version. */
export async function upgrade(operator: Operator): Promise<void> {
  operator.site.commandVersion = undefined;
  for (const machine of operator.site.machines) machine.commandVersion = undefined;
  const { code } = await operator.ctl("restart --restart-cmd {host}");
  if (code !== 0) await restartWith(operator, {});
  await operator.ctl("upgrade --finish");
}

/** Moves all objects to another bucket, in two rounds of restarts. */
export async function moveColdStorage(operator: Operator): Promise<void> {
  const { nodes = [] } = operator.checks.members.table ?? {};
  // Copying waits for every node in the table, also for one that is off for good.
  if (nodes.some(({ id }) => !operator.nodes.some(({ nodeId }) => nodeId === id))) return;
  await restartWith(operator, { coldMoveTo: "s3://second/prod" });
  await insist(operator, "change cold-storage", /all objects are copied/);
  if (operator.random.chance(0.3)) await forgetMoveOnce(operator);
  const there = { coldBackend: "s3", coldS3Bucket: "second", coldRoot: "prod" } as const;
  await restartWith(operator, { ...there, coldMoveTo: undefined });
}

/** Runs one node without `--cold-move-to` for a while, so that the new place lacks its objects. */
async function forgetMoveOnce(operator: Operator): Promise<void> {
  const { site } = operator;
  const machine = operator.anyNode();
  for (const coldMoveTo of [undefined, site.options.coldMoveTo]) {
    machine.options = { ...machine.options, coldMoveTo };
    await site.restart(machine);
    await site.until(() => site.isUp(machine), JOIN_MS);
    await operator.ctl("flush-cold --all");
    await site.pause(2 * RETRY_MS);
  }
  await insist(operator, "change cold-storage", /all objects are copied/);
}

async function restartWith(operator: Operator, options: ConfigInput): Promise<void> {
  const { site } = operator;
  site.options = { ...site.options, ...options };
  for (const machine of site.machines) machine.options = { ...machine.options, ...options };
  // `ursulactl restart` refuses if a group needs the node, as it does a single server.
  for (const machine of site.inService.filter(({ running }) => running)) {
    await site.restart(machine);
    await site.until(() => site.isUp(machine), JOIN_MS);
    await site.pause(RETRY_MS);
  }
}

/** Repeats a command until it succeeds, and prints what is expected. */
export async function insist(operator: Operator, line: string, expected = /^/): Promise<void> {
  for (let tries = 1;; tries++) {
    const { code, stdout, stderr } = await operator.ctl(line);
    if (code === 0 && expected.test(stdout)) return;
    if (tries === TRIES) throw new Violation("progress", `${line} still says: ${stdout}${stderr}`);
    await operator.site.pause(RETRY_MS);
  }
}
