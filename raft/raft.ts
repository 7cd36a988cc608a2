import { advanceCommit, appendOwn } from "./commit.ts";
import { hasQuorum, lastContactMs } from "./contact.ts";
import { CoalescedHeartbeats } from "./coalesced.ts";
import { checkConfig, type RaftConfig } from "./config.ts";
import { Core, type Fetch, type Role } from "./core.ts";
import { heardLately, preCampaign } from "./election.ts";
import { invariant } from "./invariant.ts";
import { probeNow } from "./leader.ts";
import {
  isJoint,
  isMember,
  isSoleVoter,
  isVoter,
  type MembershipChange,
  nextMembership,
} from "./membership.ts";
import type { Message } from "./messages.ts";
import type { Ready } from "./outbox.ts";
import { drop, needsSnapshot } from "./removal.ts";
import { askLeader, flushForwardedReads, leaseHolds, needsRound } from "./read_index.ts";
import type { ReadIndexResult } from "./read_queue.ts";
import { flushAppends, flushHeartbeats, provideEntries } from "./replication.ts";
import { dropReleased } from "./retention.ts";
import { type MemberStatus, memberStatusOf, type RaftStatus, statusOf } from "./status.ts";
import { step } from "./step.ts";
import { nextDueMs, tick } from "./tick.ts";
import { beginTransfer } from "./transfer.ts";
import type { Entry, HaltReason, MemberId, Membership, Payload, SnapshotMark } from "./types.ts";

/**
 * Why a request was refused:
 *
 * - `not_leader`: ask `leader`, if it is known
 * - `transferring`: another member is about to take over
 * - `overloaded`: there are too many uncommitted entries, or no majority has room for more
 * - `pending`: the last membership change, or the first entry of this term, isn't committed yet
 * - `invalid`: there are no voters, a voter is also a learner, or the target isn't a voter
 * - `unchanged`: the requested membership or leader is already in place
 */
export type RefusalReason =
  | "not_leader"
  | "transferring"
  | "overloaded"
  | "pending"
  | "invalid"
  | "unchanged";

/** The result of a refused request, which has had no effect. */
export interface Refused {
  readonly refused: RefusalReason;
  readonly leader: MemberId | undefined;
}

/** A proposal's log position. The proposal has failed if an entry of another term commits there. */
export interface Proposed {
  readonly index: number;
  readonly term: number;
}

const NOTHING: readonly never[] = [];

/** A member of a Raft group. `mod.ts` explains how to use it. */
export class Raft<P extends Payload> {
  readonly #core: Core<P>;
  /** Lets idle groups combine (coalesce) their heartbeats, instead of each sending its own. */
  readonly coalesced: CoalescedHeartbeats<P>;

