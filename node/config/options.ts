/**
 * The table of all options. Flags, environment variables, keys of the config file, `--help` and
 * `docs/configuration.md` follow from it.
 *
 * @module
 */

import { webhookAllowList } from "../../io/webhooks/allow_list.ts";
import { urlPatterns } from "../../io/webhooks/url_patterns.ts";
import { COLD_OPTIONS } from "./cold_options.ts";
import type { Kind } from "./kinds.ts";
import * as kinds from "./kinds.ts";
import { LIMIT_OPTIONS } from "./limit_options.ts";
import { PLACEMENT_OPTIONS } from "./placement_options.ts";
import { SECRET_OPTIONS, SECURITY_OPTIONS } from "./security_options.ts";
import type { Machine, OptionValues, ProgramOption } from "./types.ts";

const KiB = 2 ** 10;
const MiB = 2 ** 20;
const GiB = 2 ** 30;
const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

/** Headings in `--help` and the documentation, in order. */
export const OPTION_GROUPS = [
  "Node",
  "Cluster",
  "Storage",
  "Cold storage",
  "Clients",
  "Security",
  "Limits",
  "Limits for each sender",
  "Logging",
] as const;

/** One option. */
export interface Option<T> {
  /** The flag without its dashes. */
  readonly flag: string;
  /** Its heading. */
  readonly group: typeof OPTION_GROUPS[number];
  /** How to parse and format its value. */
  readonly kind: Kind<T>;
  /** Its default. */
  readonly fallback: T | ((machine: Machine) => T);
  /** The default in words, if it depends on the machine or on other options. */
  readonly fallbackText?: string;
  /** A few words for `--help`, which has one line for each option. */
  readonly help: string;
  /** More for the documentation, in whole sentences. */
  readonly details?: string;
  /** For `--help`, if the kind's placeholder is too long. */
  readonly placeholder?: string;
  /** The flag can be repeated. The values are joined by commas. */
  readonly repeatable?: boolean;
  /** Never print its value, and offer no flag for it: all users of a machine can read flags. */
  readonly secret?: boolean;
}

/** Names of options in `createNode()`. */
export type OptionKey = keyof OptionValues;

