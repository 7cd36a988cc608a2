import type { RaftConfig } from "./config.ts";
import { quorumMs } from "./contact.ts";
import { invariant } from "./invariant.ts";
import { Log } from "./log/log.ts";
import { isVoter } from "./membership.ts";
import type { Message } from "./messages.ts";
import { Outbox } from "./outbox.ts";
import { ReadQueue } from "./read_queue.ts";
import { Tracker } from "./tracker/tracker.ts";
import type {
  HaltReason,
  HardState,
  MemberId,
  Membership,
  Payload,
  SnapshotMark,
} from "./types.ts";

/** Roles of a member (paper §5.1). A pre-candidate asks if it could win (dissertation §9.6). */
export type Role = "follower" | "pre_candidate" | "candidate" | "leader";

/**
 * Longest random part of an election timeout, relative to the fixed part. The paper suggests 1.
 * Less is enough here, because members that start elections at the same time yield by rank, and the
 * group has a new leader sooner.
 */
const ELECTION_SPREAD = 0.6;

/**
 * Upper bound on the disk latency that a candidate assumes for other voters, in election timeouts.
 * Votes that take longer have probably been lost.
 */
const DISKS_PATIENCE = 8;

/** Asks the caller for entries from the journal that a follower needs. */
export interface Fetch {
  /** The follower that needs the entries. */
  readonly to: MemberId;
  /** First index. */
  readonly from: number;
  /** Last index. The caller can return fewer entries, beginning with the first. */
  readonly through: number;
  /** Approximate limit on the total size of the entries. */
  readonly bytesMax: number;
}

/**
 * The state that all parts of the Raft core share, and the transitions between roles. Other folders
 * use {@linkcode Raft}.
 */
export class Core<P extends Payload> {
  readonly config: RaftConfig<P>;
  readonly id: MemberId;
  readonly log: Log<P>;
  readonly outbox: Outbox<P>;
  readonly tracker: Tracker;
  readonly reads: ReadQueue;

  term: number;
  votedFor: MemberId | undefined;
  /**
   * The highest term stored on disk. This member only votes or leads others in a term once
   * that term is stored.
   */
  stableTerm: number;
  /** The vote that was stored with `stableTerm`. */
  stableVote: MemberId | undefined;
  /** When the term or vote last changed. */
  hardStateChangedMs = -Infinity;
  /** When the last change of the term or vote became durable. */
  hardStateStableMs = -Infinity;
  role: Role = "follower";
  leader: MemberId | undefined = undefined;

  /** The current time: the highest `nowMs` that the caller has passed in. */
  nowMs: number;
  /** When this member started. To protect leases, it doesn't vote for an election timeout. */
  readonly startedMs: number;
  /**
   * When this member last heard from a leader, of any term. It doesn't vote within an election
   * timeout after that (paper §6, last paragraph). Leases rely on this, so this time must never go
   * back.
   */
  heardMs: number;
  electionDueMs = 0;
  /** The last time at which this member was a leader in contact with a majority, in any term. */
  ledMs = -Infinity;
  /** Number of election attempts since the last message from a leader. */
  attempts = 0;
  /** When the latest election attempt began. */
  campaignedMs = -Infinity;

  readonly votes = new Map<MemberId, boolean>();

  // The following fields are only used by leaders.
  heartbeatDueMs = 0;
  quorumDueMs = 0;
  /** Whether to send heartbeats with the next `Ready`. */
  heartbeatWanted = false;
  /** Whether there may be appends to send with the next `Ready`. */
  replicationWanted = false;
  /** Whether an entry of this term is committed. */
  committedInTerm = false;
  /** Log index of the last membership change that this leader has acted on after its commit. */
  settledMembershipIndex = -1;
  /** Whether to send the latest entries to removed members once more, and stop tracking them. */
  pruneWanted = false;
  transfer: { readonly to: MemberId; readonly dueMs: number; asked: boolean } | undefined =
    undefined;
  leaseUntilMs = -Infinity;
  /**
   * Whether leases are disabled for the rest of this term. Set once this leader has asked another
   * member to take over (`timeout_now`), because that request could still start an election.
   */
  leaseVoid = false;
  fetches: Fetch[] = [];

  /** Whether this member has room to store new log entries. */
  accepting = true;

