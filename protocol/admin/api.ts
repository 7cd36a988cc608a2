/**
 * Paths and JSON of the admin API. Nodes have their ids, and groups their numbers.
 *
 * @module
 */

import type { Transfer } from "../copy_state.ts";
import type { ErrorCode } from "../errors.ts";
import type { MemoryMetrics } from "./memory.ts";

/** All paths of the admin API begin like this. */
export const ADMIN_PREFIX = "/__ursula";

/** Paths of the admin API, with their methods and responses. */
export const ADMIN_PATHS = {
  /** `GET`: `NodeMetrics`. Also available to clients. */
  metrics: `${ADMIN_PREFIX}/metrics`,
  /** `POST`: {@linkcode RaftSnapshotTaken}. */
  snapshot: (group: number): string => `${ADMIN_PREFIX}/raft/${group}/snapshot`,
  /** `POST`: {@linkcode LogPurged}. */
  purge: (group: number): string => `${ADMIN_PREFIX}/raft/${group}/purge`,
  /** `POST`: {@linkcode LeaderTransferred}. */
  transfer: (group: number, node: number): string =>
    `${ADMIN_PREFIX}/raft/${group}/leader/transfer/${node}`,
  /** `POST`: {@linkcode GroupMembers}. */
  learner: (group: number, node: number): string =>
    `${ADMIN_PREFIX}/raft/${group}/learners/${node}`,
  replace: (group: number, node: number): string => `${ADMIN_PREFIX}/raft/${group}/replace/${node}`,
  /** `POST`: {@linkcode GroupMembers}. */
  membership: (group: number, voters: readonly number[]): string =>
    `${ADMIN_PREFIX}/raft/${group}/membership?voters=${voters.join(",")}`,
  /** `POST` drains the node, `DELETE` ends this: {@linkcode Maintenance}. */
  maintenance: `${ADMIN_PREFIX}/leadership-shed/maintenance`,
  /** `POST`: {@linkcode ColdFlushed}. Pass both names unencoded. */
  flushCold: (bucket: string, stream: string): string =>
    `${ADMIN_PREFIX}/flush-cold/${encodeURIComponent(bucket)}/${encodeURIComponent(stream)}`,
  /** `DELETE`: {@linkcode LifeForgotten}. */
  life: (id: string): string => `${ADMIN_PREFIX}/cold/lives/${encodeURIComponent(id)}`,
  /** `GET`: {@linkcode BackupList}. `POST` starts a backup: {@linkcode Operation}. */
  backups: `${ADMIN_PREFIX}/backups`,
  /** `DELETE`: {@linkcode BackupDeleted}. */
  backup: (id: string): string => `${ADMIN_PREFIX}/backups/${encodeURIComponent(id)}`,
  /** `POST` checks all bytes of a backup: {@linkcode Operation}. */
  verifyBackup: (id: string): string => `${ADMIN_PREFIX}/backups/${encodeURIComponent(id)}/verify`,
  /** `POST` begins or renews a hold: {@linkcode BackupHeld}. `DELETE` ends it. */
  backupHold: (id: string, reader: string): string =>
    `${ADMIN_PREFIX}/backups/${encodeURIComponent(id)}/holds/${reader}`,
  /** `GET`: {@linkcode Operation}. */
  operation: (id: string): string => `${ADMIN_PREFIX}/operations/${encodeURIComponent(id)}`,
  /** `GET`: a file in this node's cold store. */
  file: (key: string): string => `${ADMIN_PREFIX}/files/${key}`,
  /** `GET`: up to 1 MiB of such a file, with the size of the file in `Content-Range`. */
  filePart: (key: string, from: number, length: number): string =>
    `${ADMIN_PREFIX}/files/${key}?from=${from}&length=${length}`,
  /** `GET`: {@linkcode BackupObjects}. The key is that of a group's state in a backup. */
  fileObjects: (key: string): string => `${ADMIN_PREFIX}/files/${key}?objects`,
  /** `POST`: {@linkcode UpgradeFinished}. */
  upgrade: `${ADMIN_PREFIX}/upgrade`,
  /** `GET`: `SecretCheck`. */
  checkSecret: `${ADMIN_PREFIX}/checks/secret`,
  /** `GET`: `TlsCheck`. */
  checkTls: `${ADMIN_PREFIX}/checks/tls`,
  /** `GET`: {@linkcode SubscriptionList}. */
  subscriptions: `${ADMIN_PREFIX}/subscriptions`,
  /** `POST`: {@linkcode WebhooksResumed}. */
  resumeWebhooks: `${ADMIN_PREFIX}/subscriptions/resume`,
  /** `POST`: {@linkcode EventsRetried}. */
  retryEvents: (bucket: string | null, id: string, from: string, isReplay = false): string =>
    lettersPath("retry", bucket, { id, from, ...(isReplay && { replay: "true" }) }),
  /** `POST`: {@linkcode EventsRetried}. */
  discardEvent: (bucket: string | null, id: string, from: string, event: string): string =>
    lettersPath("discard", bucket, { id, from, event }),
  /** `GET`: {@linkcode DeadLetterList}. */
  deadLetters: (bucket: string | null, id: string, from: string): string =>
    lettersPath("failed", bucket, { id, from }),
  /** `POST`: {@linkcode WebhookKeyRotated}. */
  webhookKey: `${ADMIN_PREFIX}/webhook-key`,
  /** `GET`: {@linkcode FoldList}. */
  folds: `${ADMIN_PREFIX}/folds`,
  /** `GET`: {@linkcode NodeList}. */
  nodes: `${ADMIN_PREFIX}/nodes`,
  /** `DELETE`, to move its groups away, and `POST`, to keep it: {@linkcode PlacementReport}. */
  node: (node: number): string => `${ADMIN_PREFIX}/nodes/${node}`,
  /** `GET`: {@linkcode PlacementReport}. */
  placement: `${ADMIN_PREFIX}/placement`,
  /** `POST`, to set how many nodes have each group: {@linkcode PlacementReport}. */
  replicas: (replicas: number): string => `${ADMIN_PREFIX}/placement?replicas=${replicas}`,
  /** `GET`: `Health`. */
  health: `${ADMIN_PREFIX}/health`,
  /** `GET`: {@linkcode NodeSamples}. */
  samples: `${ADMIN_PREFIX}/samples`,
  /** `GET`: `BusyStreamList`. */
  busyStreams: `${ADMIN_PREFIX}/busy-streams`,
  /** `GET`: {@linkcode TokenList}. */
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
export interface GroupMetrics {
  readonly id: number;
  /** Index of the shard that has it. */
  readonly core_id: number;
  /** The leader, if this node knows it. */
  readonly leader_id: number | null;
  /** Whether this node leads it. */
  readonly leads: boolean;
  readonly current_term: number;
  readonly last_log_index: number;
  readonly committed_index: number;
  readonly last_applied_index: number;
  /** Time of the newest log entry, in ms since the Unix epoch. Older nodes leave it out. */
  readonly newest_entry_ms?: number;
  readonly voters: readonly number[];
  readonly learners: readonly number[];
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
  /** Number of missing entries, as far as this node knows. */
  readonly lag: number;
  /** Whether this node is a voter. */
  readonly votes: boolean;
  /** Whether it has caught up with a leader since its start. */
  readonly caught_up: boolean;
  /**
   * Set if it takes part in nothing any more, because confirmed data was lost: on other nodes, while
   * this one still has it, or on this node. Older nodes leave it out.
   */
  readonly halted?: "lost_elsewhere" | "lost_here" | null;
  readonly hot_bytes: number;
  readonly cold_bytes: number;
  /** Size of its objects in the store, after compression. Older nodes leave it out. */
  readonly cold_stored_bytes?: number;
  readonly streams: number;
  /** How many of them are parked on this node. Older nodes leave it out. */
  readonly parked_streams?: number;
  /** Objects that it still has to copy to its own store. */
  readonly cold_objects_lacking: number;
  /** Other members. Only the leader reports them. */
  readonly followers?: readonly FollowerMetrics[];
}

/** Something that an operator should know or repair. */
export interface NodeWarning {
  /** The subject, such as `disk` or `clock`. Several nodes can report the same warning. */
  readonly code: string;
  /** The affected node. It can be another one than the node that reports this. */
  readonly node_id: number;
  /** The problem and what to do, in one line. */
  readonly message: string;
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
}

/** Response of `GET metrics`, as far as clients use it. Releases can add fields. */
export interface NodeMetrics {
  readonly node_id: number;
  readonly cluster_id: string;
  readonly version: string;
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
  readonly uptime_ms: number;
  /** Whether it leads as few groups as possible, see {@linkcode Maintenance}. */
  readonly draining: boolean;
  /** Whether it is shutting down. */
  readonly stopping: boolean;
  /** Older nodes leave it out. */
  readonly warnings?: readonly NodeWarning[];
  /** Restores and copies, if it leads group 0. Older nodes leave it out. */
  readonly transfers?: readonly Transfer[];
  /** How long it keeps deleted data; null without `--erase-interval`. Older nodes leave it out. */
  readonly erased_within_ms?: number | null;
  /** By purpose. Older nodes leave it out. */
  readonly certificates?: Readonly<Record<string, CertificateMetrics>>;
  /** How far its clock is ahead of the others; null without others. Older nodes leave it out. */
  readonly clock?: { readonly ahead_ms: number } | null;
  /** Whether its disk is almost full, so that it accepts no new data. Older nodes leave it out. */
  readonly disk_low?: boolean;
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

/** The nodes of the cluster. */
export interface NodeList {
  /** The node that responds. */
  readonly node_id: number;
  readonly nodes: readonly {
    readonly node_id: number;
    /** Whether the responding node has a connection to it. */
    readonly reachable: boolean;
    /** If there is none: why, if known. Continues a sentence that begins with the node. */
    readonly problem: string | null;
  }[];
}

/** Access tokens in the auth file of a node. */
export interface TokenList {
  readonly tokens: readonly TokenStatus[];
}

/** A token or an issuer of tokens. Days look like `2030-01-31` and are in UTC. */
export interface TokenStatus {
  readonly name: string;
  /** The first digits of the token's hash, or the `iss` of an issuer. */
  readonly id: string;
  readonly type: "token" | "issuer";
  /** Day on which the node first had it in its auth file. */
  readonly since: string;
  /** Day on which a client last used it on this node; null for never. */
  readonly last_used: string | null;
}

/** What a node has done lately. Lost when the node restarts. */
export interface NodeSamples {
  /** Time between two samples. A late one covers more time. */
  readonly every_ms: number;
  /** Samples of the last 15 minutes, oldest first. */
  readonly samples: readonly NodeSample[];
}

/** What a node has done since the last sample. */
export interface NodeSample {
  /** Time of the sample, in ms since the Unix epoch. */
  readonly at_ms: number;
  /** Successful appends. A batch counts once. */
  readonly appends: number;
  /** Appends that failed. Older nodes leave this out and count them in `appends`. */
  readonly append_errors?: number;
  /** Successful reads. */
  readonly reads: number;
  /** Reads that failed. Older nodes leave this out and count them in `reads`. */
  readonly read_errors?: number;
  /** Median duration of appends, including failed ones; null if there were none. */
  readonly append_ms_p50: number | null;
  /** 99th percentile of the durations of appends; null if there were none. */
  readonly append_ms_p99: number | null;
  /** Open long-polls and SSE responses. */
  readonly live_readers: number;
  /** Memory of the process. */
  readonly memory_bytes: number;
  /** CPU cores in use: 1.5 is one and a half. */
  readonly cpu: number;
}

/** A file of a backup. */
export interface BackupFile {
  /** Its key in the store, or its path in a folder. */
  readonly key: string;
  readonly size: number;
  /** As hex. */
  readonly sha256: string;
}

/** The state of one group in a backup. */
export interface BackupGroup {
  readonly group: number;
  /** Time of the state, as an ISO timestamp. The backup doesn't contain later changes. */
  readonly at: string;
  /** Index of the last log entry in the state. */
  readonly index: number;
  /** Timestamp of that entry, in the group's own time. Only in backups with a `retention_ms`. */
  readonly stamp_ms?: number;
  readonly streams: number;
  /** The state, cut into files. */
  readonly files: readonly BackupFile[];
  /** The node whose own store has the files and all objects; missing if all nodes share a store. */
  readonly node_id?: number;
  /** With tables of parked streams: the node whose tables they are. */
  readonly saved_by?: number;
}

/** Describes a backup. This is also the content of its file, `FORMATION/backups/ID.json`. */
export interface BackupManifest {
  readonly format: 1;
  readonly cluster_id: string;
  /** Prefix of the keys of all objects, except for those of `older_formations`. */
  readonly formation: string;
  /** Clusters that this one was recovered from. It may still refer to their objects. */
  readonly older_formations: readonly string[];
  readonly group_count: number;
  /** Version of the node that wrote the backup. */
  readonly version: string;
  readonly began_at: string;
  readonly ended_at: string;
  /** Whether only an operator deletes it. Others are replaced by later ones. */
  readonly kept: boolean;
  /**
   * Set if it was only made to be copied. It is deleted once nobody holds it and it is older than
   * {@linkcode BACKUP_HOLD_MS}. It is also `kept`, so that it replaces no automatic backup.
   */
  readonly temporary?: true;
  /** Of an automatic backup: the `--backup-retention` of its node, if that had one. */
  readonly retention_ms?: number;
  readonly groups: readonly BackupGroup[];
  /** Files of all objects, if the backup is in a folder of its own. */
  readonly objects?: readonly BackupFile[];
}

/** A backup in a list. */
export interface BackupSummary {
  /** Name of its manifest, without `.json`. */
  readonly id: string;
  readonly formation: string;
  /** Time of the oldest state in the backup. */
  readonly at: string;
  readonly kept: boolean;
  readonly streams: number;
  /** Size of the states. Objects don't count, because the cluster and other backups share them. */
  readonly bytes: number;
}

/** Backups of this cluster in its store, newest first. */
export interface BackupList {
  readonly backups: readonly BackupSummary[];
}

/** How long a hold keeps a backup from being deleted, unless it is renewed. */
export const BACKUP_HOLD_MS: number = 10 * 60_000;

/** The backup stays for {@linkcode BACKUP_HOLD_MS}. */
export interface BackupHeld {
  readonly id: string;
  readonly manifest: BackupManifest;
}

/** The backup was deleted. */
export interface BackupDeleted {
  readonly id: string;
}

/** Objects that a group's state refers to. */
export interface BackupObjects {
  readonly objects: readonly { readonly key: string; readonly size: number }[];
}

/** A task that takes longer than a request. The node forgets it an hour after its end. */
export interface Operation {
  readonly id: string;
  readonly state: "running" | "done" | "failed";
  /** Progress, in groups or bytes. */
  readonly done: number;
  readonly total: number;
  /** The reason if it failed, in one line. */
  readonly error?: string;
  readonly backup?: { readonly id: string; readonly manifest: BackupManifest };
  /** Problems of a verified backup. Each line names a file. */
  readonly problems?: readonly string[];
}

/** All groups now use the newest formats. */
export interface UpgradeFinished {
  /** The newest version of log entries. */
  readonly command_version: number;
  /** Number of groups that used an older version before. */
  readonly groups: number;
}

function lettersPath(
  action: string,
  bucket: string | null,
  values: Record<string, string>,
): string {
  const query = new URLSearchParams({ ...values, ...(bucket !== null && { bucket }) });
  return `${ADMIN_PREFIX}/subscriptions/${action}?${query}`;
}

/** What limits and expiries have deleted before the workers of a subscription had processed it. */
export interface LostMessages {
  /** All since its creation. Estimated if they were in objects. */
  readonly messages_lost: number;
  readonly last_lost_at: string | null;
  readonly last_lost_stream: string | null;
}

/** A subscription, and what its workers do. Older releases leave out its losses. */
export interface SubscriptionStatus extends Partial<LostMessages> {
  /** Its bucket; null if it can contain streams of all buckets. */
  readonly bucket: string | null;
  readonly id: string;
  readonly type: "webhook" | "pull-wake";
  /**
   * - `idle`: there is nothing to do
   * - `waking`: the workers were woken
   * - `working`: a worker has it; with `pull-wake`, that is `holder`
   * - `failing`: the last wake failed, and is repeated at `next_attempt_at`; or workers can't process
   *   the next events of `streams_failing`
   * - `paused`: its webhooks wait until an operator allows them
   */
  readonly state: "idle" | "waking" | "working" | "failing" | "paused";
  /** Streams with new events. */
  readonly streams_pending: number;
  /**
   * Messages that workers haven't begun, and those that they have now. Estimated if they were moved to
   * objects. Older releases leave them out.
   */
  readonly messages_waiting?: number | undefined;
  readonly messages_running?: number | undefined;
  /** How long the oldest of them has been waiting. */
  readonly oldest_event_ms: number;
  readonly holder: string | null;
  /** When the worker's lease ends, unless the worker extends it. */
  readonly lease_until: string | null;
  readonly next_attempt_at: string | null;
  /** Why the last wake or event failed, in one line. */
  readonly last_error: string | null;
  /** Since when wakes or events have been failing. Older releases leave it out. */
  readonly failing_since?: string | null;
  /** URL of the webhook; null with `pull-wake`. Older releases leave it out. */
  readonly url?: string | null;
  /** Name of the token that created it, if known. Older releases leave it out. */
  readonly creator?: string | null;
  /** With `concurrency`; `workers` is how many of them have a stream. */
  readonly concurrency?: number;
  readonly workers?: number;
  readonly streams_failing?: number;
  /** Events that are given up now. */
  readonly given_up?: number;
}

/** All subscriptions of the cluster. */
export interface SubscriptionList {
  readonly subscriptions: readonly SubscriptionStatus[];
  /** Messages for later that wait for `resume`, if there are any. */
  readonly held_messages?: number;
  /** Streams with jobs that a restore or a copy has held, if any. */
  readonly held_streams?: number;
}

/** An event that was given up. */
export interface DeadLetter {
  /** The id of the event. */
  readonly id: string;
  readonly status: "open" | "resolved";
  /** Whether a replay would run it now: it exists, and workers aren't getting it anyway. */
  readonly retryable: boolean;
  readonly stream: string;
  readonly incarnation: string;
  readonly offset: string;
  readonly end_offset: string;
  readonly attempts: number;
  readonly error: string;
}

/** The letters of a subscription in one page of its dead-letter stream. */
export interface DeadLetterList extends Pick<EventsRetried, "next_offset" | "more"> {
  readonly letters: readonly DeadLetter[];
}

/** So many `events` are retried or discarded. Those that are `gone` are deleted, or wait already. */
export interface EventsRetried {
  readonly events: number;
  readonly gone: number;
  /** Skipped because they are resolved. Absent if the cluster can't record that yet. */
  readonly resolved?: number;
  /** Where to continue in the stream for failures. */
  readonly next_offset: string;
  /** Whether it has more events. */
  readonly more: boolean;
}

/** Webhooks are being sent again. */
export interface WebhooksResumed {
  /** Number of subscriptions that waited for this. */
  readonly subscriptions: number;
  /** Number of messages for later that did, if there were any. */
  readonly held_messages?: number;
  /** Streams with jobs that a restore or a copy has held, if any. */
  readonly held_streams?: number;
  /** Whether they waited because the cluster was recovered from a backup. */
  readonly recovered: boolean;
  /** If they waited for another cluster with the same data, its id in the store (see `life()`). */
  readonly beside: string | null;
}

/** The node signs webhooks with a new key. */
export interface WebhookKeyRotated {
  /** Id of the new key. */
  readonly kid: string;
}

/** The fold of a stream or bucket, and its progress. */
export interface FoldStatus {
  readonly bucket: string;
  /** Id of the stream; null for the fold of the whole bucket. */
  readonly stream: string | null;
  /** Whether it was set for the stream itself or for its bucket. */
  readonly of: "stream" | "bucket";
  /** Name of a built-in fold; null for a module. */
  readonly builtin: string | null;
  /** Digest of a module; null for a built-in fold. */
  readonly module: string | null;
  readonly snapshot_every: number;
  readonly trim: boolean;
  /** Set if readers from the beginning get the rows. */
  readonly compact?: true;
  /**
   * - `ok`: fewer than `snapshot_every` bytes of messages are missing in the stored state
   * - `behind`: a new state has to be stored
   * - `failed`: a message can't be folded
   *
   * Null for the fold of a bucket.
   */
  readonly state: "ok" | "behind" | "failed" | null;
  /** Bytes of messages after the stored state; null for the fold of a bucket. */
  readonly lag_bytes: number | null;
  readonly error: {
    /** Offset of the message that can't be folded. */
    readonly offset: string;
    readonly reason: string;
    readonly message: string;
  } | null;
}

/** Folds of the cluster. Those that failed or are behind come first. */
export interface FoldList {
  readonly folds: readonly FoldStatus[];
  readonly has_more: boolean;
}

/** The cold store no longer keeps data for another cluster that used it. */
export interface LifeForgotten {
  readonly life: string;
}

/** This node has written a RaftSnapshot of the group. */
export interface RaftSnapshotTaken {
  readonly group: number;
  /** Index of the last log entry in it. */
  readonly index: number;
}

/** This node has removed the log entries that its RaftSnapshot covers. */
export interface LogPurged {
  readonly group: number;
  /** Index of the first remaining entry, or of the next one. */
  readonly first_index: number;
}

/** The requested node leads the group now. */
export interface LeaderTransferred {
  readonly group: number;
  readonly leader_id: number;
}

/** Members of a group after a completed change. */
export interface GroupMembers {
  readonly group: number;
  readonly voters: readonly number[];
  readonly learners: readonly number[];
}

/** Whether this node is being drained, and how far this is. */
export interface Maintenance {
  readonly node_id: number;
  readonly draining: boolean;
  /** Groups that it still leads. */
  readonly leaderships: number;
}

/** Everything of the stream that could be moved to the cold store is there now. */
export interface ColdFlushed {
  readonly group: number;
  readonly flushed_bytes: number;
}

/** Which nodes the cluster has, and which groups they have: `GET /__ursula/placement`. */
export interface PlacementReport {
  /** Voters that each group should have; null if all nodes have all groups. */
  readonly replicas: number | null;
  /** When the groups of a lost node get new replicas, in ms. */
  readonly replace_after_ms: number | null;
  /** Empty if all nodes have all groups. */
  readonly nodes: readonly PlacedNodeReport[];
  /** Groups that don't have the nodes that they should have, and are on their way. */
  readonly moving: number;
  /** What these groups are doing, the most frequent first. Older nodes don't say it. */
  readonly moves?: readonly PlacementMove[];
  /** Groups with fewer voters than `replicas`. */
  readonly groups_short: number;
  /** Groups with several voters in one zone, although there are others. */
  readonly groups_in_one_zone: number;
  /** As many nodes can have replicas: one for each of all groups' replicas. */
  readonly nodes_max: number;
}

/** Groups that are on their way for the same reason. */
export interface PlacementMove {
  /** Such as `copying to node 4, 40 %`, `waiting for node 5` or `no progress for 2 m 0 s, because …`. */
  readonly reason: string;
  readonly groups: number;
}

/** A node of a {@linkcode PlacementReport}. */
export interface PlacedNodeReport {
  readonly node_id: number;
  /** Its address for clients. */
  readonly url: string;
  readonly zone: string;
  readonly role: "full" | "reader";
  /**
   * - `active`: it is in use.
   * - `absent`: no other node reaches it.
   * - `lost`: it was absent for too long, and others have got its groups.
   * - `leaving`: its groups move to other nodes.
   * - `removable`: it has no groups any more, so its machine can go.
   */
  readonly state: "active" | "absent" | "lost" | "leaving" | "removable";
  /** Groups that it has now. */
  readonly groups: number;
  /** Groups that it should have. */
  readonly groups_planned: number;
  /** Groups that it leads. */
  readonly leads: number;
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
