import type { Group } from "../group/mod.ts";
import type { CoreTime } from "../io/mod.ts";
import type { Fitness, PeerProblem, PeerReport } from "../peer/mod.ts";
import type { BusyStreamList, Health, LimitName, Transfer } from "../protocol/mod.ts";
import type { HaltReason } from "../raft/mod.ts";
import type { Journal } from "../storage/journal/mod.ts";
import type { GroupSize } from "../stream/mod.ts";
import type { ColdFacts, ColdTrouble } from "./cold/facts.ts";
import type { ColdWork } from "./cold/work.ts";
import type { MemoryFacts } from "./load/state_memory.ts";
import type { Stalled, StalledFollowers } from "./replication/stalled_followers.ts";

/** A learner reports no leader if it hasn't heard from one for this long. */
const LEADER_SILENT_MS_MAX = 3_000;

/** What a leader knows about another member. */
export interface FollowerFacts {
  readonly member: string;
  /** The last index up to which the member's log matches the leader's. */
  readonly match: number;
  /** Time since the leader last heard from the member. */
  readonly silentMs: number;
  /** Set if the member is neither keeping up nor catching up. */
  readonly stalled: Stalled | undefined;
  /**
   * A progress counter: the successful steps of RaftSnapshot transfers to the member. Only set
   * while the member needs a RaftSnapshot.
   */
  readonly snapshotSteps?: number | undefined;
}

/** Status of a group. */
export interface GroupFacts {
  readonly id: number;
  /** Index of the shard that runs the group. */
  readonly shard: number;
  /** Member id of this node's replica. */
  readonly member: string;
  /** Member id of the leader, if this node knows it. */
  readonly leader: string | undefined;
  /** Whether this node's replica leads. */
  readonly leads: boolean;
  readonly voters: readonly string[];
  /** The previous voters, during a joint change. */
  readonly outgoing: readonly string[];
  readonly learners: readonly string[];
  /** The intended numbers of voters and replicas. The leader's value is authoritative. */
  readonly intended: GroupSize;
  /** Leader only: whether the placement table assigns fewer members than intended. */
  readonly isPlanTooSmall?: boolean;
  /** Leader only: members that should be removed, but whose removal is blocked. */
  readonly heldBack: readonly string[];
  /** Leader only: a node that should get a replica, but has too little memory. */
  readonly fullNode?: number | undefined;
  readonly term: number;
  readonly lastIndex: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** Timestamp of the newest entry in the log, in ms since the Unix epoch; 0 without any. */
  readonly newestMs: number;
  /** What a leader knows about the other members; empty on other replicas. */
  readonly followers: readonly FollowerFacts[];
  /** Whether the replica has caught up, has a leader, and would vote. */
  readonly ready: boolean;
  /**
   * Whether the replica has, at some time since its start, applied everything that a leader had
   * committed. If the node has its own objects, the replica must have had all of them, too.
   */
  readonly caughtUp: boolean;
  /** Why the replica has halted; undefined if it is running. */
  readonly halted: HaltReason | undefined;
  /** Objects that the replica refers to, and that this node still has to fetch from others. */
  readonly coldLacking: number;
  /** Whether the replica is a voter. */
  readonly votes: boolean;
  /** Whether this node, as leader, refuses writes because too much data waits for cold storage. */
  readonly coldFull: boolean;
  /** Whether there is room for entries. A follower without room acknowledges none. */
  readonly hasRoom: boolean;
  /** The number of uncommitted entries that this node has proposed as leader. */
  readonly proposals: number;
  readonly proposalBytes: number;
  /** Commands refused because too many were waiting, or no majority had room. */
  readonly overloads: number;
  readonly hotBytes: number;
  /** Bytes of objects that streams refer to. */
  readonly coldBytes: number;
  /** Compressed size of the group's objects in the store. Undefined without cold storage. */
  readonly coldStoredBytes?: number | undefined;
  readonly streams: number;
  /** The number of parked streams, the size of their tables, and any error reading a table. */
  readonly parked?: {
    readonly streams: number;
    readonly bytes: number;
    readonly damage: string | undefined;
  };
  /** Whether all members support a newer command version that an operator has to enable. */
  readonly awaitsUpgrade: boolean;
}

