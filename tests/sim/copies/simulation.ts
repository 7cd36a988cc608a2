/**
 * One run in which `ursulactl restore` or `copy` works beside an app, full nodes and kills.
 *
 * @module
 */

import { simulateGlobals } from "../globals.ts";
import type { OperatorOptions } from "../operator/simulation.ts";
import { Site } from "../operator/site.ts";
import { SimRandom } from "../random.ts";
import type { Outcome } from "../simulation.ts";
import { Violation } from "../violation.ts";
import { createsStory } from "./creates.ts";
import { forksStory } from "./forks.ts";
import { outputsStory } from "./outputs.ts";
import { type CopiesPlan, drawCopiesPlan } from "./plan.ts";
import { policiesStory } from "./policies.ts";
import { recoveriesStory } from "./recoveries.ts";
import { repairsStory } from "./repairs.ts";
import { restoreStory } from "./restore.ts";
import { Scene } from "./scene.ts";
import { standbyStory } from "./standby.ts";
import type { Step } from "./walks/steps.ts";
import { walkStory } from "./walks/story.ts";

const STORIES = {
  restore: restoreStory,
  standby: standbyStory,
  forks: forksStory,
  creates: createsStory,
  outputs: outputsStory,
  recoveries: recoveriesStory,
  repairs: repairsStory,
  policies: policiesStory,
  walk: walkStory,
};
const RUN_MS_MAX = 300_000;

/** Options of {@linkcode simulateCopies}. */
export interface CopiesOptions extends Pick<OperatorOptions, "nodes" | "print"> {
  /** Replaces the seed's story. */
  readonly story?: CopiesPlan["story"];
  /** Replaces the seed's story with a walk of these steps. */
  readonly steps?: readonly Step[];
}

/** Runs the simulation of restores and copies for a seed. Every fifth seed is a walk. */
export async function simulateCopies(seed: number, options: CopiesOptions = {}): Promise<Outcome> {
  const { nodes, print, steps } = options;
  const isWalk = steps !== undefined || seed % 5 === 3;
  const story = options.story ?? (isWalk ? "walk" : undefined);
  const random = new SimRandom(seed);
  const plan = {
    ...drawCopiesPlan(random.fork(), nodes),
    ...story && { story, strain: "none" as const },
  };
  const site = new Site(plan, random.fork(), print), { clock, http } = site;
  site.trace.line(JSON.stringify(plan));
  using _globals = simulateGlobals({ clock, random: random.fork(), fetch: http.fetch });
  http.observers.add(({ method, url }) => ({ status, code }) => {
    if (status === 500) site.fail(new Violation("requests", `${method} ${url} got 500 ${code}`));
  });
  const scene = new Scene(site, plan, random.fork());
  await site.drive(run(scene, steps), RUN_MS_MAX, () => {
    for (const { replicas } of scene.clusters) {
      if (replicas.failure !== undefined) throw replicas.failure;
    }
  }).catch((error) => site.fail(error));
  if (site.failure && scene.steps.length > 0) {
    const message = `${site.failure.message}\nin the last of --steps "${scene.steps.join(", ")}"`;
    site.failure = new Error(message, { cause: site.failure });
  }
  return site.end(seed);
}

async function run(scene: Scene, steps: CopiesOptions["steps"]): Promise<void> {
  await STORIES[scene.plan.story](scene, steps);
  for (const cluster of scene.clusters) await cluster.compareReplicas();
}
