import { isUnavailable, type Unavailable, UNKNOWN } from "../../group/mod.ts";
import type { Clock, Random } from "../../io/mod.ts";
import { bucketOf } from "../../protocol/mod.ts";
import { type GroupAccess, groupOf, type ResultOf } from "../../shard/mod.ts";
import {
  DELIVERIES,
  type OfferedStream,
  type StreamKey,
  type SubscriptionView,
} from "../../stream/mod.ts";
import { newId } from "../formation/node_data.ts";
import { allGroups, askAll } from "../routing/cluster.ts";
import { submitUntilKnown } from "../routing/retry.ts";
import type { Streams } from "../streams/streams.ts";
import {
  refusalOf,
  type SubscriptionChange,
  SubscriptionChanges,
  type SubscriptionFound,
  type SubscriptionRefusal,
} from "./changes.ts";
import { StreamLeases } from "./leases.ts";
import { groupsToAskAgain, shareOf, sortedStreams } from "./listing.ts";
import { type Progress, progressOf } from "./progress.ts";
import type { LeaseTurn } from "./tokens.ts";
import { fitIntoWebhook } from "./webhook_size.ts";

/** Maximum number of streams that a worker gets at a time. */
export const STREAMS_PER_WAKE_MAX = 1_000;

/** Streams with new events, in the order in which each group hands them out. */
export type StreamsByGroup = ReadonlyMap<number, readonly OfferedStream[]>;

/** The streams that a worker gets. */
export interface Work {
  readonly subscription: SubscriptionView;
  readonly streams: readonly OfferedStream[];
  /** Without `concurrency`: the groups that `streams` come from. */
  readonly byGroup?: StreamsByGroup;
  /** Whether other streams have new events, too. */
  readonly more: boolean;
  /** Set if the worker can keep this lease for further streams of the same group. */
  readonly turn?: LeaseTurn | undefined;
}

/** What a worker has processed of a stream. */
export interface Acknowledged {
  readonly key: StreamKey;
  /** The worker has processed all bytes before this offset. */
  readonly offset: number;
}

/** Identifies one notification of workers (a "wake"). Only a subscription's latest is valid. */
export type Wake = Pick<SubscriptionView, "generation" | "wakeId">;

/** Creates subscriptions, and gives their streams to workers. */
export class Subscriptions {
  readonly #access: GroupAccess;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #streams: Pick<Streams, "findGroup">;
  readonly #changes: SubscriptionChanges;
  /** When workers' claims find nothing, all groups are asked. This merges those queries. */
  readonly #finds = new CoalescedCalls<Map<number, ResultOf<"linked">> | Unavailable | undefined>();
  readonly #polls = new CoalescedCalls<ResultOf<"subscription"> | Unavailable>();
  /** Leases on single streams, which subscriptions with `concurrency` use. */
  readonly leases: StreamLeases;

  constructor(
    access: GroupAccess,
    clock: Clock,
    random: Random,
    streams: Pick<Streams, "findGroup">,
  ) {
    this.#access = access;
    this.#clock = clock;
    this.#random = random;
    this.#streams = streams;
    this.#changes = new SubscriptionChanges(access, clock);
    this.leases = new StreamLeases(access, clock, () => this.newWakeId());
  }

  /** Changes a subscription. Resolves once all groups know of it. */
  change(command: SubscriptionChange): Promise<SubscriptionFound | SubscriptionRefusal> {
    return this.#changes.change(command);
  }

  /** Changes the settings of a subscription. Resolves once all groups know them. */
  configure<T extends object>(
    ...change: Parameters<typeof SubscriptionChanges.prototype.configure<T>>
  ): Promise<SubscriptionFound | SubscriptionRefusal | T> {
    return this.#changes.configure<T>(...change);
  }

  /**
   * Sends a changed subscription to the affected groups, and then records in its home group that
   * they all have this revision. Idempotent.
   */
  propagate(view: SubscriptionView, isDeleted: boolean): Promise<Unavailable | undefined> {
    return this.#changes.propagate(view, isDeleted);
  }

  /** A subscription and, unless `isBrief` is set, the streams that are linked to it by name. */
  async find(
    id: string,
    isBrief: boolean = false,
  ): Promise<
    | { readonly subscription?: SubscriptionView; readonly links: readonly StreamKey[] }
    | Unavailable
  > {
    return await this.#access.ask(this.homeOf(id), "subscription", { id, brief: isBrief });
  }

  /** Returns a subscription without its streams. Concurrent calls share one request. */
  poll(id: string): Promise<ResultOf<"subscription"> | Unavailable> {
    return this.#polls.run(id, () => this.find(id, true));
  }

