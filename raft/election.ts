import { appendOwn } from "./commit.ts";
import type { Core } from "./core.ts";
import { everyMember, isSoleVoter, isVoter } from "./membership.ts";
import type { PreVote, PreVoteResponse, TimeoutNow, Vote, VoteResponse } from "./messages.ts";
import { tally } from "./quorum.ts";
import type { MemberId, Payload } from "./types.ts";

/**
 * Whether this member heard from a leader so recently that the leader may still have a lease. A
 * restart counts as contact, because the member may have heard from a leader just before it.
 */
export function heardLately<P extends Payload>(core: Core<P>): boolean {
  return core.role === "leader" || core.nowMs - core.heardMs < core.config.electionTimeoutMs;
}

/** How long a member that prefers not to lead delays its own election, in election timeouts. */
const RELUCTANCE = 4;

/** Whether this member prefers not to lead, and is still waiting for another member to win. */
export function delaysElection<P extends Payload>(core: Core<P>): boolean {
  return core.reluctant && !core.isNeeded &&
    core.nowMs - core.heardMs < RELUCTANCE * core.config.electionTimeoutMs;
}

/** Whether a lease that this member has granted before its start may still be valid. */
function mayOweLease<P extends Payload>(core: Core<P>): boolean {
  return !core.config.isLeaseFree && core.nowMs - core.startedMs < core.config.electionTimeoutMs;
}

/** Sends pre-vote requests (dissertation §9.6). A sole voter starts the election at once. */
export function preCampaign<P extends Payload>(core: Core<P>): void {
  if (isSoleVoter(core.membership, core.id)) {
    campaign(core, false);
    return;
  }
  core.becomePreCandidate();
  core.votes.set(core.id, true);
  const { log } = core;
  for (const id of everyMember(core.membership)) {
    if (id === core.id || !isVoter(core.membership, id)) continue;
    core.send({
      type: "pre_vote",
      from: core.id,
      to: id,
      term: core.term + 1,
      lastIndex: log.last,
      lastTerm: log.lastTerm,
    });
  }
}

/**
 * Starts an election. The requests are sent when this member's vote and log are durable. Otherwise,
 * votes could arrive after a crash and elect a member that has lost the end of its log.
 */
function campaign<P extends Payload>(core: Core<P>, transfer: boolean): void {
  core.becomeCandidate();
  // A sole voter wins at once. It sends nothing to other members until its term is durable, see
  // `Core.stableTerm`.
  if (isSoleVoter(core.membership, core.id)) {
    lead(core);
    return;
  }
  const { log, term, outbox } = core;
  for (const id of everyMember(core.membership)) {
    if (id === core.id || !isVoter(core.membership, id)) continue;
    outbox.sendWhenStable({
      type: "vote",
      from: core.id,
      to: id,
      term,
      lastIndex: log.last,
      lastTerm: log.lastTerm,
      transfer,
    });
  }
  outbox.sendWhenStable({ type: "vote_response", from: core.id, to: core.id, term, granted: true });
}

function lead<P extends Payload>(core: Core<P>): void {
  core.becomeLeader();
  appendOwn(core, { kind: "noop" });
}

/** Whether this member asked for pre-votes so recently that answers may still arrive. */
function campaignsItself<P extends Payload>(core: Core<P>): boolean {
  return core.role === "pre_candidate" &&
    core.nowMs - core.campaignedMs < core.config.electionTimeoutMs / 2;
}

/**
 * Whether this member has voted for another candidate than `member`, and that one may still
 * win.
 */
function awaitsLeader<P extends Payload>(core: Core<P>, member: MemberId): boolean {
  const { votedFor, nowMs } = core;
  if (core.leader !== undefined || votedFor === undefined || votedFor === member) return false;
  if (core.role === "candidate") return nowMs < core.campaignDueMs;
  const isOut = core.isHardStateStable &&
    nowMs - core.hardStateStableMs >= core.config.electionTimeoutMs;
  return core.role === "follower" && !isOut;
}

