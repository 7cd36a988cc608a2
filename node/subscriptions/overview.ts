/**
 * Subscriptions as operators see them: those of the whole cluster, from any node.
 *
 * @module
 */

import type { Unavailable } from "../../group/mod.ts";
import type { Clock } from "../../io/mod.ts";
import {
  bucketOf,
  formatOffset,
  type SubscriptionList,
  type SubscriptionStatus,
  type WebhooksResumed,
} from "../../protocol/mod.ts";
import type { GroupAccess, ResultOf } from "../../shard/mod.ts";
import { DELIVERIES, HELD_UP_NAMED_MAX, type SubscriptionView } from "../../stream/mod.ts";
import { askAll } from "../routing/cluster.ts";
import { submitToGroups } from "../routing/retry.ts";
import { creatorName } from "./creators.ts";
import { describeLoss } from "./losses.ts";
import { progressOf } from "./progress.ts";

type Homed = ResultOf<"subscriptions">;
type Pending = ResultOf<"pending">["watches"][number];

/**
 * All subscriptions, sorted by bucket and id.
 *
 * @param otherLife the life id of an older cluster that has the same data
 */
export async function listSubscriptions(
  access: GroupAccess,
  otherLife: string | undefined,
): Promise<SubscriptionList | Unavailable> {
  const homes = await askAll(access, "subscriptions", { beside: otherLife });
  if (!Array.isArray(homes)) return homes;
  const groups = await askAll(access, "pending", {});
  if (!Array.isArray(groups)) return groups;
  const pending = Map.groupBy(groups.flatMap(({ watches }) => watches), ({ id }) => id);
  const subscriptions = homes
    .flatMap(({ isPaused, subscriptions }) =>
      subscriptions.map((view) => statusOf(view, isPaused, pending.get(view.id) ?? []))
    )
    .sort((one, other) =>
      compare(one.bucket ?? "", other.bucket ?? "") || compare(one.id, other.id)
    );
  return { subscriptions, ...heldIn(homes) };
}

function heldIn(homes: readonly Homed[]): Pick<SubscriptionList, "held_messages" | "held_streams"> {
  const held_messages = homes.reduce((sum, { heldMessages }) => sum + heldMessages, 0);
  const held_streams = homes.reduce((sum, { heldStreams }) => sum + heldStreams, 0);
  return { ...held_messages > 0 && { held_messages }, ...held_streams > 0 && { held_streams } };
}

function heldSubscriptions({ subscriptions, isPaused }: Homed): number {
  return subscriptions.filter((view) => isHeld(view, isPaused)).length;
}

/**
 * Releases the webhooks, jobs and scheduled messages that another cluster may have handled already.
 *
 * @param otherLife the life id of an older cluster that has the same data
 */
export async function resumeWebhooks(
  access: GroupAccess,
  clock: Clock,
  otherLife: string | undefined,
): Promise<WebhooksResumed | Unavailable> {
  const homes = await askAll(access, "subscriptions", { beside: otherLife });
  if (!Array.isArray(homes)) return homes;
  const command = { type: "resume", beside: otherLife ?? "" } as const;
  const paused = Array.from(homes.keys()).filter((group) => homes[group]?.isPaused);
  const holding = homes.flatMap((home, group) =>
    home.isPaused || home.heldMessages || home.heldStreams || heldSubscriptions(home) ? group : []
  );
  const results = await submitToGroups(access, clock, holding.map((group) => [group, command]));
  if (!Array.isArray(results)) return results;
  await discardDrafts(access, clock);
  return {
    subscriptions: homes.reduce((sum, home) => sum + heldSubscriptions(home), 0),
    ...heldIn(homes),
    recovered: homes.some(({ isRecovered }) => isRecovered),
    beside: paused.length > 0 ? otherLife ?? null : null,
  };
}

/**
 * Discards the drafts of interrupted copies, to free their quota. If this fails, the drafts expire
 * through their TTL.
 */
async function discardDrafts(access: GroupAccess, clock: Clock): Promise<void> {
  const holds = await askAll(access, "holds", { prefix: "" });
  const groups = Array.isArray(holds)
    ? holds.flatMap(({ drafts }, group) => drafts ? group : [])
    : [];
  const command = { type: "resume_copies", prefix: "", subscriptions: [] } as const;
  await submitToGroups(access, clock, groups.map((group) => [group, command]));
}

function statusOf(
  view: SubscriptionView,
  isPaused: boolean,
  pending: readonly Pending[],
): SubscriptionStatus {
  const { id, settings, worker, untilMs, failures, retryMs, workers = 0 } = view;
  const parts = pending.map((part) => ({ ...part, open: part.streams }));
  const { open, messages, failing, givenUp, error, failingMs } = progressOf(view, parts);
  const { parallel } = settings;
  const phase = workers > 0 ? "held" : view.phase;
  const bucket = bucketOf(id);
  const isHeldBack = isHeld(view, isPaused);
  const isFailing = failures > 0 || failing > 0;
  return {
    bucket: bucket === "" ? null : bucket,
    id: id.slice(bucket.length + 1),
    type: settings.delivery,
    state: isHeldBack ? "paused" : isFailing ? "failing" : STATES[phase],
    streams_pending: open,
    messages_waiting: messages?.waiting,
    messages_running: messages?.running,
    oldest_event_ms: Math.max(0, ...pending.map(({ waitedMs }) => waitedMs)),
    holder: worker === "" ? null : worker,
    lease_until: phase === "idle" || workers > 0 ? null : dateText(untilMs),
    next_attempt_at: phase === "idle" && retryMs > 0 && !isHeldBack ? dateText(retryMs) : null,
    last_error: error ?? null,
    failing_since: failingMs === undefined ? null : dateText(failingMs),
    ...describeLoss(view),
    url: settings.url ?? null,
    creator: creatorName(settings.creator),
    ...(parallel !== undefined && {
      concurrency: parallel.concurrency,
      workers,
      streams_failing: failing,
      given_up: givenUp,
    }),
    ...snapshotsOf(pending),
  };
}

function snapshotsOf(
  pending: readonly Pending[],
): Pick<SubscriptionStatus, "snapshots_pending" | "pending_snapshots"> {
  const groups = pending.flatMap(({ heldUp }) => heldUp ?? []);
  if (groups.length === 0) return {};
  return {
    snapshots_pending: groups.reduce((sum, { streams }) => sum + streams, 0),
    pending_snapshots: groups.flatMap(({ named }) => named)
      .sort((one, other) => compare(one.key, other.key))
      .slice(0, HELD_UP_NAMED_MAX)
      .map(({ key, offset }) => ({ stream: key, offset: formatOffset(offset) })),
  };
}

const STATES = { idle: "idle", waking: "waking", held: "working" } as const;

function isHeld({ settings, copyOf }: SubscriptionView, isPaused: boolean): boolean {
  return copyOf !== undefined || isPaused && DELIVERIES[settings.delivery].leavesCluster;
}

function dateText(ms: number): string {
  return new Date(ms).toISOString();
}

function compare(one: string, other: string): number {
  if (one === other) return 0;
  return one < other ? -1 : 1;
}