/** A limit and its current use. */
export interface BoundFacts {
  readonly now: number;
  readonly max: number;
  /** Number of requests that the limit has rejected. */
  readonly refused: number;
}

/** Status of a shard's server for clients. */
export interface PlaneFacts {
  readonly liveReaders: BoundFacts;
  /** How many of the rejected live readers lacked memory or file handles. */
  readonly readersRefusedFor?: { readonly memory: number; readonly handles: number };
  /** Bytes of request bodies. */
  readonly bodies: BoundFacts;
  /**
   * How many large bodies were rejected for lack of process memory (`refused`), and how much memory
   * readers use (`readerBytes`).
   */
  readonly room?: {
    readonly refused: number;
    readonly readerBytes: number;
  };
  /** Response statistics. Their layout is private to the HTTP layer. */
  readonly traffic: TrafficFacts;
  /** Server-side errors recently returned to clients, each with its age in seconds. */
  readonly failures?: readonly (readonly [code: string, age: number])[];
  /** Number of requests rejected by each per-caller limit. */
  readonly limited?: Readonly<Record<LimitName, number>>;
  /** Why tokens can't be checked now. */
  readonly keysProblem?: string | undefined;
  /** The cluster's health, as determined by the first shard. */
  readonly health?: Health | undefined;
  /** Errors in changed auth and certificate files. Their previous versions stay in use. */
  readonly fileProblems?: readonly string[];
  /** A sentence for each old copy of data that an operator should remove. */
  readonly oldData?: readonly string[] | undefined;
  /**
   * Maximum time until deleted data is erased, not counting retained backups. Undefined if there is
   * no limit.
   */
  readonly erasedWithinMs?: number | undefined;
  /** Tokens that were used in the last minute, and when. */
  readonly tokensUsed?: readonly (readonly [id: string, wallMs: number])[];
  /** The totals from which the first shard calculates `load`. */
  readonly work?: WorkFacts;
  /** The node's recent load. Only set on the first shard. */
  readonly load?: NodeLoad | undefined;
}

/** What a shard's thread has done since its start. */
export interface WorkFacts {
  /** Index of the shard. */
  readonly shard: number;
  /** Undefined if the system doesn't tell. */
  readonly coreTime: CoreTime | undefined;
  /** How late timers were: a histogram, see `load/durations.ts`. */
  readonly loopDelay: Float64Array;
  /** The applied index of each of its groups. */
  readonly applied: readonly (readonly [group: number, index: number])[];
}

/** How busy a shard was in the last seconds. */
export interface ShardLoad {
  /** Index of the shard. */
  readonly shard: number;
  /** The share of the time in which its thread ran or waited for a core, from 0 to 1. */
  readonly busy: number;
  /** The share of the time in which it waited for a core. */
  readonly waiting: number;
}

/** How busy a node was in the last seconds. */
export interface NodeLoad {
  /** Empty at first, and if the system doesn't tell the CPU time of threads. */
  readonly shards: readonly ShardLoad[];
  /** If the node is near its capacity: why, and what helps. */
  readonly warning: string | undefined;
}

/** A shard's server for clients and operators. */
export interface ShardPlane {
  /** Returns the server's status. */
  readonly facts: () => PlaneFacts;
  /** Returns the busiest streams and callers on this shard; undefined until they are known. */
  readonly busy: (askedMs: number) => BusyStreamList | undefined;
  /** Handles an operator's request that another node forwarded. Only used on the first shard. */
  readonly operate: (request: Uint8Array) => Promise<Uint8Array>;
}

