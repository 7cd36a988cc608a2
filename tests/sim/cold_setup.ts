/**
 * The configuration of a simulated node's cold tier.
 *
 * @module
 */

import type { NodeColdConfig } from "../../node/cold/cold.ts";
import type { ColdSetup } from "../../shard/mod.ts";
import type { LivesTiming } from "../../storage/cold/mod.ts";
import type { ColdPlan, Plan } from "./plan.ts";

/**
 * Shorter than normal, because a run only takes about a minute. But a node has to read all lives and
 * backups within `showMs`, which takes some ten requests. Otherwise, it never deletes anything.
 */
function livesTiming({ latencyMsMax }: ColdPlan): LivesTiming {
  const showMs = Math.max(300, 10 * latencyMsMax);
  return { showMs, rememberedMs: 10 * showMs, backupMs: 6 * showMs };
}

/**
 * How long unused objects stay. A backup has to be complete within this time. If all of them failed,
 * the last complete ones would never be replaced, and would keep their objects.
 */
function keepsMs({ keepsMs, latencyMsMax }: ColdPlan): number {
  return Math.max(keepsMs, 60 * latencyMsMax);
}

/** Directory for objects on the disk of a node with its own store. */
export const COLD_ROOT = "/data/cold";

/** Returns the options that an operator would set. */
export function coldConfig({ cold, cluster, journals }: Plan): NodeColdConfig {
  const isShared = cold?.kind === "shared";
  const own = cluster?.memory === true ? "memory" : "fs";
  const coldBackend = cold === undefined ? "none" : isShared ? "s3" : own;
  return {
    cores: journals,
    coldBackend,
    coldRoot: coldBackend === "fs" ? COLD_ROOT : undefined,
    // The simulated store is opened under this name.
    coldS3Bucket: isShared ? "simulated" : undefined,
    coldS3Region: undefined,
    coldS3Endpoint: undefined,
    coldS3AddressingStyle: undefined,
    coldS3Encryption: undefined,
    coldS3EncryptionKey: undefined,
    coldS3AccessKeyId: undefined,
    coldS3SecretAccessKey: undefined,
    coldS3SessionToken: undefined,
    coldFlushIntervalMs: cold?.flushIntervalMs ?? 0,
    coldFlushMinHotBytes: cold?.flushMinHotBytes ?? 0,
    coldFlushMaxBytes: cold?.flushMaxBytes ?? 0,
    coldFlushMaxConcurrency: (cold?.flushesMax ?? 0) * journals,
    coldMaxHotBytesPerGroup: cold?.hotBytesPerGroupMax ?? 0,
    coldCacheBytes: cold?.cacheBytesMax ?? 0,
    bootstrapMaxAgeMs: cold === undefined ? 0 : keepsMs(cold),
  };
}

/** Adds the intervals of checks, which aren't options. */
export function withTiming(setup: ColdSetup | undefined, { cold }: Plan): ColdSetup | undefined {
  const { presence } = setup ?? {};
  return setup && {
    ...setup,
    timing: cold?.timing,
    presence: presence && { ...presence, timing: cold && livesTiming(cold) },
  };
}
