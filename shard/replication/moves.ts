import { DROP_VERSION, type Group } from "../../group/mod.ts";
import type { MemberId, RaftStatus } from "../../raft/mod.ts";
import { nodeOf } from "../../storage/member.ts";
import { connectedMember, type Peers } from "../rpc/peers.ts";
import { areSame, canLead, isSettled, type LearnersSource, mayVote } from "./members.ts";

/** Groups of a shard that get new replicas at the same time. Others wait. */
const COPYING_MAX = 4;
/** Groups with little data that get new replicas at the same time. */
const COPYING_SMALL_MAX = 32;
const SMALL_BYTES = 256 << 10;
/** A new replica that has been silent for longer is given up, so that another group can move. */
const GIVEN_UP_MS = 10_000;
/** With this many voters up, a group doesn't depend on the copy of a learner. */
const VOTERS_ENOUGH = 3;

/** A member that has been silent for longer holds a move up. */
const SILENT_MS = 500;

/** Where a group should be. */
export interface Place {
  readonly voters: readonly MemberId[];
  /** Members that only get its data. */
  readonly learners?: readonly MemberId[] | undefined;
  /** The voter that should lead. By default, leaders are distributed by the groups' ids. */
  readonly leader?: MemberId | undefined;
}

/**
 * How far a group is on its way to other voters.
 *
 * - `arrived`: it has the wanted voters, and no other members.
 * - `waiting`: too many groups get new replicas now, a node that it needs can't be reached, or the
 *   upgrade isn't finished.
 * - `copying`: new replicas get its data.
 * - `changing`: its membership or its leader changes.
 * - `refused`: a new node runs a release that can't read the group's log.
 */
export type MoveProgress = "arrived" | "waiting" | "copying" | "changing" | "refused";

/** Why a group doesn't get to its new voters. */
export interface Obstacle {
  /** On the monotonic clock. */
  readonly sinceMs: number;
  /** How long it had lasted at the last step. */
  readonly ms: number;
  /** What follows "because". */
  readonly reason: string;
}

/**
 * Moves groups that this node leads to other voters, without ever making them weaker. The new
 * replicas are learners until they have everything. Then one joint change swaps old and new ones.
 *
 * A learner that has the data is a copy, too, and in a cluster of two the only other one. It stays
 * until the move is complete, whatever becomes of the new replicas.
 *
 * Every step follows from the group's membership. So another leader can continue at any point, and the
 * wanted voters can change at any time.
 */
export class Moves {
  readonly #peers: Peers;
  readonly #learners: LearnersSource | undefined;
  /** Groups whose new replicas get data. */
  readonly #copying = new Set<number>();
  /** By group: the learners that this leader has added, until they have the data. */
  readonly #incomplete = new Map<number, readonly MemberId[]>();
  readonly #obstacles = new Map<number, Obstacle>();

  /** @param learners tells which learners have all objects; undefined if none can be missing */
  constructor(peers: Peers, learners: LearnersSource | undefined) {
    this.#peers = peers;
    this.#learners = learners;
  }

  /** Takes the next step, if it is time. Call this about every second. */
  step(group: Group, place: Place, nowMs: number): MoveProgress {
    const progress = this.#step(group, place, nowMs);
    // A new replica that is given up, and added again, isn't progress.
    if (progress === "changing") return progress;
    const reason = progress === "arrived" ? undefined : this.#reason(group, place, progress);
    const sinceMs = this.#obstacles.get(group.id)?.sinceMs ?? nowMs;
    if (reason === undefined) this.#obstacles.delete(group.id);
    else this.#obstacles.set(group.id, { sinceMs, ms: Math.round(nowMs - sinceMs), reason });
    return progress;
  }

  /** Undefined if the group gets on, or only waits for its turn. */
  obstacleOf(group: number): Obstacle | undefined {
    return this.#obstacles.get(group);
  }

