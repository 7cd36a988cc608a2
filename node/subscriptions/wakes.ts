import {
  type CommandResult,
  type Group,
  isUnavailable,
  type Unavailable,
} from "../../group/mod.ts";
import { isDelivered, type WebhookResult } from "../../io/egress/mod.ts";
import { type Clock, pause } from "../../io/mod.ts";
import { isGatewayFailure } from "../../protocol/mod.ts";
import type { GroupAccess } from "../../shard/mod.ts";
import {
  DELIVERIES,
  isWakeDue,
  type StreamKey,
  type StreamReturn,
  type Subscription,
  type SubscriptionView,
  viewOf,
} from "../../stream/mod.ts";
import { submitUntilKnown } from "../routing/retry.ts";
import {
  type Delivery,
  PROBLEM_LENGTH_MAX,
  problemOf,
  saysDone,
  wakeProblemOf,
} from "./delivery.ts";
import { leaseOf } from "./leases.ts";
import { Stalls } from "./stalls.ts";
import type { Subscriptions, Work } from "./subscriptions.ts";

/** If a webhook request is cut off after at least this long, its receiver may still be working. */
const LONG_REQUEST_MS = 3_000;
/** How long to wait for a long job's heartbeat. Clients send one at least every 3 s. */
const HEARTBEAT_WAIT_MS = 12_000;
const HEARTBEAT_POLL_MS = 250;
/** Per subscription: how many streams a node remembers whose webhook request was cut off. */
const CUT_OFF_MAX = 1_000;

/** Options of {@linkcode Wakes}. */
export interface WakesOptions {
  readonly access: GroupAccess;
  readonly subscriptions: Subscriptions;
  readonly clock: Clock;
  readonly delivery: Delivery;
  readonly signal: AbortSignal;
  /** Runs `work` unless work with the same name is already running. */
  readonly once: (name: string, work: () => Promise<unknown>) => void;
}

/** What this node has sent to the workers of a subscription. */
interface DeliveryState {
  /** Id of the last wake (a notification of workers) that this node has begun. */
  begun: string;
  /** Id of the last wake that this node has sent to workers. */
  notified: string;
  /** Number of webhooks that the receiver hasn't responded to. */
  open: number;
  /** When the receiver last accepted a webhook. */
  acceptedMs: number;
  /**
   * Streams whose last webhook was cut off. Their next worker has to say when it begins, because a
   * crash in the job looks the same as a receiver that is down.
   */
  readonly cutOff: Set<StreamKey>;
  /** Without `concurrency`: whether streams were left over after the last webhook. */
  isBacklog: boolean;
  /** The stalled webhooks, and the revision of the subscription that they belong to. */
  stalls?: { readonly revision: number; readonly all: Stalls };
  /** This node's replica of the subscription's home group. */
  home?: Group;
}

/**
 * Wakes workers, from the leader of their subscription's home group. Like all that leaders do, it can be
 * interrupted and repeated, also by two nodes at once.
 *
 * A wake is for one worker, which gets all streams with new events. With `concurrency`, each worker gets
 * one: a wake event has all of them ask for a stream, and a webhook is sent for each stream.
 */
export class Wakes {
  /** How often this node has tried to wake workers, and how often that succeeded or failed. */
  readonly counts = { wakes: 0, delivered: 0, failed: 0 };
  readonly #options: WakesOptions;
  readonly #sent = new Map<string, DeliveryState>();

  constructor(options: WakesOptions) {
    this.#options = options;
  }

  /** Forgets a subscription that was deleted. */
  forget(id: string): void {
    this.#sent.delete(id);
  }

