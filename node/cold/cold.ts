/**
 * The cold tier of a node: what its configuration means for the shards, and what has to be prepared
 * before they open.
 *
 * @module
 */

import { createHash } from "node:crypto";
import type { Clock, Disk, DiskLock, Random } from "../../io/mod.ts";
import { MOVES_TO } from "../../peer/mod.ts";
import { S3_URL } from "../../protocol/mod.ts";
import type { BackupSetup, ColdSetup } from "../../shard/mod.ts";
import { OwnerLimits } from "../owner_limits.ts";
import type { RolesConfig } from "../shard_roles.ts";
import {
  type ColdBackend,
  ColdError,
  ColdMove,
  formationPrefix,
  LIVES_TIMING,
  openColdStore,
  prepareColdFolder,
  within,
} from "../../storage/cold/mod.ts";
import { COLD_FOLDER, lockDirectory } from "../../storage/identity.ts";
import type { Config } from "../config/mod.ts";
import type { NodeData } from "../formation/node_data.ts";
import type { Log } from "../log.ts";

/** The options of the cold tier. */
export type NodeColdConfig =
  & Partial<
    Pick<Config, Extract<keyof Config, `coldMove${string}`> | "raftGroupCount" | "eraseIntervalMs">
  >
  & Pick<
    Config,
    | "cores"
    | "coldBackend"
    | "coldRoot"
    | "coldS3Bucket"
    | "coldS3Region"
    | "coldS3Endpoint"
    | "coldS3AddressingStyle"
    | "coldS3Encryption"
    | "coldS3EncryptionKey"
    | "coldS3AccessKeyId"
    | "coldS3SecretAccessKey"
    | "coldS3SessionToken"
    | "coldFlushIntervalMs"
    | "coldFlushMinHotBytes"
    | "coldFlushMaxBytes"
    | "coldFlushMaxConcurrency"
    | "coldMaxHotBytesPerGroup"
    | "coldCacheBytes"
    | "bootstrapMaxAgeMs"
  >;

/** I/O for preparing the cold tier. */
export interface NodeColdIo {
  readonly clock: Clock;
  readonly disk: Disk;
  readonly random: Random;
}

/** How long a starting node waits for a store that doesn't respond. */
const RESPONSE_MS_MAX = 5_000;
/**
 * How long a starting node retries a failed request, so that a briefly busy store causes no
 * warning.
 */
const REPEAT_MS_MAX = 1_000;
/** Timeout for preparing the store that cold objects are moving to (`--cold-move-to`). */
const MOVE_MS_MAX = 30_000;
/**
 * The time allowed for erasing deleted data from cold storage: for rewriting objects without
 * it, and for the pauses between the steps that delete the old objects.
 */
const ERASING_MS = 60 * 60_000;

const LEAVES_KMS = "the keys of KMS don't move to another region or store, so the target of " +
  "--cold-move-to encrypts as its bucket does; to choose, set --cold-move-encryption and " +
  "--cold-move-encryption-key";

/** Where objects are stored; undefined for `none`. */
export function coldBackendOf(config: NodeColdConfig): ColdBackend | undefined {
  const { coldBackend, coldRoot } = config;
  switch (coldBackend) {
    case "none":
      return undefined;
    case "memory":
      return { kind: "memory" };
    case "fs":
      if (coldRoot === undefined) throw new Error("the cold backend fs needs a folder");
      return { kind: "fs", root: coldRoot };
    case "s3":
      if (config.coldS3Bucket === undefined) throw new Error("the cold backend s3 needs a bucket");
      return {
        kind: "s3",
        bucket: config.coldS3Bucket,
        root: coldRoot,
        region: config.coldS3Region,
        endpoint: config.coldS3Endpoint,
        addressingStyle: config.coldS3AddressingStyle,
        encryption: config.coldS3Encryption,
        encryptionKey: config.coldS3EncryptionKey,
        accessKeyId: config.coldS3AccessKeyId,
        secretAccessKey: config.coldS3SecretAccessKey,
        sessionToken: config.coldS3SessionToken,
      };
  }
}