  #reason(
    group: Group,
    { voters, learners = [] }: Place,
    progress: MoveProgress,
  ): string | undefined {
    if (progress === "refused") return "a new node runs an older release";
    if (!group.versions.isUsed(DROP_VERSION, group)) return "the upgrade isn't finished";
    const { others } = group.status();
    for (const member of [...voters, ...learners]) {
      if (member === group.member) continue;
      const node = nodeOf(member);
      const { silentMs = 0 } = others.find(({ id }) => id === member) ?? {};
      const present = connectedMember(this.#peers, node);
      if (present !== undefined && present !== member) return `node ${node} has lost its data`;
      if (present === undefined || silentMs > SILENT_MS) {
        return `node ${nodeOf(group.member)} doesn't reach node ${node}`;
      }
      if (this.#peers.peer(node)?.diskLow) return `the disk of node ${node} is almost full`;
    }
  }

  #step(
    group: Group,
    { voters: wanted, learners: following = [] }: Place,
    nowMs: number,
  ): MoveProgress {
    const status = group.status();
    if (!isSettled(status) || status.transferringTo !== undefined) return "changing";
    const { voters, learners } = status.membership;
    const coming = [...wanted, ...following].filter((member) => !voters.includes(member));
    const isCopying = coming.length > 0 && coming.every((member) => learners.includes(member));
    if (!isCopying) this.#copying.delete(group.id);
    const late = coming.filter((member) =>
      !learners.includes(member) || !mayVote(group, member, this.#learners, nowMs)
    );
    const isSilent = (member: MemberId) =>
      status.others.some(({ id, silentMs }) => id === member && silentMs > GIVEN_UP_MS);
    const hasNewVoters = !areSame(wanted, voters);
    const useless = this.#dispensable(group, status, coming.filter((id) => !late.includes(id)))
      .filter((member) => !coming.includes(member) || (hasNewVoters && isSilent(member)));
    if (useless.length > 0) {
      return change(group, voters, learners.filter((member) => !useless.includes(member)));
    }
    if (coming.length === 0 && !hasNewVoters) {
      return learners.length === 0 ? "arrived" : change(group, voters, []);
    }
    // Otherwise, those that leave would keep their data.
    if (!group.versions.isUsed(DROP_VERSION, group)) return "waiting";
    if (coming.length > 0 && !isCopying) return this.#begin(group, status, coming);
    if (coming.some(isSilent)) {
      this.#copying.delete(group.id);
      return "waiting";
    }
    if (late.length > 0) {
      if (hasNewVoters) this.#copying.add(group.id);
      return "copying";
    }
    this.#copying.delete(group.id);
    if (!hasNewVoters && areSame(following, learners)) return "arrived";
    if (!isAsSafe(wanted, status) || !following.every((id) => isUp(id, status))) return "waiting";
    if (!wanted.includes(group.member) && handsOver(group, wanted, status)) return "changing";
    return change(group, wanted, following);
  }

  /**
   * The learners that can go at any time: they have no complete copy, or enough voters have one.
   *
   * @param complete learners that have everything now
   */
  #dispensable(group: Group, status: RaftStatus, complete: readonly MemberId[]): MemberId[] {
    const { voters, learners } = status.membership;
    const incomplete = (this.#incomplete.get(group.id) ?? [])
      .filter((member) => learners.includes(member) && !complete.includes(member));
    this.#incomplete.set(group.id, incomplete);
    const hasEnough = voters.filter((member) => isUp(member, status)).length >= VOTERS_ENOUGH;
    return learners.filter((member) => hasEnough || incomplete.includes(member));
  }

  /** Forgets a group that this node doesn't lead any more. */
  forget(group: number): void {
    this.#copying.delete(group);
    this.#incomplete.delete(group);
    this.#obstacles.delete(group);
  }

  #begin(
    group: Group,
    { membership: { voters, learners } }: RaftStatus,
    coming: readonly MemberId[],
  ): MoveProgress {
    const { hotBytes, cold } = group.state;
    const isSmall = hotBytes + cold.objects.liveBytes < SMALL_BYTES;
    if (this.#copying.size >= (isSmall ? COPYING_SMALL_MAX : COPYING_MAX)) return "waiting";
    const isPresent = (member: MemberId) => connectedMember(this.#peers, nodeOf(member)) === member;
    if (!coming.every(isPresent)) return "waiting";
    const added = coming.filter((member) => !learners.includes(member));
    const progress = change(group, voters, [...learners, ...added]);
    if (progress !== "changing") return progress;
    this.#copying.add(group.id);
    this.#incomplete.set(group.id, [...this.#incomplete.get(group.id) ?? [], ...added]);
    return progress;
  }
}

function change(
  group: Group,
  voters: readonly MemberId[],
  learners: readonly MemberId[],
): MoveProgress {
  const membership = { voters, learners };
  if (group.outdated(membership).length > 0) return "refused";
  return group.changeMembership(membership) === undefined ? "changing" : "waiting";
}

/**
 * Starts to transfer a group to a voter that stays. A leader that isn't a member any more would step
 * down, which takes longer. Returns false if no voter that stays can lead.
 */
function handsOver(group: Group, wanted: readonly MemberId[], status: RaftStatus): boolean {
  const staying = status.membership.voters.filter((member) => wanted.includes(member));
  const targets = staying.filter((member) => canLead(member, status));
  const target = targets[group.id % targets.length];
  return target !== undefined && group.transfer(target) === undefined;
}

/**
 * Whether the group can lose as many of the wanted voters as it can of the present ones. All of them
 * are up, or at least as many more than a majority.
 */
function isAsSafe(wanted: readonly MemberId[], status: RaftStatus): boolean {
  const up = (members: readonly MemberId[]) => members.filter((id) => isUp(id, status)).length;
  const spare = (members: readonly MemberId[]) => up(members) - Math.floor(members.length / 2) - 1;
  return up(wanted) === wanted.length || spare(wanted) >= spare(status.membership.voters);
}

function isUp(member: MemberId, status: RaftStatus): boolean {
  return member === status.id || canLead(member, status);
}
