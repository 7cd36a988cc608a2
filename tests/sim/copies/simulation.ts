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
import {
  cutsStory,
  deletionsStory,
  halvesStory,
  orphansStory,
  returnsStory,
  rewindsStory,
} from "./halves.ts";
import { outputsStory } from "./outputs.ts";
import { type CopiesPlan, drawCopiesPlan } from "./plan.ts";
import { recoveriesStory } from "./recoveries.ts";
import { repairsStory } from "./repairs.ts";
import { restoreStory } from "./restore.ts";
import { Scene } from "./scene.ts";
import { standbyStory } from "./standby.ts";
import { siblingsStory, twinsStory, unnamedStory } from "./twins.ts";

const STORIES = {
  restore: restoreStory,
  standby: standbyStory,
  forks: forksStory,
  creates: createsStory,
  outputs: outputsStory,
  recoveries: recoveriesStory,
  repairs: repairsStory,
  halves: halvesStory,
  cuts: cutsStory,
  deletions: deletionsStory,
  orphans: orphansStory,
  returns: returnsStory,
  rewinds: rewindsStory,
  twins: twinsStory,
  unnamed: unnamedStory,
  siblings: siblingsStory,
};
const RUN_MS_MAX = 300_000;

/** Runs the simulation of restores and copies for a seed. */
export async function simulateCopies(
  seed: number,
  { nodes, print, story }:
    & Pick<OperatorOptions, "nodes" | "print">
    & Partial<Pick<CopiesPlan, "story">> = {},
): Promise<Outcome> {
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
  await site.drive(run(scene), RUN_MS_MAX, () => {
    for (const { replicas } of scene.clusters) {
      if (replicas.failure !== undefined) throw replicas.failure;
    }
  }).catch((error) => site.fail(error));
  return site.end(seed);
}

async function run(scene: Scene): Promise<void> {
  await STORIES[scene.plan.story](scene);
  for (const cluster of scene.clusters) await cluster.compareReplicas();
}
