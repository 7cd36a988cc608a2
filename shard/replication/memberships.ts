import { type CommandResult, type Group, isSameSize, RAFT_TIMING } from "../../group/mod.ts";
import type { MemberId, MembershipChange, RaftStatus } from "../../raft/mod.ts";
import { nodeOf } from "../../storage/member.ts";
import type { GroupSize } from "../../stream/mod.ts";
import {
  areSame,
  canLead,
  isSettled,
  joined,
  lacksVoter,
  type LearnersSource,
  mayVote,
  promoted,
} from "./members.ts";
import type { Members, OrderRefused, OrderResult } from "./orders.ts";
import { type Polling, transfer } from "./polling.ts";

/** How long a change can take to be committed. After that, its outcome is unknown. */
const SETTLE_MS_MAX = 5_000;
const SETTLE_POLL_MS = 5;
/**
 * How long new nodes can take to catch up. After that, they stay learners, and the order can be
 * repeated.
 */
export const CATCH_UP_MS_MAX = 30_000;
const CATCH_UP_POLL_MS = 100;
/**
 * How long automatic moves are suspended after an order. In this time, the new voters are written
 * to the placement table, or the operator retries an incomplete order.
 */
export const MOVE_PAUSE_MS = 5_000;

/** Options of {@linkcode Memberships}. */
export interface MembershipOptions {
  readonly polling: Polling;
  /** Returns a node's current member id; undefined while the node isn't connected. */
  readonly present: (node: number) => MemberId | undefined;
  /** Tells which learners have all objects; undefined if none can be missing. */
  readonly learners: LearnersSource | undefined;
}

/**
 * Changes the members of groups that this node leads, if an operator orders it. If a node has
 * another data directory than the group knows, it is a new member: the old one is removed in any
 * case, and the new one is added as a learner.
 *
 * An order that is refused has changed nothing. Once it has proposed something, it only ends with its
 * result, or with a code that says that it may have taken effect and should be repeated.
 */
export class Memberships {
  readonly #options: MembershipOptions;
  /**
   * Groups that are being changed, and whether their order has proposed something yet. Two orders at
   * the same time would undo each other's steps.
   */
  readonly #busy = new Map<number, boolean>();
  /**
   * By group: when the last valid membership change that an operator ordered ended, on the
   * monotonic clock.
   */
  readonly #endedMs = new Map<number, number>();

  constructor(options: MembershipOptions) {
    this.#options = options;
  }

  /** Whether an operator's change of the group's members is in progress, or has just ended. */
  blocksMoves(group: number): boolean {
    const endedMs = this.#endedMs.get(group) ?? -Infinity;
    return this.#busy.has(group) || this.#options.polling.nowMs() - endedMs < MOVE_PAUSE_MS;
  }