/**
 * Returns the options that the node will have once its cold objects have moved to another
 * store; undefined if no move is configured.
 */
function afterMove(config: NodeColdConfig): NodeColdConfig | undefined {
  const [, coldS3Bucket, coldRoot] = S3_URL.exec(config.coldMoveTo ?? "") ?? [];
  if (coldS3Bucket === undefined) return undefined;
  const { coldMoveAccessKeyId, coldMoveSecretAccessKey } = config;
  const after: NodeColdConfig = {
    ...config,
    coldBackend: "s3",
    coldS3Bucket,
    coldRoot,
    coldS3Region: config.coldMoveRegion ?? config.coldS3Region,
    coldS3Endpoint: config.coldMoveEndpoint ?? config.coldS3Endpoint,
    coldS3AddressingStyle: config.coldMoveAddressingStyle ?? config.coldS3AddressingStyle,
    ...encryptionAfterMove(config),
    ...coldMoveAccessKeyId !== undefined && {
      coldS3AccessKeyId: coldMoveAccessKeyId,
      coldS3SecretAccessKey: coldMoveSecretAccessKey,
      coldS3SessionToken: undefined,
    },
    coldMoveTo: undefined,
  };
  const isThere = idOf(after) === idOf(config) && after.coldS3Endpoint === config.coldS3Endpoint;
  return isThere ? undefined : after;
}

function encryptionAfterMove(
  config: NodeColdConfig,
): Pick<NodeColdConfig, "coldS3Encryption" | "coldS3EncryptionKey"> {
  const { coldMoveEncryption: own, coldMoveEncryptionKey: key } = config;
  if (own === "default" || leavesKms(config)) {
    return { coldS3Encryption: undefined, coldS3EncryptionKey: undefined };
  }
  return {
    coldS3Encryption: own ?? config.coldS3Encryption,
    coldS3EncryptionKey: own === undefined ? key ?? config.coldS3EncryptionKey : key,
  };
}

/**
 * Whether objects lose their KMS encryption when they move. That happens if the target is in
 * another region or store, and no encryption is configured for it.
 */
function leavesKms(config: NodeColdConfig): boolean {
  const { coldS3Region, coldS3Endpoint, coldS3Encryption = "" } = config;
  const { coldMoveRegion = coldS3Region, coldMoveEndpoint = coldS3Endpoint } = config;
  // Only objects that are already in S3 can lose their KMS encryption. With the `fs` backend,
  // all S3 options describe the store that the objects are moving to.
  return config.coldBackend === "s3" && coldS3Encryption.startsWith("aws:kms") &&
    (config.coldMoveEncryption ?? config.coldMoveEncryptionKey) === undefined &&
    (coldMoveRegion !== coldS3Region || coldMoveEndpoint !== coldS3Endpoint);
}

/** Returns the store that cold objects are moving to; undefined if no move is configured. */
export function moveTargetOf(config: NodeColdConfig): ColdBackend | undefined {
  const after = afterMove(config);
  return after && coldBackendOf(after);
}

/**
 * Checks the target of a move at the first start with it. Until then, this node has stored objects
 * only in the old place, so all groups have to be compared again.
 *
 * @throws ColdError if the target can't be used
 */
export async function prepareMove(
  config: NodeColdConfig,
  { record, hasStarted, isMoving }: Pick<NodeData, "record" | "hasStarted" | "isMoving">,
  io: NodeColdIo,
  log: Log,
): Promise<void> {
  const target = moveTargetOf(config);
  if (target === undefined || record === undefined || !hasStarted || isMoving) return;
  if (leavesKms(config)) log("warn", LEAVES_KMS);
  const move = new ColdMove(await openColdStore(target, io), record.id);
  try {
    await within(move.target, io.clock, MOVE_MS_MAX, (signal) => move.begin(signal));
    if (move.target.warning !== undefined) log("warn", move.target.warning);
  } catch (reason) {
    if (reason instanceof ColdError) reason.message = aboutTarget(reason.message);
    throw reason;
  } finally {
    move.target.close();
  }
}

