import { listSubscriptions, resumeWebhooks } from "../../node/subscriptions/overview.ts";
import { retryEvents } from "../../node/subscriptions/retry.ts";
import {
  type EventsRetried,
  parseEventId,
  parseOffset,
  type SubscriptionList,
  type WebhookKeyRotated,
  type WebhooksResumed,
} from "../../protocol/mod.ts";
import { type Reply, respondError, respondFailure, respondJson } from "../reply.ts";
import type { AdminRequest, AdminRoute, InContext, OnNode } from "./route.ts";

/** Admin routes for subscriptions, and for the key that signs webhooks. */
export const SUBSCRIPTION_ROUTES: readonly AdminRoute[] = [
  {
    path: "/__ursula/subscriptions",
    methods: { GET: { purpose: "List subscriptions, and what their workers do", handle: list } },
  },
  {
    path: "/__ursula/subscriptions/resume",
    methods: {
      POST: { purpose: "[Send webhooks again](subscriptions.md#after-a-recovery)", handle: resume },
    },
  },
  {
    path: "/__ursula/subscriptions/retry",
    query: "?id=bot",
    methods: {
      POST: {
        purpose: "[Retry events](subscriptions.md#when-a-job-fails) that were given up",
        handle: retry,
      },
    },
  },
  {
    path: "/__ursula/webhook-key",
    methods: {
      POST: {
        purpose: "[Sign webhooks with a new key](subscriptions.md#verify-signatures)",
        handle: rotateKey,
      },
    },
  },
];

async function list({ node }: OnNode<"access" | "otherLife">): Promise<Reply> {
  const found = await listSubscriptions(node.access, node.otherLife);
  if ("unavailable" in found) return respondFailure(found);
  return respondJson(200, found satisfies SubscriptionList);
}

async function resume(
  { node, context }: OnNode<"access" | "otherLife"> & InContext<"clock">,
): Promise<Reply> {
  const resumed = await resumeWebhooks(node.access, context.clock, node.otherLife);
  if ("unavailable" in resumed) return respondFailure(resumed);
  if ("refused" in resumed) return respondError(resumed.refused);
  return respondJson(200, resumed satisfies WebhooksResumed);
}

async function retry(
  { node: { access }, context: { clock, streams, subscriptions } }:
    & OnNode<"access">
    & InContext<"clock" | "streams" | "subscriptions">,
  { search }: AdminRequest,
): Promise<Reply> {
  const query = new URLSearchParams(search);
  const id = `${query.get("bucket") ?? ""}/${query.get("id") ?? ""}`;
  const from = parseOffset(parseEventId(query.get("from") ?? "-1").offset);
  if (from === undefined || from === "now") return respondError("invalid_offset");
  const retrying = { access, clock, streams, subscriptions };
  const retried = await retryEvents(retrying, id, from);
  if ("unavailable" in retried) return respondFailure(retried);
  if ("refused" in retried) return respondError(retried.refused);
  return respondJson(200, retried satisfies EventsRetried);
}

async function rotateKey({ context: { keys } }: InContext<"keys">): Promise<Reply> {
  const ring = await keys.rotate();
  if ("unavailable" in ring) return respondFailure(ring);
  if ("refused" in ring) return respondError(ring.refused);
  return respondJson(200, { kid: ring.kid } satisfies WebhookKeyRotated);
}
