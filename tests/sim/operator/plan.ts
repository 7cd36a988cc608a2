/**
 * What the seed of a run with an operator decides before it begins.
 *
 * @module
 */

import type { ConfigInput } from "../../../node/mod.ts";
import { COMMAND_VERSION } from "../../../stream/mod.ts";
import { drawPlan, oneOf, type Plan } from "../plan.ts";
import type { SimRandom } from "../random.ts";

/** The default of `--replace-after`. */
const REPLACE_AFTER_MS = 15 * 60_000;

/** A plan whose `nodes` are those at the beginning: a single server, or a `--raft-peer` list. */
export interface OperatorPlan extends Plan {
  readonly replaceAfterMs: number;
  /** Number of commands and faults. */
  readonly steps: number;
  readonly coldBackend: "none" | "fs" | "s3";
  /** That of the release at the beginning. Undefined if it is the current one. */
  readonly commandVersion: number | undefined;
}

/** Creates a random plan. @param nodes at the beginning, random by default */
export function drawOperatorPlan(random: SimRandom, nodes?: number): OperatorPlan {
  const drawn = drawPlan(random, 3);
  const isSlow = random.chance(0.04);
  return {
    ...drawn,
    nodes: nodes ?? oneOf(random, isSlow ? [1, 3] : [1, 1, 1, 3, 3, 3, 3, 5]),
    // `ursulactl` changes four groups at a time, so with more, it has to look at the cluster again.
    groups: isSlow ? 1 : oneOf(random, [1, 2, 3, 5]),
    journals: 1,
    fsync: true,
    messageBytesMax: undefined,
    cold: undefined,
    cluster: {
      memory: false,
      readLease: true,
      latencyMsMax: oneOf(random, [0.5, 3, 15]),
      retainedBytesMax: oneOf(random, [0, 1 << 26]),
      skewMsMax: 0,
      faults: [],
    },
    replaceAfterMs: isSlow ? REPLACE_AFTER_MS : oneOf(random, [10_000, 20_000]),
    steps: 8 + random.below(7),
    coldBackend: oneOf(random, ["none", "fs", "s3"] as const),
    commandVersion: random.chance(0.2) ? COMMAND_VERSION - 1 : undefined,
  };
}

/** Returns the options that all nodes have at the beginning. */
export function optionsOf({ replaceAfterMs, coldBackend }: OperatorPlan): ConfigInput {
  return {
    replaceAfterMs,
    coldBackend,
    ...coldBackend === "s3" && { coldS3Bucket: "first" },
    backupIntervalMs: 60_000,
  };
}
