/**
 * Finds passed and failed tests in the output of a stage.
 *
 * @module
 */

import type { Tally } from "./stages.ts";

/** Number of passed and failed tests. */
export interface Counts {
  readonly passed: number;
  readonly failed: number;
}

const DENO_TEST = /^(?:ok|FAILED) \| (\d+) passed(?: \(\d+ steps?\))? \| (\d+) failed/;
const LINE = /^(\d+) passed, (\d+) failed$/;
// deno-lint-ignore no-control-regex -- colours begin with the escape character
const COLOUR = /\x1b\[[0-9;]*m/g;

/**
 * Returns the result of a stage. A stage that fails without a failed test, or that has run nothing,
 * counts as one failure.
 */
export function countsOf(tally: Tally, output: string, success: boolean): Counts {
  if (tally === "exit") return success ? { passed: 1, failed: 0 } : { passed: 0, failed: 1 };
  const pattern = tally === "line" ? LINE : DENO_TEST;
  let passed = 0;
  let failed = 0;
  for (const line of output.replace(COLOUR, "").split(/\r?\n/)) {
    const match = pattern.exec(line.trim());
    if (match !== null) [passed, failed] = [Number(match[1]), Number(match[2])];
  }
  if (failed === 0 && (!success || passed === 0)) failed = 1;
  return { passed, failed };
}