  /** Returns the subscriptions limited to `bucket`. If it is empty, those not limited to any. */
  async all(bucket: string): Promise<SubscriptionView[] | Unavailable> {
    const homes = await askAll(this.#access, "subscriptions", { beside: undefined });
    if (!Array.isArray(homes)) return homes;
    return homes.flatMap(({ subscriptions }) => subscriptions)
      .filter(({ id }) => bucketOf(id) === bucket)
      .sort((one, other) => one.id < other.id ? -1 : 1);
  }

  /** Returns a subscription and up to `limit` of its streams whose keys begin with `prefix`. */
  async get(
    id: string,
    limit: number,
    prefix?: string,
  ): Promise<Work & Progress & { readonly links: readonly StreamKey[] } | SubscriptionRefusal> {
    const found = await this.#access.ask(this.homeOf(id), "subscription", { id });
    if (isUnavailable(found)) return found;
    const { subscription, links } = found;
    if (subscription === undefined) return { refused: "subscription_not_found" };
    const groups = subscription.groups ?? allGroups(this.#access);
    // With a prefix, the caller looks for particular streams, so a sample won't do.
    const share = prefix ? limit : shareOf(limit, groups.length);
    const results = await this.#linked(subscription, share, prefix);
    if (isUnavailable(results)) return results;
    if (share < limit) {
      const again = groupsToAskAgain(results, share, limit);
      const rest = await this.#linked({ id, groups: again }, limit);
      if (isUnavailable(rest)) return rest;
      for (const [group, result] of rest) results.set(group, result);
    }
    const streams = sortedStreams(results, links, prefix);
    const progress = progressOf(subscription, [...results.values()]);
    return {
      subscription,
      streams: streams.slice(0, limit),
      more: streams.length > limit,
      links,
      ...progress,
    };
  }

  /** Gives a worker the streams with new events. */
  async claim(id: string, worker: string): Promise<Work | SubscriptionRefusal> {
    const known = await this.#access.ask(this.homeOf(id), "subscription", { id, brief: true });
    if (isUnavailable(known)) return known;
    const { subscription } = known;
    if (subscription === undefined) return { refused: "subscription_not_found" };
    if (subscription.copyOf !== undefined) return { refused: "subscription_idle" };
    if (subscription.settings.parallel !== undefined) {
      const isPulled = !DELIVERIES[subscription.settings.delivery].pushesWork;
      return isPulled ? await this.#acquireLease(id, worker) : { refused: "invalid_subscription" };
    }
    const groups = await this.#groupsWithEvents(subscription);
    if (isUnavailable(groups)) return groups;
    const wakeId = this.newWakeId();
    const claim = { type: "lease", id, action: "claim", generation: 0, wakeId, worker } as const;
    if (groups.length === 0) {
      if (DELIVERIES[subscription.settings.delivery].pushesWork) {
        return { refused: "invalid_subscription" };
      }
      if (subscription.phase === "held") return { refused: "subscription_claimed", subscription };
      return { refused: "subscription_idle" };
    }
    const result = await submitUntilKnown(this.#access, this.#clock, this.homeOf(id), claim);
    if (!("ok" in result) || result.ok !== "subscribed") return refusalOf(result);
    const work = await this.offer(result.subscription, groups);
    if (isUnavailable(work) || work.streams.length > 0) return work;
    await this.finish(id, result.subscription);
    return { refused: "subscription_idle" };
  }

  /** Leases one stream to a worker, even if the home group doesn't know of its new events yet. */
  async #acquireLease(id: string, worker: string): Promise<Work | SubscriptionRefusal> {
    const work = await this.leases.acquire(id, worker);
    if (!("refused" in work) || work.refused !== "subscription_idle") return work;
    const found = await this.#finds.run(id, async () => {
      const known = await this.find(id, true);
      return isUnavailable(known) || known.subscription === undefined
        ? undefined
        : await this.#linked(known.subscription, 0);
    });
    if (found === undefined || isUnavailable(found)) return found ?? work;
    for (const [group, { run: backlog }] of found) {
      if (backlog !== undefined) {
        return await this.leases.acquire(id, worker, { generation: 0, group, backlog });
      }
    }
    return work;
  }

  /**
   * Assigns the streams with new events to a generation, and returns them.
   *
   * @param generation by default, the present one; 0 only reads
   */
  offer(
    subscription: SubscriptionView,
    groups: readonly number[],
    generation: number = subscription.generation,
  ): Promise<Work | Unavailable> {
    const limit = Math.max(1, Math.floor(STREAMS_PER_WAKE_MAX / Math.max(1, groups.length)));
    return this.#offer(subscription, new Map(groups.map((group) => [group, limit])), generation);
  }