  /**
   * Wakes a subscription's workers and expires its leases, if that is due.
   *
   * @param isHeldBack whether webhooks must not be sent
   */
  startDueWork(group: Group, subscription: Subscription, isHeldBack: () => boolean): void {
    const { once, subscriptions } = this.#options;
    const { id, version, settings, leases, phase, wakeId, untilMs, failures } = subscription;
    const { nowMs } = group;
    this.#sent.get(id)?.stalls?.all.notice(subscription, nowMs);
    for (const lease of leases.values()) {
      if (lease.untilMs > nowMs) continue;
      const { generation } = lease;
      once(`${id} ${generation}`, () => subscriptions.leases.expire(id, { ...lease, version }));
    }
    const isParallel = settings.parallel !== undefined;
    const { pushesWork, leavesCluster } = DELIVERIES[settings.delivery];
    const needsNotice = phase === "waking" && untilMs > nowMs &&
      this.#sentTo(id).notified !== wakeId;
    const isDue = isParallel ? isWakeDue(subscription, nowMs) : subscription.isDue(nowMs);
    if ((!needsNotice && !isDue) || (leavesCluster && isHeldBack())) return;
    this.#sentTo(id).home = group;
    if (!isParallel || !pushesWork) {
      const view = viewOf(subscription);
      once(id, () => this.#wake(view, nowMs));
    } else if (failures === 0 || this.#sentTo(id).open === 0) {
      // After a failure, send only one request at a time, to probe whether the receiver is back.
      once(id, () => this.#sendAll(id, () => group.leads && !isHeldBack()));
    }
  }

  /**
   * Wakes workers. Reuses the subscription's current wake (its id and generation) if that is still
   * valid, and otherwise begins a new one.
   */
  async #wake(view: SubscriptionView, nowMs: number): Promise<void> {
    const { id, phase, wakeId, untilMs, settings } = view;
    // The backoff after a stall has changed the subscription, so `view` is outdated.
    if (await this.#sentTo(id).stalls?.all.hasStalled()) return;
    const isWaking = phase === "waking" && untilMs > nowMs;
    // If another node began this notification, it may already have sent the webhook. So don't
    // reuse the notification, but start a new generation.
    const isOwn = this.#sentTo(id).begun === wakeId || !DELIVERIES[settings.delivery].pushesWork;
    if (isWaking && isOwn) return await this.#notifyWorkers(view);
    if (phase !== "idle" && !isWaking && settings.parallel === undefined) {
      return void await this.#change(view, "expire", "");
    }
    const woken = await this.#change(view, "wake", this.#options.subscriptions.newWakeId());
    if ("ok" in woken && woken.ok === "subscribed") await this.#notifyWorkers(woken.subscription);
  }

  /** Sends workers the subscription's current notification, as a webhook or a wake event. */
  async #notifyWorkers(subscription: SubscriptionView): Promise<void> {
    const { subscriptions } = this.#options;
    const { id, wakeId, work: groups, settings } = subscription;
    const { pushesWork } = DELIVERIES[settings.delivery];
    const sent = this.#sentTo(id);
    sent.begun = wakeId;
    // An event in the wake stream names only one stream with new events, so one is enough here.
    // Workers get all such streams when they claim the subscription.
    const work = pushesWork
      ? await subscriptions.offerForWebhook(subscription, sent.isBacklog)
      : await subscriptions.firstWaiting(subscription) ??
        await subscriptions.offer(subscription, groups, 0);
    if (isUnavailable(work)) return;
    sent.isBacklog = work.more;
    // If no stream is left, the events were acknowledged or deleted in the meantime. `offer()`
    // has already told the home group.
    const isOver = work.streams.length === 0;
    if (isOver && settings.parallel === undefined) {
      return void await subscriptions.finish(id, subscription);
    }
    sent.notified = wakeId;
    if (isOver) return;
    await this.#deliver(work);
  }

  /** Notifies a worker by webhook or wake event. Returns the worker's next stream, if any. */
  #deliver(work: Work, wantsNext?: () => boolean): Promise<Work | undefined> {
    switch (work.subscription.settings.delivery) {
      case "webhook":
        return this.#send(work, wantsNext);
      case "pull-wake":
        return this.#announce(work);
      default:
        return work.subscription.settings.delivery satisfies never;
    }
  }

