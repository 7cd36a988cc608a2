/**
 * What the seed of a run with restores or copies decides before it begins.
 *
 * @module
 */

import { drawOperatorPlan, type OperatorPlan } from "../operator/plan.ts";
import { oneOf } from "../plan.ts";
import type { SimRandom } from "../random.ts";

/** The bucket of the app. */
export const BUCKET = "shop";
/** The streams of the app, within its bucket. */
export const NAMES = ["jobs/large", "jobs/a", "jobs/b", "jobs/chat:1", "jobs/kim@home"] as const;

/** A plan whose `nodes` and `groups` are those of the primary. */
export interface CopiesPlan extends OperatorPlan {
  readonly story:
    | "restore"
    | "standby"
    | "forks"
    | "creates"
    | "outputs"
    | "recoveries"
    | "repairs"
    | "policies"
    | "walk";
  readonly standby: { readonly nodes: number; readonly groups: number };
  /** Whether a stream takes several requests, or nodes have so little memory that it gets full. */
  readonly strain: "large" | "full" | "none";
  /** Undefined if the client chooses it, in another bucket. */
  readonly wakeStream: string | undefined;
}

/** Creates a random plan. @param nodes of each cluster, random by default */
export function drawCopiesPlan(random: SimRandom, nodes?: number): CopiesPlan {
  const size = () => ({ nodes: nodes ?? oneOf(random, [1, 1, 1, 3]), groups: 1 + random.below(3) });
  const strain = oneOf(random, ["large", "full", "none"] as const);
  const plan: CopiesPlan = {
    ...drawOperatorPlan(random),
    ...size(),
    // With tiny sizes, megabytes would take most of the time of a run.
    ...strain !== "none" &&
      { segmentBytes: 1 << 20, snapshotLogBytesMin: 1 << 20, snapshotPieceBytes: 1 << 18 },
    story: oneOf(random, ["restore", "standby"] as const),
    standby: size(),
    strain,
    wakeStream: oneOf(random, [undefined, `${BUCKET}/wakes`]),
    coldBackend: oneOf(random, ["none", "fs", "s3", "s3"] as const),
    commandVersion: undefined,
    isMemory: false,
    ...strain === "large" && random.below(3) === 1 && { story: "forks" as const },
  };
  if (strain === "full" || random.chance(0.6)) return plan;
  const story = oneOf(random, ["creates", "outputs", "recoveries", "repairs"] as const);
  return { ...plan, story: random.chance(0.2) ? "policies" : story };
}
