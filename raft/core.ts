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
 * The slowest disk of others that a candidate waits for, in election timeouts. After that, the
 * votes have probably got lost.
 */
const DISKS_PATIENCE = 8;

/** Asks the caller for entries from the journal that a follower needs. */
export interface Fetch {
  /** The follower that needs them. */
  readonly to: MemberId;
  /** First index. */
  readonly from: number;
  /** Last index. The caller can return fewer entries, beginning with the first. */
  readonly through: number;
  /** Approximate limit of their size. */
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
  /** The highest durable term. This member doesn't vote or lead others in a later one. */
  stableTerm: number;
  /** The vote that was stored with `stableTerm`. */
  stableVote: MemberId | undefined;
  /** When term or vote last changed, and when the change was durable. */
  promisedMs = -Infinity;
  keptMs = -Infinity;
  role: Role = "follower";
  leader: MemberId | undefined = undefined;

  /** Latest time that the caller has passed. */
  nowMs: number;
  /** When this member started. It doesn't vote during the first election timeout. */
  readonly startedMs: number;
  /**
   * When this member last heard from a leader, of any term. It doesn't vote within an election
   * timeout after that (paper §6, last paragraph). Leases rely on this, so this time must never go
   * back.
   */
  heardMs: number;
  electionDueMs = 0;
  /** Until when this member led with a majority, in any term. */
  ledMs = -Infinity;
  /** Number of tried elections since the last message from a leader, and when the latest began. */
  attempts = 0;
  campaignedMs = -Infinity;

  readonly votes = new Map<MemberId, boolean>();

  // The following is only used by leaders.
  heartbeatDueMs = 0;
  quorumDueMs = 0;
  /** Whether to send heartbeats with the next `Ready`. */
  heartbeatWanted = false;
  /** Whether there may be appends to send with the next `Ready`. */
  replicationWanted = false;
  /** Whether an entry of this term is committed. */
  committedInTerm = false;
  /** Index of the newest membership whose commit was handled. */
  settledMembershipIndex = -1;
  /** Whether removed members still have to get the latest entries. */
  pruneWanted = false;
  transfer: { readonly to: MemberId; readonly dueMs: number; asked: boolean } | undefined =
    undefined;
  leaseUntilMs = -Infinity;
  /** Whether this term can't have a lease, because a request to take over may still arrive. */
  leaseVoid = false;
  fetches: Fetch[] = [];

  /** Whether this member has room for entries. */
  accepting = true;

  /** Why this member takes part in nothing any more; undefined if it does. See {@linkcode halt}. */
  halted: HaltReason | undefined = undefined;

  /** The mark that will replace log and state, because this member was removed; see `removal.ts`. */
  leaving: SnapshotMark | undefined = undefined;
  /** A newer membership than the log's, without this member. Other members have sent it. */
  newer: SnapshotMark | undefined = undefined;
  /** Current members according to the caller. Those in this member's log may all be removed. */
  knownMembers: readonly MemberId[] = [];
  /** When this member last asked whether it was removed. */
  askedMs = -Infinity;

  /** See {@linkcode Raft.setGrace}. */
  graceMs = 0;
  /** Whether this member leaves elections to others at first. */
  reluctant = false;
  /** Whether another member has tried to become the leader, but its log is behind this one. */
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

  /** Where this member was when it dropped its state, or began to; undefined if it has its state. */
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
   * When to start an election, or to check whether to. Never while a term or vote is being written:
   * each election adds another write, and a slow disk would never catch up.
   */
  get campaignDueMs(): number {
    return this.isPromiseStable ? this.electionDueMs : Infinity;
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

  /** Chooses when to try again after a lost election. The pause doubles up to four times. */
  retrySoon(): void {
    const pause = this.config.electionTimeoutMs / 16 * 2 ** Math.min(this.attempts, 4);
    const dueMs = this.nowMs + pause * (1 + this.config.random());
    if (dueMs < this.electionDueMs) this.electionDueMs = dueMs;
  }

  /** Lets another member try first. */
  stepAside(): void {
    const dueMs = this.nowMs + this.config.electionTimeoutMs / 8;
    if (dueMs > this.electionDueMs) this.electionDueMs = dueMs;
  }

  /** Changes term and vote. Nobody may rely on them before they are durable. */
  setHardState(term: number, votedFor: MemberId | undefined): void {
    if (term === this.term && votedFor === this.votedFor) return;
    invariant(term >= this.term, "terms ascend");
    this.term = term;
    this.votedFor = votedFor;
    this.promisedMs = this.nowMs;
    this.outbox.saveHardState({ term, votedFor });
  }

  /** Whether the current term and vote are durable. */
  get isPromiseStable(): boolean {
    return this.stableTerm === this.term && this.stableVote === this.votedFor;
  }

  /**
   * Notes that a term and vote are durable. The time of the write doesn't count as part of the
   * election timeout, because nothing could be sent meanwhile. A candidate also waits for the disks
   * of others. It assumes that they are as slow as its own, and that each has to finish another
   * write first.
   */
  hardStateIsStable({ term, votedFor }: HardState): void {
    this.stableTerm = term;
    this.stableVote = votedFor;
    if (!this.isPromiseStable) return;
    this.keptMs = this.nowMs;
    if (this.leader !== undefined) return;
    const tookMs = this.keptMs - this.promisedMs;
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
   * Stops this member alone, because the group has lost committed entries. Each answer could help to
   * lose more. It ignores all messages from now on, and keeps its log for a recovery.
   */
  halt(reason: HaltReason): void {
    this.becomeFollower(this.term, undefined);
    this.halted = reason;
    this.leaving = undefined;
    this.outbox.retract();
  }

  /** Starts to ask whether it could win. The term stays the same. */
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

  /** Takes over after a won election. The caller appends the first entry. */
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

  /** Notes a message from the leader of this term. */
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