/** The table. */
export const OPTIONS: { readonly [K in OptionKey]: Option<OptionValues[K]> } = {
  listen: {
    flag: "listen",
    group: "Node",
    kind: kinds.hostPort,
    fallback: { hostname: "127.0.0.1", port: 4437 },
    help: "Address for clients",
    details: "Port 0 picks a free port.",
  },
  adminListen: {
    flag: "admin-listen",
    group: "Node",
    kind: kinds.hostPort,
    fallback: undefined,
    fallbackText: "`127.0.0.1:4438`",
    help: "Address for operators",
    details:
      "By default, on loopback, one port above `--listen`. Addresses beyond loopback need `--auth-file`.",
  },
  adminHosts: {
    flag: "admin-host",
    group: "Node",
    kind: kinds.hostNames,
    fallback: [],
    fallbackText: "none",
    help: "Host name for the admin port",
    details:
      "IP addresses and `localhost` always work. For several names, repeat the flag or use commas.",
    repeatable: true,
  },
  console: {
    flag: "console",
    group: "Node",
    kind: kinds.onOff,
    fallback: true,
    help: "Web page for people",
    details:
      "Browsers get it at `--listen` and `--admin-listen`, where programs get JSON. See [console.md](console.md).",
  },
  profile: {
    flag: "profile",
    group: "Node",
    kind: kinds.choice(["none", "tiny", "small", "standard", "large"]),
    fallback: "none",
    placeholder: "NAME",
    help: "tiny, small, standard or large machine",
    details: "Sets several options at once: see [Profiles](#profiles).",
  },
  cores: {
    flag: "core-count",
    group: "Node",
    kind: kinds.integer(1, 256),
    fallback: (machine) => machine.cores,
    fallbackText: "all available",
    help: "CPU cores to use",
    details: "You can change this at any restart.",
  },
  raftGroupCount: {
    flag: "raft-group-count",
    group: "Node",
    kind: kinds.integer(1, 4096),
    fallback: 64,
    help: "Raft groups for all streams",
    details: "Each stream belongs to one. Can't be changed once there is data.",
  },
  clusterId: {
    flag: "cluster-id",
    group: "Node",
    kind: kinds.text(
      "NAME",
      /^[A-Za-z0-9._-]{1,64}$/,
      "1 to 64 characters out of A-Z, a-z, 0-9, ., _ and -",
    ),
    fallback: "ursula",
    help: "Name of the cluster",
    details: "Up to 64 letters, digits, `.`, `_` and `-`. Can't be changed once there is data.",
  },
  nodeId: {
    flag: "raft-node-id",
    group: "Cluster",
    kind: kinds.integer(1, kinds.NODE_ID_MAX),
    fallback: 1,
    fallbackText: "`1`",
    help: "ID of this node",
    details: "Required in a cluster. Can't be changed once there is data.",
  },
  raftPeers: {
    flag: "raft-peer",
    group: "Cluster",
    kind: kinds.raftPeers,
    fallback: [],
    fallbackText: "none",
    placeholder: "ID=URL",
    help: "Node of the cluster; repeat for each",
    details:
      "Include this node. In a variable, separate the nodes with commas; in a config file, use a list.",
    repeatable: true,
  },
  raftClusterConfig: {
    flag: "raft-cluster-config",
    group: "Cluster",
    kind: kinds.path,
    fallback: undefined,
    fallbackText: "none",
    help: "File that describes the cluster",
    details: "See [The cluster file](#the-cluster-file).",
  },
  raftInitMembership: {
    flag: "raft-init-membership",
    group: "Cluster",
    kind: kinds.onOff,
    fallback: false,
    help: "Form a new cluster from empty nodes",
    details: "Has no effect once there is data, so you can leave it on.",
  },
  ...PLACEMENT_OPTIONS,
  newCluster: {
    flag: "new-cluster",
    group: "Cluster",
    kind: kinds.text(
      "ID",
      /^[0-9a-f]{1,64}(,[0-9a-f]{1,64})*$/,
      "the ids that the node's log names, separated by commas",
    ),
    fallback: undefined,
    fallbackText: "none",
    help: "Begin anew, despite old data in S3",
    details:
      "Begins an empty cluster although the S3 bucket has data of one with the same name. The ID is that of the old data; the log names it. Has no effect afterwards, so you can leave it on. See [cold-storage.md](cold-storage.md#empty-disks).",
  },
  recover: {
    flag: "recover",
    group: "Cluster",
    kind: {
      ...kinds.path,
      placeholder: "BACKUP",
      expected: "latest, the name of a backup, or a folder",
    },
    fallback: undefined,
    fallbackText: "none",
    help: "Begin with the data of a backup",
    details:
      "`latest`, the name of a backup, a folder with one, or the data directory of a lost cluster. Has no effect once there is data. See [recovery.md](recovery.md).",
  },
  restored: {
    flag: "restored",
    group: "Cluster",
    kind: kinds.text(
      "DATE",
      /^[A-Za-z0-9._-]{1,32}$/,
      "1 to 32 characters out of A-Z, a-z, 0-9, ., _ and -",
    ),
    fallback: undefined,
    fallbackText: "none",
    help: "Begin with data whose disk was restored",
    details:
      "Use it after you have put back a copy of a single server's disk, with a value that the data hasn't seen yet, such as the date. Has no effect at later starts. See [recovery.md](recovery.md#a-restored-disk).",
  },
  clusterListen: {
    flag: "cluster-listen",
    group: "Cluster",
    kind: kinds.hostPort,
    fallback: undefined,
    fallbackText: "`127.0.0.1:14437`",
    help: "Address for other nodes",
    details:
      "By default, on the host of `--listen`, 10000 ports above. A single node only listens there if [others can join it](deploy.md#grow-from-one-server).",
  },
  ...SECRET_OPTIONS,
  readLease: {
    flag: "read-lease",
    group: "Cluster",
    kind: kinds.onOff,
    fallback: true,
    help: "Off if the machine can be suspended",
    details:
      "Off makes reads slower: see [consistency.md](consistency.md#suspended-virtual-machines).",
  },
  dataDir: {
    flag: "data-dir",
    group: "Storage",
    kind: kinds.path,
    fallback: "./ursula-data",
    help: "Folder for the data",
  },
  raftMemory: {
    flag: "raft-memory",
    group: "Storage",
    kind: kinds.onOff,
    fallback: false,
    help: "Keep all data in memory only",
    details: "See [consistency.md](consistency.md#weaker-durability).",
  },
  fsync: {
    flag: "fsync",
    group: "Storage",
    kind: kinds.choice(["always", "never"]),
    fallback: "always",
    help: "Sync writes to disk at once",
    details:
      "With `always`, the server acknowledges a write only after the sync. See [consistency.md](consistency.md#weaker-durability).",
  },
  ...COLD_OPTIONS,
  longPollTimeoutMs: {
    flag: "long-poll-timeout",
    group: "Clients",
    kind: kinds.duration(0, HOUR_MS),
    fallback: 20_000,
    help: "How long a long-poll waits",
  },
  sseMaxAgeMs: {
    flag: "sse-max-age",
    group: "Clients",
    kind: kinds.duration(100, 24 * HOUR_MS),
    fallback: MINUTE_MS,
    help: "When to end an SSE response",
    details: "Clients then reconnect and continue where they were.",
  },
  corsOrigin: {
    flag: "cors-origin",
    group: "Clients",
    kind: kinds.corsOrigin,
    fallback: "*",
    help: "Origins of web pages that can call",
    details:
      "`*` allows all and `off` none. Separate several with commas: `https://app.example,http://localhost:3000`.",
  },
  publicUrl: {
    flag: "public-url",
    group: "Clients",
    kind: kinds.webUrl,
    fallback: undefined,
    fallbackText: "none",
    help: "URL at which clients reach the node",
    details:
      "For the `Location` of new streams behind a proxy, such as `https://example.com/streams`. Without it, the server uses the address and `X-Forwarded-Proto` of the request.",
  },
  webhookAllow: {
    flag: "webhook-allow",
    group: "Clients",
    kind: webhookAllowList,
    fallback: [],
    fallbackText: "none",
    help: "Private addresses that get webhooks",
    details:
      "Webhooks and the [proxy](proxy.md) only reach public addresses. This adds networks, IP addresses or host names, such as `10.0.0.0/8`. For several, repeat the flag or use commas. See [subscriptions.md](subscriptions.md#allowed-urls).",
    repeatable: true,
  },
  proxyAllow: {
    flag: "proxy-allow",
    group: "Clients",
    kind: urlPatterns,
    fallback: [],
    fallbackText: "none",
    help: "URLs that /v1/proxy can send requests to",
    details:
      "Turns the [proxy](proxy.md) on. `*` stands for any text, as in `https://api.openai.com/*`. For several, repeat the flag or use commas.",
    repeatable: true,
  },
  ...SECURITY_OPTIONS,
  maxAppendBytes: {
    flag: "max-append-bytes",
    group: "Limits",
    kind: kinds.size(KiB, GiB),
    fallback: 32 * MiB,
    help: "Largest append or create request",
    details: "Larger ones get 413. In a cluster, at most 32MiB.",
  },
  maxBatchBytes: {
    flag: "max-batch-bytes",
    group: "Limits",
    kind: kinds.size(KiB, GiB),
    fallback: 32 * MiB,
    help: "Largest append batch",
    details: "Larger ones get 413. In a cluster, at most 32MiB.",
  },
  maxBatchItems: {
    flag: "max-batch-items",
    group: "Limits",
    kind: kinds.integer(1, 65_536),
    fallback: 512,
    help: "Most items in an append batch",
    details: "Larger batches get 413.",
  },
  maxSnapshotBytes: {
    flag: "max-snapshot-bytes",
    group: "Limits",
    kind: kinds.size(KiB, GiB),
    fallback: 128 * MiB,
    help: "Largest snapshot of a stream",
    details: "Larger ones get 413.",
  },
  maxProducerIdBytes: {
    flag: "max-producer-id-bytes",
    group: "Limits",
    kind: kinds.size(1, 4 * KiB),
    fallback: 256,
    help: "Longest Producer-Id header",
    details: "Longer ones get 400.",
  },
  maxStreamSeqBytes: {
    flag: "max-stream-seq-bytes",
    group: "Limits",
    kind: kinds.size(1, 4 * KiB),
    fallback: 256,
    help: "Longest Stream-Seq header",
    details: "Longer ones get 400.",
  },
  maxBodyBytesInFlight: {
    flag: "max-body-bytes-in-flight",
    group: "Limits",
    kind: kinds.size(KiB, 64 * GiB),
    fallback: 256 * MiB,
    help: "Memory for request bodies",
    details: "If it is full, requests get 503.",
  },
  maxAppendWaitMs: {
    flag: "max-append-wait",
    group: "Limits",
    kind: kinds.duration(10, MINUTE_MS),
    fallback: 300,
    help: "Refuse writes that wait longer",
    details:
      "Refused writes get 503. If a single append takes long (slow disks, distant nodes), set this to several times its duration.",
  },
  maxLiveReaders: {
    flag: "max-live-readers",
    group: "Limits",
    kind: kinds.integer(1, 10_000_000),
    fallback: 100_000,
    help: "Most long-poll and SSE readers",
    details:
      "Further ones get 503, and so do those that would need more than half of the memory. A waiting reader needs 68 KiB. A reader of many streams counts once for each of them.",
  },
  ...LIMIT_OPTIONS,
  logLevel: {
    flag: "log-level",
    group: "Logging",
    kind: kinds.choice(["debug", "info", "warn", "error"]),
    fallback: "info",
    help: "Lowest level to log",
  },
  logFormat: {
    flag: "log-format",
    group: "Logging",
    kind: kinds.choice(["text", "json"]),
    fallback: "text",
    help: "text, or json for machines",
  },
  logRequests: {
    flag: "log-requests",
    group: "Logging",
    kind: kinds.onOff,
    fallback: false,
    help: "Log each request, at level info",
  },
  auditLog: {
    flag: "audit-log",
    group: "Logging",
    kind: kinds.path,
    fallback: undefined,
    fallbackText: "none",
    help: "File with all changes that operators make",
    details: "See [observability.md](observability.md#audit-log).",
  },
};