/** Status of the subscriptions in the groups that a shard leads. */
export interface SubscriptionFacts {
  readonly webhooks: DeliveryFacts;
  readonly pullWakes: DeliveryFacts;
  /** Webhooks that aren't sent until an operator allows it. */
  readonly paused: number;
  /** Streams with new events; each counts once for every subscription. */
  readonly streamsPending: number;
  /**
   * Streams with an unprocessed event whose delivery has failed. Only counted for subscriptions
   * with `concurrency`.
   */
  readonly streamsFailing: number;
  /** Age of the oldest new event, in ms; 0 without any. */
  readonly oldestMs: number;
  /** Events that were given up on since startup. */
  readonly givenUp: number;
  /** Messages that were deleted before workers had processed them, since startup. */
  readonly lost: number;
  /** Subscriptions that lost messages in the last hour, as `bucket/id` or `id`. */
  readonly losing: readonly string[];
  /**
   * Notifications ("wakes") sent to workers since startup. `delivered` and `failed` count their
   * outcomes.
   */
  readonly wakes: number;
  readonly delivered: number;
  readonly failed: number;
}

/**
 * Status of restores and copies in the groups that a shard leads: their records, and the copied
 * work that waits for an operator to release it.
 */
export interface CopyFacts {
  readonly heldStreams: number;
  readonly heldSubscriptions: number;
  readonly transfers: readonly Transfer[];
}

/** Status of the scheduled messages in the groups that a shard leads. */
export interface LaterFacts {
  readonly waiting: number;
  /** Waiting messages that are held until an operator releases them. */
  readonly held: number;
  /**
   * A bucket with held messages from a restore or a copy, which can be released for that bucket
   * alone. Undefined if some group holds messages for another reason.
   */
  readonly heldIn?: string | undefined;
  /** How overdue the earliest message that isn't held is, in ms; 0 if none is due. */
  readonly overdueMs: number;
  /** Messages delivered since startup. */
  readonly delivered: number;
}

/** Status of the folds in the groups that a shard leads. */
export interface FoldFacts {
  /** Streams with a fold of their own. */
  readonly streams: number;
  /** Buckets with a fold, counted by the leaders of their home groups. */
  readonly buckets: number;
  /** Streams whose fold has failed. */
  readonly failed: number;
  /** Streams with so many new messages that their fold's state should be stored again. */
  readonly due: number;
  /** Bytes of messages that aren't included in a stored state yet. */
  readonly lagBytes: number;
  /** The longest time that a stream's fold has been behind, in ms; 0 if none is. */
  readonly dueMs: number;
  /** Bytes of states in memory. */
  readonly stateBytes: number;
  /** Messages that folds have processed since startup. */
  readonly messages: number;
  readonly skipped: number;
  readonly stored: number;
}

/** Counts of the subscriptions with one delivery type. */
export interface DeliveryFacts {
  readonly total: number;
  /** Subscriptions whose last delivery failed. */
  readonly failing: number;
}

/** Responses to clients since the start. */
export interface TrafficFacts {
  /** Number of responses of each kind. */
  readonly responses: Float64Array;
  /** Histograms of response times, see `load/durations.ts`. */
  readonly durations: Float64Array;
}

/** What a shard has done for backups since its start. */
export interface BackupFacts {
  /** Bytes of its groups' states that were stored. */
  readonly storedBytes: number;
  /** The cluster-wide backups that this node has made. Only set on the first shard. */
  readonly rounds: BackupRounds | undefined;
}

/** Backups that a node has made for the whole cluster. */
export interface BackupRounds {
  /** Time between backups; 0 if they are only made on demand. */
  readonly intervalMs: number;
  /** How long backups are retained; 0 if only the latest ones are kept. */
  readonly retentionMs?: number;
  /**
   * When the last backup completed, in ms since the Unix epoch. Undefined if there is none, if it
   * is unknown, or if another node makes the backups.
   */
  readonly lastMs: number | undefined;
  /**
   * When the next backup is due, in ms since the Unix epoch. Stays in the past until a backup
   * completes. Undefined if another node makes the backups.
   */
  readonly dueMs: number | undefined;
  /** Why the last backup failed, or why old ones can't be removed. */
  readonly problem?: string | undefined;
  /** Whether this node makes the automatic backups, and the last one failed. */
  readonly isFailing?: boolean;
  readonly completed: number;
  readonly failed: number;
}

