/**
 * Options of cold storage: a part of the table of all options.
 *
 * @module
 */

import { S3_URL } from "../../protocol/mod.ts";
import * as kinds from "./kinds.ts";
import type { Option } from "./options.ts";
import type { OptionValues } from "./types.ts";

const KiB = 2 ** 10;
const MiB = 2 ** 20;
const GiB = 2 ** 30;
const HOUR_MS = 3_600_000;

const REGION = kinds.text(
  "NAME",
  /^[A-Za-z0-9-]{1,64}$/,
  "the name of a region, such as eu-central-1",
);
const KEY_ID = kinds.text("ID", /^\S{1,256}$/, "1 to 256 characters without white space");
const SECRET_KEY = kinds.text("SECRET", /^\S{1,1024}$/, "1 to 1024 characters without white space");
const KMS_KEY = kinds.text("ID", /^\S{1,2048}$/, "the ID or ARN of a KMS key");
const ENCRYPTIONS = ["AES256", "aws:kms", "aws:kms:dsse"] as const;
/** Shared fields of the options that describe the store to which cold objects are moved. */
const MOVE_TARGET_OPTION = {
  group: "Cold storage",
  fallback: undefined,
  fallbackText: "as for `s3`",
} as const;

/** Keys of the options for cold storage. */
type ColdKey =
  | Extract<keyof OptionValues, `cold${string}`>
  | "bootstrapMaxAgeMs"
  | "eraseIntervalMs"
  | "backupIntervalMs"
  | "backupRetentionMs";

