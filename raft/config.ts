import { invariant } from "./invariant.ts";
import type { AppliedMark, Entry, HardState, MemberId, Payload, SnapshotMark } from "./types.ts";

/** Configuration of a member. Times are in milliseconds. Sizes are in bytes, see `entrySize()`. */
export interface RaftConfig<P extends Payload> {
  readonly id: MemberId;
  /** Term and vote recovered from disk. At the first start, the term is 0 and there is no vote. */
  readonly hardState: HardState;
  /**
   * The RaftSnapshot that the state was loaded from. A new group starts with index 0, term 0 and
   * its first membership. A member that joins later starts without voters.
   */
  readonly snapshot: SnapshotMark;
  /**
   * Describes the entries after the RaftSnapshot that were already applied before this start. They
   * are committed and durable.
   */
  readonly applied?: AppliedMark | undefined;
  /** The entries recovered from disk that aren't applied yet, in order, without gaps. */
  readonly entries: readonly Entry<P>[];
  /** The last persisted commit index. Default: the index of `applied`, or else of `snapshot`. */
  readonly committed?: number | undefined;
  /**
   * A follower starts an election if it hears nothing from a leader for 1 to 1.6 times this long
   * (random). A leader steps down if it doesn't hear from a majority for this long.
   */
  readonly electionTimeoutMs: number;
  /** Interval between a leader's heartbeats. Should be much shorter than the election timeout. */
  readonly heartbeatIntervalMs: number;
  /** Margin for clock drift: a read lease ends this long before the shortest election timeout. */
  readonly leaseDriftMs: number;
  /** Maximum number of unacknowledged entries per follower. */
  readonly inflightEntriesMax: number;
  /** Maximum size of unacknowledged entries per follower. The last entry sent may exceed it. */
  readonly inflightBytesMax: number;
  /** Maximum size of the entries in an append. A larger entry is sent alone. */
  readonly messageBytesMax: number;
  /** Maximum number of uncommitted entries. Above it, proposals are refused. */
  readonly uncommittedEntriesMax: number;
  /**
   * Maximum total size of uncommitted entries. A single entry may exceed it if it is the only
   * one.
   */
  readonly uncommittedBytesMax: number;
  /**
   * Maximum size of the entries that the caller has released (allowed to leave memory), but
   * that stay in memory for followers that don't have them yet.
   */
  readonly retainedBytesMax: number;
  /**
   * Bytes of released entries that non-leaders retain in memory, without knowing what other members
   * need. A member that becomes the leader fetches older entries from the journal.
   */
  readonly followingBytesMax: number;
  /**
   * Bytes of entries after a RaftSnapshot that stay in memory until its receiver has caught up. If
   * more arrive meanwhile and there is no journal, the follower needs another RaftSnapshot.
   */
  readonly catchUpBytesMax: number;
  /**
   * Whether a voter has everything that the state at `index` needs in addition to the log. Removed
   * members keep their state until this is true for all voters. Default: always true.
   */
  readonly hasState?: ((voter: MemberId, index: number) => boolean) | undefined;
  /** Lets the caller veto telling a removed member to drop its state. By default, it is allowed. */
  readonly mayDrop?: ((removed: MemberId) => boolean) | undefined;
  /**
   * Returns a number in [0, 1). Used for election timeouts, and for ids that distinguish read
   * requests from those before a restart.
   */
  readonly random: () => number;
  /** Time of the start, on the same clock as for `tick`. */
  readonly nowMs: number;
  /** Whether a leader with a lease serves reads directly, without a heartbeat round. */
  readonly readLease: boolean;
  /**
   * Whether no member of the group ever uses `readLease`. A member then takes part in leadership
   * transfers right after its start. Default: false.
   */
  readonly isLeaseFree?: boolean | undefined;
  /**
   * Whether messages routinely overtake each other. That is always safe, but with this setting it
   * doesn't stall replication or transfers, which take one more round trip. Default: false.
   */
  readonly expectsReordering?: boolean | undefined;
}

/**
 * Checks the values that the algorithm relies on.
 *
 * @throws {Error} that names the wrong value
 */
export function checkConfig<P extends Payload>(config: RaftConfig<P>): void {
  const { electionTimeoutMs, heartbeatIntervalMs, leaseDriftMs, snapshot, entries } = config;
  invariant(heartbeatIntervalMs > 0, "heartbeatIntervalMs is positive");
  invariant(
    electionTimeoutMs > heartbeatIntervalMs,
    "electionTimeoutMs exceeds heartbeatIntervalMs",
  );
  invariant(
    leaseDriftMs >= 0 && leaseDriftMs < electionTimeoutMs,
    "leaseDriftMs lies below electionTimeoutMs",
  );
  invariant(!(config.readLease && config.isLeaseFree), "isLeaseFree excludes readLease");
  invariant(config.inflightEntriesMax > 0, "inflightEntriesMax is positive");
  for (let i = 0; i < entries.length; i++) {
    invariant(
      entries[i]?.index === (config.applied ?? snapshot).index + 1 + i,
      "recovered entries follow the state",
    );
  }
}
