import { totalmem } from "node:os";
import { resolve } from "node:path";
import { shareAddress } from "../http/listen_address.ts";
import type { NodeIdentity } from "../http/metrics/context.ts";
import type { HttpSettings } from "../http/settings.ts";
import { sharedBodyCount } from "../http/transport/body_budget.ts";
import { isLoopbackHost, withoutDot } from "../io/egress/mod.ts";
import type { GarbageLimits } from "../io/heap.ts";
import { erasedWithinMs } from "../node/cold/cold.ts";
import { asksForTokens, type Config } from "../node/config/mod.ts";
import type { MemoryBudget } from "../node/mod.ts";
import { isLoopback } from "../protocol/mod.ts";
import type { SecuritySetup } from "./security.ts";

/**
 * The settings of each shard, on a machine with `machineBytes` of memory.
 *
 * @param ownsProcess whether the node's memory limit applies to its whole process
 */
export function settingsOf(
  config: Config,
  memory: MemoryBudget,
  machineBytes: number = totalmem(),
  ownsProcess: boolean = false,
): HttpSettings {
  const shards = config.cores;
  return {
    longPollTimeoutMs: config.longPollTimeoutMs,
    sseMaxAgeMs: config.sseMaxAgeMs,
    corsOrigins: config.corsOrigin ?? "*",
    refusesForeignPages: !asksForTokens(config) && config.corsOrigin !== "*",
    publicCallers: publicCallersOf(config),
    address: shareAddress(config.listen),
    nodeUrls: config.cluster.peers.map(({ url }) => url),
    console: config.console,
    erasedWithinMs: erasedWithinMs(config),
    publicUrl: config.publicUrl,
    appendBytesMax: config.maxAppendBytes,
    batchBytesMax: config.maxBatchBytes,
    batchItemsMax: config.maxBatchItems,
    snapshotBytesMax: config.maxSnapshotBytes,
    producerIdBytesMax: config.maxProducerIdBytes,
    streamSeqBytesMax: config.maxStreamSeqBytes,
    bodyBytesInFlightMax: Math.floor(memory.bodyBytes / shards),
    sharedBodyCount: sharedBodyCount(),
    processMemory: ownsProcess ? { bytesMax: memory.residentBytes, shards } : undefined,
    memoryBytesMax: memory.availableBytes < machineBytes ? memory.threadBytes : undefined,
    outgoingBytesMax: memory.outgoingBytes / shards,
    fetchBytesMax: memory.fetchBytes / shards,
    waitingBytesMax: memory.waitingBytes / shards,
    auditLog: config.auditLog && resolve(config.auditLog),
    logRequests: config.logRequests,
    webhooks: {
      allow: config.webhookAllow,
      isDevelopment: isLoopback(config.listen.hostname) && !asksForTokens(config) &&
        config.trustedProxies.length === 0 && !hasRemoteUsers(config),
    },
    limits: {
      connections: config.limitConnections,
      requests: config.limitRequests,
      bytes: config.limitBytes,
      bucketBytes: config.limitBucketBytes,
      subscriptions: config.limitSubscriptions,
    },
    trustedProxies: config.trustedProxies,
    proxyAllow: config.proxyAllow,
    proxiesToLoopback: isLoopback(config.listen.hostname),
    liveReadersMax: Math.ceil(memory.liveReaders / shards),
    liveStreamsMax: Math.ceil(config.maxLiveReaders / shards),
  };
}

/** Returns {@linkcode HttpSettings.publicCallers}. */
export function publicCallersOf(config: Config): readonly string[] | undefined {
  if (asksForTokens(config) || config.allowPublicCallers) return undefined;
  // The node knows this address of its machine even if a sandbox hides the others.
  return [...config.trustedProxies, config.listen.hostname];
}

/** Whether `publicUrl` shows that other machines reach the node, through an app or a proxy. */
function hasRemoteUsers({ publicUrl }: Config): boolean {
  return publicUrl !== undefined && !isLoopbackHost(withoutDot(new URL(publicUrl).hostname));
}

/** What the first shard passes to the other ones. */
export interface PlaneSetup {
  readonly settings: HttpSettings;
  readonly identity: NodeIdentity;
  readonly security: SecuritySetup;
  readonly garbageLimits: GarbageLimits;
  /** Whether each shard runs its S3 requests in a separate thread. */
  readonly hasStoreThreads: boolean;
}
