import process from "node:process";
import type { HttpSettings } from "../http/settings.ts";
import { Destinations, HttpWebhookClient, resolveHost } from "../io/egress/mod.ts";
import type { Clock } from "../io/mod.ts";
import type { Webhooks } from "../node/subscriptions/delivery.ts";

/** Creates the client for webhooks from the settings. @param owners how many shards send them */
export function webhooksOf(
  { webhooks, publicUrl }: Pick<HttpSettings, "webhooks" | "publicUrl">,
  clock: Clock,
  owners: number,
): Webhooks {
  const destinations = new Destinations({ ...webhooks, resolve: resolveHost, clock });
  const requestsMax = Math.ceil(webhooks.requestsMax / owners);
  const client = new HttpWebhookClient({ destinations, clock, env: process.env, requestsMax });
  return { client, check: (url) => client.check(url), publicUrl };
}
