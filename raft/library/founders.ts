/**
 * Tells groups of the same name apart by their founders: the voters that they began with, sorted.
 * Raft can't, because unrelated logs can have entries with the same index and term.
 *
 * @module
 */

import { isMember, isSoleVoter } from "../membership.ts";
import type { Raft } from "../raft.ts";
import { isFromLeader } from "../step.ts";
import type { Settings } from "./options.ts";
import type { Content } from "./wire.ts";

/** After this many election timeouts without a leader, a group isn't just holding an election. */
const LEADERLESS_TIMEOUTS = 3;

/** Whether two sorted lists of founders are equal. */
export function areSame(ours: readonly string[], theirs: readonly string[]): boolean {
  return ours.length === theirs.length && ours.every((id, i) => id === theirs[i]);
}

/**
 * Decides how a member reacts to a message of a group with the founders `theirs`. The message never
 * reaches Raft, so this only chooses which side reports the mistake, and doesn't affect safety.
 */
export function reactionToStranger(
  raft: Raft<string>,
  content: Content,
  theirs: readonly string[],
  { now, electionTimeoutMs }: Settings<unknown>,
): "close" | "throw" | "ignore" {
  const { id, membership, lastIndex } = raft;
  const isLeaderless = raft.silentMs(now()) >= LEADERLESS_TIMEOUTS * electionTimeoutMs;
  // Founders that disagree may never elect a leader, which would make one of them close.
  if (!isFromLeader(content)) return lastIndex === 0 && isLeaderless ? "throw" : "ignore";
  // A leader only sends to its members. But it is the one in the wrong if it merely lists a member
  // of a working group as a founder, or if its own founders all belong to that group.
  const isContested = theirs.includes(id) || theirs.every((one) => isMember(membership, one));
  const isInWorkingGroup = lastIndex > 0 && !isLeaderless && !isSoleVoter(membership, id);
  return isContested && isInWorkingGroup ? "ignore" : "close";
}

/** Explains the conflict between the receiver and the sender of a message. */
export function describeConflict(
  group: string,
  { from, to }: Content,
  ours: readonly string[],
  theirs: readonly string[],
): string {
  return `raft: "${to}" and "${from}" belong to different groups named "${group}", with the ` +
    `founders ${JSON.stringify(ours)} and ${JSON.stringify(theirs)}; founders need the same ` +
    "voters, and a member that joins needs a new id, empty storage and voters: []";
}
