/**
 * Plays several stories side by side, one click in each round, so that they share their waits and the
 * restarts of the backend and the server.
 *
 * @module
 */

import { SimRandom } from "../sim/random.ts";
import type { Stage } from "./stage.ts";
import { Story } from "./story.ts";

/** How a story has ended. */
export interface Result {
  readonly seed: number;
  readonly steps: readonly string[];
  /** What was wrong, and how to repeat it. */
  readonly problem: string | undefined;
}

/** So many seeds in a row have the same faults. */
const GROUP_SIZE = 5;
const ROUNDS = 8;
const DEPLOY_CHANCE = 0.15;
const FAULT_CHANCE = 0.15;
const FAULTS = ["backend crashes", "backend crashes", "backend restarts", "server crashes"];

/** Returns the seeds of each group, from `first` on. */
export function groupsOf(first: number, count: number): number[][] {
  const seeds = Array.from({ length: count }, (_, at) => first + at);
  return [...Map.groupBy(seeds, groupOf).values()];
}

function groupOf(seed: number): number {
  return Math.ceil(seed / GROUP_SIZE);
}

/** Plays some or all seeds of one group. */
export async function play(stage: Stage, seeds: readonly number[]): Promise<Result[]> {
  const random = new SimRandom(groupOf(seeds[0] ?? 0)).fork();
  const stories = await Promise.all(
    seeds.map(async (seed, at) => new Story(stage, await stage.devicesOf(at), seed)),
  );
  const problems = new Map<Story, string>();
  const all = (act: (story: Story) => Promise<unknown>) =>
    Promise.all(
      stories.filter((story) => !problems.has(story)).map((story) =>
        act(story).catch((error) => problems.set(story, error.stack))
      ),
    );

  async function fail(fault: string | undefined): Promise<void> {
    for (const story of stories) story.steps.push(`the ${fault}`);
    if (fault === "server crashes") return await stage.killServer();
    for (const story of stories) story.interrupt();
    await stage.endBackend(fault === "backend crashes" ? "SIGKILL" : "SIGINT");
  }

  /** The model of the conversation isn't told, so an answer that is cut off fails its story. */
  async function deploy(): Promise<void> {
    const moment = random.below(3);
    const clickAt = (now: number) => now === moment && all((story) => story.click());
    await all((story) => story.look());
    await clickAt(0);
    for (const story of stories) story.steps.push("deploy");
    const untilExit = await stage.retireBackend();
    await clickAt(1);
    await stage.startBackend();
    await clickAt(2);
    await all((story) => story.disturb().then(() => story.finishAnswers()));
    // The answers of a failed story would keep the old backend running.
    for (const story of problems.keys()) story.releaseAll();
    await untilExit().catch((error) => all(() => Promise.reject(error)));
  }

  await all((story) => story.begin());
  for (let round = 0; round < ROUNDS; round++) {
    if (round > 0) await all((story) => story.operate());
    if (round > 0 && random.chance(DEPLOY_CHANCE)) {
      await deploy();
      continue;
    }
    if (!random.chance(FAULT_CHANCE)) {
      await all((story) => story.look().then(() => story.click()).then(() => story.disturb()));
      continue;
    }
    const fault = FAULTS[random.below(FAULTS.length)];
    // A restart would take the button for Stop away.
    const isBeforeClick = random.chance(0.4) && fault !== "backend restarts";
    await all((story) => story.look());
    if (isBeforeClick) await fail(fault);
    await all((story) => story.click());
    if (!isBeforeClick) await fail(fault);
    await stage.startServer();
    await stage.startBackend();
    await all((story) => story.disturb());
  }
  await all((story) => story.check());
  await Promise.all(stories.map((story) => story.end()));

  return stories.map((story) => {
    const { seed, steps } = story;
    const repeat =
      `deno run -A --config tests/deno.json tests/chat/run.ts --from ${seed} --seeds 1`;
    return {
      seed,
      steps,
      problem: problems.has(story) ? `${problems.get(story)}\n${repeat}` : undefined,
    };
  });
}
