import type { Group } from "../group/mod.ts";
import type { WebhookLimits } from "../io/egress/mod.ts";
import type { Clock, Disk, LogLine, Random, Tracer } from "../io/mod.ts";
import type { SharedLimit } from "../io/shared_limit.ts";
import type { PeerAddress, PeerSelf, ShardPlace } from "../peer/mod.ts";
import type { MemberId } from "../raft/mod.ts";
import type { ColdBackend, ColdIo, LivesTiming } from "../storage/cold/mod.ts";
import type { DataDirectory } from "../storage/data_directory.ts";
import type { RecordLog, StoredGroup } from "../storage/types.ts";
import type { Command, GroupState } from "../stream/mod.ts";
import type { HotPoolSetup } from "./load/hot_pool.ts";
import type { MemorySetup } from "./load/state_memory.ts";
import type { ParkingPolicy } from "./parking/parts.ts";

/** What a shard needs to know about the cluster. */
export interface ClusterSetup {
  readonly self: PeerSelf;
  /** Where the nodes listen for each other, including this one. */
  readonly peers: readonly PeerAddress[];
  /** Where this node listens for other nodes; undefined if none can join it now. */
  readonly listen: { readonly hostname: string; readonly port: number } | undefined;
  /** Whether all shards of the node listen on that port. */
  readonly shared: boolean;
  /** The place of this shard among those that listen; undefined unless the port is shared. */
  readonly shard?: ShardPlace | undefined;
  /** The secret with which peers authenticate. If undefined, all peers are trusted. */
  readonly secret: Uint8Array | undefined;
  /** A second accepted secret, for key rotation. */
  readonly otherSecret?: Uint8Array | undefined;
  /** Identifies this process, so that peers can tell it from one with a copy of its data. */
  readonly processId: string;
  /** The reply to a peer that asks how the cluster formed. */
  readonly formationReport: Uint8Array;
  /** Whether reads can rely on the leader's lease. */
  readonly readLease: boolean;
}

/** How often the tasks of the cold tier run. Each has its own default. Tests use shorter times. */
export interface ColdTiming {
  readonly sweepMs?: number;
  readonly listMs?: number;
  readonly mergeMs?: number;
  /** Pause after a merge has written an object, before it writes the next one. */
  readonly mergePauseMs?: number;
  /** Maximum time from allocating a new object's name until a command refers to the object. */
  readonly underWayMs?: number;
}

/** How this process identifies itself to other clusters that use the same shared store. */
export interface OwnPresence {
  /** Id of this process. */
  readonly process: string;
  /** Ids of the lives that the data belonged to before this start, oldest first. */
  readonly past: readonly string[];
  /**
   * Whether this node has ever seen the cluster's marker object in the store. If so, the store must
   * still have that object.
   */
  readonly isMarked: boolean;
  readonly timing?: LivesTiming | undefined;
}

/** What a shard needs to know about the cold tier. */
export interface ColdSetup {
  readonly backend: ColdBackend;
  /** Set while the objects move to another store. Nodes announce `id` in their handshake. */
  readonly move?: { readonly to: ColdBackend; readonly id: string; readonly groupCount: number };
  /** Full id of the formation. Keys begin with it. */
  readonly formation: string;
  /** How often groups are checked. */
  readonly flushIntervalMs: number;
  /**
   * Hot bytes at which a group is flushed. Old data is also flushed, and any data if memory is
   * short.
   */
  readonly flushMinHotBytes: number;
  /** Size of a full object. Only a single message can be larger. */
  readonly flushMaxBytes: number;
  /** Maximum number of concurrent flushes on this shard. */
  readonly flushesMax: number;
  /** The same for all shards together, if their own limits add up to more. */
  readonly flushLimit?: SharedLimit;
  /**
   * Limit for a group's bytes in memory. Above it, commands that add data are refused as
   * `overloaded`.
   */
  readonly hotBytesPerGroupMax: number;
  /** How long an object stays after its last reference is gone (`--bootstrap-max-age`). */
  readonly keepsMs: number;
  /** How often objects with deleted data are rewritten. If undefined, only merges rewrite them. */
  readonly eraseMs?: number;
  /** Size of this shard's cache for readers, in bytes. */
  readonly cacheBytesMax: number;
  /** Identifies this process to other users of a shared store. Undefined for per-node stores. */
  readonly presence?: OwnPresence | undefined;
  readonly timing?: ColdTiming;
  /** Level of zstd. The simulator varies it, so that the copies of an object differ. */
  readonly compressionLevel?: number;
}

