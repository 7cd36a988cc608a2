import type { Group } from "../../group/mod.ts";
import { type Clock, pause } from "../../io/mod.ts";
import type { ErrorCode } from "../../protocol/mod.ts";
import type { MemberId, MembershipChange, RaftStatus } from "../../raft/mod.ts";
import { nodeOf } from "../../storage/member.ts";
import type { StreamKey } from "../../stream/mod.ts";
import type { ColdWork } from "../cold/work.ts";
import { areSame, canLead, isSettled, type LearnersSource, mayVote } from "./members.ts";
import type { RaftSnapshotScheduler } from "./raft_snapshot_scheduler.ts";

/** What an operator can order this node's replica of a group to do. */
export type GroupOrder =
  /** Take a RaftSnapshot; drop the log entries that it covers. */
  | { readonly order: "snapshot" | "purge" }
  /** Transfer leadership to a node; add a node as a learner. */
  | { readonly order: "transfer" | "learner"; readonly node: number }
  /** Make these nodes the only voters. */
  | { readonly order: "membership"; readonly voters: readonly number[] }
  /** Write a stream's hot data to objects. */
  | { readonly order: "flush"; readonly key: StreamKey };

/** Members of a group. */
export interface Members {
  readonly voters: readonly MemberId[];
  readonly learners: readonly MemberId[];
}

/** The result of each {@linkcode GroupOrder}. */
export interface OrderResults {
  /** Index of the last entry that the RaftSnapshot covers. */
  readonly snapshot: { readonly index: number };
  /** Index of the first remaining entry. */
  readonly purge: { readonly firstIndex: number };
  readonly transfer: { readonly leader: MemberId };
  readonly learner: Members;
  readonly membership: Members;
  readonly flush: { readonly flushedBytes: number };
}

/** Why an order was not carried out, as an error code. */
export interface OrderRefused {
  readonly refused: Extract<
    ErrorCode,
    | "not_leader"
    | "not_a_voter"
    | "transfer_failed"
    | "invalid_node"
    | "node_absent"
    | "node_outdated"
    | "membership_busy"
    | "not_caught_up"
    | "no_cold_store"
    | "cold_unavailable"
    | "outcome_unknown"
    | "shutting_down"
  >;
  /** With `not_leader`: the leader, if it is known. */
  readonly leader?: MemberId;
  /** The nodes that this is about, if not the one in the order. */
  readonly nodes?: readonly number[];
}

/** The result of a {@linkcode GroupOrder}. */
export type OrderResult<O extends GroupOrder["order"] = GroupOrder["order"]> =
  | OrderResults[O]
  | OrderRefused;

/** Options of {@linkcode Orders}. */
export interface OrdersOptions {
  readonly clock: Clock;
  /** Returns the ids of all nodes, including this one. */
  readonly nodes: () => readonly number[];
  /** The member on a node now; undefined while it isn't connected. */
  readonly present: (node: number) => MemberId | undefined;
  /** Tells which learners have all objects; undefined if none can be missing. */
  readonly learners: LearnersSource | undefined;
  /** The scheduler of a group's RaftSnapshots; undefined in memory mode. */
  readonly schedulerOf: (group: number) => RaftSnapshotScheduler | undefined;
  /** Undefined if there is no place for objects. */
  readonly cold: ColdWork | undefined;
}

/** Carries out operators' orders for the groups of a shard. */
export class Orders {
  readonly #options: OrdersOptions;
  readonly #polling: Polling;
  readonly #memberships: Memberships;
  #stopped = false;

  constructor(options: OrdersOptions) {
    this.#options = options;
    const polling = this.#polling = pollingOf(options.clock, () => this.#stopped);
    this.#memberships = new Memberships({ ...options, polling });
  }