/** What a shard knows about itself and its groups. */
export interface ShardOwnFacts {
  /** Index of the shard. */
  readonly id: number;
  /**
   * Number of elections in the shard's groups. Elections that a group had before it moved to this
   * node don't count.
   */
  readonly terms: number;
  /** Bytes of streams in memory. */
  readonly hotBytes: BoundFacts;
  /** Its current limit for those. It can borrow from other owners, so this can differ from `max`. */
  readonly hotBytesLimit: number;
  /** Memory for all other state. */
  readonly memory?: MemoryFacts;
  /** The number of writes in flight, their limit, and how many admission control has rejected. */
  readonly writes: BoundFacts;
  /** How many of the rejected writes found their queue full. The others waited too long. */
  readonly writesRefusedAsFull?: number;
  /**
   * Trimmed bytes in memory for range reads, and range reads that were ended because of the limit.
   */
  readonly kept: BoundFacts;
  /**
   * Free space on the disk. `freeBytes` is undefined if it is unknown, or nothing is stored there.
   */
  readonly disk: {
    readonly freeBytes: number | undefined;
    readonly freeBytesMin: number;
    readonly low: boolean;
    readonly full: boolean;
    /** Whether the data directory has vanished, and isn't back. */
    readonly isGone?: boolean;
    readonly refused: number;
    /** How many of the refusals were for this disk. The others were for the disks of other nodes. */
    readonly refusedAsLow?: number;
  };
  /** Appends to groups that the shard leads; a batch or a JSON array counts once. */
  readonly appends: number;
  /** Bytes of these appends, as stored. */
  readonly appendBytes: number;
  /** Reads, including those of live readers. */
  readonly reads: number;
  /** How late timers were: a histogram, see `load/durations.ts`. */
  readonly loopDelay: Float64Array;
  /** The shortest time between two writes to a journal, in ms; see `lane.ts`. */
  readonly writeGapMs: number;
  /** Whether a write to a journal has recently taken a second; see `load/disk.ts`. */
  readonly diskSlow: boolean;
  /** The flags that say whether and how this node is impaired, combined over all its shards. */
  readonly fitness?: Fitness;
  /** Undefined in memory mode. */
  readonly journal: JournalFacts | undefined;
  /** Undefined if there is no cold storage. */
  readonly cold: ColdFacts | undefined;
  /** Sizes in bytes of the largest buckets in the groups that the shard leads. */
  readonly buckets?: Readonly<Record<string, number>>;
  /** Why the cold store fails now. */
  readonly coldTrouble: ColdTrouble;
  /** All groups of the shard. */
  readonly groups: readonly GroupFacts[];
}

/** Status of a shard and of everything that runs on it. */
export interface ShardFacts extends ShardOwnFacts {
  /**
   * Groups that only other nodes have, and that aren't among the shard's groups here. Undefined if every
   * node should have all groups.
   */
  readonly groupsElsewhere: number | undefined;
  /** For each other shard, by index: how many of this shard's calls it hasn't replied to yet. */
  readonly waitsFor: readonly number[];
  /** Undefined while the shard doesn't serve clients. */
  readonly plane: PlaneFacts | undefined;
  /** Undefined while the shard starts. */
  readonly subscriptions: SubscriptionFacts | undefined;
  /** Undefined while the shard starts. */
  readonly folds?: FoldFacts | undefined;
  /** Undefined while the shard starts. */
  readonly later?: LaterFacts | undefined;
  readonly copies?: CopyFacts | undefined;
  /** Undefined if the node makes no backups. */
  readonly backups: BackupFacts | undefined;
  /** What the shard's connections know about the other nodes. */
  readonly peers: readonly PeerReport[];
  /** Why a connection from an unknown node was refused a moment ago. */
  readonly strangerProblem: PeerProblem | undefined;
  /** Why requests were refused within the last minute. */
  readonly refusedLately: readonly RefusedFor[];
}