/** The options under "Cold storage". */
export const COLD_OPTIONS: { readonly [K in ColdKey]: Option<OptionValues[K]> } = {
  coldBackend: {
    flag: "cold-backend",
    group: "Cold storage",
    kind: kinds.choice(["s3", "fs", "memory", "none"]),
    fallback: undefined,
    fallbackText: "`fs`",
    help: "Tiered storage for older data",
    details:
      "Use the same kind on all nodes. They share one S3 bucket, but each needs its own folder for `fs`. Once there is data, it only changes from `none`, or with `--cold-move-to`. With `--raft-memory`, the default is `memory`.",
  },
  coldRoot: {
    flag: "cold-root",
    group: "Cold storage",
    kind: kinds.path,
    fallback: undefined,
    fallbackText: "`<data-dir>/cold`",
    help: "Directory or key prefix",
    details: "With `s3`, there is no prefix by default.",
  },
  coldS3Bucket: {
    flag: "cold-s3-bucket",
    group: "Cold storage",
    kind: kinds.text("NAME", /^[A-Za-z0-9][A-Za-z0-9._:/-]{2,2047}$/, "the name of a bucket"),
    fallback: undefined,
    fallbackText: "none",
    help: "S3 bucket",
    details: "It must exist.",
  },
  coldS3Region: {
    flag: "cold-s3-region",
    group: "Cold storage",
    kind: REGION,
    fallback: undefined,
    fallbackText: "from the AWS SDK",
    help: "S3 region",
    details: "With an endpoint, the default is `us-east-1`.",
  },
  coldS3Endpoint: {
    flag: "cold-s3-endpoint",
    group: "Cold storage",
    kind: kinds.webUrl,
    fallback: undefined,
    fallbackText: "none",
    help: "URL of an S3-compatible store",
  },
  coldS3AddressingStyle: {
    flag: "cold-s3-addressing-style",
    group: "Cold storage",
    kind: kinds.choice(["path", "virtual"]),
    fallback: undefined,
    fallbackText: "from the endpoint",
    help: "Style of S3 URLs",
    placeholder: "STYLE",
    details:
      "With `virtual`, the name of the S3 bucket is part of the host name. With an endpoint, the default is `path`.",
  },
  coldS3Encryption: {
    flag: "cold-s3-encryption",
    group: "Cold storage",
    kind: kinds.choice(ENCRYPTIONS),
    fallback: undefined,
    fallbackText: "the S3 bucket's",
    help: "Server-side encryption",
    placeholder: "TYPE",
  },
  coldS3EncryptionKey: {
    flag: "cold-s3-encryption-key",
    group: "Cold storage",
    kind: KMS_KEY,
    fallback: undefined,
    fallbackText: "the S3 bucket's",
    help: "KMS key to encrypt with",
  },
  coldS3AccessKeyId: {
    flag: "cold-s3-access-key-id",
    group: "Cold storage",
    kind: KEY_ID,
    fallback: undefined,
    fallbackText: "from the AWS SDK",
    help: "S3 access key",
  },
  coldS3SecretAccessKey: {
    flag: "cold-s3-secret-access-key",
    group: "Cold storage",
    kind: SECRET_KEY,
    fallback: undefined,
    fallbackText: "from the AWS SDK",
    help: "S3 secret key",
    secret: true,
  },
  coldS3SessionToken: {
    flag: "cold-s3-session-token",
    group: "Cold storage",
    kind: kinds.text("TOKEN", /^\S{1,8192}$/, "1 to 8192 characters without white space"),
    fallback: undefined,
    fallbackText: "none",
    help: "S3 session token",
    details: "The node can't renew it, but the AWS SDK can if you leave out all keys.",
    secret: true,
  },
  coldMoveTo: {
    ...MOVE_TARGET_OPTION,
    flag: "cold-move-to",
    kind: kinds.text("URL", S3_URL, "a bucket, such as s3://ursula or s3://ursula/prod"),
    fallbackText: "none",
    help: "Copy all objects to s3://BUCKET/ROOT",
  },
  coldMoveRegion: {
    ...MOVE_TARGET_OPTION,
    flag: "cold-move-region",
    kind: REGION,
    help: "Region of the new bucket",
  },
  coldMoveEndpoint: {
    ...MOVE_TARGET_OPTION,
    flag: "cold-move-endpoint",
    kind: kinds.webUrl,
    help: "Endpoint of the new bucket",
  },
  coldMoveAddressingStyle: {
    ...MOVE_TARGET_OPTION,
    flag: "cold-move-addressing-style",
    kind: kinds.choice(["path", "virtual"]),
    help: "URL style of the new bucket",
    placeholder: "STYLE",
  },
  coldMoveEncryption: {
    ...MOVE_TARGET_OPTION,
    flag: "cold-move-encryption",
    kind: kinds.choice([...ENCRYPTIONS, "default"]),
    help: "Encryption in the new bucket",
    placeholder: "TYPE",
    details:
      "With `default`, the S3 bucket decides. That is also what happens without this option if objects with KMS move to another region or endpoint.",
  },
  coldMoveEncryptionKey: {
    ...MOVE_TARGET_OPTION,
    flag: "cold-move-encryption-key",
    kind: KMS_KEY,
    help: "KMS key for the new bucket",
  },
  coldMoveAccessKeyId: {
    ...MOVE_TARGET_OPTION,
    flag: "cold-move-access-key-id",
    kind: KEY_ID,
    help: "Access key for the new bucket",
  },
  coldMoveSecretAccessKey: {
    ...MOVE_TARGET_OPTION,
    flag: "cold-move-secret-access-key",
    kind: SECRET_KEY,
    help: "Secret key for the new bucket",
    secret: true,
  },
  coldFlushIntervalMs: {
    flag: "cold-flush-interval-ms",
    group: "Cold storage",
    kind: kinds.duration(10, HOUR_MS),
    fallback: 1000,
    help: "Interval between flush checks",
  },
  coldFlushBytes: {
    flag: "cold-flush-bytes",
    group: "Cold storage",
    kind: kinds.size(4 * KiB, 256 * MiB),
    fallback: 8 * MiB,
    help: "Default for the next two options",
  },
  coldFlushMinHotBytes: {
    flag: "cold-flush-min-hot-bytes",
    group: "Cold storage",
    kind: kinds.size(1, 64 * GiB),
    fallback: undefined,
    fallbackText: "`8MiB`",
    help: "Flush threshold per group",
    details: "Smaller amounts are flushed after 5 minutes.",
  },
  coldFlushMaxBytes: {
    flag: "cold-flush-max-bytes",
    group: "Cold storage",
    kind: kinds.size(4 * KiB, 256 * MiB),
    fallback: undefined,
    fallbackText: "`8MiB`",
    help: "Maximum object size",
    details: "A large message can exceed it.",
  },
  coldFlushMaxConcurrency: {
    flag: "cold-flush-max-concurrency",
    group: "Cold storage",
    kind: kinds.integer(1, 256),
    fallback: 4,
    help: "Concurrent object uploads",
  },
  coldMaxHotBytesPerGroup: {
    flag: "cold-max-hot-bytes-per-group",
    group: "Cold storage",
    kind: kinds.size(64 * KiB, 64 * GiB),
    fallback: 64 * MiB,
    help: "Unflushed data limit per group",
    details: "Above this limit, writes get 503 (backpressure).",
  },
  coldCacheBytes: {
    flag: "cold-cache-bytes",
    group: "Cold storage",
    kind: kinds.size(MiB, 64 * GiB),
    fallback: 64 * MiB,
    help: "Size of the read cache",
  },
  bootstrapMaxAgeMs: {
    flag: "bootstrap-max-age",
    group: "Cold storage",
    kind: kinds.duration(100, 7 * 24 * HOUR_MS),
    fallback: HOUR_MS,
    help: "How long deleted cold data stays",
    details:
      "Bootstrap responses and backups to S3 may still need this data, so this is also their timeout. A backup never gets more than an hour. A clone of the cluster must start within this time.",
  },
  eraseIntervalMs: {
    flag: "erase-interval",
    group: "Cold storage",
    kind: kinds.durationOrNever(1000, 90 * 24 * HOUR_MS),
    fallback: 0,
    help: "How often to erase deleted data",
    details: "With `0`, garbage collection only erases deleted data when that frees enough space.",
  },
  backupIntervalMs: {
    flag: "backup-interval",
    group: "Cold storage",
    kind: kinds.durationOrNever(1000, 7 * 24 * HOUR_MS),
    fallback: 5 * 60_000,
    help: "Time between backups",
    details: "Automatic backups require `s3`, and the last three are kept. `0` disables them.",
  },
  backupRetentionMs: {
    flag: "backup-retention",
    group: "Cold storage",
    kind: kinds.durationOrNever(HOUR_MS, 366 * 24 * HOUR_MS),
    fallback: undefined,
    fallbackText: "the last three",
    help: "Backup retention",
    details:
      "Keeps one backup for each hour of the last day, and one for each day before. Deleted data stays for as long. Without the option, existing backups stay for the time that they were made with; `0` deletes them.",
  },
};
