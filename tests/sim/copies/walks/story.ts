/**
 * A _walk_ is a sequence of jobs, workers, backups, recoveries, restores, copies and deletions, with
 * one input and its output on two clusters. Workers may wait and commands may refuse, if they say so.
 *
 * @module
 */

import { Violation } from "../../violation.ts";
import type { Scene } from "../scene.ts";
import { drawSteps } from "./draw.ts";
import { RecoveryNumbers } from "./recovery_numbers.ts";
import { formatStep, type Step } from "./steps.ts";
import { requireTokens } from "./tokens.ts";
import { type StepOutcome, Walk } from "./walk.ts";

/** Takes the given steps, or random ones. A documented limit ends the walk. @throws Violation */
export async function walkStory(scene: Scene, given?: readonly Step[]): Promise<void> {
  // A replay draws, too, so that all later random numbers stay the same.
  const drawn = drawSteps(scene.random.fork());
  const steps = given ?? drawn;
  const usesToken = steps.some(({ args }) => args.includes("--token"));
  using _tokens = usesToken ? requireTokens(scene.site) : undefined;
  using numbers = new RecoveryNumbers();
  const walk = await Walk.begin(scene, numbers);
  for (const [number, step] of steps.entries()) {
    scene.steps.push(formatStep(step));
    const outcome = await walk.take(step, number);
    scene.site.trace.line(`step ${number}: ${formatStep(step)} -> ${outcome.summary}`);
    checkExpected(step, outcome);
    if (outcome.limit) return;
  }
}

function checkExpected({ expected }: Step, { summary, output = "" }: StepOutcome): void {
  if (expected === undefined) return;
  const [wanted, pattern = ""] = expected.split(": ");
  if (summary === wanted && new RegExp(pattern).test(output)) return;
  throw new Violation("walk", `expected "${expected}", but got "${summary}" ${output}`);
}