/** Keys of the table, in its order. */
export const OPTION_KEYS: readonly OptionKey[] = Object.keys(OPTIONS) as OptionKey[];

/** Keys of options that `createNode()` doesn't accept. */
export const PROGRAM_OPTIONS: readonly OptionKey[] = [
  "raftClusterConfig",
] satisfies ProgramOption[];

/** A flag of the program that is no option of a node. */
export interface ProgramFlag {
  /** The flag without its dashes. */
  readonly flag: string;
  /** Placeholder for its value, if it has one. */
  readonly placeholder?: string;
  /** What it does, in one line. */
  readonly help: string;
}

/** Flags of the program. For `config`, there is also the variable `URSULA_CONFIG`. */
export const PROGRAM_FLAGS: readonly ProgramFlag[] = [
  { flag: "config", placeholder: "PATH", help: "Read options from this JSON file" },
  { flag: "print-config", help: "Show all values and their sources" },
  { flag: "version", help: "Show the version" },
  { flag: "help", help: "Show this help; also -h" },
];

/** Name of a flag's environment variable. */
export function envName(flag: string): string {
  return "URSULA_" + flag.toUpperCase().replaceAll("-", "_");
}

/** Name of a flag's key in a config file. */
export function fileKey(flag: string): string {
  return flag.replaceAll("-", "_");
}

/** The name of an option in messages: its flag, or its variable if it has no flag. */
export function nameOf(option: Pick<Option<unknown>, "flag" | "secret">): string {
  return option.secret ? envName(option.flag) : `--${option.flag}`;
}

/** The default of an option on a machine. */
export function fallbackOf<K extends OptionKey>(key: K, machine: Machine): OptionValues[K] {
  const { fallback } = OPTIONS[key];
  return typeof fallback === "function" ? fallback(machine) : fallback;
}
