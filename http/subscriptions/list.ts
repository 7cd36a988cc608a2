import { creatorName } from "../../node/subscriptions/creators.ts";
import { type Route, streamIdOf } from "../../protocol/mod.ts";
import { TimeSlices } from "../../shard/mod.ts";
import { DELIVERIES, pathIn, type SubscriptionView } from "../../stream/mod.ts";
import type { Exchange } from "../exchange.ts";
import { type Reply, respondFailure, respondJson } from "../reply.ts";
import type { SubscriptionsContext } from "./context.ts";
import { parallelOf } from "./requests.ts";
import { missingPermissionFor, missingPermissionToUse } from "./permissions.ts";

/** `GET …/__ds/subscriptions`: returns the subscriptions whose streams the token covers. */
export async function listSubscriptions(
  { clock, subscriptions }: SubscriptionsContext,
  { credentials }: Exchange,
  { bucket }: Route,
): Promise<Reply> {
  const all = await subscriptions.all(bucket);
  if ("unavailable" in all) return respondFailure(all);
  const covered: SubscriptionView[] = [];
  const slices = new TimeSlices(clock);
  for (const view of all) {
    if (slices.isOver) await slices.yieldToEventLoop();
    if (credentials !== undefined) {
      // First check the token against the subscription's settings alone. That rules out most
      // subscriptions without fetching the list of streams linked to each.
      if (missingPermissionFor(credentials, bucket, view.settings, []) !== undefined) continue;
      const found = await subscriptions.find(view.id);
      if ("unavailable" in found) return respondFailure(found);
      if (missingPermissionToUse(credentials, bucket, view.settings, found.links)) continue;
    }
    covered.push(view);
  }
  return respondJson(200, { subscriptions: covered.map((view) => render(bucket, view)) });
}

function render(bucket: string, { id, settings, createdAtMs, failures }: SubscriptionView) {
  const { delivery, pattern, url, wakeStream, description, creator } = settings;
  return {
    id: streamIdOf(id),
    type: delivery,
    pattern: pattern ?? null,
    webhook: DELIVERIES[delivery].showsWebhook ? { url } : null,
    wake_stream: wakeStream === undefined ? null : pathIn(bucket, wakeStream) ?? wakeStream,
    ...parallelOf(bucket, settings),
    created_at: new Date(createdAtMs).toISOString(),
    creator: creatorName(creator),
    status: failures > 0 ? "failed" : "active",
    description: description ?? null,
  };
}