  /** @throws {Error} if the configuration is wrong, see {@linkcode checkConfig} */
  constructor(config: RaftConfig<P>) {
    checkConfig(config);
    this.#core = new Core(config);
    this.coalesced = new CoalescedHeartbeats(this.#core);
  }

  /** Advances the clock and runs expired timers. The clock never moves backwards. */
  tick(nowMs: number): void {
    this.#core.advanceTime(nowMs);
    tick(this.#core);
  }

  /** When to call {@linkcode tick} next, in ms; Infinity if there is nothing to wait for. */
  get nextTickMs(): number {
    return nextDueMs(this.#core);
  }

  /** Handles a message to this member. `nowMs` must be read from the clock after it arrived. */
  step(message: Message<P>, nowMs: number): void {
    invariant(message.to === this.#core.id, "a message to somebody else");
    this.#core.advanceTime(nowMs);
    step(this.#core, message);
  }

  #refused(refused: RefusalReason): Refused {
    return { refused, leader: this.#core.leader };
  }

  /** Appends a command to the log. Only leaders can do this. */
  propose(payload: P): Proposed | Refused {
    const core = this.#core;
    if (core.role !== "leader") return this.#refused("not_leader");
    if (core.transfer !== undefined) return this.#refused("transferring");
    // A leader that is being removed takes no proposals: it steps down once its removal commits,
    // and couldn't report their results.
    if (!isVoter(core.membership, core.id)) return this.#refused("transferring");
    const { log, config } = core;
    if (!core.tracker.hasRoom) return this.#refused("overloaded");
    const uncommitted = log.last - log.committed;
    if (
      uncommitted >= config.uncommittedEntriesMax ||
      (uncommitted > 0 && log.bytesBetween(log.committed, log.last) + payload.length >
          config.uncommittedBytesMax)
    ) {
      return this.#refused("overloaded");
    }
    return appendOwn(core, { kind: "command", payload });
  }

  /**
   * Changes the members, in one step or through a joint membership, which ends by itself (paper §6,
   * dissertation §4). The change applies once it is in a log, but is only final when it is
   * committed. New voters should have caught up as learners before.
   */
  proposeMembership(change: MembershipChange): Proposed | Refused {
    const core = this.#core;
    if (core.role !== "leader") return this.#refused("not_leader");
    if (core.transfer !== undefined) return this.#refused("transferring");
    const { memberships: { latest }, committed } = core.log;
    // Allow one change at a time, or changes by two leaders could create disjoint majorities.
    const pending = !core.committedInTerm || latest.index > committed;
    if (pending || isJoint(latest.value)) return this.#refused("pending");
    const next = nextMembership(latest.value, change);
    if (typeof next === "string") return this.#refused(next);
    return appendOwn(core, { kind: "membership", membership: next });
  }

  /**
   * Asks for the index that a linearizable read has to wait for. {@linkcode takeReads} returns the
   * answer: at once if there is a lease or only one voter, otherwise after a round of heartbeats. A
   * follower asks its leader. Read `nowMs` after the request has arrived.
   */
  readIndex(context: number, nowMs: number): Refused | undefined {
    const core = this.#core;
    core.advanceTime(nowMs);
    if (core.role === "leader") askLeader(core, undefined, context);
    else if (core.leader === undefined) return this.#refused("not_leader");
    else core.reads.forward(context);
    return undefined;
  }

  /** Takes the results of {@linkcode readIndex}. */
  takeReads(): readonly ReadIndexResult[] {
    return this.#core.reads.take();
  }

  /** Starts a leadership transfer to a voter. The transfer is aborted after an election timeout. */
  transferLeadership(to: MemberId): Refused | undefined {
    const core = this.#core;
    if (core.role !== "leader") return this.#refused("not_leader");
    if (core.transfer !== undefined) return this.#refused("transferring");
    if (to === core.id) return this.#refused("unchanged");
    if (!core.membership.voters.includes(to)) return this.#refused("invalid");
    beginTransfer(core, to);
    // Proposals have stopped, so no further append would reveal a gap in the target's log.
    if (core.config.expectsReordering) probeNow(core, to);
    return undefined;
  }

  /**
   * Starts an election without waiting for the timeout. A sole voter is the leader when this
   * returns. Any other member starts with a pre-vote, and does nothing if it heard from a leader
   * within the last election timeout. Returns whether an election has started.
   */
  campaign(): boolean {
    const core = this.#core;
    if (core.role === "leader" || !core.promotable) return false;
    if (!isSoleVoter(core.membership, core.id) && heardLately(core)) return false;
    preCampaign(core);
    return true;
  }

  /** Whether {@linkcode ready} has anything to return. */
  get hasReady(): boolean {
    const core = this.#core;
    if (core.outbox.filled) return true;
    if (core.role !== "leader") return core.reads.unsent;
    return core.stableTerm === core.term &&
      (core.replicationWanted || core.pruneWanted || core.heartbeatWanted || needsRound(core));
  }

  /** Returns the work that has accumulated since the last call; undefined if there is none. */
  ready(): Ready<P> | undefined {
    const core = this.#core;
    if (core.role === "leader") {
      if (core.heartbeatWanted || needsRound(core)) flushHeartbeats(core);
      if (core.replicationWanted || core.pruneWanted) flushAppends(core);
    } else {
      flushForwardedReads(core);
    }
    return core.outbox.filled ? core.outbox.take() : undefined;
  }

  /**
   * Call this when everything in `batch` is durable and its RaftSnapshot is installed. Pass readies
   * in order, and pass those that were written together in one call. Returns the messages that were
   * waiting for the write, omitting acknowledgements that a later one supersedes.
   */
  stable(batch: readonly Ready<P>[]): readonly Message<P>[] {
    const core = this.#core;
    const messages: Message<P>[] = [];
    const own: Message<P>[] = [];
    for (const ready of batch) {
      if (!ready.durable) continue;
      for (const message of core.outbox.settle(ready)) {
        if (message.to === core.id) own.push(message);
        else addMessage(messages, message);
      }
      if (ready.hardState !== undefined) core.hardStateIsStable(ready.hardState);
    }
    if (core.role === "leader") {
      core.tracker.self.match = core.log.stable;
      advanceCommit(core);
    }
    for (const message of own) step(core, message);
    return messages;
  }

  /** Takes entries that are committed and durable on this member, in order, at most `limit`. */
  takeCommitted(limit: number = Infinity): readonly Entry<P>[] {
    const { log } = this.#core;
    const to = Math.min(log.committed, log.stable, log.taken + limit);
    if (to <= log.taken) return NOTHING;
    const entries = log.slice(log.taken + 1, to);
    log.taken = to;
    return entries;
  }

  /** Call this when all entries up to `index` are applied. */
  applied(index: number): void {
    const { log } = this.#core;
    // Ignore the call if a newer RaftSnapshot was installed while the entries were being applied.
    if (index <= log.applied) return;
    invariant(index <= log.taken, "only what was taken is applied");
    log.applied = index;
  }

  /** Describes a RaftSnapshot of the state after `index`, which must be applied and in memory. */
  markAt(index: number): SnapshotMark {
    const { log } = this.#core;
    invariant(!log.installing, "no mark while a RaftSnapshot is being installed");
    return log.markAt(index);
  }

  /** Call this when the RaftSnapshot at `mark` is durable. The journal can drop what it covers. */
  compact(mark: SnapshotMark): void {
    this.#core.log.compact(mark);
  }

  /**
   * Allows applied entries up to `index` to be removed from memory. The newest `bytesMax` bytes
   * stay for members that may not have them, for example after a restart. A leader also removes
   * what all members have, and a group with only one member keeps nothing. Removed entries are
   * fetched from the journal if they are needed again.
   */
  release(index: number, bytesMax: number = this.#core.config.retainedBytesMax): void {
    this.#core.log.release(index);
    dropReleased(this.#core, bytesMax);
  }

  /**
   * Removes from memory all released entries that a durable RaftSnapshot covers, even those that a
   * follower still needs.
   */
  purge(): void {
    const { log } = this.#core;
    log.drop(log.snapshot.index, Infinity);
  }

  /** Takes the requests for entries from the journal. Answer each with {@linkcode provide}. */
  takeFetches(): readonly Fetch[] {
    const core = this.#core;
    if (core.fetches.length === 0) return NOTHING;
    const fetches = core.fetches;
    core.fetches = [];
    return fetches;
  }

  /**
   * Answers a request with entries from `fetch.from` on, without gaps. Pass undefined if they no
   * longer exist. The follower then gets the RaftSnapshot.
   */
  provide(fetch: Fetch, entries: readonly Entry<P>[] | undefined): void {
    provideEntries(this.#core, fetch, entries);
  }

  /**
   * Call this when you know which RaftSnapshot you send for a `snapshot` message. Entries after
   * `mark` are kept for that member until it has caught up, up to `catchUpBytesMax`.
   */
  beginSnapshot(to: MemberId, mark: SnapshotMark): void {
    const core = this.#core;
    const progress = core.role === "leader" ? core.tracker.get(to) : undefined;
    if (progress?.state === "snapshot") progress.snapshotBegun(mark.index);
  }

  /** Call this when the RaftSnapshot for a `snapshot` message was sent, or sending it failed. */
  reportSnapshot(to: MemberId, ok: boolean): void {
    const core = this.#core;
    const progress = core.role === "leader" ? core.tracker.get(to) : undefined;
    if (progress?.state === "snapshot") progress.snapshotSent(ok);
  }

  /**
   * Sets whether this member has room for entries. A follower without room refuses them, except
   * for the empty entry of a new leader. A leader refuses proposals if no majority has room, which includes itself.
   */
  acceptEntries(accepting: boolean): void {
    this.#core.accepting = accepting;
    this.#core.tracker.self.full = !accepting;
  }

  /**
   * Sets whether this member should only lead if no other member can. A reluctant member delays
   * its elections, unless the others can't win because their logs are behind. It still votes,
   * and accepts a leadership transfer.
   */
  beReluctant(reluctant: boolean): void {
    this.#core.reluctant = reluctant;
  }

  /**
   * Sets a grace period: a follower waits this much longer for an unresponsive leader before it
   * campaigns, and a leader for a majority before it steps down. Leases and votes keep their
   * timing, so safety doesn't depend on the grace period.
   */
  setGrace(ms: number): void {
    this.#core.graceMs = ms;
  }

  /**
   * The mark of a member that was removed and can drop its state. Make it durable as a RaftSnapshot
   * without a state, and then call {@linkcode drop}. Undefined if there is nothing to drop.
   */
  get leaving(): SnapshotMark | undefined {
    const mark = this.#core.leaving;
    return mark && { ...mark, dropped: true };
  }

  /**
   * Drops log and state of a member that is {@linkcode leaving}. The next ready asks to install the
   * mark. Returns false if the member was added again in the meantime.
   */
  drop(): boolean {
    return drop(this.#core);
  }

  /**
   * Sets the group's current members. After a long time without a leader, this member asks
   * them, and the members in its log, whether it was removed.
   */
  tellMembers(members: readonly MemberId[]): void {
    this.#core.knownMembers = members;
  }

  /** Whether this member would install a RaftSnapshot. */
  needsSnapshot(mark: SnapshotMark): boolean {
    return needsSnapshot(this.#core, mark);
  }

  /** Whether this member has no state of the group: it was removed, or has never been a member. */
  get isAbsent(): boolean {
    return this.dropped || (this.lastIndex === 0 && this.membership.voters.length === 0);
  }

  /** Whether the newest membership in the log has this member, as a voter or learner. */
  get isMember(): boolean {
    return isMember(this.#core.membership, this.#core.id);
  }

  /** Whether this member was removed and has dropped its state. */
  get dropped(): boolean {
    return this.#core.log.snapshot.dropped === true;
  }

  /** Why this member has halted; undefined while it runs. */
  get halted(): HaltReason | undefined {
    return this.#core.halted;
  }

  get id(): MemberId {
    return this.#core.id;
  }

  /** The leader, if this member knows it. */
  get leader(): MemberId | undefined {
    return this.#core.leader;
  }

  /** The latest term that this member knows of. */
  get term(): number {
    return this.#core.term;
  }

  get role(): Role {
    return this.#core.role;
  }

  /** The highest index that this member knows to be committed. The leader's may be higher. */
  get commitIndex(): number {
    return this.#core.log.committed;
  }

  /** Size of the entries that aren't applied yet. */
  get unappliedBytes(): number {
    const { log } = this.#core;
    return log.bytesBetween(log.applied, log.last);
  }

  /** Index of the last entry. */
  get lastIndex(): number {
    return this.#core.log.last;
  }

  /** Everything up to here is durable on this member. */
  get stableIndex(): number {
    return this.#core.log.stable;
  }

  /**
   * Whether a RaftSnapshot is being installed. Meanwhile, `appliedIndex` already includes it,
   * but the caller's state doesn't yet.
   */
  get installing(): boolean {
    return this.#core.log.installing;
  }

  /** Everything up to here is in a RaftSnapshot. */
  get snapshotIndex(): number {
    return this.#core.log.snapshot.index;
  }

  /** Everything up to here is applied or in a RaftSnapshot. */
  get appliedIndex(): number {
    return this.#core.log.applied;
  }

  /**
   * Whether an entry of the current term is applied. If so, all entries of earlier terms are,
   * too.
   */
  get hasAppliedInTerm(): boolean {
    const { log, term } = this.#core;
    return log.term(log.applied) === term;
  }

  /** The newest membership in the log, committed or not. */
  get membership(): Membership {
    return this.#core.membership;
  }

  /** Whether reads could be answered at `nowMs` without asking other members. */
  hasLease(nowMs: number): boolean {
    const core = this.#core;
    core.advanceTime(nowMs);
    return core.role === "leader" && core.committedInTerm &&
      (isSoleVoter(core.membership, core.id) || leaseHolds(core));
  }

  /** Whether this member leads, and heard from a majority within an election timeout. */
  hasQuorum(nowMs: number): boolean {
    this.#core.advanceTime(nowMs);
    return hasQuorum(this.#core);
  }

  /**
   * Milliseconds since the group last had a leader, as far as this member knows. 0 if it leads
   * itself with a majority. If this gets long, clients with live reads should use another node.
   */
  silentMs(nowMs: number): number {
    const core = this.#core;
    core.advanceTime(nowMs);
    return hasQuorum(core) ? 0 : core.nowMs - lastContactMs(core);
  }

  /** The target of the leadership transfer in progress, if any. */
  get transferringTo(): MemberId | undefined {
    return this.#core.transfer?.to;
  }

  /** Whether there are entries for {@linkcode takeCommitted}. */
  get hasCommitted(): boolean {
    const { log } = this.#core;
    return Math.min(log.committed, log.stable) > log.taken;
  }

  /** Whether there are results for {@linkcode takeReads}. */
  get hasReads(): boolean {
    return this.#core.reads.results.length > 0;
  }

  /** Returns the leader's view of another member; undefined if this member doesn't lead. */
  progress(id: MemberId): MemberStatus | undefined {
    const core = this.#core;
    const progress = core.role === "leader" ? core.tracker.get(id) : undefined;
    return progress === undefined || id === core.id ? undefined : memberStatusOf(core, progress);
  }

  /**
   * Whether the leader knows that `id` is up to date: it gets entries from the log, and has all but
   * the last `entriesMax`. A learner can then become a voter.
   */
  caughtUp(id: MemberId, entriesMax: number): boolean {
    const core = this.#core;
    const progress = core.role === "leader" ? core.tracker.get(id) : undefined;
    return progress !== undefined && progress.state === "replicate" && !progress.full &&
      core.log.last - progress.match <= entriesMax;
  }

  status(): RaftStatus {
    return statusOf(this.#core);
  }
}

/** Adds a message to the list. Merges consecutive acknowledgements, keeping the highest. */
function addMessage<P extends Payload>(messages: Message<P>[], message: Message<P>): void {
  const last = messages.at(-1);
  if (
    last?.type !== "append_ack" || message.type !== "append_ack" || last.to !== message.to ||
    last.term !== message.term
  ) {
    messages.push(message);
  } else if (message.match > last.match) {
    messages[messages.length - 1] = message;
  }
}
