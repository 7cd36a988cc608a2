import process from "node:process";
import { type HttpSettings, isDevelopment } from "../http/settings.ts";
import {
  Destinations,
  HttpWebhookClient,
  resolveHost,
  type WebhookLimits,
} from "../io/egress/mod.ts";
import type { Clock } from "../io/mod.ts";
import type { Webhooks } from "../node/subscriptions/delivery.ts";

/** Creates the client for webhooks from the settings. */
export function webhooksOf(
  settings: Pick<HttpSettings, "webhooks" | "address" | "publicUrl">,
  clock: Clock,
  limits: WebhookLimits | undefined,
): Webhooks {
  const { webhooks, publicUrl } = settings;
  const destinations = new Destinations({
    allow: webhooks.allow,
    // A getter, because `node.listen()` can still choose a public address.
    get isDevelopment() {
      return isDevelopment(settings);
    },
    resolve: resolveHost,
    clock,
  });
  const client = new HttpWebhookClient({ destinations, clock, env: process.env, limits });
  return { client, check: (url) => client.check(url), publicUrl };
}
