import type { Group } from "../../group/mod.ts";
import type { MemberId, RaftStatus } from "../../raft/mod.ts";

/** A learner that is missing fewer entries can become a voter, because it keeps up. */
export const LEARNER_LAG_ENTRIES_MAX = 256;
/** A voter that has been silent for longer gets no groups. */
export const SILENT_MS_MAX = 300;

/** Tells which learners have all objects of their groups in their own store. */
export interface LearnersSource {
  /** Call this every second for as long as the result matters. */
  hasAllObjects(group: Group, learner: MemberId, nowMs: number): boolean;
}

/**
 * Whether a learner has everything that a voter needs.
 *
 * @param learners tells which learners have all objects; undefined if none can be missing
 */
export function mayVote(
  group: Group,
  learner: MemberId,
  learners: LearnersSource | undefined,
  nowMs: number,
): boolean {
  // Always ask, because the reply takes a while.
  const hasAllObjects = learners?.hasAllObjects(group, learner, nowMs) ?? true;
  return hasAllObjects && group.core.caughtUp(learner, LEARNER_LAG_ENTRIES_MAX);
}

/** Whether the voter could lead immediately. */
export function canLead(voter: MemberId, { others, lastIndex }: RaftStatus): boolean {
  const known = others.find(({ id }) => id === voter);
  if (known?.state !== "replicate" || known.full || known.silentMs > SILENT_MS_MAX) return false;
  return lastIndex - known.match <= LEARNER_LAG_ENTRIES_MAX;
}

/** Whether no change of the members is in progress. */
export function isSettled({ membership, membershipIndex, commitIndex }: RaftStatus): boolean {
  return membership.outgoing.length === 0 && membershipIndex <= commitIndex;
}

/** Whether both lists have the same members, in any order. */
export function areSame(one: readonly MemberId[], other: readonly MemberId[]): boolean {
  return one.length === other.length && one.every((member) => other.includes(member));
}