  /** Why this member has halted; undefined while it runs. See {@linkcode halt}. */
  halted: HaltReason | undefined = undefined;

  /**
   * Set once this member was removed and may drop its state: the RaftSnapshot position and
   * membership that will replace its log and state. See `removal.ts`.
   */
  leaving: SnapshotMark | undefined = undefined;
  /**
   * Set if another member has reported that this one was removed: the membership without this
   * member, which is newer than the one in this member's log.
   */
  newer: SnapshotMark | undefined = undefined;
  /**
   * The current members, according to the caller. Needed because the members in this log may
   * all have been removed long ago.
   */
  knownMembers: readonly MemberId[] = [];
  /** When this member last asked the others whether it was removed from the group. */
  askedMs = -Infinity;

  /** Extra time to wait for an unresponsive leader or majority; see {@linkcode Raft.setGrace}. */
  graceMs = 0;
  /** Whether this member delays its own elections, so that another member can win first. */
  reluctant = false;
  /**
   * Set when a member with a less complete log has asked for a pre-vote. It can't get this member's
   * vote, so this member should start its own election without delay.
   */
  isNeeded = false;

  constructor(config: RaftConfig<P>) {
    this.config = config;
    this.id = config.id;
    this.log = new Log(config.snapshot, config.entries, config.applied, config.committed);
    this.outbox = new Outbox(this.log);
    this.tracker = new Tracker(config.id, config.inflightEntriesMax, config.inflightBytesMax);
    this.reads = new ReadQueue(Math.floor(config.random() * 2 ** 30) * 2 ** 20);
    this.term = this.stableTerm = config.hardState.term;
    this.votedFor = this.stableVote = config.hardState.votedFor;
    this.nowMs = this.startedMs = this.heardMs = config.nowMs;
    this.resetElectionTimer();
  }

  /** The newest membership in the log. */
  get membership(): Membership {
    return this.log.memberships.latest.value;
  }

  /**
   * The log position at which this member drops its state, or has dropped it, because it was
   * removed from the group. Otherwise undefined.
   */
  get dropped(): SnapshotMark | undefined {
    return this.leaving ?? (this.log.snapshot.dropped ? this.log.snapshot : undefined);
  }

  /**
   * Whether this member may start an election. It must not while a RaftSnapshot is being installed.
   * A removed member may until it knows that the new membership is committed, because the others
   * can need its log for that (dissertation §4.2.2).
   */
  get promotable(): boolean {
    const { log } = this;
    return !log.installing && this.dropped === undefined && this.halted === undefined &&
      log.memberships.since(log.committed).some((membership) => isVoter(membership, this.id));
  }

  /**
   * When the election timer expires. Infinity while a term or vote is being written: each election
   * adds another write, and a slow disk would never catch up.
   */
  get campaignDueMs(): number {
    return this.isHardStateStable ? this.electionDueMs : Infinity;
  }

  /** Sets the current time. Earlier times are ignored. */
  advanceTime(nowMs: number): void {
    if (nowMs > this.nowMs) this.nowMs = nowMs;
  }

  /** Chooses the time of the next election. @param fromMs when the election timeout began */
  resetElectionTimer(fromMs: number = this.nowMs): void {
    const timeout = this.config.electionTimeoutMs;
    this.electionDueMs = fromMs + timeout * (1 + ELECTION_SPREAD * this.config.random());
  }

  /** Schedules another election attempt. The delay doubles with each of the first four attempts. */
  retrySoon(): void {
    const pause = this.config.electionTimeoutMs / 16 * 2 ** Math.min(this.attempts, 4);
    const dueMs = this.nowMs + pause * (1 + this.config.random());
    if (dueMs < this.electionDueMs) this.electionDueMs = dueMs;
  }

  /** Postpones this member's next election briefly, so that another candidate can win. */
  stepAside(): void {
    const dueMs = this.nowMs + this.config.electionTimeoutMs / 8;
    if (dueMs > this.electionDueMs) this.electionDueMs = dueMs;
  }