  /**
   * Assigns as many streams with new events to the present generation as fit into a webhook.
   *
   * @param isBacklog whether streams were left over the last time. A group moves the streams that
   * it assigns to the end of its queue, so some might never be sent if it kept assigning too many.
   * During a backlog, an additional read therefore finds out how many fit.
   */
  async offerForWebhook(
    subscription: SubscriptionView,
    isBacklog: boolean,
  ): Promise<Work | Unavailable> {
    const { work: groups, generation } = subscription;
    const first = fitted(await this.offer(subscription, groups, isBacklog ? 0 : generation));
    if (!isBacklog || isUnavailable(first)) return first;
    const limits = new Map(
      Array.from(first.byGroup ?? [], ([group, { length }]) => [group, length]),
    );
    const work = fitted(await this.#offer(subscription, limits, generation));
    return isUnavailable(work) ? work : { ...work, more: work.more || first.more };
  }

  /** @param limits the groups to ask, each with the number of streams that it may return */
  async #offer(
    subscription: SubscriptionView,
    limits: ReadonlyMap<number, number>,
    generation: number,
  ): Promise<Work | Unavailable> {
    const { id, version } = subscription;
    const byGroup = new Map<number, readonly OfferedStream[]>();
    let more = false;
    const results = await Promise.all(Array.from(limits, async ([group, limit]) => {
      const offer = { type: "offer_streams", id, version, generation, limit } as const;
      const result = await submitUntilKnown(this.#access, this.#clock, group, offer);
      if (!("ok" in result) || result.ok !== "offered") return result;
      if (result.streams.length > 0) byGroup.set(group, result.streams);
      more ||= result.more;
      if (result.over === 0) return undefined;
      const drained = { type: "report_drained", id, version, group, since: result.over } as const;
      return await submitUntilKnown(this.#access, this.#clock, this.homeOf(id), drained);
    }));
    const streams = [...byGroup.values()].flat();
    const failure = results.find((result) => result !== undefined && isUnavailable(result));
    if (failure !== undefined && isUnavailable(failure) && streams.length === 0) return failure;
    more ||= failure !== undefined && isUnavailable(failure) ||
      streams.length > STREAMS_PER_WAKE_MAX;
    return { subscription, streams: streams.slice(0, STREAMS_PER_WAKE_MAX), more, byGroup };
  }

  /**
   * Whether all streams of a worker wait exactly as when it got them. False if a group can't tell,
   * because it has no leader.
   */
  async isUntouched({ subscription, streams: all, byGroup }: Work): Promise<boolean> {
    const { id, group, generation } = subscription;
    // One group at a time, because the first one usually shows that a worker has made progress.
    for (
      const [asked, streams] of group === undefined ? byGroup ?? [] : [[group, all] as const]
    ) {
      const offered = { generation, streams };
      const result = await this.#access.ask(asked, "linked", { id, limit: 0, offered });
      if (isUnavailable(result) || result.areUntouched !== true) return false;
    }
    return true;
  }

  /** Returns one stream with new events, from the groups that have reported a backlog. */
  async firstWaiting(subscription: SubscriptionView): Promise<Work | undefined> {
    const { id, work } = subscription;
    for (const group of work) {
      // Ask for the count only. If a group without new events were asked for a stream, it would
      // search for streams that have none.
      const state = await this.#access.ask(group, "linked", { id, limit: 0 });
      if (isUnavailable(state) || state.open === 0) continue;
      const found = await this.#access.ask(group, "linked", { id, limit: 1 });
      if (!isUnavailable(found)) return { subscription, streams: found.streams, more: true };
    }
    return undefined;
  }

  /**
   * Records what a worker has processed, and extends its lease, or ends it with `isDone`.
   *
   * @returns whether there are new events
   */
  async acknowledge(
    id: string,
    wake: Wake,
    acks: readonly Acknowledged[],
    isDone: boolean,
  ): Promise<{ readonly hasMore: boolean } | SubscriptionRefusal> {
    const extended = await this.#lease(id, "extend", wake);
    if (!("subscription" in extended) || !("created" in extended)) return extended;
    const result = await this.#acknowledgeHeld(extended.subscription, wake, acks, isDone);
    return isUnavailable(result) ? UNKNOWN : result;
  }

  /** The steps of an acknowledgement after its lease is extended. Each changes another group. */
  async #acknowledgeHeld(
    subscription: SubscriptionView,
    wake: Wake,
    acks: readonly Acknowledged[],
    isDone: boolean,
  ): Promise<{ readonly hasMore: boolean } | SubscriptionRefusal> {
    const result = await this.#ack(subscription, acks, ({ key }) => this.homeOf(key));
    if (!("missing" in result)) return result;
    const { missing } = result;
    if (missing.length > 0) {
      // A missing stream may be a fork, stored outside its path's home group. Look up its group.
      const groups = new Map<StreamKey, number>();
      for (const { key } of missing) {
        const group = await this.#streams.findGroup(key);
        if (typeof group === "object") return group;
        if (group !== undefined) groups.set(key, group);
      }
      const forks = missing.filter(({ key }) => groups.has(key));
      const rest = await this.#ack(subscription, forks, ({ key }) => groups.get(key) ?? 0);
      if (!("missing" in rest)) return rest;
    }
    if (!isDone) return { hasMore: false };
    const finished = await this.finish(subscription.id, wake);
    if (finished !== undefined) return finished;
    const groups = await this.#groupsWithEvents(subscription);
    return isUnavailable(groups) ? groups : { hasMore: groups.length > 0 };
  }

  /**
   * Sends each acknowledgement to the group that `groupOf` picks, to advance its stream's cursor.
   * Returns the acknowledgements whose stream wasn't in that group.
   */
  async #ack(
    { id, version, generation }: SubscriptionView,
    acks: readonly Acknowledged[],
    groupOf: (ack: Acknowledged) => number,
  ): Promise<{ readonly missing: readonly Acknowledged[] } | SubscriptionRefusal> {
    const results = await Promise.all(
      Array.from(Map.groupBy(acks, groupOf), async ([group, acks]) => {
        const command = { type: "ack", id, version, generation, acks } as const;
        return await submitUntilKnown(this.#access, this.#clock, group, command);
      }),
    );
    const missing = new Set<StreamKey>();
    for (const result of results) {
      if (!("ok" in result)) return refusalOf(result);
      if (result.ok === "acked") {
        result.missing.forEach((key) => missing.add(key));
      }
    }
    return { missing: acks.filter(({ key }) => missing.has(key)) };
  }

  /** Ends a worker's lease. Returns the reason if that fails, and otherwise undefined. */
  async finish(id: string, wake: Wake): Promise<SubscriptionRefusal | undefined> {
    const result = await this.#lease(id, "finish", wake);
    if ("created" in result) return undefined;
    return result;
  }

  /** Home group of a subscription. */
  homeOf(id: string): number {
    return groupOf(id, this.#access.groupCount);
  }

  /** Returns a random id for a new notification of workers. */
  newWakeId(): string {
    return `w_${newId({ random: this.#random })}`;
  }

  async #lease(
    id: string,
    action: "extend" | "finish",
    { generation, wakeId }: Wake,
  ): Promise<SubscriptionFound | SubscriptionRefusal> {
    const command = { type: "lease", id, action, generation, wakeId } as const;
    const result = await submitUntilKnown(this.#access, this.#clock, this.homeOf(id), command);
    return "ok" in result && result.ok === "subscribed" ? result : refusalOf(result);
  }

  /** Returns the groups with new events, even if they haven't told the home group yet. */
  async #groupsWithEvents(subscription: SubscriptionView): Promise<number[] | Unavailable> {
    const results = await this.#linked(subscription, 0);
    if (isUnavailable(results)) return results;
    return Array.from(results).filter(([, { open }]) => open > 0).map(([group]) => group);
  }

  /** Asks each group that knows a subscription about its streams. */
  async #linked(
    { id, groups }: Pick<SubscriptionView, "id" | "groups">,
    limit: number,
    prefix?: string,
  ): Promise<Map<number, ResultOf<"linked">> | Unavailable> {
    const asked = groups ?? allGroups(this.#access);
    const results = await Promise.all(
      asked.map(async (group) =>
        [group, await this.#access.ask(group, "linked", { id, limit, prefix })] as const
      ),
    );
    const found = new Map<number, ResultOf<"linked">>();
    for (const [group, result] of results) {
      if (isUnavailable(result)) return result;
      found.set(group, result);
    }
    return found;
  }
}

/** Coalesces calls by name: all calls that arrive before a run begins share its result. */
class CoalescedCalls<T> {
  /** By name, the last run, and whether it has begun. */
  readonly #runs = new Map<string, { readonly result: Promise<T>; hasBegun: boolean }>();

  run(name: string, work: () => Promise<T>): Promise<T> {
    const last = this.#runs.get(name);
    if (last?.hasBegun === false) return last.result;
    const begin = () => {
      run.hasBegun = true;
      return work();
    };
    const before = last?.result ?? Promise.resolve();
    const result = before.then(begin, begin).finally(() => {
      if (this.#runs.get(name) === run) this.#runs.delete(name);
    });
    const run = { result, hasBegun: false };
    this.#runs.set(name, run);
    return result;
  }
}

/** Leaves out the streams that don't fit into a webhook. */
function fitted(work: Work | Unavailable): Work | Unavailable {
  if (isUnavailable(work) || work.byGroup === undefined) return work;
  const byGroup = fitIntoWebhook(work.subscription, work.byGroup);
  const streams = [...byGroup.values()].flat();
  return { ...work, streams, byGroup, more: work.more || streams.length < work.streams.length };
}
