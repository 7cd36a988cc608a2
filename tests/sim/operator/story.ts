/**
 * Tests in which the operator follows a fixed story instead of random steps.
 *
 * @module
 */

import assert from "node:assert/strict";
import { isLong } from "../../long.ts";
import type { SimNode } from "../sim_node.ts";
import type { Operator } from "./operator.ts";
import type { OperatorPlan } from "./plan.ts";
import { join } from "./procedures.ts";
import { simulateOperator } from "./simulation.ts";

/** Runs a story with all checkers. Afterwards, the advice of `status` has to repair the cluster. */
export function storyTest(
  name: string,
  plan: Partial<OperatorPlan>,
  story: (operator: Operator, machines: SimNode[]) => Promise<unknown>,
): void {
  Deno.test(name, async () => {
    const usual = {
      groups: 2,
      commandVersion: undefined,
      replaceAfterMs: 900_000,
      isMemory: false,
      zones: 0,
      isBrisk: false,
      // Constant parking adds a lot of work. The random runs have it, too.
      variesParking: isLong,
    };
    const { failure, tail } = await simulateOperator(1, {
      plan: { ...usual, ...plan },
      story: (operator) => story(operator, operator.site.machines),
    });
    assert.equal(failure, undefined, tail.join("\n"));
  });
}

/** Lets a single server grow to this number of nodes. */
export async function grow(operator: Operator, nodes: number): Promise<void> {
  const { site, checks: { members } } = operator;
  while (site.machines.length < nodes) await join(operator);
  await site.until(() => members.groups.every((_, group) => members.isAtRest(group)), 30_000);
}

/** Runs a command that has to succeed, and returns its output. */
export async function succeed(operator: Operator, line: string): Promise<string> {
  const { code, stdout, stderr } = await operator.ctl(line);
  assert.equal(code, 0, stderr);
  return stdout;
}
