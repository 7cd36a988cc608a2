/**
 * What the seed of a run with an operator decides before it begins.
 *
 * @module
 */

import type { ConfigInput } from "../../../node/mod.ts";
import { COMMAND_VERSION_MIN } from "../../../stream/mod.ts";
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
  /** Whether nodes run with `--raft-memory`, so that each restart loses their data. */
  readonly isMemory: boolean;
  /** Number of zones, which machines get in turn. 0 if they have none. */
  readonly zones: number;
  /** Whether messages move to cold storage within seconds, and backups are made more often. */
  readonly isBrisk: boolean;
}

/** Creates a random plan. @param nodes at the beginning, random by default */
export function drawOperatorPlan(random: SimRandom, nodes?: number): OperatorPlan {
  const drawn = drawPlan(random, 3);
  const isSlow = random.chance(0.04);
  const plan = {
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
    commandVersion: random.chance(0.2) ? COMMAND_VERSION_MIN : undefined,
  };
  const isMemory = plan.nodes > 1 && plan.commandVersion === undefined && random.chance(0.2);
  const [zones, isBrisk] = [oneOf(random, [0, 0, 2, 3]), !isSlow && random.chance(0.4)];
  return { ...plan, isMemory, zones, isBrisk };
}

/** Returns the options that all nodes have at the beginning. */
export function optionsOf(plan: OperatorPlan): ConfigInput {
  const { replaceAfterMs, coldBackend, isMemory, isBrisk } = plan;
  return {
    replaceAfterMs,
    raftMemory: isMemory,
    coldBackend: isMemory && coldBackend === "fs" ? "memory" : coldBackend,
    ...coldBackend === "s3" && { coldS3Bucket: "first" },
    ...isBrisk && coldBackend !== "none" && { coldFlushMinHotBytes: 16, bootstrapMaxAgeMs: 30_000 },
    backupIntervalMs: isBrisk ? 15_000 : 60_000,
  };
}