  /** Carries out an order. Returns its result, or why it failed. */
  async run(group: Group, order: GroupOrder): Promise<OrderResult> {
    if (this.#stopped) return { refused: "shutting_down" };
    switch (order.order) {
      case "snapshot":
        return await this.#snapshot(group);
      case "purge":
        return this.#purge(group);
      case "transfer":
        return await transfer(group, order.node, this.#polling);
      case "learner":
        return this.#refuseUnknown([order.node]) ??
          await this.#memberships.addLearner(group, order.node);
      case "membership":
        return this.#refuseUnknown(order.voters) ??
          await this.#memberships.setVoters(group, order.voters);
      case "flush":
        return await this.#flush(group, order.key);
    }
  }

  /** Whether an operator is changing a group's members, so that nothing else should. */
  holds(group: number): boolean {
    return this.#memberships.holds(group);
  }

  /** Orders that wait end with `shutting_down`. */
  stop(): void {
    this.#stopped = true;
  }

  async #flush(group: Group, key: StreamKey): Promise<OrderResult<"flush">> {
    const { cold } = this.#options;
    if (cold === undefined) return { refused: "no_cold_store" };
    if (!group.leads) return notLeader(group.status());
    const { bytes, ended } = await cold.flush(group, key);
    if (ended === "done") return { flushedBytes: bytes };
    if (ended === "stopped") return { refused: "shutting_down" };
    return ended === "late" ? { refused: "cold_unavailable" } : notLeader(group.status());
  }

  async #snapshot(group: Group): Promise<OrderResult<"snapshot">> {
    const scheduler = this.#options.schedulerOf(group.id);
    if (scheduler !== undefined) {
      const index = await scheduler.takeNow(group);
      return index === undefined ? { refused: "shutting_down" } : { index };
    }
    // In memory mode, the state itself is sent as a RaftSnapshot, so there is nothing to write.
    const { appliedIndex, snapshotIndex } = group.status();
    if (appliedIndex > snapshotIndex && !group.core.installing) {
      group.compact(group.core.markAt(appliedIndex), group.logBytes);
    }
    return { index: Math.max(appliedIndex, snapshotIndex) };
  }

  #purge(group: Group): OrderResult<"purge"> {
    group.core.purge();
    const { firstIndex, snapshotIndex } = group.status();
    // On disk, the journal has all entries that the RaftSnapshot doesn't cover, even if memory
    // doesn't.
    const isKept = this.#options.schedulerOf(group.id) !== undefined;
    return { firstIndex: isKept ? snapshotIndex + 1 : Math.max(firstIndex, snapshotIndex + 1) };
  }

  #refuseUnknown(
    nodes: readonly number[],
  ): { refused: "invalid_node"; nodes: number[] } | undefined {
    const known = this.#options.nodes();
    const unknown = nodes.filter((node) => !known.includes(node));
    return unknown.length === 0 ? undefined : { refused: "invalid_node", nodes: unknown };
  }
}

/** Waits between two checks of something that others change. */
export interface Polling {
  /** The monotonic clock, in ms. */
  readonly nowMs: () => number;
  /** Resolves after this many ms. */
  readonly pause: (ms: number) => Promise<void>;
  /** Whether the node is about to stop, so that nothing should wait. */
  readonly isOver: () => boolean;
}

/** Creates a {@linkcode Polling} with a clock. */
export function pollingOf(clock: Clock, isOver: () => boolean): Polling {
  return {
    nowMs: () => clock.monotonicMs(),
    pause: (ms) => pause(clock, ms),
    isOver,
  };
}

/** Raft gives up a transfer after an election timeout. By this time, this node knows who leads. */
const TRANSFER_MS_MAX = 2_000;
const POLL_MS = 2;

/**
 * Transfers a group to the voter on a node, and waits until it leads. Only tries once, and only if
 * the voter could lead immediately, because the group accepts no commands in the meantime.
 */
export async function transfer(
  group: Group,
  node: number,
  polling: Polling,
): Promise<OrderResult<"transfer">> {
  const untilMs = polling.nowMs() + TRANSFER_MS_MAX;
  let isAsked = false;
  while (!polling.isOver()) {
    const status = group.status();
    const { leader, membership, transferringTo } = status;
    const target = membership.voters.find((member) => nodeOf(member) === node);
    if (target === undefined) return { refused: "not_a_voter" };
    if (leader === target) return { leader: target };
    if (!group.leads && (!isAsked || leader !== undefined)) {
      return isAsked ? { refused: "transfer_failed" } : { refused: "not_leader", leader };
    }
    if (group.leads && transferringTo === undefined) {
      if (isAsked || !canLead(target, status)) return { refused: "transfer_failed" };
      isAsked = group.transfer(target) === undefined;
    }
    if (polling.nowMs() >= untilMs) return { refused: "transfer_failed" };
    await polling.pause(POLL_MS);
  }
  return { refused: "shutting_down" };
}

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
 * How long a group stays as an order has left it. In this time, the new voters are written to the
 * table of nodes and groups, or the operator repeats an order that isn't complete.
 */
const HELD_MS = 5_000;

/** Options of {@linkcode Memberships}. */
export interface MembershipOptions {
  readonly polling: Polling;
  /** The member on a node now; undefined while it isn't connected. */
  readonly present: (node: number) => MemberId | undefined;
  /** Tells which learners have all objects; undefined if none can be missing. */
  readonly learners: LearnersSource | undefined;
}

/**
 * Changes the members of groups that this node leads, if an operator orders it. If a node has
 * another store than the group knows, it is a new member: the old one is removed in any case, and
 * the new one is added as a learner.
 */