/** What a shard needs to know about backups. */
export interface BackupSetup {
  /** Full id of the formation. Keys begin with it. */
  readonly formation: string;
  readonly clusterId: string;
  /** Version of this release. */
  readonly version: string;
  /** Time between backups in a store that all nodes share; 0 if none are made. */
  readonly intervalMs: number;
  /** How long backups are retained; undefined if the operator hasn't configured it. */
  readonly retentionMs?: number | undefined;
}

/** What the shards need to know about where groups should be. */
export interface PlacementSetup {
  /** The configured nodes. */
  readonly nodes: readonly (PeerAddress & { readonly url: string })[];
  readonly zone: string;
  readonly role: "full" | "reader";
  /** Replicas per group; undefined for all nodes. Only used until there is a placement table. */
  readonly replicas: number | undefined;
  readonly replaceAfterMs: number;
  /** The shared settings that a joining node adopts. */
  readonly settings: unknown;
}

/** Options of a shard. They are sent to the worker that runs it. */
export interface ShardSetup {
  /** Index of this shard, from 0. */
  readonly index: number;
  /** Number of shards that own groups. They are the shards with the lowest indexes. */
  readonly ownerCount: number;
  /**
   * How often journals and RaftSnapshots are rewritten, however small they are, so that deleted
   * data doesn't stay on disk.
   */
  readonly eraseMs?: number | undefined;
  readonly groupCount: number;
  /** Journals of the node. Fixed with the data. */
  readonly journalCount: number;
  /** Short id of the formation, which is part of every incarnation. */
  readonly formation: string;
  /** This node as a member of its groups. */
  readonly member: MemberId;
  /** The voters of a new group; empty on a node that joined later. */
  readonly voters: readonly MemberId[];
  /**
   * If set, only these groups are opened, each with the given voters. For simulations of large
   * clusters.
   */
  readonly only?: ReadonlyMap<number, readonly MemberId[]>;
  readonly cluster: ClusterSetup;
  /** Undefined in simulations in which all nodes have all groups. */
  readonly placement?: PlacementSetup | undefined;
  /** Where older data is stored; undefined if all data stays in memory. */
  readonly cold: ColdSetup | undefined;
  /** Undefined if the node makes no backups. */
  readonly backups?: BackupSetup | undefined;
  /** Folder for journals and RaftSnapshots; undefined in memory mode. */
  readonly directory: string | undefined;
  /** Whether writes are synced before they are acknowledged. */
  readonly fsync: boolean;
  /** Limit for bytes of streams in this shard's memory. */
  readonly hotBytesMax: number;
  /** The same for all owners together, if their own limits add up to more; so are those below. */
  readonly hotPool?: HotPoolSetup | undefined;
  /** For backups that stay in memory because the data directory has vanished. */
  readonly rescueLimit?: SharedLimit | undefined;
  /** For trimmed data that range reads keep. */
  readonly keptLimit?: SharedLimit | undefined;
  /** Limits for concurrent webhooks. Undefined in tests. */
  readonly webhookLimits?: WebhookLimits;
  /** Limit for the heap of this shard's thread for folds, in bytes. Undefined in tests. */
  readonly foldBytesMax?: number;
  /** Limits for the whole node's state. Undefined in tests, as are the next two fields. */
  readonly memory?: MemorySetup;
  /** Limit for trimmed data that this shard keeps for range reads, in bytes. */
  readonly keptBytesMax?: number;
  /** Limit for messages and signals that wait for the turns of this shard's readers, in bytes. */
  readonly fanOutBytesMax?: number;
  /** Limit for the entries of all groups that stay in memory for other replicas, in bytes. */
  readonly allRetainedBytesMax?: number;
  /**
   * How far back in its journal a replay keeps flushed data, and entries that it can't apply yet, in
   * bytes. Default: no limit.
   */
  readonly replayBytesMax?: number;
  /** Size of each lane's cache for the tables of parked streams. */
  readonly tableCacheBytes?: number;
  /** How many table files each lane keeps open. By default, each read opens its file. */
  readonly openTablesMax?: number;
  /**
   * Shared memory in which each shard publishes its fitness flags; see `sharedFitness()`. Undefined
   * in tests.
   */
  readonly fitness?: Int32Array;
  /** The table of leaders that the shards share; see `sharedLeaders()`. Undefined in tests. */
  readonly leaders?: Uint32Array;
  /** If even the fastest writes wait longer than this, the shard begins to refuse writes. */
  readonly appendWaitMsMax?: number;
  /**
   * Whether the directory was in use before. If so, journals that don't exist are missing, not new.
   */
  readonly hasStarted: boolean;
  /** Size of a journal's segments. Default: the journal's. */
  readonly segmentBytes?: number;
  /** Size of a log at which a RaftSnapshot is taken. For tests. */
  readonly snapshotLogBytesMin?: number;
  /** Number of entries to replay at which RaftSnapshots are taken. For tests. */
  readonly replayEntriesMax?: number | undefined;
  /** When streams are parked. Tests park them earlier, or never. */
  readonly parking?: Partial<ParkingPolicy> | undefined;
  /** Bytes of a group's entries that stay in memory for other replicas. For tests. */
  readonly retainedBytesMax?: number;
  /** Size of a RaftSnapshot's chunks. For tests. */
  readonly snapshotPieceBytes?: number;
  /** The size from which a command's body is sent ahead of the command. For tests. */
  readonly largeBodyBytes?: number;
  /** Maximum bytes of entries in one message between members of a group. For tests. */
  readonly messageBytesMax?: number;
  /**
   * Whether a leader decodes the commands that it proposed from the log, as followers do, instead
   * of applying the original objects.
   */
  readonly decodeOwn: boolean;
}

