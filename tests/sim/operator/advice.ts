/**
 * Does what `ursulactl status` advises, until it says that everything works.
 *
 * @module
 */

import { hasReplicas } from "../../../node/placement/table.ts";
import { Violation } from "../violation.ts";
import { isFine } from "./check_health.ts";
import type { Operator } from "./operator.ts";
import { join, retire } from "./procedures.ts";

/** Enough for several nodes to start, be replaced and catch up, one after the other. */
const REPAIR_MS = 150_000;
/** How long the operator waits before it looks again. */
const LOOK_MS = 3_000;
/** A node that has joined first waits for its cluster, and only then starts without it. */
const START_MS = 12_000;

/** Call this while there are no new faults. @throws Violation if the advice doesn't help */
export async function followAdvice(operator: Operator): Promise<void> {
  const { site } = operator;
  const endMs = site.nowMs + REPAIR_MS;
  let [sentence, tried] = ["", 0];
  while (site.nowMs < endMs) {
    const health = await operator.status();
    if (health !== undefined && isFine(health)) return;
    // The next command is only for when the sentence is still the same.
    tried = health?.sentence === sentence ? tried + 1 : 0;
    sentence = health?.sentence ?? "";
    const command = health?.commands[tried % health.commands.length];
    if (command !== undefined) await obey(operator, command);
    else if (sentence.includes("If a node was removed")) await retireForgotten(operator);
    else if (tried > 0 && lacksNodes(operator, sentence)) await join(operator);
    await site.pause(LOOK_MS);
  }
  throw new Violation("advice", `after ${REPAIR_MS} ms of following it, status says: ${sentence}`);
}

/** Whether `status` asks for another node, and is right. */
function lacksNodes({ checks }: Operator, sentence: string): boolean {
  const [, wanted] = /should be on (\d+) nodes: add a node/.exec(sentence) ?? [];
  return (checks.members.table?.nodes.filter(hasReplicas).length ?? Infinity) < Number(wanted);
}

async function obey(operator: Operator, command: string): Promise<unknown> {
  const { site } = operator;
  site.trace.line(`status advises: ${command}`);
  const [, line] = /^ursulactl (.*) --config \S+$/.exec(command) ?? [];
  if (line !== undefined) return await operator.ctl(line);
  // A simulated disk is either mounted or lost, so mounting it comes down to a restart.
  const [, hostname = ""] = /^ssh (\S+) .*systemctl (re)?start ursula'?$/.exec(command) ?? [];
  const machine = site.at(hostname);
  if (machine === undefined) {
    throw new Violation("advice", `no majority has lost its data, but status advises: ${command}`);
  }
  await site.restart(machine);
  await site.until(() => site.isUp(machine), START_MS);
}

/** Switches the machines off whose nodes the cluster has forgotten. */
async function retireForgotten(operator: Operator): Promise<void> {
  const { table } = operator.checks.members;
  for (const machine of operator.nodes) {
    if (table?.nodes.some(({ id }) => id === machine.nodeId) === false) {
      await retire(operator, machine);
    }
  }
}

/** Follows the advice, and also starts the machines that it does not mention. */
export async function repair(operator: Operator): Promise<void> {
  const { site } = operator;
  await retireForgotten(operator);
  await followAdvice(operator);
  const stopped = site.inService.filter((machine) => !site.isUp(machine));
  if (stopped.length === 0) return;
  for (const machine of stopped) site.start(machine);
  if (!await site.until(() => stopped.every((machine) => site.isUp(machine)), REPAIR_MS)) {
    throw new Violation("progress", `not all of ${stopped.map(({ hostname }) => hostname)} serve`);
  }
  await site.pause(LOOK_MS);
  await followAdvice(operator);
}