/** Rewrites a store's error message to name the `--cold-move-…` options of the move target. */
function aboutTarget(message: string): string {
  return `${
    message.replaceAll("--cold-s3-", "--cold-move-")
  }. The target of --cold-move-to uses the ` +
    "--cold-s3-… options, unless you set --cold-move-region, -endpoint, -addressing-style, " +
    "-encryption, -encryption-key or -access-key-id";
}

/**
 * What each shard needs to know about the cold tier; undefined for `none`. Limits for the whole
 * node are divided among the shards that have groups.
 *
 * @param nodeData must belong to a formation
 * @param process id of this process for the other users of a shared store
 */
export function coldSetupOf(
  config: NodeColdConfig & RolesConfig,
  nodeData: Pick<NodeData, "record" | "journalCount" | "lives" | "isMarked">,
  process?: string,
): ColdSetup | undefined {
  const backend = coldBackendOf(config);
  if (backend === undefined) return undefined;
  if (nodeData.record === undefined) {
    throw new Error("invariant: a node without a formation has no cold objects");
  }
  const limits = new OwnerLimits(config, nodeData.journalCount);
  // One counter is for flushes, and one for the copies of pinned objects.
  const flushLimit = limits.sharedLimitOf(config.coldFlushMaxConcurrency, 2);
  const to = moveTargetOf(config);
  return {
    backend,
    ...to && { move: { to, id: coldStoreOf(config), groupCount: config.raftGroupCount ?? 1 } },
    formation: nodeData.record.id,
    flushIntervalMs: config.coldFlushIntervalMs,
    flushMinHotBytes: config.coldFlushMinHotBytes,
    flushMaxBytes: config.coldFlushMaxBytes,
    flushesMax: Math.max(1, Math.floor(limits.mostOf(config.coldFlushMaxConcurrency))),
    ...flushLimit && { flushLimit },
    hotBytesPerGroupMax: config.coldMaxHotBytesPerGroup,
    keepsMs: config.bootstrapMaxAgeMs,
    ...config.eraseIntervalMs && { eraseMs: config.eraseIntervalMs },
    cacheBytesMax: limits.evenPartOf(config.coldCacheBytes),
    ...(backend.kind === "s3" && process !== undefined &&
      { presence: { process, past: nodeData.lives, isMarked: nodeData.isMarked } }),
  };
}

/**
 * How long deleted data stays on disks, in objects and in the last backups; undefined if there is no
 * limit. A history of backups adds its retention.
 */
export function erasedWithinMs(config: Config): number | undefined {
  const { eraseIntervalMs, bootstrapMaxAgeMs, backupIntervalMs, coldBackend } = config;
  if (eraseIntervalMs === 0) return undefined;
  const ownMs = eraseIntervalMs + ERASING_MS + bootstrapMaxAgeMs;
  if (coldBackend !== "s3") return ownMs;
  const backupsMs = backupIntervalMs > 0 ? 2 * LIVES_TIMING.backupMs + 4 * backupIntervalMs : 0;
  // Each restart of a single server begins a new life, which retains older objects in case
  // the disk was cloned.
  return ownMs + backupsMs + LIVES_TIMING.rememberedMs;
}

/** What each shard needs to know about backups. @param nodeData must belong to a formation */
export function backupSetupOf(
  config:
    & Pick<Config, "clusterId" | "backupIntervalMs">
    & Partial<Pick<Config, "backupRetentionMs">>,
  { record }: Pick<NodeData, "record">,
  version: string,
): BackupSetup | undefined {
  const { clusterId, backupIntervalMs: intervalMs, backupRetentionMs: retentionMs } = config;
  const retention = retentionMs !== undefined && { retentionMs };
  return record && { formation: record.id, clusterId, version, intervalMs, ...retention };
}

