import { advanceCommit } from "./commit.ts";
import type { Core } from "./core.ts";
import type { AppendAck, AppendReject, HeartbeatResponse } from "./messages.ts";
import { heartbeatsConfirmed } from "./read_index.ts";
import { probeLoss } from "./replication.ts";
import { askToTakeOver } from "./transfer.ts";
import type { Progress } from "./tracker/progress.ts";
import type { MemberId, Payload } from "./types.ts";

/**
 * Records that the leader has heard from member `from`, and returns that member's replication
 * progress. Returns undefined on a member that isn't the leader.
 */
export function progressOf<P extends Payload>(core: Core<P>, from: string): Progress | undefined {
  if (core.role !== "leader") return undefined;
  const progress = core.tracker.get(from);
  if (progress !== undefined) progress.activeMs = core.nowMs;
  return progress;
}

/** Handles an acknowledgement of entries. */
export function onAppendAck<P extends Payload>(core: Core<P>, message: AppendAck): void {
  const progress = progressOf(core, message.from);
  if (progress === undefined || !progress.acknowledged(message.match)) return;
  core.replicationWanted = true;
  advanceCommit(core);
  askToTakeOver(core);
}

/** Handles a rejected append. Backs up to where the logs may match, skipping whole terms. */
export function onAppendReject<P extends Payload>(core: Core<P>, message: AppendReject): void {
  const progress = progressOf(core, message.from);
  if (progress === undefined) return;
  const hint = core.log.lastAtOrBelowTerm(message.hintIndex, message.hintTerm);
  if (progress.refused(message.rejected, hint)) core.replicationWanted = true;
  // The rejection may only look stale, because the acknowledgement of earlier entries overtook it.
  else if (core.config.expectsReordering) probeInflight(core, progress);
}

/** Handles the reply to a heartbeat. */
export function onHeartbeatResponse<P extends Payload>(
  core: Core<P>,
  message: HeartbeatResponse,
): void {
  const progress = progressOf(core, message.from);
  if (progress === undefined) return;
  if (message.round > progress.ackedRound) {
    progress.ackedRound = message.round;
    if (message.sentMs > progress.ackedSentMs) progress.ackedSentMs = message.sentMs;
    heartbeatsConfirmed(core);
  }
  if (message.full && !progress.full && progress.state !== "snapshot") progress.becomeProbe();
  progress.full = message.full;
  if (message.round > 0) recoverLostAppends(core, progress);
}

/** Retransmits entries that may have been lost. Runs on each heartbeat response. */
function recoverLostAppends<P extends Payload>(core: Core<P>, progress: Progress): void {
  const stuck = progress.match === progress.matchAtHeartbeat;
  progress.matchAtHeartbeat = progress.match;
  if (stuck || progress.state === "probe") probeNow(core, progress.id);
  core.replicationWanted = true;
}

/** Finds out what a member lacks, such as after its restart, without waiting for a heartbeat. */
export function probeNow<P extends Payload>(core: Core<P>, id: MemberId): void {
  const progress = core.tracker.get(id);
  if (progress?.state === "probe") progress.probing = false;
  else if (progress !== undefined) probeInflight(core, progress);
  core.replicationWanted = true;
}

function probeInflight<P extends Payload>(core: Core<P>, progress: Progress): void {
  if (progress.state !== "replicate" || progress.inflights.entries === 0) return;
  // mark: a leader probes a follower whose appends were lost
  probeLoss(core, progress);
}
