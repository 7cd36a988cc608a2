/**
 * What a node reports about itself and its groups.
 *
 * @module
 */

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
  readonly streams: number;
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
  /** Whether it leads as few groups as possible, see `Maintenance`. */
  readonly draining: boolean;
  /** Whether it is shutting down. */
  readonly stopping: boolean;
  /** Older nodes leave it out. */
  readonly warnings?: readonly NodeWarning[];
  /** By purpose. Older nodes leave it out. */
  readonly certificates?: Readonly<Record<string, CertificateMetrics>>;
  /** How far its clock is ahead of the others; null without others. Older nodes leave it out. */
  readonly clock?: { readonly ahead_ms: number } | null;
  /** Whether its disk is almost full, so that it accepts no new data. Older nodes leave it out. */
  readonly disk_low?: boolean;
  /** Its shards. */
  readonly cores?: readonly {
    /** Whether writes to the disk have taken more than a second lately. */
    readonly disk_slow?: boolean;
  }[];
  /** Connections to other nodes. */
  readonly peers?: {
    readonly nodes?: Readonly<
      Record<string, { readonly connected: boolean; readonly unstable?: true }>
    >;
  };
  /** The groups that the node has. */
  readonly raft_groups: readonly GroupMetrics[];
  /** Groups that only other nodes have; null if each should have all. Older nodes leave it out. */
  readonly groups_elsewhere?: number | null;
  /** Of the groups that it leads: subscriptions by type, and streams. Older nodes leave some out. */
  readonly subscriptions?: {
    readonly failing?: Readonly<Record<string, number>>;
    readonly streams_failing?: number;
  } | null;
  readonly folds?: { readonly failed: number } | null;
}
