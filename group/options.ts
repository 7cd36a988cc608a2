import type { Clock, Random } from "../io/mod.ts";
import type { AppliedMark, MemberId, Raft, SnapshotMark } from "../raft/mod.ts";
import type { ReadableLog, StoredGroup } from "../storage/types.ts";
import type { GroupState } from "../stream/mod.ts";
import type { RangeReadBounds } from "./range_reads.ts";
import type { VersionOf } from "./command_versions.ts";
import type { Group } from "./group.ts";
import type { CommandPayload } from "./log_entries.ts";
import type { RaftMessage } from "./wire.ts";

/** Whether a voter has all objects that the state at a log index refers to. */
export type HasObjects = (group: Group, voter: MemberId, index: number) => boolean;

/** Describes the entries after the RaftSnapshot that were applied while the journal was read. */
export interface Replayed extends AppliedMark {
  /** Encoded bytes of their commands. */
  readonly bytes: number;
}

/** Options of a {@linkcode Group}. */
export interface GroupOptions {
  readonly id: number;
  readonly member: MemberId;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: ReadableLog;
  readonly state: GroupState;
  readonly snapshot: SnapshotMark;
  readonly stored: StoredGroup | undefined;
  /** How far `state` was replayed beyond the RaftSnapshot, if at all. */
  readonly replayed?: Replayed | undefined;
  /** Called when the group needs a turn. */
  readonly onDirty: (group: Group) => void;
  /** The monotonic clock in ms, read once per turn for the commands of all groups. */
  readonly turnNowMs: () => number;
  /** Sends a message to another replica. Never called if the group has a single voter. */
  readonly send: (group: Group, message: RaftMessage) => void;
  /** Called if the log can't be read. The node must exit then. */
  readonly onFatal: (reason: Error) => void;
  /**
   * Whether the leader decodes the commands that it proposed from the log, as followers do,
   * instead of applying the original objects.
   */
  readonly decodeOwn: boolean;
  /** Returns the newest command version that a member supports. Default: this release's newest. */
  readonly versionOf?: VersionOf | undefined;
  /**
   * Whether a voter has all objects that the state at a log index refers to. Default: always true,
   * because all nodes share a store.
   */
  readonly hasObjects?: HasObjects | undefined;
  /**
   * Whether a member's node now runs with a different store id, so that the member's data is gone.
   * By default, this is never assumed.
   */
  readonly isGone?: ((member: MemberId) => boolean) | undefined;
  /**
   * Returns the newest command version that the group may enable without an operator. By default,
   * this release defines it.
   */
  readonly unaskedVersion?: (() => number) | undefined;
  /** Whether reads can rely on the leader's lease. */
  readonly readLease: boolean;
  /** Limits of range reads. If omitted, the group gets a memory budget of its own. */
  readonly rangeReads?: RangeReadBounds;
  /** Size of a RaftSnapshot's chunks. For tests. */
  readonly snapshotPieceBytes?: number | undefined;
  /** Maximum bytes of entries in one message to another member. For tests. */
  readonly messageBytesMax?: number | undefined;
  /** Bytes of entries that can stay in memory for other replicas. */
  readonly retainedBytesMax: number;
  /** Maximum bytes of entries that stay in memory while this replica is a follower. */
  readonly followingBytesMax: number;
  /**
   * Bytes of entries that can stay in memory for a follower that is being sent a RaftSnapshot, and
   * will need the entries that come after it.
   */
  readonly catchUpBytesMax: number;
}

/** The subset of a group's Raft core that other modules may use. It sends and writes nothing. */
export type GroupCore = Pick<
  Raft<CommandPayload>,
  | "appliedIndex"
  | "snapshotIndex"
  | "unappliedBytes"
  | "coalesced"
  | "commitIndex"
  | "halted"
  | "nextTickMs"
  | "term"
  | "purge"
  | "beReluctant"
  | "setGrace"
  | "caughtUp"
  | "installing"
  | "markAt"
  | "needsSnapshot"
  | "tellMembers"
  | "leaving"
  | "dropped"
  | "leader"
  | "membership"
  | "silentMs"
>;

/**
 * Options of every group's Raft core: times in ms, sizes in bytes.
 *
 * A dead leader is replaced within 1.6 election timeouts and a round of votes. That must take less
 * than 1 s (`docs/consistency.md`, "Failures"). Shorter timeouts would depose leaders that are only
 * busy.
 */
export const RAFT_TIMING = {
  electionTimeoutMs: 500,
  heartbeatIntervalMs: 100,
  leaseDriftMs: 100,
  inflightEntriesMax: 4_096,
  /**
   * Limit for unacknowledged bytes sent to a node. With a higher limit, appends of 2 MB fail on a
   * 20 Mbit/s link.
   */
  inflightBytesMax: 2 * 1024 * 1024,
  messageBytesMax: 512 * 1024,
  uncommittedEntriesMax: 16_384,
  uncommittedBytesMax: 64 * 1024 * 1024,
} as const;

/** A replica that hasn't heard from a leader for this many ms considers itself stale. */
export const SILENT_MS_MAX: number = 2 * RAFT_TIMING.electionTimeoutMs;

/** A learner that lags by fewer entries than this is caught up, and can become a voter. */
export const LEARNER_LAG_ENTRIES_MAX = 256;

/** Entries of one group that can stay in memory for followers that are missing them, in bytes. */
const GROUP_RETAINED_BYTES_MAX = 16 * 1024 * 1024;

/**
 * Bytes of recent entries that a follower retains in memory, in case it becomes the leader. Older
 * entries are in its journal.
 */
export const FOLLOWING_BYTES_MAX = 256 * 1024;

/**
 * Extra bytes of entries that a group without a journal retains for a follower that is receiving a
 * RaftSnapshot. Few followers receive one at the same time.
 */
export const MEMORY_CATCH_UP_BYTES_MAX = 128 * 1024 * 1024;

/**
 * Returns how many bytes of entries each group can keep in memory for lagging followers.
 *
 * @param allBytesMax the limit for all groups together
 */
export function retainedBytesMax(groups: number, allBytesMax = Infinity): number {
  return Math.min(GROUP_RETAINED_BYTES_MAX, Math.floor(allBytesMax / groups));
}
