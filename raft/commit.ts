import type { Core } from "./core.ts";
import { isJoint, isSoleVoter, isVoter, leaveJoint } from "./membership.ts";
import { heartbeatsConfirmed, resolveWithoutRound } from "./read_index.ts";
import { flushAppends, voidLease } from "./replication.ts";
import { mostCaughtUpVoter } from "./transfer.ts";
import type { Entry, Membership, Payload } from "./types.ts";

/** Content of an entry that a leader appends, without index and term. */
type Content<P extends Payload> =
  | { readonly kind: "command"; readonly payload: P }
  | { readonly kind: "noop" }
  | { readonly kind: "membership"; readonly membership: Membership };

/** Appends an entry of the leader's own term. */
export function appendOwn<P extends Payload>(core: Core<P>, content: Content<P>): Entry<P> {
  const { log, term } = core;
  const index = log.last + 1;
  let entry: Entry<P>;
  if (content.kind === "command") {
    entry = { index, term, kind: "command", payload: content.payload };
  } else if (content.kind === "noop") {
    entry = { index, term, kind: "noop" };
  } else {
    entry = { index, term, kind: "membership", membership: content.membership };
  }
  log.append(entry);
  if (content.kind === "membership") {
    core.tracker.configure(content.membership, index, core.nowMs);
    // End the read lease, because a majority of the old membership granted it, not of the new one.
    voidLease(core);
  }
  core.replicationWanted = core.tracker.others.length > 0;
  return entry;
}

/**
 * Advances the commit index to the highest entry that a majority has, provided that this entry is
 * from the leader's term (paper §5.4.2).
 */
export function advanceCommit<P extends Payload>(core: Core<P>): void {
  const { log, tracker } = core;
  const { matched } = tracker;
  if (matched <= log.committed) return;
  // A leader may only commit by majority at an entry of its own term. After its first such commit,
  // the term needn't be looked up, because all later entries are of this term, too.
  if (!core.committedInTerm && log.term(matched) !== core.term) return;
  log.committed = matched;
  core.replicationWanted = tracker.others.length > 0;
  if (!core.committedInTerm) {
    core.committedInTerm = true;
    resolveWithoutRound(core);
  }
  const { index, value } = log.memberships.latest;
  if (index <= log.committed && index !== core.settledMembershipIndex) {
    core.settledMembershipIndex = index;
    membershipCommitted(core, value);
  }
}

function membershipCommitted<P extends Payload>(core: Core<P>, membership: Membership): void {
  if (isJoint(membership)) {
    appendOwn(core, { kind: "membership", membership: leaveJoint(membership) });
    return;
  }
  core.pruneWanted = true;
  if (isSoleVoter(membership, core.id)) {
    // As the only voter, the leader can confirm waiting reads itself. The heartbeat replies that
    // they were waiting for may never arrive.
    heartbeatsConfirmed(core);
    resolveWithoutRound(core);
  }
  if (isVoter(membership, core.id)) return;
  // Paper §6: a leader that is no longer a voter steps down once that membership is committed.
  // First, it sends its remaining entries and asks another voter to take over.
  flushAppends(core);
  const heir = mostCaughtUpVoter(core);
  // A second candidate would split the vote with a target that is known to have the whole log.
  const hasCandidate = core.config.expectsReordering && core.transfer?.asked;
  if (heir !== undefined && !hasCandidate) {
    core.send({ type: "timeout_now", from: core.id, to: heir, term: core.term });
  }
  core.becomeFollower(core.term, undefined);
}
