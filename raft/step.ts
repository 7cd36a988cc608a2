import type { Core } from "./core.ts";
import { onPreVote, onPreVoteResponse, onTimeoutNow, onVote, onVoteResponse } from "./election.ts";
import { onMembershipRequest, onMembershipResponse, onSnapshotRequest } from "./removal.ts";
import { onAppend, onCommit, onHeartbeat, onSnapshot, replyToHeartbeat } from "./follower.ts";
import { onAppendAck, onAppendReject, onHeartbeatResponse } from "./leader.ts";
import type { Message } from "./messages.ts";
import { askLeader } from "./read_index.ts";
import type { Payload } from "./types.ts";

/** Handles the message types that have their own term rules. Returns false for all other types. */
function stepInAnyTerm<P extends Payload>(core: Core<P>, message: Message<P>): boolean {
  switch (message.type) {
    case "membership_request":
      onMembershipRequest(core, message);
      return true;
    case "membership_response":
      onMembershipResponse(core, message);
      return true;
    case "pre_vote":
      onPreVote(core, message);
      return true;
    case "pre_vote_response":
      onPreVoteResponse(core, message);
      return true;
    case "vote":
      onVote(core, message);
      return true;
    default:
      return false;
  }
}

/** Whether only leaders send this message. */
export function isFromLeader<P extends Payload>(message: Message<P>): boolean {
  switch (message.type) {
    case "append":
    case "commit":
    case "heartbeat":
    case "snapshot":
      return true;
    default:
      return false;
  }
}

/** Adopts the message's term if it is newer (paper §5.1). Returns false if its term is stale. */
function settleTerm<P extends Payload>(core: Core<P>, message: Message<P>): boolean {
  if (message.term > core.term) {
    core.becomeFollower(message.term, isFromLeader(message) ? message.from : undefined);
    return true;
  }
  if (message.term === core.term) return true;
  // Reply to a stale leader, so that it learns the new term and steps down. This member can't
  // return to the old term, and would otherwise stay without a leader.
  if (isFromLeader(message)) replyToHeartbeat(core, message.from, 0, 0);
  return false;
}

/** Handles a message. */
export function step<P extends Payload>(core: Core<P>, message: Message<P>): void {
  if (core.halted !== undefined) return;
  if (stepInAnyTerm(core, message) || !settleTerm(core, message)) return;
  switch (message.type) {
    case "append":
      return onAppend(core, message);
    case "append_ack":
      return onAppendAck(core, message);
    case "append_reject":
      return onAppendReject(core, message);
    case "commit":
      return onCommit(core, message);
    case "heartbeat":
      return onHeartbeat(core, message);
    case "heartbeat_response":
      return onHeartbeatResponse(core, message);
    case "snapshot":
      return onSnapshot(core, message);
    case "snapshot_request":
      return onSnapshotRequest(core, message);
    case "vote_response":
      return onVoteResponse(core, message);
    case "timeout_now":
      return onTimeoutNow(core, message);
    case "read_index":
      if (core.role === "leader") askLeader(core, message.from, message.id);
      return;
    case "read_index_response":
      core.reads.resolveForwarded(message.id, message.index);
      return;
  }
}
