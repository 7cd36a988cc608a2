/**
 * Paths of the admin API, and the undocumented metrics that `ursulactl` and the console read. The
 * documented responses are in `schemas/`.
 *
 * @module
 */

import type { ErrorCode } from "../errors.ts";
import type { Infer } from "../schema.ts";
import type { MemoryMetrics } from "./memory.ts";
import type { GROUP_METRICS, NODE_METRICS } from "./schemas/metrics.ts";

/** All paths of the admin API begin like this. */
export const ADMIN_PREFIX = "/__ursula";

/** Paths of the admin API, with their methods and responses. */
export const ADMIN_PATHS = {
  /** `GET`: `NodeMetrics`. Also available to clients. */
  metrics: `${ADMIN_PREFIX}/metrics`,
  /** `POST`: `RaftSnapshotTaken`. */
  snapshot: (group: number): string => `${ADMIN_PREFIX}/raft/${group}/snapshot`,
  /** `POST`: `LogPurged`. */
  purge: (group: number): string => `${ADMIN_PREFIX}/raft/${group}/purge`,
  /** `POST`: `LeaderTransferred`. */
  transfer: (group: number, node: number): string =>
    `${ADMIN_PREFIX}/raft/${group}/leader/transfer/${node}`,
  /** `POST`: `GroupMembers`. */
  learner: (group: number, node: number): string =>
    `${ADMIN_PREFIX}/raft/${group}/learners/${node}`,
  replace: (group: number, node: number): string => `${ADMIN_PREFIX}/raft/${group}/replace/${node}`,
  /** `POST`: `GroupMembers`. */
  membership: (group: number, voters: readonly number[]): string =>
    `${ADMIN_PREFIX}/raft/${group}/membership?voters=${voters.join(",")}`,
  /** `POST` drains the node, `DELETE` ends this: `Maintenance`. */
  maintenance: `${ADMIN_PREFIX}/leadership-shed/maintenance`,
  /** `POST`: `ColdFlushed`. Pass both names unencoded. */
  flushCold: (bucket: string, stream: string): string =>
    `${ADMIN_PREFIX}/flush-cold/${segment(bucket)}/${segment(stream)}`,
  /** `DELETE`: `LifeForgotten`. */
  life: (id: string): string => `${ADMIN_PREFIX}/cold/lives/${segment(id)}`,
  /** `GET`: `BackupList`. `POST` starts a backup: `Operation`. */
  backups: `${ADMIN_PREFIX}/backups`,
  /** `DELETE`: `BackupDeleted`. */
  backup: (id: string): string => `${ADMIN_PREFIX}/backups/${segment(id)}`,
  /** `POST` checks all bytes of a backup: `Operation`. */
  verifyBackup: (id: string): string => `${ADMIN_PREFIX}/backups/${segment(id)}/verify`,
  /** `POST` begins or renews a hold: `BackupHeld`. `DELETE` ends it. */
  backupHold: (id: string, reader: string): string =>
    `${ADMIN_PREFIX}/backups/${segment(id)}/holds/${segment(reader)}`,
  /** `GET`: `Operation`. */
  operation: (id: string): string => `${ADMIN_PREFIX}/operations/${segment(id)}`,
  /** `GET`: a file in this node's cold store. */
  file: (key: string): string => `${ADMIN_PREFIX}/files/${key}`,
  /** `GET`: up to 1 MiB of such a file, with the size of the file in `Content-Range`. */
  filePart: (key: string, from: number, length: number): string =>
    `${ADMIN_PREFIX}/files/${key}?from=${from}&length=${length}`,
  /** `GET`: `BackupObjects`. The key is that of a group's state in a backup. */
  fileObjects: (key: string): string => `${ADMIN_PREFIX}/files/${key}?objects`,
  /** `POST`: `UpgradeFinished`. */
  upgrade: `${ADMIN_PREFIX}/upgrade`,
  /** `GET`: `SecretCheck`. */
  checkSecret: `${ADMIN_PREFIX}/checks/secret`,
  /** `GET`: `TlsCheck`. */
  checkTls: `${ADMIN_PREFIX}/checks/tls`,
  /** `GET`: `SubscriptionList`. */
  subscriptions: `${ADMIN_PREFIX}/subscriptions`,
  /** `POST`: `WebhooksResumed`. */
  resumeWebhooks: `${ADMIN_PREFIX}/subscriptions/resume`,
  /** `POST`: `EventsRetried`. */
  retryEvents: (bucket: string | null, id: string, from: string, isReplay = false): string =>
    lettersPath("retry", bucket, { id, from, ...(isReplay && { replay: "true" }) }),
  /** `POST`: `EventsRetried`. */
  discardEvent: (bucket: string | null, id: string, from: string, event: string): string =>
    lettersPath("discard", bucket, { id, from, event }),
  /** `GET`: `DeadLetterList`. */
  deadLetters: (bucket: string | null, id: string, from: string): string =>
    lettersPath("failed", bucket, { id, from }),
  /** `POST`: `WebhookKeyRotated`. */
  webhookKey: `${ADMIN_PREFIX}/webhook-key`,
  /** `GET`: `FoldList`. */
  folds: `${ADMIN_PREFIX}/folds`,
  /** `GET`: `NodeList`. */
  nodes: `${ADMIN_PREFIX}/nodes`,
  /** `DELETE`, to move its groups away, and `POST`, to keep it: `PlacementReport`. */
  node: (node: number): string => `${ADMIN_PREFIX}/nodes/${node}`,
  /** `GET`: `PlacementReport`. */
  placement: `${ADMIN_PREFIX}/placement`,
  /** `POST`, to set how many nodes have each group: `PlacementReport`. */
  replicas: (replicas: number): string => `${ADMIN_PREFIX}/placement?replicas=${replicas}`,
  /** `GET`: `Health`. */
  health: `${ADMIN_PREFIX}/health`,
  /** `GET`: `NodeSamples`. */
  samples: `${ADMIN_PREFIX}/samples`,
  /** `GET`: `BusyStreamList`. */
  busyStreams: `${ADMIN_PREFIX}/busy-streams`,
  /** `GET`: `TokenList`. */
  tokens: `${ADMIN_PREFIX}/tokens`,
  /**
   * Asks any node for the response of another one.
   *
   * @param path `/readyz`, or one of the paths above: `metrics`, `samples`, `tokens`, `maintenance`
   * or `transfer()`
   */
  onNode: (node: number, path: string): string =>
    `${ADMIN_PREFIX}/nodes/${node}${
      path === "/readyz" ? "/readiness" : path.slice(ADMIN_PREFIX.length)
    }`,
} as const;

