/**
 * The configuration of a simulated node's cold tier.
 *
 * @module
 */

import type { Config, ConfigInput } from "../../node/mod.ts";
import type { ColdSetup } from "../../shard/mod.ts";
import type { LivesTiming } from "../../storage/cold/mod.ts";
import { BUCKET_NAME } from "./cold_store.ts";
import type { ColdPlan, Plan } from "./plan.ts";

/**
 * Shorter than normal, because a run only takes about a minute. But a node has to read all lives and
 * backups within `showMs`, which takes some ten requests. Otherwise, it never deletes anything.
 */
function livesTiming(cold: ColdPlan, groups: number): LivesTiming {
  const showMs = Math.max(300, 10 * cold.latencyMsMax);
  return { showMs, rememberedMs: 10 * showMs, backupMs: backupMsMax(cold, groups) };
}

/**
 * How long a backup can take. Groups are saved in turn. Each may read the lives again, and needs two
 * requests for each new table.
 */
export function backupMsMax(
  { latencyMsMax }: ColdPlan,
  groups: number,
): number {
  return Math.max(1_800, backupRequests(groups) * latencyMsMax);
}

function backupRequests(groups: number): number {
  return 60 + 40 * groups;
}

/**
 * How long unused objects stay. A backup has to be complete within this time. If all of them failed,
 * the last complete ones would never be replaced, and would keep their objects.
 */
export function keepsMs(cold: ColdPlan, groups: number): number {
  const { keepsMs, kind, latencyMsMax } = cold;
  return Math.max(keepsMs, backupRequests(kind === "shared" ? groups : 0) * latencyMsMax);
}

/** Directory for objects on the disk of a node with its own store. */
export const COLD_ROOT = "/data/cold";

/** Returns the options that say where objects are. */
export function coldPlace({ cold, cluster }: Plan): ConfigInput {
  if (cold === undefined) return { coldBackend: "none" };
  if (cold.kind === "shared") return { coldBackend: "s3", coldS3Bucket: BUCKET_NAME };
  return { coldBackend: cluster?.memory === true ? "memory" : "fs" };
}

/** Returns the sizes and times of the cold tier. Many are smaller than an operator can set. */
export function coldSizes({ cold, groups }: Plan): Partial<Config> {
  return cold === undefined ? {} : {
    coldFlushIntervalMs: cold.flushIntervalMs,
    coldFlushMinHotBytes: cold.flushMinHotBytes,
    coldFlushMaxBytes: cold.flushMaxBytes,
    coldFlushMaxConcurrency: cold.flushesMax,
    coldMaxHotBytesPerGroup: cold.hotBytesPerGroupMax,
    coldCacheBytes: cold.cacheBytesMax,
    bootstrapMaxAgeMs: keepsMs(cold, groups),
  };
}

/** Adds the intervals of checks, which aren't options. */
export function withTiming(setup: ColdSetup, { cold, groups }: Plan): ColdSetup {
  const { presence } = setup;
  return {
    ...setup,
    timing: cold?.timing,
    presence: presence && { ...presence, timing: cold && livesTiming(cold, groups) },
  };
}

/** Stands for another version of zstd on each node, and after each restart. */
export function levelOf(node: number, life: number): number {
  return [1, -1, 5][(node + life) % 3] ?? 1;
}