  async #announce({ subscription, streams }: Work): Promise<undefined> {
    this.counts.wakes++;
    const result = await this.#options.delivery.announce(subscription, streams[0]?.key);
    // A stale producer epoch means that a later wake event is already stored. It has woken the
    // workers, so count this one as delivered.
    const isLate = "refused" in result && result.refused === "producer_epoch_stale";
    if ("ok" in result || isLate) {
      this.counts.delivered++;
      if (subscription.failures > 0) await this.#change(subscription, "reach");
      return;
    }
    this.counts.failed++;
    await this.#delay(subscription, wakeProblemOf(result));
  }

  /** Sends one webhook per stream, up to the subscription's `concurrency`. */
  async #sendAll(id: string, isAllowed: () => boolean): Promise<void> {
    const { subscriptions, once } = this.#options;
    while (isAllowed()) {
      const work = await subscriptions.leases.acquire(id, "");
      if (!("streams" in work)) return;
      const { generation, failures } = work.subscription;
      const sent = this.#sentTo(id);
      sent.open++;
      once(`${id} ${generation} webhook`, async () => {
        try {
          let next: Work | undefined = work;
          while (next !== undefined) next = await this.#deliver(next, isAllowed);
        } finally {
          sent.open--;
        }
      });
      if (failures > 0) return;
    }
  }

  /**
   * Sends a webhook. Returns the next stream if the receiver has processed this one.
   *
   * @param wantsNext whether it may get another one; only with `concurrency`
   */
  async #send(work: Work, wantsNext = () => false): Promise<Work | undefined> {
    const { subscriptions, delivery, clock, signal } = this.#options;
    const { subscription, streams } = work;
    const { id, failures } = subscription;
    const lease = leaseOf(subscription);
    const sent = this.#sentTo(id);
    const stalls = this.#stallsOf(subscription);
    const backoff = lease && await stalls.backoffFor(work);
    if (lease !== undefined && backoff !== undefined) {
      // mark: a stream backs off after its webhook has stalled
      return void await subscriptions.leases.finish(id, lease, [], backoff);
    }
    const beganMs = clock.monotonicMs();
    this.counts.wakes++;
    const response = delivery.send({
      ...work,
      streams: streams.map((one) => {
        const wasCutOff = sent.cutOff.delete(one.key);
        return wasCutOff ? { lostLeases: 1, ...one } : one;
      }),
    });
    const leaseState = stalls.track(work, response);
    const result = await response;
    const isSlow = isCutOff(result) && clock.monotonicMs() - beganMs >= LONG_REQUEST_MS &&
      await this.#isStillWorking(subscription);
    // The node is stopping, so let the lease expire.
    if (signal.aborted) return undefined;
    const current = sent.home?.state.subscriptions.get(id);
    if (sent.home && current) stalls.notice(current, sent.home.nowMs);
    const state = await leaseState();
    if (!isUnavailable(result) && (isSlow || isDelivered(result))) {
      this.counts[state === "stalled" ? "failed" : "delivered"]++;
      if (state === "stalled") return undefined;
      sent.acceptedMs = clock.monotonicMs();
      const isDone = saysDone(result);
      // Record that the receiver was reached. Without `concurrency`, a receiver that isn't done yet
      // thereby holds the whole subscription. With it, this is only needed after failures.
      if (lease === undefined ? !isDone : failures > 0) {
        // An extension holds it, too, but keeps the error of a stall until there is progress.
        if (lease === undefined && stalls.isStalling) await delivery.extend(subscription);
        else await this.#change(subscription, "reach");
      }
      if (!isDone) return undefined;
      stalls.forget(work);
      stalls.noteProgress(work);
      const acks = streams.map(({ key, tail }) => ({ key, offset: tail }));
      if (lease === undefined) {
        return void await subscriptions.acknowledge(id, subscription, acks, true);
      }
      const end = { as: "done" } as const;
      const acknowledged = await subscriptions.leases.finish(
        id,
        lease,
        acks,
        end,
        wantsNext(),
      );
      return "next" in acknowledged ? acknowledged.next : undefined;
    }
    stalls.forget(work);
    if (lease === undefined && isUnavailable(result)) {
      // The signing keys are unavailable. Reset `notified`, so that this wake is sent again.
      sent.notified = "";
      return undefined;
    }
    this.counts.failed++;
    const problem = problemOf(result);
    const end = lease && failureOf(result, problem, sent.acceptedMs >= beganMs);
    // Without `concurrency`, a stall has its backoff already, and progress needs none.
    const isSettled = lease === undefined &&
      (state === "stalled" || (state === "ended" && !saysDown(result)));
    if (end === undefined && !isSettled) await this.#delay(subscription, problem, result);
    if (lease === undefined) return undefined;
    const mayHaveCrashed = end === undefined && isCutOff(result);
    if (mayHaveCrashed && sent.cutOff.size < CUT_OFF_MAX) {
      for (const { key } of streams) sent.cutOff.add(key);
    }
    const error = problem.slice(0, PROBLEM_LENGTH_MAX);
    const unlessBegun = { as: "expired", error, isUncounted: true } as const;
    const back = end ?? (mayHaveCrashed ? unlessBegun : { as: "done" } as const);
    await subscriptions.leases.finish(id, lease, [], back);
    return undefined;
  }

  /**
   * Returns whether the receiver of a cut-off webhook is still working: it extends or ends its
   * lease. Reclaiming the stream in that case would repeat a long job forever.
   */
  async #isStillWorking(subscription: SubscriptionView): Promise<boolean> {
    const { delivery, clock, signal } = this.#options;
    const { id, generation, wakeId, settings } = subscription, lease = leaseOf(subscription);
    const { home } = this.#sentTo(id);
    const endMs = () => {
      const current = home?.state.subscriptions.get(id);
      const held = lease === undefined ? current : current?.leases.get(generation);
      return held?.wakeId === wakeId ? held.untilMs : undefined;
    };
    await delivery.extend(subscription);
    const before = endMs();
    const untilMs = clock.monotonicMs() + Math.min(settings.leaseMs / 2, HEARTBEAT_WAIT_MS);
    while (before !== undefined && !signal.aborted && clock.monotonicMs() < untilMs) {
      await pause(clock, HEARTBEAT_POLL_MS, signal);
      if (endMs() !== before) return true;
    }
    return false;
  }

  #sentTo(id: string): DeliveryState {
    const sent = this.#sent.get(id) ??
      { begun: "", notified: "", open: 0, acceptedMs: -1, cutOff: new Set(), isBacklog: false };
    this.#sent.set(id, sent);
    return sent;
  }

  /** A change to the subscription may have fixed the cause of its stalls, so they are forgotten. */
  #stallsOf({ id, revision }: SubscriptionView): Stalls {
    const sent = this.#sentTo(id);
    if (sent.stalls?.revision !== revision) {
      const all = new Stalls({
        ...this.#options,
        expire: async (view) => "ok" in await this.#change(view, "expire"),
        fail: (...failure) => this.#fail(...failure),
      });
      sent.stalls = { revision, all };
    }
    return sent.stalls.all;
  }

  /** Tells the home group that a notification of workers has begun, reached them, or ended. */
  #change(
    { id, generation, wakeId: present }: SubscriptionView,
    action: "wake" | "expire" | "reach",
    wakeId: string = present,
  ): Promise<CommandResult> {
    const { access, subscriptions } = this.#options;
    const lease = { type: "lease", id, action, generation, wakeId } as const;
    return access.submit(subscriptions.homeOf(id), lease);
  }

  /** Records a failed delivery in the home group, which delays the next attempt. */
  #delay(
    subscription: SubscriptionView,
    problem: string,
    result?: WebhookResult | Unavailable,
  ): Promise<void> {
    const delayMs = this.#options.delivery.retryMs(subscription.failures, result);
    return this.#fail(subscription, problem, delayMs);
  }

  async #fail(subscription: SubscriptionView, problem: string, delayMs: number): Promise<void> {
    const { access, subscriptions, clock } = this.#options;
    const { id, settings } = subscription;
    const failure = { delayMs, problem: problem.slice(0, PROBLEM_LENGTH_MAX) };
    const fail = ({ generation, wakeId }: SubscriptionView) => {
      const command = { type: "lease", id, action: "fail", generation, wakeId } as const;
      return submitUntilKnown(access, clock, subscriptions.homeOf(id), { ...command, ...failure });
    };
    const current = this.#sent.get(id)?.home?.state.subscriptions.get(id);
    const isOver = DELIVERIES[settings.delivery].pushesWork && current?.phase === "idle";
    if (settings.parallel !== undefined || !isOver) return void await fail(subscription);
    // Without `concurrency`, only a wake in progress can fail. So begin one that is never sent.
    // mark: a webhook fails after its lease has ended
    const woken = await this.#change(subscription, "wake", subscriptions.newWakeId());
    if ("ok" in woken && woken.ok === "subscribed") await fail(woken.subscription);
  }
}

/** Whether a response is that of an overloaded receiver, or of a proxy that can't reach it. */
function saysDown(result: WebhookResult | Unavailable): boolean {
  return "status" in result &&
    (result.status === 429 || result.status === 503 || isGatewayFailure(result.status));
}

/**
 * Returns the failure to record for a webhook's event; undefined if the receiver is at fault. A
 * receiver that responds to other requests meanwhile isn't down, so the event may have crashed it.
 */
function failureOf(
  result: WebhookResult | Unavailable,
  problem: string,
  respondsToOthers: boolean,
): StreamReturn | undefined {
  const error = problem.slice(0, PROBLEM_LENGTH_MAX);
  if ("status" in result) return saysDown(result) ? undefined : { as: "failed", error };
  return "failure" in result && respondsToOthers ? { as: "expired", error } : undefined;
}

/** Whether a request may have ended without the receiver's own response. */
function isCutOff(result: WebhookResult | Unavailable): boolean {
  // Proxies differ in their status for a timeout, such as 408, 500, 504 or 524.
  if ("status" in result) return result.status === 408 || result.status >= 500;
  return "failure" in result && (result.failure === "timeout" || result.failure === "broken");
}