/** @throws {TypeError} for a name that a URL would drop, so that it would lead to another route */
function segment(name: string): string {
  if (name === "." || name === "..") throw new TypeError(`"${name}" can't be a part of a path`);
  return encodeURIComponent(name);
}

/** What the leader of a group knows about another member. */
export interface FollowerMetrics {
  readonly node_id: number;
  /** Index up to which its log matches the leader's. */
  readonly match_index: number;
  /** Id of its store. Older nodes leave it out. */
  readonly store_id?: string;
  /** Time since its last message. */
  readonly silent_ms: number;
  /** Set if it lacks entries and doesn't catch up. Older nodes leave it out. */
  readonly stalled?: StalledMetrics | null;
  /** While it gets a RaftSnapshot: a number that grows with each piece. Older nodes leave it out. */
  readonly snapshot_steps?: number | null;
}

/** A member that runs, but doesn't catch up with its leader. */
export interface StalledMetrics {
  /** Number of entries that it lacks. */
  readonly entries: number;
  /** When it last made progress, in ms since the Unix epoch. */
  readonly since_ms: number;
}

/** A group in the metrics of a node. Releases can add fields. */
export interface GroupMetrics extends Infer<typeof GROUP_METRICS> {
  /** Index of the shard that has it. */
  readonly core_id: number;
  /** Time of the newest log entry, in ms since the Unix epoch. Older nodes leave it out. */
  readonly newest_entry_ms?: number;
  /** By node id: id of the store that the voter had when it joined. */
  readonly voter_stores: Readonly<Record<string, string>>;
  /** The stores of the previous voters, while a change still needs their majority, too. */
  readonly outgoing_voter_stores?: Readonly<Record<string, string>>;
  /** How many voters it should have. Only the leader knows for sure. Older nodes leave it out. */
  readonly intended_voters?: number;
  /** The same for members with all its data, whether they vote or not. */
  readonly intended_copies?: number;
  /** On the leader: set if the cluster plans fewer for it, so that it doesn't get more by itself. */
  readonly plan_too_small?: true;
  /** On the leader: nodes that keep its data although they should go. Older nodes leave it out. */
  readonly held_back?: readonly number[];
  /** Id of this node's store. If it isn't the one in `voter_stores`, the node has lost its data. */
  readonly store_id: string;
  /** Whether this node is a voter. */
  readonly votes: boolean;
  /** Whether it has caught up with a leader since its start. */
  readonly caught_up: boolean;
  /**
   * Set if it takes part in nothing any more, because confirmed data was lost: on other nodes, while
   * this one still has it, or on this node. Older nodes leave it out.
   */
  readonly halted?: "lost_elsewhere" | "lost_here" | null;
  /** Size of its objects in the store, after compression. Older nodes leave it out. */
  readonly cold_stored_bytes?: number;
  /** Objects that it still has to copy to its own store. */
  readonly cold_objects_lacking: number;
  /** Other members. Only the leader reports them. */
  readonly followers?: readonly FollowerMetrics[];
}