  /** Adds a node as a learner. A node that is already a member doesn't change. */
  addLearner(group: Group, node: number): Promise<OrderResult<"learner">> {
    return this.#exclusively(
      group,
      [node],
      (members) => this.#settle(group, (now) => joined(now, members)),
    );
  }

  /**
   * Replaces a node's old data directory with its current one, and promotes that if the group lacks
   * a voter. Does nothing if the node isn't a member.
   */
  replace(group: Group, node: number): Promise<OrderResult<"replace">> {
    return this.#exclusively(group, [node], async (members) => {
      const known = await this.#settle(group, (now) => {
        const isMember = [...now.voters, ...now.learners].some((id) => nodeOf(id) === node);
        return joined(now, isMember ? members : []);
      });
      if ("refused" in known) return known;
      const learner = members.find((member) => known.learners.includes(member));
      if (learner === undefined) return known;
      const failure = await this.#caughtUp(group, [learner]);
      if (failure !== undefined || !lacksVoter(group)) return failure ?? known;
      return await this.#settle(group, (now) => promoted(now, learner));
    });
  }

  /** Makes these nodes the only voters. New ones have to catch up as learners first. */
  setVoters(group: Group, nodes: readonly number[]): Promise<OrderResult<"membership">> {
    return this.#exclusively(group, nodes, async (voters) => {
      const known = await this.#handOver(group, voters) ??
        await this.#settle(group, (now) => joined(now, voters));
      if ("refused" in known) return known;
      const coming = voters.filter((member) => !known.voters.includes(member));
      const size = { voters: voters.length, copies: voters.length };
      const isLosing = known.voters.some((member) => !voters.includes(member));
      const failure = await this.#caughtUp(group, coming, isLosing ? voters : coming) ??
        await this.#handOver(group, voters) ?? await this.#resize(group, size);
      return failure ?? await this.#settle(group, ({ learners }) => ({
        voters,
        learners: learners.filter((member) => !voters.includes(member)),
      }), size);
    });
  }

  /**
   * Looks up the members that run on `nodes` and passes them to `work`, unless the operator's
   * order has to be refused.
   */
  async #exclusively(
    group: Group,
    nodes: readonly number[],
    work: (members: readonly MemberId[]) => Promise<Members | OrderRefused>,
  ): Promise<Members | OrderRefused> {
    if (!group.leads) return notLeader(group.status());
    if (this.#busy.has(group.id)) return { refused: "membership_busy" };
    const members = this.#membersOn(nodes);
    if ("refused" in members) return members;
    this.#busy.set(group.id, false);
    try {
      const result = await work(members);
      const isHalfDone = this.#busy.get(group.id) && "refused" in result;
      return isHalfDone && result.refused !== "not_caught_up"
        ? { refused: "outcome_unknown" }
        : result;
    } finally {
      this.#endedMs.set(group.id, this.#options.polling.nowMs());
      this.#busy.delete(group.id);
    }
  }

  /** Writes the size that the operator asks for into the log. Returns why that failed. */
  async #resize(group: Group, size: GroupSize): Promise<OrderRefused | undefined> {
    if (isSameSize(size, group.state.intendedSize ?? group.guard.intended)) return undefined;
    const result = await new Promise<CommandResult>((resolve) =>
      group.propose({ type: "resize", ...size }, resolve)
    );
    this.#busy.set(group.id, true);
    return "ok" in result ? undefined : { refused: "outcome_unknown" };
  }

  /** The members on these nodes. All of them must be connected. */
  #membersOn(nodes: readonly number[]): MemberId[] | OrderRefused {
    const members = nodes.map((node) => this.#options.present(node));
    const absent = nodes.filter((_, at) => members[at] === undefined);
    if (absent.length > 0) return { refused: "node_absent", nodes: absent };
    return members.filter((member) => member !== undefined);
  }

  /**
   * Changes a group to a membership, and waits until this is committed and the joint membership is
   * over.
   *
   * @param aim returns the wanted membership for the current one
   * @param size the size that the operator asked for; only passed for the final step
   */
  async #settle(
    group: Group,
    aim: (now: RaftStatus["membership"]) => MembershipChange,
    size?: GroupSize,
  ): Promise<Members | OrderRefused> {
    const { polling } = this.#options;
    const untilMs = polling.nowMs() + SETTLE_MS_MAX;
    while (!polling.isOver()) {
      const status = group.status();
      const change = aim(status.membership);
      if (isSettled(status) && isSame(status.membership, change)) return change;
      if (!group.leads) return notLeader(status);
      const outdated = group.outdated(change);
      if (outdated.length > 0) return { refused: "node_outdated", nodes: outdated.map(nodeOf) };
      // Refused until any earlier change is committed, including the second half of a joint one.
      // The guard also refuses while a voter that stays doesn't keep up.
      if (group.changeMembership(change, size) === undefined) this.#busy.set(group.id, true);
      if (polling.nowMs() >= untilMs) return { refused: "membership_busy" };
      await polling.pause(SETTLE_POLL_MS);
    }
    return { refused: "shutting_down" };
  }

  /**
   * Waits until learners can vote. Returns why that failed.
   *
   * @param needed the members that have to respond first, including these learners
   */
  async #caughtUp(
    group: Group,
    coming: readonly MemberId[],
    needed = coming,
  ): Promise<OrderRefused | undefined> {
    const { polling, present } = this.#options;
    const beganMs = polling.nowMs();
    const untilMs = beganMs + CATCH_UP_MS_MAX;
    while (!polling.isOver()) {
      if (!group.leads) return notLeader(group.status());
      const gone = needed.filter((member) => present(nodeOf(member)) !== member);
      if (gone.length > 0) return { refused: "node_absent", nodes: gone.map(nodeOf) };
      const nowMs = polling.nowMs();
      // Only count members that have replied since this wait began. A member may have just failed,
      // and the new majority could depend on it.
      const { others } = group.status();
      const isHeard = (member: MemberId) =>
        member === group.member ||
        others.some(({ id, silentMs }) =>
          id === member && silentMs + RAFT_TIMING.heartbeatIntervalMs < nowMs - beganMs
        );
      const late = needed.filter((member) =>
        (coming.includes(member) && !mayVote(group, member, this.#options.learners, nowMs)) ||
        !isHeard(member)
      );
      if (late.length === 0) return undefined;
      if (nowMs >= untilMs) return { refused: "not_caught_up", nodes: late.map(nodeOf) };
      await polling.pause(CATCH_UP_POLL_MS);
    }
    return { refused: "shutting_down" };
  }

  /**
   * If this leader is to be removed, it first transfers the group to a voter that stays, and the
   * order has to be sent there. Otherwise, this node would be removed before it knows the result.
   * If no voter stays, it removes itself in the end, which costs an election.
   */
  async #handOver(group: Group, voters: readonly MemberId[]): Promise<OrderRefused | undefined> {
    if (voters.includes(group.member)) return undefined;
    const status = group.status();
    const targets = voters.filter((id) =>
      status.membership.voters.includes(id) && canLead(id, status)
    );
    const target = targets[group.id % targets.length];
    if (target === undefined) return undefined;
    const moved = await transfer(group, nodeOf(target), this.#options.polling);
    return "leader" in moved ? { refused: "not_leader", leader: moved.leader } : undefined;
  }
}

function isSame(one: Members, other: Members): boolean {
  return areSame(one.voters, other.voters) && areSame(one.learners, other.learners);
}

function notLeader({ leader }: RaftStatus): OrderRefused {
  return { refused: "not_leader", leader };
}