/**
 * Prepares the store before the shards open. A folder is locked for this node, and incomplete files
 * are removed from it. A bucket must exist and allow access.
 *
 * A node that has data starts even if its bucket doesn't work, because it can serve hot data like a
 * running node. A new node fails if the bucket is missing or refuses it, because then its
 * configuration is wrong.
 *
 * @returns the lock of the folder
 * @throws ColdError if the bucket is missing or refuses a new node; DiskError
 */
export async function prepareCold(
  config: NodeColdConfig,
  nodeData: Pick<NodeData, "record" | "storeId" | "directory" | "hasStarted">,
  io: NodeColdIo,
  log: Log,
): Promise<DiskLock | undefined> {
  const backend = coldBackendOf(config);
  if (backend?.kind === "fs") return await prepareFolder(backend.root, nodeData.directory, io, log);
  if (backend?.kind === "s3") {
    const cold = await openColdStore({ ...backend, repeatMsMax: REPEAT_MS_MAX }, io);
    try {
      const prefix = formationPrefix(nodeData.record?.id ?? nodeData.storeId);
      await within(cold, io.clock, RESPONSE_MS_MAX, async (signal) => {
        for await (const _key of cold.list(prefix, signal)) break;
      });
    } catch (reason) {
      if (!(reason instanceof ColdError)) throw reason;
      if (reason.kind !== "unavailable" && !nodeData.hasStarted) throw reason;
      log(
        "warn",
        `${reason.message}; starting anyway, but data in cold storage is not available yet`,
      );
    } finally {
      cold.close();
    }
  }
  return undefined;
}

async function prepareFolder(
  root: string,
  directory: string | undefined,
  { disk }: NodeColdIo,
  log: Log,
): Promise<DiskLock> {
  if (directory !== undefined && `${directory}/`.startsWith(`${root}/`)) {
    throw new Error(
      `${root}: the folder for cold objects cannot contain the data directory; choose another one`,
    );
  }
  const isInside = directory !== undefined && root.startsWith(`${directory}/`);
  const lock = await lockDirectory(disk, root, COLD_FOLDER, !isInside);
  try {
    const leftovers = await prepareColdFolder(disk, root);
    if (leftovers > 0) {
      log("info", `${root}: removed ${leftovers} incomplete files that a crash left`);
    }
    return lock;
  } catch (reason) {
    lock.release();
    throw reason;
  }
}

/**
 * Identifies the place where objects are stored, so that nodes can check that they use the same
 * one. For a bucket, this is a hash, because it is sent before the other node has authenticated
 * itself. It doesn't include the endpoint, because nodes can reach one store at different
 * addresses. During a move, it names both places.
 */
export function coldStoreOf(config: NodeColdConfig): string {
  const after = afterMove(config);
  return after === undefined ? idOf(config) : `${idOf(config)}${MOVES_TO}${idOf(after)}`;
}

function idOf({ coldBackend, coldRoot, coldS3Bucket }: NodeColdConfig): string {
  if (coldBackend === "none") return "none";
  if (coldBackend !== "s3") return "own";
  const place = JSON.stringify([coldS3Bucket, foldersOf(coldRoot)]);
  return `shared-${createHash("sha256").update(place).digest("hex").slice(0, 16)}`;
}

/** Returns the objects' location for display; undefined if objects don't outlive the node. */
export function coldLocationOf(
  { coldBackend, coldRoot, coldS3Bucket }: NodeColdConfig,
  { record }: Pick<NodeData, "record">,
): string | undefined {
  if (record === undefined || coldBackend === "none" || coldBackend === "memory") return undefined;
  if (coldBackend !== "s3") return `${coldRoot}/${record.id}/`;
  return `s3://${coldS3Bucket}/${[...foldersOf(coldRoot), record.id].join("/")}/`;
}

/** Splits the path in `--cold-root` into its folder names. */
export function foldersOf(root: string | undefined): string[] {
  return (root ?? "").split("/").filter((folder) => folder !== "");
}
