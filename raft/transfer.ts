import type { Core } from "./core.ts";
import { isJoint } from "./membership.ts";
import type { MemberId, Payload } from "./types.ts";

/**
 * Starts a leadership transfer to a voter (dissertation §3.10). The leader stops accepting
 * proposals, and ends its read lease.
 */
export function beginTransfer<P extends Payload>(core: Core<P>, to: MemberId): void {
  core.transfer = { to, dueMs: core.nowMs + core.config.electionTimeoutMs, asked: false };
  core.replicationWanted = true;
  askToTakeOver(core);
}

/**
 * Asks the target to start an election once all entries were sent to it. The leader doesn't wait
 * for acknowledgements, so the target can sync the entries together with its vote. If some are
 * lost, members with a longer log refuse to vote for it.
 *
 * If the request could overtake the entries, the leader does wait until the target has its final
 * entry. A joint membership is never final, because the leader appends another entry to end it.
 */
export function askToTakeOver<P extends Payload>(core: Core<P>): void {
  const { transfer } = core;
  if (transfer === undefined || transfer.asked) return;
  const progress = core.tracker.get(transfer.to);
  if (progress?.state !== "replicate" || progress.full || progress.next <= core.log.last) return;
  const isComplete = progress.match === core.log.last && !isJoint(core.membership);
  if (core.config.expectsReordering && !isComplete) return;
  transfer.asked = true;
  // Disable leases for the rest of this term. The request below can arrive at any later time, and
  // starts an election in which members vote without waiting for the lease to end.
  core.leaseVoid = true;
  core.send({ type: "timeout_now", from: core.id, to: transfer.to, term: core.term });
}

/** Returns the other voter with the longest log, skipping unresponsive voters. */
export function mostCaughtUpVoter<P extends Payload>(core: Core<P>): MemberId | undefined {
  let best: MemberId | undefined;
  let bestMatch = -1;
  for (const id of core.membership.voters) {
    const progress = core.tracker.get(id);
    if (id === core.id || progress === undefined || progress.match <= bestMatch) continue;
    if (core.nowMs - progress.activeMs > core.config.electionTimeoutMs) continue;
    best = id;
    bestMatch = progress.match;
  }
  return best;
}
