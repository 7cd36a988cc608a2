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

/** The prefix of all paths of the admin API. */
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
  /** `POST` drains the node, and `DELETE` undrains it. Both return `Maintenance`. */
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
  /** `POST` protects a backup from deletion for a while: `BackupHeld`. `DELETE` ends that. */
  backupHold: (id: string, reader: string): string =>
    `${ADMIN_PREFIX}/backups/${segment(id)}/holds/${segment(reader)}`,
  /** `GET`: `Operation`. */
  operation: (id: string): string => `${ADMIN_PREFIX}/operations/${segment(id)}`,
  /** `GET`: a file in this node's cold store. */
  file: (key: string): string => `${ADMIN_PREFIX}/files/${key}`,
  /** `GET`: up to 1 MiB of a file in this node's cold store. `Content-Range` has its full size. */
  filePart: (key: string, from: number, length: number): string =>
    `${ADMIN_PREFIX}/files/${key}?from=${from}&length=${length}`,
  /**
   * `GET`: `BackupObjects`, the cold data objects that a group in a backup refers to. `key` names
   * the file with that group's state.
   */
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
  retryEvent: (bucket: string | null, id: string, from: string, event: string): string =>
    lettersPath("retry-one", bucket, { id, from, event }),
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
  /** `DELETE` moves the node's groups away, and `POST` cancels that: `PlacementReport`. */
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
   * Returns the path at which any node forwards a request to `node`.
   *
   * @param path `/readyz`, or one of the paths above: `metrics`, `samples`, `tokens`, `maintenance`
   * or `transfer()`
   */
  onNode: (node: number, path: string): string =>
    `${ADMIN_PREFIX}/nodes/${node}${
      path === "/readyz" ? "/readiness" : path.slice(ADMIN_PREFIX.length)
    }`,
} as const;

/** Encodes a path segment. @throws {TypeError} for `.` and `..`, which would change the route */
function segment(name: string): string {
  if (name === "." || name === "..") throw new TypeError(`"${name}" can't be a part of a path`);
  return encodeURIComponent(name);
}

/** What the leader of a group knows about another member. */
export interface FollowerMetrics {
  readonly node_id: number;
  /** The index up to which the member's log matches the leader's. */
  readonly match_index: number;
  /** The member's store id. */
  readonly store_id: string;
  /** Time since the leader last heard from the member. */
  readonly silent_ms: number;
  /** Set if the member lags and isn't catching up. */
  readonly stalled: StalledMetrics | null;
  /** A counter that grows with each piece of a RaftSnapshot that the leader sends to the member. */
  readonly snapshot_steps: number | null;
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
  /** The index of the shard that runs this replica. */
  readonly core_id: number;
  /** Time of the newest log entry, in ms since the Unix epoch. */
  readonly newest_entry_ms: number;
  /** Maps each voter's node id to the store id that it had when it joined the group. */
  readonly voter_stores: Readonly<Record<string, string>>;
  /**
   * Like `voter_stores`, for the previous voters. Only set during a change of voters, while the
   * group also needs a majority of the previous ones.
   */
  readonly outgoing_voter_stores?: Readonly<Record<string, string>>;
  /** The intended number of voters. Only the leader's value is reliable. */
  readonly intended_voters: number;
  /** The intended number of complete replicas, whether they vote or not. */
  readonly intended_copies: number;
  /**
   * Set if the placement table assigns the group fewer replicas than intended, so that none are
   * added automatically. Only the leader reports this.
   */
  readonly plan_too_small?: true;
  /**
   * The nodes that can't be removed from the group yet, because it would lose a voter or a complete
   * replica. Only the leader's value is reliable.
   */
  readonly held_back: readonly number[];
  /**
   * This node's store id, which identifies its data directory. If `voter_stores` has another id for
   * this node, the node has lost its data.
   */
  readonly store_id: string;
  /** Whether this node is a voter. */
  readonly votes: boolean;
  /** Whether this replica has caught up with a leader since it started. */
  readonly caught_up: boolean;
  /**
   * Set if this replica has halted because acknowledged data was lost: either on other nodes while
   * this one still has it, or on this node.
   */
  readonly halted: "lost_elsewhere" | "lost_here" | null;
  /** The compressed size of the group's objects in the store. */
  readonly cold_stored_bytes: number;
  /** The number of cold data objects that this replica still has to copy to its own cold store. */
  readonly cold_objects_lacking: number;
  /** Other members. Only the leader reports them. */
  readonly followers?: readonly FollowerMetrics[];
}

/** How far a node is with each setting that takes several rounds of restarts to change. */
export interface SettingStages {
  /**
   * Which cluster secret the node accepts besides its own: the `next` or the `previous` one. `one`
   * means that it only accepts its own, and `none` that it has no secret.
   */
  readonly secret: "none" | "one" | "next" | "previous";
  /** How the node uses TLS with its peers. */
  readonly tls: "off" | "accept" | "prefer" | "require";
  /** `s3://BUCKET/ROOT`, or the name of another backend. */
  readonly cold_storage: string;
}

/** How far the objects have moved to another cold store. */
export interface ColdMoveMetrics {
  /** The destination, as `s3://BUCKET/ROOT`. */
  readonly to: string;
  /** The number of groups that may still have objects to move. */
  readonly groups_left: number;
  /**
   * The nodes that aren't connected, or don't take part in the move yet. No objects are copied
   * until this list is empty.
   */
  readonly waits_for: readonly number[];
}