export class Memberships {
  readonly #options: MembershipOptions;
  /** Groups that are being changed. Two orders at the same time would undo each other's steps. */
  readonly #busy = new Set<number>();
  /** When the last order for each group ended that got past its checks, on the monotonic clock. */
  readonly #endedMs = new Map<number, number>();

  constructor(options: MembershipOptions) {
    this.#options = options;
  }

  /** Whether an order for a group is in progress, or has just ended. */
  holds(group: number): boolean {
    const endedMs = this.#endedMs.get(group) ?? -Infinity;
    return this.#busy.has(group) || this.#options.polling.nowMs() - endedMs < HELD_MS;
  }

  /** Adds a node as a learner. A node that is already a member doesn't change. */
  addLearner(group: Group, node: number): Promise<OrderResult<"learner">> {
    return this.#exclusively(
      group,
      [node],
      (members) => this.#settle(group, (now) => joined(now, members)),
    );
  }

  /** Makes these nodes the only voters. New ones have to catch up as learners first. */
  setVoters(group: Group, nodes: readonly number[]): Promise<OrderResult<"membership">> {
    return this.#exclusively(group, nodes, async (voters) => {
      const known = await this.#settle(group, (now) => joined(now, voters));
      if ("refused" in known) return known;
      const coming = voters.filter((member) => !known.voters.includes(member));
      const failure = await this.#caughtUp(group, coming) ?? await this.#handOver(group, voters);
      return failure ?? await this.#settle(group, ({ learners }) => ({
        voters,
        learners: learners.filter((member) => !voters.includes(member)),
      }));
    });
  }

  /** Calls `work` with the members on these nodes, unless the order has to be refused. */
  async #exclusively<T>(
    group: Group,
    nodes: readonly number[],
    work: (members: readonly MemberId[]) => Promise<T>,
  ): Promise<T | OrderRefused> {
    if (!group.leads) return notLeader(group.status());
    if (this.#busy.has(group.id)) return { refused: "membership_busy" };
    const members = this.#membersOn(nodes);
    if ("refused" in members) return members;
    this.#busy.add(group.id);
    try {
      return await work(members);
    } finally {
      this.#endedMs.set(group.id, this.#options.polling.nowMs());
      this.#busy.delete(group.id);
    }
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
   */
  async #settle(
    group: Group,
    aim: (now: RaftStatus["membership"]) => MembershipChange,
  ): Promise<Members | OrderRefused> {
    const { polling } = this.#options;
    const untilMs = polling.nowMs() + SETTLE_MS_MAX;
    let isProposed = false;
    while (!polling.isOver()) {
      const status = group.status();
      const change = aim(status.membership);
      if (isSettled(status) && isSame(status.membership, change)) return change;
      if (!group.leads) return notLeader(status);
      const outdated = group.outdated(change);
      if (outdated.length > 0) return { refused: "node_outdated", nodes: outdated.map(nodeOf) };
      // Refused until any earlier change is committed, including the second half of a joint one.
      if (group.changeMembership(change) === undefined) isProposed = true;
      if (polling.nowMs() >= untilMs) {
        return { refused: isProposed ? "outcome_unknown" : "membership_busy" };
      }
      await polling.pause(SETTLE_POLL_MS);
    }
    return { refused: "shutting_down" };
  }

  /** Waits until learners can vote. Returns why that failed. */
  async #caughtUp(group: Group, coming: readonly MemberId[]): Promise<OrderRefused | undefined> {
    const { polling, present } = this.#options;
    const untilMs = polling.nowMs() + CATCH_UP_MS_MAX;
    while (!polling.isOver()) {
      if (!group.leads) return notLeader(group.status());
      const gone = coming.filter((member) => present(nodeOf(member)) !== member);
      if (gone.length > 0) return { refused: "node_absent", nodes: gone.map(nodeOf) };
      const nowMs = polling.nowMs();
      const late = coming.filter((member) =>
        !mayVote(group, member, this.#options.learners, nowMs)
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

/** The membership with these members, and without other stores of their nodes. */
function joined({ voters, learners }: Members, members: readonly MemberId[]): MembershipChange {
  const stays = (id: MemberId) =>
    members.includes(id) || !members.some((member) => nodeOf(member) === nodeOf(id));
  const isNew = (id: MemberId) => !voters.includes(id) && !learners.includes(id);
  return {
    voters: voters.filter(stays),
    learners: [...learners.filter(stays), ...members.filter(isNew)],
  };
}

function isSame(one: Members, other: Members): boolean {
  return areSame(one.voters, other.voters) && areSame(one.learners, other.learners);
}

function notLeader({ leader }: RaftStatus): OrderRefused {
  return { refused: "not_leader", leader };
}
