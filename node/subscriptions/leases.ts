import {
  type CommandResult,
  isUnavailable,
  isUnknown,
  type Unavailable,
  UNKNOWN,
} from "../../group/mod.ts";
import { type Clock, LruCache } from "../../io/mod.ts";
import { type GroupAccess, groupOf, type ResultOf } from "../../shard/mod.ts";
import type { LastLease, OfferedStream, StreamReturn, SubscriptionView } from "../../stream/mod.ts";
import { submitUntilKnown } from "../routing/retry.ts";
import { refusalOf, type SubscriptionRefusal } from "./changes.ts";
import { FolderTurns } from "./folder_turns.ts";
import type { Acknowledged, Wake, Work } from "./subscriptions.ts";
import type { LeaseTurn } from "./tokens.ts";

/**
 * A lease can move on to other streams of its group for this fraction of its duration, and at
 * most `TURNS_MAX` times. Then it goes through the home again, so that other groups get a turn.
 */
const SAME_GROUP_FRACTION = 0.1;
const TURNS_MAX = 10;
/** How often a worker's claim may ask a group for a stream before it returns without one. */
const ASKS_MAX = 200;
/** Maximum number of subscriptions for which a shard remembers which folder is served next. */
const BACKLOGS_MAX = 256;

/** Identifies a worker's lease on one stream, in a subscription with `concurrency`. */
export interface LeaseReference extends Wake {
  /** Version of the subscription. */
  readonly version: number;
  /** The group of the leased stream. */
  readonly group: number;
  readonly turn?: LeaseTurn | undefined;
}

/** What a worker gets for an acknowledgement. */
export interface Acknowledgement {
  /** Whether there are new events in other streams. */
  readonly hasMore: boolean;
  /** The next stream, if the worker wants one and there is one. */
  readonly next?: Work | undefined;
  /** Whether the event has failed for good. */
  readonly isLost?: boolean | undefined;
}

/** Returns the lease that a subscription view describes; undefined if it describes none. */
export function leaseOf(
  { version, generation, wakeId, group }: SubscriptionView,
): LeaseReference | undefined {
  return group === undefined ? undefined : { version, generation, wakeId, group };
}

/** Whether an acknowledgement came after its lease had already moved on to another stream. */
function isLate(result: CommandResult): boolean {
  return "ok" in result && result.ok === "acked" && result.isLate === true;
}

/**
 * Leases one stream of a subscription to each worker. The home group counts the workers; see
 * `stream/subscriptions/leases.ts`.
 */
export class StreamLeases {
  readonly #access: GroupAccess;
  readonly #clock: Clock;
  readonly #newWakeId: () => string;
  /** By subscription. Only `#trackBacklog()` counts as a use. */
  readonly #folderTurns = new LruCache<FolderTurns>(BACKLOGS_MAX);

  constructor(access: GroupAccess, clock: Clock, newWakeId: () => string) {
    this.#access = access;
    this.#clock = clock;
    this.#newWakeId = newWakeId;
  }

  /**
   * Gives a worker a stream of the folder whose turn it is.
   *
   * @param last the worker's previous lease, which this call ends
   */
  async acquire(id: string, worker: string, last?: LastLease): Promise<Work | SubscriptionRefusal> {
    let failure: Unavailable | undefined;
    for (let asks = 0; asks < ASKS_MAX; asks++) {
      const wakeId = this.#newWakeId();
      const claim = { type: "lease", id, action: "claim", generation: 0, wakeId, worker } as const;
      const folderTurns = this.#folderTurns.peek(id);
      // Prefer the groups whose folders are next to be served. Only do so on the first try,
      // because they may have no leader.
      const groups = asks === 0 ? folderTurns?.dueGroups() : undefined;
      const result = await this.#submit(this.#homeOf(id), { ...claim, last, groups });
      if (!("ok" in result) || result.ok !== "subscribed") return refusalOf(result);
      const { subscription } = result;
      const { version, generation, group, work, workers = 0, settings } = subscription;
      if (group === undefined) {
        const isFull = work.length > 0 && workers >= (settings.parallel?.concurrency ?? 0);
        return isFull
          ? { refused: "subscription_claimed", subscription }
          : { refused: "subscription_idle" };
      }
      const offer = { type: "offer_streams", id, version, generation, limit: 1 } as const;
      const command = { ...offer, folder: folderTurns?.take(group) };
      const offered = await this.#submit(group, command);
      // Don't try another group: this one may have assigned a stream to the lease, and only the
      // lease's expiry can take that stream back.
      if (isUnknown(offered)) return { unavailable: "no_leader" };
      if ("ok" in offered && offered.ok === "offered") {
        const { streams, more, over, turn: number } = offered;
        if (streams.length > 0) {
          if (over > 0) this.#reportDrained(id, version, group, over);
          const untilMs = this.#clock.wallMs() + SAME_GROUP_FRACTION * settings.leaseMs;
          const turn = number === undefined ? undefined : { number, untilMs };
          const hasMore = more || work.length > 1;
          this.#trackBacklog(subscription, hasMore);
          return { subscription, streams, more: hasMore, turn };
        }
        last = { generation, group, over, unused: true };
        continue;
      }
      // This group didn't hand out a stream, perhaps because it has no leader. Try another group.
      last = { generation, group, unused: true };
      if (failure !== undefined && asks >= work.length) break;
      if (isUnavailable(offered)) failure = offered;
    }
    if (last !== undefined) await this.#lease(id, "finish", last.generation, "");
    return failure ?? { refused: "subscription_idle" };
  }

