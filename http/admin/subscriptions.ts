import { listSubscriptions, resumeWebhooks } from "../../node/subscriptions/overview.ts";
import { retryEvents } from "../../node/subscriptions/retry.ts";
import {
  type EventsRetried,
  parseOffset,
  type SubscriptionList,
  type WebhookKeyRotated,
  type WebhooksResumed,
} from "../../protocol/mod.ts";
import { type Reply, respondError, respondFailure, respondJson } from "../reply.ts";
import type { HttpContext } from "../plane_context.ts";
import type { AdminNode } from "./handlers.ts";
import type { AdminRoute } from "./routes.ts";

const KINDS = ["subscriptions", "resume_webhooks", "retry_events", "webhook_key"] as const;

type SubscriptionContext = Pick<HttpContext, "keys" | "clock" | "streams" | "subscriptions">;

/** Routes for subscriptions and webhooks. */
export type SubscriptionRoute = Extract<AdminRoute, { readonly kind: typeof KINDS[number] }>;

export function isSubscriptionRoute(route: AdminRoute): route is SubscriptionRoute {
  return KINDS.some((kind) => kind === route.kind);
}

/** Handles requests about subscriptions and the keys of webhooks. */
export async function handleSubscriptions(
  { access, otherLife }: AdminNode,
  { keys, clock, streams, subscriptions }: SubscriptionContext,
  { kind }: SubscriptionRoute,
  search: string,
): Promise<Reply> {
  switch (kind) {
    case "subscriptions": {
      const subscriptions = await listSubscriptions(access, otherLife);
      if ("unavailable" in subscriptions) return respondFailure(subscriptions);
      return respondJson(200, { subscriptions } satisfies SubscriptionList);
    }
    case "resume_webhooks": {
      const resumed = await resumeWebhooks(access, clock, otherLife);
      if ("unavailable" in resumed) return respondFailure(resumed);
      if ("refused" in resumed) return respondError(resumed.refused);
      return respondJson(200, resumed satisfies WebhooksResumed);
    }
    case "retry_events": {
      const query = new URLSearchParams(search);
      const id = `${query.get("bucket") ?? ""}/${query.get("id") ?? ""}`;
      const from = parseOffset(query.get("from") ?? "-1");
      if (from === undefined || from === "now") return respondError("invalid_offset");
      const retrying = { access, clock, streams, subscriptions };
      const retried = await retryEvents(retrying, id, from);
      if ("unavailable" in retried) return respondFailure(retried);
      if ("refused" in retried) return respondError(retried.refused);
      return respondJson(200, retried satisfies EventsRetried);
    }
    case "webhook_key": {
      const ring = await keys.rotate();
      if ("unavailable" in ring) return respondFailure(ring);
      if ("refused" in ring) return respondError(ring.refused);
      return respondJson(200, { kid: ring.kid } satisfies WebhookKeyRotated);
    }
  }
}
