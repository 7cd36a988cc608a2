/**
 * Limits of age and size, on streams and on their bucket.
 *
 * @module
 */

import type { Retention } from "../../../client/mod.ts";
import { pause } from "../../../io/mod.ts";
import { oneOf } from "../plan.ts";
import { unless } from "./caller.ts";
import { History, type Limits } from "./history.ts";
import { POISON } from "./kinds.ts";
import { BUCKET, type Scene, type Trait } from "./scene.ts";

const INHERIT: Retention = { maxAgeSeconds: "inherit", maxBytes: "inherit" };
const LIMITS: readonly (Limits | undefined)[] = [
  undefined,
  { maxAgeSeconds: 1 },
  { maxBytes: 40 },
  { maxBytes: 300 },
  { maxAgeSeconds: 3, maxBytes: 150 },
];

/** Without faults, limits hold after this time. */
const HELD_MS = 20_000;
const LOOK_MS = 500;
/** In cold storage, a stream can be a quarter larger than its limit. */
const SLACK = 1.25;

/** The owner sets and removes limits. */
export function limits(scene: Scene): Trait {
  const { random } = scene;
  const change = (target: History | Scene) => setLimits(scene, target, oneOf(random, LIMITS));
  return {
    actions: {
      "limit the stream": (history) => random.chance(0.2) ? lift(scene, history) : change(history),
      ...random.chance(0.5) && { "limit the bucket": () => change(scene) },
    },
    async audit() {
      for (const history of scene.living) await awaitLimits(scene, history);
    },
  };
}

/** Runs `work` while no limit applies to these streams, which lets them be without a fold. */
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

/** Removes a stream's limits with 0, which must fail if, and only if, its bucket has a lower one. */
async function lift(scene: Scene, history: History): Promise<void> {
  const lowers = (["maxAgeSeconds", "maxBytes"] as const)
    .some((name) => (scene.limits?.[name] ?? Infinity) < (history.limits?.[name] ?? 0));
  const lifting = history.stream.retain({ maxAgeSeconds: 0, maxBytes: 0 }).then(() => true);
  const isLifted = await unless(/invalid_retention/, lifting) ?? false;
  if (history.isSettled && isLifted === lowers) {
    const limits = JSON.stringify([history.limits, scene.limits]);
    throw history.violation(`0 is ${isLifted ? "accepted" : "refused"} with the limits ${limits}`);
  }
  if (isLifted) history.limits = undefined;
}

/** Waits until a stream has no more messages than its limits allow, unless its fold has failed. */
async function awaitLimits(scene: Scene, history: History): Promise<void> {
  if (!history.isSettled || history.messages.includes(POISON)) return;
  const { clock, hadWrongClock } = scene.world;
  const { maxAgeSeconds, maxBytes = Infinity } = { ...scene.limits, ...history.limits };
  const { stored } = history;
  for (const untilMs = clock.monotonicMs() + HELD_MS;; await pause(clock, LOOK_MS)) {
    const deleted = await history.countDeleted();
    const bytes = Number(history.offsetAfter(stored)) - Number(history.offsetAfter(deleted));
    const fits = bytes <= SLACK * maxBytes || deleted === stored - 1;
    if (maxAgeSeconds === undefined || hadWrongClock ? fits : deleted === stored) return;
    if (clock.monotonicMs() < untilMs) continue;
    const limits = JSON.stringify({ maxAgeSeconds, maxBytes });
    throw history.violation(
      `it keeps ${stored - deleted} messages of ${bytes} bytes with ${limits}`,
    );
  }
}

async function setLimits(
  scene: Scene,
  target: History | Scene,
  limits: Limits | undefined,
): Promise<void> {
  const isStream = target instanceof History;
  if (limits !== undefined) {
    for (const history of isStream ? [target] : scene.living) history.limit();
  }
  target.limits = limits;
  if (isStream) await target.stream.retain({ ...INHERIT, ...limits });
  else await scene.owner.ursula.bucket(BUCKET).create({ ...INHERIT, ...limits });
}