  /**
   * Extends a lease, and records what the worker has processed of its stream.
   *
   * @param begins whether the worker is starting on its events. Except for the first lease, only
   * then does a lease count as an attempt.
   */
  async heartbeat(
    id: string,
    lease: LeaseReference,
    acks: readonly Acknowledged[],
    begins: boolean = false,
  ): Promise<Acknowledgement | SubscriptionRefusal> {
    const { version, generation, wakeId, group, turn } = lease;
    const extended = await this.#lease(id, "extend", generation, wakeId);
    if (!("created" in extended)) return extended;
    const ack = { type: "ack", id, version, generation } as const;
    if (begins) {
      // Ignore a rejection, after which the lease merely counts as an attempt.
      const begun = await this.#submit(group, { ...ack, begun: true, acks: [] });
      if (isUnavailable(begun)) return begun;
    }
    if (acks.length === 0) return { hasMore: false };
    const result = await this.#submit(group, { ...ack, acks, turn: turn?.number });
    const isAcked = "ok" in result && result.ok === "acked";
    if (isAcked) return { hasMore: false };
    if (!isFenced(result)) return await this.#reject(id, lease, result);
    // Either the stream has ended, or the lease expired while the acks were on their way.
    const held = await this.#lease(id, "extend", generation, wakeId);
    return "created" in held ? { hasMore: false } : held;
  }

  /**
   * Records what a worker has processed of its stream, and gives the stream back.
   *
   * @param wantsNext whether the worker wants another stream
   */
  async finish(
    id: string,
    lease: LeaseReference,
    acks: readonly Acknowledged[],
    end: StreamReturn,
    wantsNext: boolean = false,
  ): Promise<Acknowledgement | SubscriptionRefusal> {
    const { version, generation, wakeId, group, turn } = lease;
    const folderTurns = this.#folderTurns.peek(id);
    const stays = wantsNext && end.as === "done" && turn !== undefined &&
      turn.number < TURNS_MAX && turn.untilMs > this.#clock.wallMs() &&
      (folderTurns?.dueGroups()?.includes(group) ?? true);
    const ack = { type: "ack", id, version, generation, end, acks, turn: turn?.number } as const;
    const send = (next: boolean) =>
      Promise.all([
        this.#submit(group, next ? { ...ack, next, folder: folderTurns?.take(group) } : ack),
        next ? this.#access.ask(this.#homeOf(id), "subscription", { id, brief: true }) : undefined,
      ]);
    const sent = await send(stays);
    // If the lease has already moved on but the worker missed the response, get that stream again.
    const [result, found] = wantsNext && !stays && isLate(sent[0]) ? await send(true) : sent;
    const isAcked = "ok" in result && result.ok === "acked";
    const hasEnded = isFenced(result) &&
      "created" in await this.#lease(id, "extend", generation, wakeId);
    if (!isAcked && !hasEnded) return await this.#reject(id, lease, result);
    if (isAcked && result.next !== undefined && found !== undefined) {
      return this.#nextInGroup(lease, found, result.next, result);
    }
    if (isAcked && result.isLate) return { hasMore: false };
    const backlog = isAcked ? result.run : undefined;
    const lost = isAcked && result.isLost ? { isLost: true } : {};
    if (wantsNext) {
      const next = await this.acquire(id, "", { generation, group, backlog });
      if ("streams" in next) return { hasMore: next.more, next, ...lost };
      if (isUnavailable(next)) return UNKNOWN;
      const isNone = "refused" in next &&
        (next.refused === "subscription_idle" || next.refused === "subscription_claimed");
      return isNone ? { hasMore: next.refused === "subscription_claimed", ...lost } : next;
    }
    const finished = await this.#lease(id, "finish", generation, wakeId);
    if ("created" in finished) {
      return { hasMore: backlog !== undefined || finished.subscription.work.length > 0, ...lost };
    }
    if (isUnavailable(finished)) return UNKNOWN;
    // If this is a retry after a lost response, the first request has already ended the lease.
    const isRepeated = "refused" in finished && finished.refused === "subscription_fenced" &&
      acks.length > 0;
    return isRepeated ? { hasMore: backlog !== undefined } : finished;
  }

