/**
 * The features that a seed can switch on.
 *
 * @module
 */

import { manyAnswers } from "./answers.ts";
import { Audiences } from "./audience.ts";
import { checkpoints } from "./checkpoints.ts";
import { Editors } from "./documents.ts";
import type { Feature, FeatureWorld } from "./feature.ts";
import { compactingFolds, failingFolds, folds, trimmingFolds } from "./folds.ts";
import { messagesForLater } from "./later.ts";
import { cancelledJobs } from "./jobs.ts";
import { leases } from "./leases/mod.ts";
import { erasures, forks, replacements } from "./lifecycle.ts";
import { limits } from "./limits.ts";
import { fullMemory, SCENE_MEMORY_BYTES } from "./memory.ts";
import { mistakes, trespasses } from "./mistakes.ts";
import { oneShotProducers } from "./one_shot.ts";
import { orders } from "./orders.ts";
import { bucketPolicy } from "./policy.ts";
import { follower, readers, visitors } from "./readers.ts";
import { Scene, type TraitOf } from "./scene.ts";
import { replays } from "./replays.ts";
import { snapshots } from "./snapshots.ts";
import { decidingWorkers, loneWorkers, parallelWorkers, webhooks } from "./subscriptions.ts";
import { authFileFor } from "./tokens.ts";

const scenes = new WeakMap<FeatureWorld, Scene>();

/** All features, by their names. */
export const FEATURES: Readonly<Record<string, Feature>> = {
  limits: row(limits),
  snapshots: row(snapshots),
  checkpoints: row(checkpoints),
  folds: row(folds),
  trim: row(trimmingFolds),
  compact: row(compactingFolds),
  failing_folds: row(failingFolds),
  forks: row(forks),
  replace: row(replacements),
  lone_workers: row(loneWorkers),
  parallel_workers: row(parallelWorkers),
  deciding_workers: row(decidingWorkers),
  replays: row(replays),
  cancelled_jobs: row(cancelledJobs),
  orders: row(orders),
  leases: row(leases),
  webhooks: row(webhooks),
  later: row(messagesForLater),
  follow: row(follower),
  answers: row(manyAnswers),
  one_shot: row(oneShotProducers),
  // The end of a response would hide that a reader is stuck.
  visitors: row(visitors, { options: { sseMaxAgeMs: 3_600_000 } }),
  erase: row(erasures, { options: { eraseIntervalMs: 3_000 } }),
  full_memory: row(fullMemory, { options: { maxMemoryBytes: SCENE_MEMORY_BYTES } }),
  tokens: row(trespasses, {
    options: { authFile: "/auth.json" },
    files: { "/auth.json": authFileFor(0) },
  }),
  policy: row(bucketPolicy),
  documents: { users: (world, random) => new Editors(world, random) },
  audience: { users: (world, random) => new Audiences(world, random) },
};

/** Returns a feature that adds a trait to the scene of its world. */
function row(trait: TraitOf, needs: Omit<Feature, "users"> = {}): Feature {
  return {
    ...needs,
    users(world, random) {
      const scene = scenes.get(world) ?? new Scene(world, random);
      scenes.set(world, scene);
      for (const one of [readers, mistakes, trait]) scene.add(one);
      return scene;
    },
  };
}
