/**
 * Limits of age and size, on streams and on their bucket.
 *
 * @module
 */

import type { Retention } from "../../../client/mod.ts";
import { oneOf } from "../plan.ts";
import { History } from "./history.ts";
import { BUCKET, type Scene, type Trait } from "./scene.ts";

const NONE: Retention = { maxAgeSeconds: 0, maxBytes: 0 };
const LIMITS: readonly (Retention | undefined)[] = [
  undefined,
  { maxAgeSeconds: 1 },
  { maxBytes: 40 },
  { maxBytes: 300 },
  { maxAgeSeconds: 3, maxBytes: 150 },
];

/** The owner sets and removes limits. */
export function limits(scene: Scene): Trait {
  const { random } = scene;
  const change = (target: History | Scene) => setLimits(scene, target, oneOf(random, LIMITS));
  return {
    actions: {
      "limit the stream": change,
      ...random.chance(0.5) && { "limit the bucket": () => change(scene) },
    },
  };
}

/** Runs `work` while no limit applies to these streams, as the manual advises for changing a fold. */
export async function withoutLimits(
  scene: Scene,
  histories: readonly History[],
  work: () => Promise<void>,
): Promise<void> {
  const limited = [scene, ...histories].filter(({ limits }) => limits !== undefined);
  const before = limited.map(({ limits }) => limits);
  for (const target of limited) await setLimits(scene, target, undefined);
  await work();
  for (const [at, target] of limited.entries()) await setLimits(scene, target, before[at]);
}

async function setLimits(
  scene: Scene,
  target: History | Scene,
  limits: Retention | undefined,
): Promise<void> {
  const isStream = target instanceof History;
  if (limits !== undefined) {
    for (const history of isStream ? [target] : scene.living) history.limit();
  }
  target.limits = limits;
  if (isStream) await target.stream.retain({ ...NONE, ...limits });
  else await scene.owner.ursula.bucket(BUCKET).create({ ...NONE, ...limits });
}