/**
 * Handles a pre-vote request, without changing the term or vote. If two members ask each other, at
 * most one grants the pre-vote, and then delays its own election. This avoids a split vote.
 */
export function onPreVote<P extends Payload>(core: Core<P>, message: PreVote): void {
  const { log } = core;
  if (message.term > core.term) {
    if (heardLately(core)) return;
    const same = message.lastIndex === log.last && message.lastTerm === log.lastTerm;
    if (same && core.id < message.from && campaignsItself(core)) return;
  }
  const upToDate = log.isUpToDate(message.lastIndex, message.lastTerm);
  const granted = message.term > core.term && upToDate && !awaitsLeader(core, message.from);
  if (granted) core.stepAside();
  // The sender's log is behind this member's, so it can't get this vote. With no leader in
  // contact either, this member starts its own election soon.
  else if (!upToDate && core.role === "follower" && !heardLately(core)) {
    core.isNeeded = true;
    core.retrySoon();
  }
  core.send({
    type: "pre_vote_response",
    from: core.id,
    to: message.from,
    term: granted ? message.term : core.term,
    granted,
  });
}

/** Handles a reply to {@linkcode preCampaign}. */
export function onPreVoteResponse<P extends Payload>(
  core: Core<P>,
  message: PreVoteResponse,
): void {
  if (!message.granted && message.term > core.term) {
    core.becomeFollower(message.term, undefined);
    return;
  }
  if (core.role !== "pre_candidate") return;
  if (message.granted && message.term !== core.term + 1) return;
  core.votes.set(message.from, message.granted);
  const result = tally(core.membership, core.votes);
  if (result === "won") campaign(core, false);
  else if (result === "lost") lose(core);
}

function lose<P extends Payload>(core: Core<P>): void {
  core.becomeFollower(core.term, undefined);
  core.retrySoon();
}

/**
 * Answers a vote request (paper §5.2, §5.4.1). Ignores it while a leader may have a lease, unless
 * the leader itself asked for the election. In a group with leases, always ignores it during the
 * first election timeout after the start.
 */
export function onVote<P extends Payload>(core: Core<P>, message: Vote): void {
  if (message.term >= core.term) {
    if (mayOweLease(core) || (!message.transfer && heardLately(core))) return;
    if (message.term > core.term) core.becomeFollower(message.term, undefined);
  }
  const granted = message.term === core.term &&
    (core.votedFor === message.from ||
      (core.votedFor === undefined && core.leader === undefined)) &&
    core.log.isUpToDate(message.lastIndex, message.lastTerm);
  if (!granted) {
    core.send({
      type: "vote_response",
      from: core.id,
      to: message.from,
      term: core.term,
      granted: false,
    });
    return;
  }
  core.setHardState(core.term, message.from);
  core.resetElectionTimer();
  core.outbox.sendWhenStable({
    type: "vote_response",
    from: core.id,
    to: message.from,
    term: core.term,
    granted: true,
  });
}

/** Handles a reply to {@linkcode campaign}, including this member's own vote. */
export function onVoteResponse<P extends Payload>(core: Core<P>, message: VoteResponse): void {
  if (core.role !== "candidate" || message.term !== core.term) return;
  core.votes.set(message.from, message.granted);
  const result = tally(core.membership, core.votes);
  if (result === "won") lead(core);
  else if (result === "lost") lose(core);
  // A refusal means a split vote, or that this log is behind. Retry early instead of waiting for
  // the remaining voters, which may be down.
  else if (!message.granted) core.retrySoon();
}

/** Starts an election because the leader has asked for it. */
export function onTimeoutNow<P extends Payload>(core: Core<P>, message: TimeoutNow): void {
  if (message.term !== core.term || core.role === "leader") return;
  if (!core.promotable || mayOweLease(core)) return;
  campaign(core, true);
}