/** I/O that a shard needs. */
export interface ShardIo {
  readonly clock: Clock;
  readonly random: Random;
  readonly disk: Disk;
  /** Set if other parts of this thread change the data directory, too. `disk` is then its disk. */
  readonly dataDirectory?: DataDirectory | undefined;
  /** Undefined if there is no tracing. */
  readonly tracer?: Tracer | undefined;
  /** Replaces the real cold store, for the simulator. */
  readonly openCold?: ColdIo["openCold"];
}

/** Proposes a command to a group's leader on any node. Returns false if startup isn't done. */
export type Submit = (group: number, command: Command) => boolean;

/** A task for the thread that opened the data directory. Most tasks have an empty result. */
export type NodeTask =
  /** Make older releases reject the data directory, before a group's data is removed. */
  | { readonly task: "prepare_removal" }
  /** Record that this process has written to the data directory. */
  | { readonly task: "note_write" }
  /** Don't use this data any more, because a replica lacks entries that it had acknowledged. */
  | { readonly task: "give_up_data" }
  /**
   * Check whether another node runs on an outdated copy of its data. `runs` lists the processes
   * that have used that data; see `node/formation/runs.ts`.
   */
  | { readonly task: "compare_runs"; readonly from: MemberId; readonly runs: Uint8Array };

/** Called by a shard. */
export interface ShardHooks {
  /** A write or sync has failed, so the node must exit. */
  readonly onFatal: (reason: Error) => void;
  readonly log: LogLine;
  /**
   * Forwards a `touch` to the leader, because reads on any node extend deadlines. Without this
   * hook, the shard proposes the command itself.
   */
  readonly submitTouch?: Submit;
  /** Runs a node-wide task on the first shard's thread. */
  readonly forNode?: (task: NodeTask) => Promise<Uint8Array>;
  /** Asks a group's leader for its voters; undefined if there is no reply. */
  readonly votersOf?: (group: number) => Promise<readonly MemberId[] | undefined>;
  /** Simulator hook: called with each group before the rest of its log is applied. */
  readonly onGroup?: (group: Group) => void;
  /** Simulator hook: called with each state before a replay applies entries to it. */
  readonly onState?: (state: GroupState) => void;
  /** Simulator hook: called with each log and its content before anything is appended. */
  readonly onLog?: (log: RecordLog, stored: ReadonlyMap<number, StoredGroup> | undefined) => void;
}