/** When a certificate expires: the node's own, or that of the authorities that it trusts. */
export interface CertificateMetrics {
  readonly expires_at_ms: number;
  /** Whole days; negative after it has expired. */
  readonly days_left: number;
}

/** Why two running nodes reject each other. `tls` means that only one of them uses TLS. */
export type LockoutCause = "secret" | "certificate" | "tls" | "version" | "settings";

/**
 * Why a node isn't connected, if its process may well be running. `silent`: nothing comes back from its
 * address. `dns`: its name can't be resolved. `tls_stalls`: its machine accepts connections, but TLS
 * handshakes time out.
 */
export type UnreachableCause = "silent" | "dns" | "tls_stalls";

/** A fault that keeps a running node from doing some of its work. See `peer/fitness.ts`. */
export type Impairment =
  | "directory_gone"
  | "network"
  | "file_handles"
  | "slow_disk"
  | "damaged_table"
  | "full_disk"
  | "cold_store";

/** The connection from a node to another one. */
export interface PeerMetrics {
  readonly connected: boolean;
  /** The store id with which the peer has connected. */
  readonly store_id: string | null;
  /** Set if the connection keeps dropping. */
  readonly unstable?: true;
  /** Set if two processes with different data use the id of the other node. */
  readonly runs_twice?: true;
  /** Why there is no connection. The text completes a sentence that starts with "node N". */
  readonly problem: string | null;
  /** Set if either node rejects the other. */
  readonly cause: LockoutCause | null;
  /** Why the peer is unreachable. Not set if the peer merely refuses the connection. */
  readonly unreachable?: UnreachableCause;
  /** The faults that the other node reports about itself, if it is connected and has any. */
  readonly impairments?: readonly Impairment[];
}

/** Response of `GET metrics`, as far as clients use it. Releases can add fields. */
export interface NodeMetrics extends Infer<typeof NODE_METRICS> {
  /** Git commit of the program; null if it is unknown. */
  readonly commit: string | null;
  /** Version of the protocol between nodes. */
  readonly peer_protocol: number;
  /** How far the node is with each setting that changes over several restarts. */
  readonly stages: SettingStages | null;
  /** Sizes of the largest buckets in the groups that this node leads. */
  readonly buckets: Readonly<Record<string, number>>;
  /**
   * The progress of a move to another cold store. Null unless the node was started with
   * `--cold-move-to`.
   */
  readonly cold_move: ColdMoveMetrics | null;
  /** The node's certificates, by purpose. */
  readonly certificates: Readonly<Record<string, CertificateMetrics>>;
  /** How far this node's clock is ahead of its peers'; null without peers. */
  readonly clock: { readonly ahead_ms: number } | null;
  /** Whether its disk is almost full, so that it accepts no new data. */
  readonly disk_low: boolean;
  /** The faults that keep the node from doing some of its work, worst first. */
  readonly impairments: readonly Impairment[];
  /** The journal's size; null if the node keeps its data in memory only. */
  readonly journal: { readonly bytes: number } | null;
  /** One entry for each shard. */
  readonly cores: readonly {
    /** Whether writes to the disk have taken more than a second lately. */
    readonly disk_slow: boolean;
    /** How busy the shard was lately, from 0 to 1. Missing or null if that is unknown. */
    readonly load?: { readonly busy: number } | null;
  }[];
  /** Connections to other nodes. */
  readonly peers: {
    readonly nodes: Readonly<Record<string, PeerMetrics>>;
  };
  /** The memory used by the node's replicated state. */
  readonly memory: MemoryMetrics | null;
  /** The groups that the node has. */
  readonly raft_groups: readonly GroupMetrics[];
  /**
   * The number of groups that have no replica on this node. Null if the cluster doesn't use
   * placement, which assigns each group to only some of the nodes.
   */
  readonly groups_elsewhere: number | null;
  /**
   * Whether groups can be assigned to the node. False for a node that only serves readers, or is
   * being removed.
   */
  readonly takes_groups: boolean;
  /** Counts of subscriptions' failures and lost messages, in the groups that this node leads. */
  readonly subscriptions: {
    readonly failing: Readonly<Record<string, number>>;
    readonly streams_failing: number;
    readonly losing: number;
  } | null;
  readonly folds: { readonly failed: number } | null;
  /** `failing` is true if this node makes the automatic backups, and the latest one failed. */
  readonly backups: { readonly failing: boolean } | null;
  /** For each error code, how many seconds ago recent requests failed with it. */
  readonly recent_failures: Readonly<Record<string, readonly number[]>>;
}

/** How long a hold (a reader's claim on a backup) prevents its deletion, unless it is renewed. */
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
    /** A human-readable message, in one line. */
    readonly message: string;
    /** For `not_leader`: the leader, if it is known. */
    readonly leader_id?: number | null;
    /** For `not_ready`: why the cluster has not formed, if that is known. */
    readonly formation?: FormationProblem;
  };
}

/** Why a node still waits for its cluster to form. */
export interface FormationProblem {
  /** A human-readable reason. Anyone can read it, so it contains no addresses. */
  readonly reason: string;
  /**
   * The human-readable time of a backup in cold storage. Set if the node has no data, but could
   * recover from that backup.
   */
  readonly backup?: string | undefined;
}
