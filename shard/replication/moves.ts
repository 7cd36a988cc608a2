import type { Group } from "../../group/mod.ts";
import { FITNESS } from "../../peer/mod.ts";
import type { MemberId, MembershipChange, RaftStatus } from "../../raft/mod.ts";
import { nodeOf } from "../../storage/member.ts";
import { type GroupSize, stateBytesOf } from "../../stream/mod.ts";
import { hasRoomFor } from "../load/state_memory.ts";
import { connectedMember, type Peers } from "../rpc/peers.ts";
import { areSame, canLead, isSettled, type LearnersSource, mayVote } from "./members.ts";

/** Maximum number of a shard's groups that copy data to new replicas at once. Others wait. */
const COPYING_MAX = 4;
/** Maximum number of groups that copy data at once if they are smaller than `SMALL_BYTES`. */
const COPYING_SMALL_MAX = 32;
const SMALL_BYTES = 256 << 10;
/** A new replica that is silent for longer than this is abandoned, so another group can move. */
const GIVEN_UP_MS = 10_000;
/**
 * A group with fewer voters than this adds the new replicas whose nodes are up right away. Other
 * groups wait until all their new nodes are up.
 */
const VOTERS_ENOUGH = 3;

/** A member that has been silent for longer is reported as blocking the move. */
const SILENT_MS = 500;

const TOO_FEW = "there would be fewer voters or replicas than intended";

/** The target placement of a group. */
export interface TargetPlacement {
  readonly voters: readonly MemberId[];
  /** Members that get the group's data, but don't vote. */
  readonly learners?: readonly MemberId[] | undefined;
  /** The voter that should lead. By default, leaders are distributed by the groups' ids. */
  readonly leader?: MemberId | undefined;
}

/**
 * How far a group is on its way to other voters.
 *
 * - `arrived`: it has the wanted voters, and no other members.
 * - `waiting`: too many groups get new replicas now, a node that it needs can't be reached or has
 *   too little memory, or members have to stay because there would be too few.
 * - `copying`: new replicas get its data.
 * - `changing`: its membership or its leader changes.
 * - `refused`: a new node runs a release that can't read the group's log.
 */
export type MoveProgress = "arrived" | "waiting" | "copying" | "changing" | "refused";

/** The reason why a group's move is blocked. */
export interface Obstacle {
  /** When the move became blocked, on the monotonic clock. */
  readonly sinceMs: number;
  /** How long the move had been blocked at the last step. */
  readonly ms: number;
  /** The reason, worded so that it can follow "because" in a message. */
  readonly reason: string;
  /** The node that has too little memory for the group, if that is the reason. */
  readonly fullNode?: number;
}

/**
 * Moves groups that this node leads to other voters, without ever making them weaker. The new
 * replicas are learners until they have everything. Then one joint change swaps old and new ones.
 *
 * If the group's guard doesn't let old members go, they stay, and the rest of the move takes place.
 *
 * Every step follows from the group's membership. So another leader can continue at any point, and the
 * wanted voters can change at any time.
 */
export class Moves {
  readonly #peers: Peers;
  readonly #learners: LearnersSource | undefined;
  /** Groups whose new replicas get data, with the bytes of their state. */
  readonly #copying = new Map<number, number>();
  readonly #obstacles = new Map<number, Obstacle>();

  /** @param learners tells which learners have all objects; undefined if none can be missing */
  constructor(peers: Peers, learners: LearnersSource | undefined) {
    this.#peers = peers;
    this.#learners = learners;
  }

  /** Takes the next step, if it is time. Call this about every second. */
  step(group: Group, place: TargetPlacement, nowMs: number): MoveProgress {
    const { voters, learners = [] } = place;
    const aim = { voters: voters.length, copies: voters.length + learners.length };
    const { progress, kept = [] } = this.#step(group, { voters, learners }, aim, nowMs);
    group.guard.notePlan(aim, kept);
    // While members change, keep the recorded reason why the move is blocked: removing a silent
    // replica and adding it again isn't progress.
    if (progress === "changing") return progress;
    const cause = progress === "arrived"
      ? undefined
      : this.#cause(group, place, progress) ?? (kept.length > 0 ? { reason: TOO_FEW } : undefined);
    const sinceMs = this.#obstacles.get(group.id)?.sinceMs ?? nowMs;
    if (cause === undefined) this.#obstacles.delete(group.id);
    else this.#obstacles.set(group.id, { sinceMs, ms: Math.round(nowMs - sinceMs), ...cause });
    return progress;
  }

  /** Returns what blocks a move; undefined if it progresses, or only waits for its turn. */
  obstacleOf(group: number): Obstacle | undefined {
    return this.#obstacles.get(group);
  }