  /** Changes the term and vote. No message may depend on them until they are durable. */
  setHardState(term: number, votedFor: MemberId | undefined): void {
    if (term === this.term && votedFor === this.votedFor) return;
    invariant(term >= this.term, "terms ascend");
    this.term = term;
    this.votedFor = votedFor;
    this.hardStateChangedMs = this.nowMs;
    this.outbox.saveHardState({ term, votedFor });
  }

  /** Whether the current term and vote are durable. */
  get isHardStateStable(): boolean {
    return this.stableTerm === this.term && this.stableVote === this.votedFor;
  }

  /**
   * Records that a term and vote are durable. Extends the election timeout by the duration of
   * the write, because nothing could be sent meanwhile. A candidate also allows for the voters'
   * disks: it assumes that they are as slow as its own, and that each has to finish another
   * write first.
   */
  hardStateIsStable({ term, votedFor }: HardState): void {
    this.stableTerm = term;
    this.stableVote = votedFor;
    if (!this.isHardStateStable) return;
    this.hardStateStableMs = this.nowMs;
    if (this.leader !== undefined) return;
    const tookMs = this.hardStateStableMs - this.hardStateChangedMs;
    this.electionDueMs += tookMs;
    if (this.role !== "candidate") return;
    this.electionDueMs += 2 * Math.min(tookMs, DISKS_PATIENCE * this.config.electionTimeoutMs);
  }

  #setLeader(leader: MemberId | undefined): void {
    if (this.leader === leader) return;
    this.leader = leader;
    this.reads.refuseForwarded();
  }

  /** Follows `leader` in `term`. `leader` is undefined if it isn't known yet. */
  becomeFollower(term: number, leader: MemberId | undefined): void {
    if (this.role === "leader") {
      this.ledMs = quorumMs(this);
      this.tracker.clear();
      this.reads.refuseAsked();
      this.transfer = undefined;
      this.fetches = [];
      this.heartbeatWanted = this.replicationWanted = this.pruneWanted = false;
    }
    this.role = "follower";
    this.votes.clear();
    this.setHardState(term, term > this.term ? undefined : this.votedFor);
    this.#setLeader(leader);
    this.resetElectionTimer();
  }

  /**
   * Halts this member because the group has lost committed entries, and any reply could help
   * to lose more. The member ignores all further messages, and keeps its log for a recovery.
   */
  halt(reason: HaltReason): void {
    this.becomeFollower(this.term, undefined);
    this.halted = reason;
    this.leaving = undefined;
    this.outbox.retract();
  }

  /** Enters the pre-vote phase. The term stays the same. */
  becomePreCandidate(): void {
    this.role = "pre_candidate";
    this.votes.clear();
    this.#setLeader(undefined);
    this.attempts++;
    this.campaignedMs = this.nowMs;
    this.electionDueMs = Infinity;
    this.retrySoon();
  }

  /** Starts an election in the next term. */
  becomeCandidate(): void {
    this.role = "candidate";
    this.votes.clear();
    this.setHardState(this.term + 1, this.id);
    this.#setLeader(undefined);
    this.resetElectionTimer();
  }

  /** Becomes the leader after winning an election. The caller appends the term's first entry. */
  becomeLeader(): void {
    this.role = "leader";
    this.attempts = 0;
    this.votes.clear();
    this.#setLeader(this.id);
    this.tracker.clear();
    this.tracker.configure(this.membership, this.log.last + 1, this.nowMs);
    this.tracker.self.match = this.log.stable;
    this.tracker.self.full = !this.accepting;
    this.committedInTerm = false;
    this.settledMembershipIndex = -1;
    this.leaseUntilMs = -Infinity;
    this.leaseVoid = false;
    this.heartbeatDueMs = this.nowMs + this.config.heartbeatIntervalMs;
    this.quorumDueMs = this.nowMs + this.config.electionTimeoutMs;
    this.heartbeatWanted = true;
  }

  /** Records a message from the leader of this term, and resets the election timer. */
  heard(leader: MemberId): void {
    invariant(this.role !== "leader", "one leader a term");
    if (this.role !== "follower" || this.leader !== leader) this.becomeFollower(this.term, leader);
    this.heardMs = this.nowMs;
    this.attempts = 0;
    this.isNeeded = false;
    this.resetElectionTimer();
  }

  /** Sends a message with the next `Ready`. */
  send(message: Message<P>): void {
    this.outbox.send(message);
  }
}