  /** Ends a lease whose acknowledgement has failed, unless a retry can still succeed. */
  async #reject(
    id: string,
    { generation, wakeId }: LeaseReference,
    result: CommandResult,
  ): Promise<SubscriptionRefusal> {
    if (!isUnavailable(result)) await this.#lease(id, "finish", generation, wakeId);
    return refusalOf(result);
  }

  /**
   * Builds the response for a worker that keeps its lease and gets the next stream of the same
   * group. This needs no command to the subscription's home group.
   */
  #nextInGroup(
    { version, generation, wakeId, group, turn }: LeaseReference,
    found: ResultOf<"subscription"> | Unavailable,
    stream: OfferedStream,
    { run: backlog, over }: {
      readonly run?: number | undefined;
      readonly over?: number | undefined;
    },
  ): Acknowledgement | SubscriptionRefusal {
    // Failing is safe here: the worker retries, and gets the same stream.
    if (isUnavailable(found)) return UNKNOWN;
    const { subscription: home } = found;
    if (home?.version !== version) return { refused: "subscription_not_found" };
    if (over !== undefined) this.#reportDrained(home.id, version, group, over);
    const more = backlog !== undefined || home.work.some((other) => other !== group);
    this.#trackBacklog(home, more);
    const subscription = { ...home, generation, wakeId, group };
    const next = turn && { ...turn, number: turn.number + 1 };
    return { hasMore: more, next: { subscription, streams: [stream], more, turn: next } };
  }

  /** Keeps a subscription's round-robin order of folders while it has a backlog; else drops it. */
  #trackBacklog({ id, work }: SubscriptionView, hasBacklog: boolean): void {
    if (!hasBacklog) return this.#folderTurns.delete(id);
    const folderTurns = this.#folderTurns.peek(id) ??
      new FolderTurns(this.#access, this.#clock, id);
    this.#folderTurns.set(id, folderTurns);
    folderTurns.refresh(work);
  }

  /** Tells the home group that `group` has no streams to hand out, so later claims skip it. */
  #reportDrained(id: string, version: number, group: number, since: number): void {
    void this.#submit(this.#homeOf(id), { type: "report_drained", id, version, group, since });
  }

  /** Takes a stream back from a worker whose lease has run out. */
  async expire(id: string, lease: LeaseReference): Promise<void> {
    const { version, generation, wakeId, group } = lease;
    // Expire the lease in the home group first, so that the worker can't extend it any more.
    const expired = await this.#lease(id, "expire", generation, wakeId);
    if (!("created" in expired)) return;
    const end = { as: "expired", error: "the worker's lease has ended" } as const;
    const ack = { type: "ack", id, version, generation, end, acks: [] } as const;
    const result = await this.#submit(group, ack);
    if (!isUnavailable(result)) await this.#lease(id, "finish", generation, wakeId);
  }

  async #lease(
    id: string,
    action: "extend" | "finish" | "expire",
    generation: number,
    wakeId: string,
  ) {
    const lease = { type: "lease", id, action, generation, wakeId } as const;
    const result = await this.#submit(this.#homeOf(id), lease);
    return "ok" in result && result.ok === "subscribed" ? result : refusalOf(result);
  }

  #submit(group: number, command: Parameters<GroupAccess["submit"]>[1]): Promise<CommandResult> {
    return submitUntilKnown(this.#access, this.#clock, group, command);
  }

  #homeOf(id: string): number {
    return groupOf(id, this.#access.groupCount);
  }
}

/** Whether the group has taken the stream back. During a valid lease, the stream must have ended. */
function isFenced(result: CommandResult): boolean {
  return "refused" in result && result.refused === "subscription_fenced";
}