/** The settings of a node that change in several rounds of restarts. */
export interface SettingStages {
  /** Which secret it accepts besides its own. `one`: no other. `none`: it has no secret. */
  readonly secret: "none" | "one" | "next" | "previous";
  /** How it uses TLS with other nodes. */
  readonly tls: "off" | "accept" | "prefer" | "require";
  /** `s3://BUCKET/ROOT`, or the name of another backend. */
  readonly cold_storage: string;
}

/** How far the objects have moved to another cold store. */
export interface ColdMoveMetrics {
  /** As `s3://BUCKET/ROOT`. */
  readonly to: string;
  /** Groups of the cluster that may have objects which are not there. */
  readonly groups_left: number;
  /** Nodes that aren't connected, or don't take part yet. Nothing is copied until they do. */
  readonly waits_for: readonly number[];
}

/** Expiry of a certificate, or of the authorities that a node trusts. */
export interface CertificateMetrics {
  readonly expires_at_ms: number;
  /** Whole days; negative after it has expired. */
  readonly days_left: number;
}

/** What keeps two nodes apart that both run. `tls`: only one of them uses it. */
export type LockoutCause = "secret" | "certificate" | "tls" | "version" | "settings";

/**
 * Why a node isn't connected, if its process may well be running. `silent`: nothing comes back from its
 * address. `dns`: its name can't be resolved. `tls_stalls`: its machine accepts connections, but TLS
 * handshakes time out.
 */
export type UnreachableCause = "silent" | "dns" | "tls_stalls";

/** What keeps a node that runs from doing all its jobs; `peer/fitness.ts` describes each. */
export type Impairment =
  | "network"
  | "file_handles"
  | "slow_disk"
  | "damaged_table"
  | "full_disk"
  | "cold_store";

/** The connection from a node to another one. */
export interface PeerMetrics {
  readonly connected: boolean;
  /** The store with which the other node is connected. Older nodes leave it out. */
  readonly store_id?: string | null;
  /** Set if it breaks again and again. */
  readonly unstable?: true;
  /** Set if two processes with different data use the id of the other node. */
  readonly runs_twice?: true;
  /** Why there is none. Continues a sentence that begins with the other node. */
  readonly problem?: string | null;
  /** Set if one of the two refuses the other. Older nodes leave it out. */
  readonly cause?: LockoutCause | null;
  /** Not set if the machine of the other node says that nothing listens. Older nodes leave it out. */
  readonly unreachable?: UnreachableCause;
  /** What the other node says about itself, if it is connected and impaired. */
  readonly impairments?: readonly Impairment[];
}