  #cause(
    group: Group,
    { voters, learners = [] }: TargetPlacement,
    progress: MoveProgress,
  ): Pick<Obstacle, "reason" | "fullNode"> | undefined {
    if (progress === "refused") return { reason: "a new node runs an older release" };
    const { others } = group.status();
    for (const member of [...voters, ...learners]) {
      if (member === group.member) continue;
      const node = nodeOf(member);
      const { silentMs = 0 } = others.find(({ id }) => id === member) ?? {};
      const present = connectedMember(this.#peers, node);
      if (present !== undefined && present !== member) {
        return { reason: `node ${node} has lost its data` };
      }
      if (present === undefined || silentMs > SILENT_MS) {
        return { reason: `node ${nodeOf(group.member)} doesn't reach node ${node}` };
      }
      if (this.#isFull(member)) {
        return { reason: `the disk of node ${node} is almost full` };
      }
      const isNew = !others.some(({ id }) => id === member);
      if (isNew && !this.#hasRoom(group, member, voters.length, 0)) {
        return { reason: `node ${node} has too little memory`, fullNode: node };
      }
    }
  }

  /**
   * Returns the membership to aim for now. A node that has lost its data gets its vote back without
   * waiting for other new nodes that are down.
   */
  #reachable({ voters, learners }: MembershipChange, place: MembershipChange): MembershipChange {
    const wanted = [...place.voters, ...place.learners];
    if (wanted.every((id) => voters.includes(id) || this.#isPresent(id))) return place;
    const renewed = voters.map((old) =>
      place.voters.find((id) => nodeOf(id) === nodeOf(old) && this.#isPresent(id)) ?? old
    );
    if (areSame(renewed, voters)) return place;
    const stays = (id: MemberId) => wanted.includes(id) && this.#isPresent(id);
    return {
      voters: renewed,
      learners: learners.filter((id) => stays(id) && !renewed.includes(id)),
    };
  }

  #isPresent(member: MemberId): boolean {
    return connectedMember(this.#peers, nodeOf(member)) === member;
  }

  /** Performs one step. `kept` lists the members that should be removed now, but can't be. */
  #step(
    group: Group,
    goal: MembershipChange,
    aim: GroupSize,
    nowMs: number,
  ): { progress: MoveProgress; kept?: readonly MemberId[] } {
    const status = group.status();
    if (!isSettled(status) || status.transferringTo !== undefined) return { progress: "changing" };
    const place = this.#reachable(status.membership, goal);
    const { voters, learners } = status.membership;
    const wanted = [...place.voters, ...place.learners];
    const coming = wanted.filter((member) => !voters.includes(member));
    const isCopying = coming.length > 0 && coming.every((member) => learners.includes(member));
    if (!isCopying) this.#copying.delete(group.id);
    const late = coming.filter((member) =>
      !learners.includes(member) || !mayVote(group, member, this.#learners, nowMs) ||
      (place.voters.includes(member) && this.#isFull(member) && !lacksVoters(status, aim.voters))
    );
    const isSilent = (member: MemberId) =>
      status.others.some(({ id, silentMs }) => id === member && silentMs > GIVEN_UP_MS);
    const hasNewVoters = !areSame(place.voters, voters);
    const rest = learners.reduce((staying, learner) => {
      if (coming.includes(learner) && !(hasNewVoters && isSilent(learner))) return staying;
      const others = staying.filter((member) => member !== learner);
      return group.guard.allows({ voters, learners: others }, aim) ? others : staying;
    }, learners);
    if (rest.length < learners.length) {
      return { progress: change(group, { voters, learners: rest }, aim) };
    }
    if (!hasNewVoters && coming.length === 0 && learners.length === 0) {
      return { progress: "arrived" };
    }
    if (coming.length > 0 && !isCopying) return { progress: this.#begin(group, coming, aim) };
    if (coming.some(isSilent)) {
      this.#copying.delete(group.id);
      return { progress: "waiting" };
    }
    if (late.length > 0) {
      if (hasNewVoters) this.#copying.set(group.id, stateBytesOf(group.state));
      return { progress: "copying" };
    }
    this.#copying.delete(group.id);
    if (!hasNewVoters && areSame(place.learners, learners)) return { progress: "arrived" };
    const next = allowed(group, place, aim);
    const kept = [...next.voters, ...next.learners].filter((member) => !wanted.includes(member));
    const isThere = areSame(next.voters, voters) && areSame(next.learners, learners);
    const isSafe = isAsSafe(next.voters, status) && place.learners.every((id) => isUp(id, status));
    if (isThere || !isSafe) return { progress: "waiting", kept };
    const leaves = !next.voters.includes(group.member) && startHandOver(group, next.voters, status);
    return { progress: leaves ? "changing" : change(group, next, aim), kept };
  }

  /** Forgets a group that this node doesn't lead any more. */
  forget(group: number): void {
    this.#copying.delete(group);
    this.#obstacles.delete(group);
  }

  #begin(group: Group, coming: readonly MemberId[], aim: GroupSize): MoveProgress {
    const { voters, learners } = group.status().membership;
    const { hotBytes, cold } = group.state;
    const isSmall = hotBytes + cold.objects.liveBytes + stateBytesOf(group.state) < SMALL_BYTES;
    if (this.#copying.size >= (isSmall ? COPYING_SMALL_MAX : COPYING_MAX)) return "waiting";
    const present = coming.filter((member) => this.#isPresent(member));
    if (voters.length >= VOTERS_ENOUGH && present.length < coming.length) return "waiting";
    // The memory use that the target node reports doesn't include data that is still being sent to
    // it. Estimate that data, assuming that the other leaders send about as much as this one.
    const sentBytes = VOTERS_ENOUGH * this.#copying.values().reduce((sum, bytes) => sum + bytes, 0);
    const added = present.filter((member) =>
      !learners.includes(member) &&
      this.#hasRoom(group, member, aim.voters, sentBytes)
    );
    if (added.length === 0) return "waiting";
    const progress = change(group, { voters, learners: [...learners, ...added] }, aim);
    if (progress === "changing") this.#copying.set(group.id, stateBytesOf(group.state));
    return progress;
  }

  #isFull(member: MemberId): boolean {
    return ((this.#peers.peer(nodeOf(member))?.fitness ?? 0) & FITNESS.fullDisk) !== 0;
  }

  /**
   * Whether the node of `member` has enough memory and disk space for a new replica of the group.
   * The check is less strict if fewer than `votersWanted` voters are up.
   */
  #hasRoom(group: Group, member: MemberId, votersWanted: number, sentBytes: number): boolean {
    const isUrgent = lacksVoters(group.status(), votersWanted);
    if (this.#isFull(member) && !isUrgent) return false;
    const memory = this.#peers.peer(nodeOf(member))?.memory;
    return hasRoomFor(memory, stateBytesOf(group.state) + sentBytes, isUrgent);
  }
}

/** Whether fewer voters are up than the group should have. */
function lacksVoters(status: RaftStatus, wanted: number): boolean {
  return status.membership.voters.filter((id) => isUp(id, status)).length < wanted;
}

function change(group: Group, membership: MembershipChange, aim: GroupSize): MoveProgress {
  if (group.outdated(membership).length > 0) return "refused";
  return group.changeMembership(membership, aim) === undefined ? "changing" : "waiting";
}

/** Returns the wanted members, plus the current ones that the guard doesn't allow to remove. */
function allowed(group: Group, wanted: MembershipChange, aim: GroupSize): MembershipChange {
  if (group.guard.allows(wanted, aim)) return wanted;
  const status = group.status();
  const { voters, learners } = status.membership;
  // Start with all members, then remove them one by one, beginning with those that are down.
  const widest = {
    voters: [...new Set([...wanted.voters, ...voters])],
    learners: [...new Set([...wanted.learners, ...learners])]
      .filter((member) => !wanted.voters.includes(member) && !voters.includes(member)),
  };
  const going = [...widest.learners, ...widest.voters]
    .filter((member) => !wanted.voters.includes(member) && !wanted.learners.includes(member))
    .sort((one, other) => Number(isUp(one, status)) - Number(isUp(other, status)));
  const most = going.reduce((members: MembershipChange, member) => {
    const stays = (id: MemberId) => id !== member;
    const next = { voters: members.voters.filter(stays), learners: members.learners.filter(stays) };
    return group.guard.allows(next, aim) ? next : members;
  }, widest);
  // A group with two voters stops accepting writes if either fails. So only grow from one voter to
  // two if the target placement has exactly two.
  const isWorse = voters.length === 1 && most.voters.length === 2 && wanted.voters.length !== 2;
  return isWorse ? { voters, learners } : most;
}

/**
 * Starts to transfer a group to a voter that stays. A leader that isn't a member any more would step
 * down, which takes longer. Returns false if no voter that stays can lead.
 */
function startHandOver(group: Group, wanted: readonly MemberId[], status: RaftStatus): boolean {
  const staying = status.membership.voters.filter((member) => wanted.includes(member));
  const targets = staying.filter((member) => canLead(member, status));
  const target = targets[group.id % targets.length];
  return target !== undefined && group.transfer(target) === undefined;
}

/**
 * Whether the wanted voters tolerate as many failures as the current ones: either all are up, or
 * their margin above a majority is at least as large.
 */
function isAsSafe(wanted: readonly MemberId[], status: RaftStatus): boolean {
  const up = (members: readonly MemberId[]) => members.filter((id) => isUp(id, status)).length;
  const spare = (members: readonly MemberId[]) => up(members) - Math.floor(members.length / 2) - 1;
  return up(wanted) === wanted.length || spare(wanted) >= spare(status.membership.voters);
}

function isUp(member: MemberId, status: RaftStatus): boolean {
  return member === status.id || canLead(member, status);
}
