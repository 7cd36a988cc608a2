import type { Core } from "./core.ts";
import type { Append, Commit, Heartbeat, InstallSnapshot } from "./messages.ts";
import { invariant } from "./invariant.ts";
import { needsSnapshot, requestSnapshot } from "./removal.ts";
import type { MemberId, Payload } from "./types.ts";

/** Acknowledges the log up to `match` once it is durable. */
function acknowledge<P extends Payload>(core: Core<P>, to: MemberId, match: number): void {
  const ack = { type: "append_ack", from: core.id, to, term: core.term, match } as const;
  if (match <= core.log.stable && core.stableTerm === core.term) core.send(ack);
  else core.outbox.sendWhenStable(ack);
}

/** Handles an append from the leader (paper §5.3). */
export function onAppend<P extends Payload>(core: Core<P>, message: Append<P>): void {
  core.heard(message.from);
  if (core.dropped !== undefined) return requestSnapshot(core, message.from);
  const { log } = core;
  const { entries } = message;
  const lastNew = message.prevIndex + entries.length;
  const isOld = message.prevIndex < log.committed;
  if (
    log.contradicts(message.prevIndex, message.prevTerm) ||
    (isOld && entries.some(({ index, term }) => log.contradicts(index, term)))
  ) {
    // mark: a follower halts because its leader lacks a committed entry
    return core.halt("lost_elsewhere");
  }
  if (lastNew <= log.committed) {
    acknowledge(core, message.from, lastNew);
    return;
  }
  const known = Math.max(message.prevIndex, log.committed);
  if (known === message.prevIndex && log.term(known) !== message.prevTerm) {
    reject(core, message);
    return;
  }
  // A new leader's empty entry needs no room, and the leader serves no reads before it is committed.
  if (!core.accepting && lastNew > log.last && entries.some(({ kind }) => kind !== "noop")) {
    replyToHeartbeat(core, message.from, 0, 0);
    return;
  }
  acceptEntries(core, message, known - message.prevIndex);
  log.commit(Math.min(message.commit, lastNew));
  acknowledge(core, message.from, lastNew);
}

function acceptEntries<P extends Payload>(core: Core<P>, message: Append<P>, skip: number): void {
  const { log } = core;
  for (let i = skip; i < message.entries.length; i++) {
    const entry = message.entries[i];
    invariant(entry !== undefined, "entries without holes");
    if (entry.index <= log.last) {
      if (log.term(entry.index) === entry.term) continue;
      log.truncate(entry.index);
      core.outbox.truncated(entry.index);
    }
    log.append(entry);
  }
}

/**
 * Rejects an append, with a hint at the last index where the two logs may match. The hint lets the
 * leader go back by whole terms instead of single entries (paper §5.3, end).
 */
function reject<P extends Payload>(core: Core<P>, message: Append<P>): void {
  const { log } = core;
  const hintIndex = Math.max(
    log.lastAtOrBelowTerm(message.prevIndex, message.prevTerm),
    log.committed,
  );
  core.send({
    type: "append_reject",
    from: core.id,
    to: message.from,
    term: core.term,
    rejected: message.prevIndex,
    hintIndex,
    hintTerm: log.term(hintIndex) ?? 0,
  });
}

/** Advances the commit index to the one that the leader sent. */
export function onCommit<P extends Payload>(core: Core<P>, message: Commit | Heartbeat): void {
  core.heard(message.from);
  // The leader never sends a commit index beyond what this member acknowledged in this term. So if
  // the index is past the end of the log, this member has lost entries.
  if (message.commit > core.log.last) {
    // mark: a follower halts because it has lost entries that it acknowledged
    return core.halt("lost_here");
  }
  core.log.commit(message.commit);
}

/** Answers a heartbeat of the leader. */
export function onHeartbeat<P extends Payload>(core: Core<P>, message: Heartbeat): void {
  onCommit(core, message);
  if (core.halted === undefined) {
    replyToHeartbeat(core, message.from, message.round, message.sentMs);
  }
}

/**
 * Sends a heartbeat response. Pass round 0 if there was no heartbeat, to just tell the leader this
 * member's term and whether it has room for entries.
 */
export function replyToHeartbeat<P extends Payload>(
  core: Core<P>,
  to: MemberId,
  round: number,
  sentMs: number,
): void {
  core.send({
    type: "heartbeat_response",
    from: core.id,
    to,
    term: core.term,
    round,
    sentMs,
    full: !core.accepting,
  });
}

/** Handles a RaftSnapshot that has arrived completely (paper §7). */
export function onSnapshot<P extends Payload>(core: Core<P>, message: InstallSnapshot): void {
  core.heard(message.from);
  const { log, outbox, dropped } = core;
  const { mark } = message;
  if (dropped === undefined && log.isLostIn(mark)) {
    // mark: a follower halts because a RaftSnapshot lacks a committed entry
    return core.halt("lost_elsewhere");
  }
  if (!needsSnapshot(core, mark)) {
    if (dropped !== undefined) requestSnapshot(core, message.from);
    else acknowledge(core, message.from, mark.index);
    return;
  }
  core.leaving = undefined;
  if (dropped === undefined && mark.index <= log.last && log.term(mark.index) === mark.term) {
    // The log already has all entries of the RaftSnapshot, so only the commit index advances.
    log.commit(mark.index);
    acknowledge(core, message.from, mark.index);
    return;
  }
  log.restore(mark);
  outbox.install(mark);
  acknowledge(core, message.from, mark.index);
}
