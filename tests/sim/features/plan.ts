/**
 * Plans with features.
 *
 * @module
 */

import type { Plan } from "../plan.ts";
import type { SimRandom } from "../random.ts";
import { FEATURES } from "./mod.ts";

/** With many more, features would get in each other's way. */
const FEATURE_CHANCE = 0.4;
const CALM_CHANCE = 0.15;
/** Other clients are slow, which leaves the time of a run to the features. */
const THINK_MS_MAX = 400;

/** Features that also run by themselves, so that they get all of the owner's actions. */
export const FOCUSED = {
  subscriptions: ["leases", "forks", "replace", "erase"],
  folds: ["failing_folds", "trim", "snapshots", "replace"],
  snapshots: ["snapshots", "deciding_workers", "lone_workers", "forks"],
  checkpoints: ["checkpoints", "snapshots", "forks", "replace", "lone_workers"],
  replays: ["replays", "snapshots", "forks"],
  "replays of cut streams": ["replays", "limits", "forks"],
  audiences: ["audience", "tokens"],
} as const;

/** Returns at least two names of {@linkcode FEATURES}. */
export function drawFeatures(random: SimRandom): string[] {
  for (;;) {
    const names = Object.keys(FEATURES).filter(() => random.chance(FEATURE_CHANCE));
    if (names.length >= 2) return names;
  }
}

/** Returns the same plan with some features and fewer other clients, and sometimes without faults. */
export function withFeatures(plan: Plan, random: SimRandom): Plan {
  const features = drawFeatures(random);
  const whole = { ...plan, features, clients: 1, publishers: 0, thinkMsMax: THINK_MS_MAX };
  return random.chance(CALM_CHANCE) ? withoutFaults(whole) : whole;
}

/** Returns the same plan without any fault. */
export function withoutFaults({ cluster, cold, ...plan }: Plan): Plan {
  const faults: never[] = [];
  return {
    ...plan,
    faults,
    cluster: cluster && { ...cluster, faults },
    cold: cold && { ...cold, faults },
  };
}

/** Whether nothing goes wrong in a run. */
export function isCalm({ faults, cluster, cold }: Plan): boolean {
  return [faults, cluster?.faults, cold?.faults].every((some) => !some?.length);
}

/** Returns the same plan with these features, and no other clients. */
export function onlyFeatures(features: readonly string[]): (plan: Plan) => Plan {
  return (plan) => ({ ...plan, features, clients: 0, publishers: 0 });
}
