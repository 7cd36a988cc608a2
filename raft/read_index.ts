import type { Core } from "./core.ts";
import { isSoleVoter } from "./membership.ts";
import type { MemberId, Payload } from "./types.ts";

/**
 * Whether the leader can answer reads without asking (dissertation §6.4.1). A majority has answered
 * its heartbeats, and doesn't vote within an election timeout after they were sent.
 */
export function leaseHolds<P extends Payload>(core: Core<P>): boolean {
  const { config, nowMs } = core;
  if (!config.readLease || core.leaseVoid || core.transfer !== undefined) return false;
  if (nowMs >= core.leaseUntilMs) {
    core.leaseUntilMs = core.tracker.ackedSentMs + config.electionTimeoutMs - config.leaseDriftMs;
  }
  return nowMs < core.leaseUntilMs;
}

/** Whether nobody else can be the leader now. */
function leadsForSure<P extends Payload>(core: Core<P>): boolean {
  return isSoleVoter(core.membership, core.id) || leaseHolds(core);
}

function replyToFollower<P extends Payload>(
  core: Core<P>,
  to: MemberId,
  id: number,
  index: number,
): void {
  core.send({ type: "read_index_response", from: core.id, to, term: core.term, id, index });
}

/** Asks the leader for a read index. `from` is undefined if its own caller asks. */
export function askLeader<P extends Payload>(
  core: Core<P>,
  from: MemberId | undefined,
  context: number,
): void {
  // Before the first commit in its term, a leader doesn't know what was committed before it (§6.4).
  if (core.committedInTerm && leadsForSure(core)) {
    if (from === undefined) core.reads.resolve(context, core.log.committed);
    else replyToFollower(core, from, context, core.log.committed);
    return;
  }
  core.reads.ask(from, context);
}

/** Answers reads that need no round, once the first entry of the term is committed. */
export function resolveWithoutRound<P extends Payload>(core: Core<P>): void {
  if (core.reads.asked.length === 0 || !leadsForSure(core)) return;
  core.reads.resolveAsked(
    core.log.committed,
    (to, id, index) => replyToFollower(core, to, id, index),
  );
}

/** Whether reads wait for a round that can start now. */
export function needsRound<P extends Payload>(core: Core<P>): boolean {
  return core.role === "leader" && core.committedInTerm && core.reads.asked.length > 0;
}

/** Answers reads after a follower has answered a heartbeat. */
export function heartbeatsConfirmed<P extends Payload>(core: Core<P>): void {
  core.reads.confirm(
    core.tracker.ackedRound,
    (to, id, index) => replyToFollower(core, to, id, index),
  );
}

/** Sends the questions of a follower's caller to the leader, all as one. */
export function flushForwardedReads<P extends Payload>(core: Core<P>): void {
  if (!core.reads.unsent || core.leader === undefined) return;
  const id = core.reads.sendForwarded(core.nowMs + core.config.heartbeatIntervalMs);
  sendReadIndex(core, core.leader, id);
}

/** Sends a follower's questions again if they have no reply. */
export function resendForwardedReads<P extends Payload>(core: Core<P>): void {
  const id = core.reads.resend(core.nowMs + core.config.heartbeatIntervalMs);
  if (id !== undefined && core.leader !== undefined) sendReadIndex(core, core.leader, id);
}

function sendReadIndex<P extends Payload>(core: Core<P>, to: MemberId, id: number): void {
  core.send({ type: "read_index", from: core.id, to, term: core.term, id });
}