/** Why requests can be refused. Most are the names of limits. */
export type RefusedFor =
  | "hot_bytes"
  | "state_bytes"
  | "memory_room"
  | "disk_free_bytes"
  | "own_disk"
  | "writes_in_flight"
  | "write_queue"
  | "body_bytes_in_flight"
  | "live_readers"
  | "reader_memory"
  | "reader_handles"
  | "bootstrap_kept_bytes"
  | "proposals_in_flight"
  | "cold_backlog";

/**
 * Status of a replica.
 *
 * @param shard index of its shard
 * @param nowMs on the monotonic clock
 */
export function factsOf(
  group: Group,
  shard: number,
  cold: ColdWork | undefined,
  stalled: StalledFollowers,
  nowMs: number,
): GroupFacts {
  const status = group.status();
  const { leader, term, lastIndex, commitIndex, appliedIndex, membership } = status;
  const { id, state, leads, hasRoom, overloads } = group;
  // Unlike a voter, a learner never starts an election, so Raft keeps its last leader for ever.
  const isLeaderGone = membership.learners.includes(group.member) &&
    group.silentMs(nowMs) > LEADER_SILENT_MS_MAX;
  const isWhole = cold?.hasCaughtUp(group) ?? true;
  return {
    id,
    shard,
    member: group.member,
    leader: isLeaderGone ? undefined : leader,
    leads,
    voters: membership.voters,
    outgoing: membership.outgoing,
    learners: membership.learners,
    intended: group.guard.intended,
    isPlanTooSmall: group.guard.isPlanTooSmall,
    heldBack: group.guard.blockedRemovals,
    term,
    lastIndex,
    commitIndex,
    appliedIndex,
    newestMs: group.time.newestMs,
    followers: status.others.map(({ id: member, match, silentMs }) => ({
      member,
      match,
      silentMs,
      stalled: stalled.get(id, member),
      snapshotSteps: stalled.snapshotSteps(id, member),
    })),
    ready: group.ready && isWhole,
    caughtUp: group.caughtUp && isWhole,
    halted: group.core.halted,
    coldLacking: cold?.missing(id) ?? 0,
    votes: membership.voters.includes(group.member),
    coldFull: cold?.isFull(group) ?? false,
    hasRoom,
    proposals: leads ? lastIndex - commitIndex : 0,
    proposalBytes: status.uncommittedBytes,
    overloads,
    hotBytes: state.hotBytes,
    coldBytes: state.cold.objects.liveBytes,
    coldStoredBytes: cold?.storedBytes(id),
    streams: state.streamCount,
    parked: {
      streams: state.streams.parked,
      bytes: state.streams.tables.reduce((sum, { fileBytes }) => sum + fileBytes, 0),
      damage: group.damage,
    },
    awaitsUpgrade: group.versions.awaitsOperator(state.commandVersion, membership),
  };
}

/** Status of a shard's journals. */
export interface JournalFacts {
  /** Bytes on disk. */
  readonly diskBytes: number;
  readonly segments: number;
  /** Bytes written since the start. */
  readonly writtenBytes: number;
  /**
   * Bytes of entries that were written again because little else in their segment was still needed.
   */
  readonly copiedBytes: number;
  /** Turns that were written. */
  readonly batches: number;
  readonly fsyncs: number;
  /** How long syncs took: a histogram, see `load/durations.ts`. */
  readonly syncDurations: Float64Array;
}

/** Collects the status of a shard's journals. */
export function journalFactsOf(
  journals: readonly Journal[],
  syncDurations: Float64Array,
): JournalFacts {
  const facts = {
    diskBytes: 0,
    segments: 0,
    writtenBytes: 0,
    copiedBytes: 0,
    batches: 0,
    fsyncs: 0,
    syncDurations,
  };
  for (const journal of journals) {
    const usage = journal.usage();
    facts.diskBytes += usage.diskBytes;
    facts.segments += usage.segments;
    facts.writtenBytes += usage.bytesWritten;
    facts.copiedBytes += usage.bytesCopiedForward;
    facts.batches += usage.batches;
    facts.fsyncs += usage.syncs;
  }
  return facts;
}
