/**
 * A machine is put back to an earlier state of its disk. The others must notice, and repair it.
 *
 * @module
 */

import { Violation } from "../violation.ts";
import { canLose, cutOff } from "./faults.ts";
import type { Operator } from "./operator.ts";

/** A copy that is newer can't be told from the original. */
const NOTED_MS = 4_000;
const REPAIR_MS = 60_000;

/** Call this while the cluster works. */
export async function putBackOldCopy(operator: Operator): Promise<void> {
  const { site, random, checks: { members } } = operator;
  const machine = operator.anyNode();
  const isSpare = () => members.has(machine) && canLose(operator, machine);
  if (!isSpare()) return;
  const [copy, old] = [machine.disk.copy(), machine.member];
  // The others remember this run, even if the node's groups get no writes.
  await site.restart(machine);
  await site.until(() => site.isUp(machine), REPAIR_MS);
  await site.pause(NOTED_MS);
  if (!isSpare()) return;
  machine.cutPower();
  machine.putBack(copy);
  site.outdated.add(old);
  operator.checks.refusals.forget();
  site.start(machine);
  // Then it can't ask the others before it runs.
  if (random.chance(0.5)) await cutOff(operator, machine, () => site.pause(3 * NOTED_MS));
  if (!await site.until(() => machine.member !== old && site.isUp(machine), REPAIR_MS)) {
    throw new Violation("copies", `${machine.hostname} goes on with an old copy of its disk`);
  }
}