/** Response of `GET metrics`, as far as clients use it. Releases can add fields. */
export interface NodeMetrics extends Infer<typeof NODE_METRICS> {
  /** Git commit of the program; null if it is unknown. Older nodes leave it out. */
  readonly commit?: string | null;
  /** Version of the protocol between nodes. Left out by older nodes. */
  readonly peer_protocol?: number;
  /** Older nodes leave it out. */
  readonly stages?: SettingStages | null;
  /** Bytes of the largest buckets in the groups that it leads. Older nodes leave it out. */
  readonly buckets?: Readonly<Record<string, number>>;
  /** Null unless it was started with `--cold-move-to`. Older nodes leave it out. */
  readonly cold_move?: ColdMoveMetrics | null;
  /** By purpose. Older nodes leave it out. */
  readonly certificates?: Readonly<Record<string, CertificateMetrics>>;
  /** How far its clock is ahead of the others; null without others. Older nodes leave it out. */
  readonly clock?: { readonly ahead_ms: number } | null;
  /** Whether its disk is almost full, so that it accepts no new data. Older nodes leave it out. */
  readonly disk_low?: boolean;
  /** The worst first. Older nodes leave it out. */
  readonly impairments?: readonly Impairment[];
  /** Null if it keeps its data in memory only. */
  readonly journal?: { readonly bytes: number } | null;
  /** Its shards. */
  readonly cores?: readonly {
    /** Whether writes to the disk have taken more than a second lately. */
    readonly disk_slow?: boolean;
  }[];
  /** Connections to other nodes. */
  readonly peers?: {
    readonly nodes?: Readonly<Record<string, PeerMetrics>>;
  };
  /** Older nodes leave it out. */
  readonly memory?: MemoryMetrics | null;
  /** The groups that the node has. */
  readonly raft_groups: readonly GroupMetrics[];
  /** Groups that only other nodes have; null if each should have all. Older nodes leave it out. */
  readonly groups_elsewhere?: number | null;
  /** False for a reader, and for a node that is being removed. Older nodes leave it out. */
  readonly takes_groups?: boolean;
  /** Of the groups that it leads: subscriptions by type, and streams. Older nodes leave some out. */
  readonly subscriptions?: {
    readonly failing?: Readonly<Record<string, number>>;
    readonly streams_failing?: number;
    readonly losing?: number;
  } | null;
  readonly folds?: { readonly failed: number } | null;
  /** `failing`: this node makes the automatic backups, and the latest one failed. */
  readonly backups?: { readonly failing?: boolean } | null;
  /** By error code: how many seconds ago requests failed with it. Older nodes leave it out. */
  readonly recent_failures?: Readonly<Record<string, readonly number[]>>;
}

/** How long a hold keeps a backup from being deleted, unless it is renewed. */
export const BACKUP_HOLD_MS: number = 10 * 60_000;

function lettersPath(
  action: string,
  bucket: string | null,
  values: Record<string, string>,
): string {
  const query = new URLSearchParams({ ...values, ...(bucket !== null && { bucket }) });
  return `${ADMIN_PREFIX}/subscriptions/${action}?${query}`;
}

/** JSON body of an error. */
export interface AdminError {
  readonly error: {
    readonly code: ErrorCode;
    /** A message for people, in one line. */
    readonly message: string;
    /** For `not_leader`: the leader, if it is known. */
    readonly leader_id?: number | null;
    /** For `not_ready`: why the cluster has not formed, if that is known. Older nodes leave it out. */
    readonly formation?: FormationProblem;
  };
}

/** Why a node still waits for its cluster to form. */
export interface FormationProblem {
  /** For people. Anyone can read it, so it contains no addresses. */
  readonly reason: string;
  /**
   * Set if the node has no data, but could recover from a backup in cold storage: when that was
   * made, as a text for people.
   */
  readonly backup?: string | undefined;
}
