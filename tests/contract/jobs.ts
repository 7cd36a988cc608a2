/**
 * A subscription to the stream of a scenario, whose handlers call a service.
 *
 * @module
 */

import assert from "node:assert/strict";
import { eventually } from "../http/expect.ts";
import type { Call } from "./call.ts";
import { POLL_MS, WAIT_MS_MAX } from "./call.ts";
import { pass } from "./faults.ts";
import { containing } from "./network.ts";
import type { HandlerSettings, SubscriptionSettings } from "./protocol.ts";
import type { Context } from "./scenario.ts";
import { JSON_TYPE, OFFSET_ZERO } from "./server.ts";
import { listen, type Service } from "./services.ts";

/** No stall ends this lease, and no heartbeat is due within a scenario. */
export const LONG_LEASE_MS = 600_000;

/** Creates a subscription with the name of the bucket, and then its events. Returns their ids. */
export async function createJobs(
  context: Context,
  messages: readonly string[],
  { type = JSON_TYPE, ...settings }: SubscriptionSettings & { readonly type?: string } = {},
): Promise<string[]> {
  const { server, stream } = context;
  await subscribe(context, settings);
  const ends = await server.create(stream, messages, type);
  const incarnation = await server.incarnation(stream);
  const starts = [OFFSET_ZERO, ...ends].slice(0, -1);
  return starts.map((start) => `${incarnation}.${Number(start).toString(36)}`);
}

/** Has the client create the subscription. */
export async function subscribe(
  { client, bucket: subscription, stream: pattern }: Context,
  settings: SubscriptionSettings = {},
): Promise<void> {
  await client.run({ op: "subscribe", subscription, pattern, leaseMs: LONG_LEASE_MS, ...settings });
}

/** Starts a pulling worker. */
export function startWorker(
  { client, bucket }: Context,
  { url }: Service,
  settings: Partial<HandlerSettings> = {},
): Call {
  return client.start({ op: "consume", subscription: bucket, service: url, ...settings });
}

/** Like {@linkcode createJobs}, with a webhook that the client processes once all events exist. */
export function createWebhookJobs(
  context: Context,
  messages: readonly string[],
  { url: service }: Service,
  { type, ...settings }: Partial<HandlerSettings> & { readonly type?: string } = {},
): Promise<string[]> {
  const webhook = listen(context.resources, async (request) => {
    const signature = request.headers.get("webhook-signature") ?? "";
    const body = await request.text();
    await created;
    const call = context.client.start({
      op: "webhook",
      body,
      signature,
      service,
      only: context.bucket,
      ...settings,
    });
    return (await call.ended()).error ? 500 : 200;
  });
  const created = createJobs(context, messages, { type, webhook });
  return created;
}

/** Each creates the jobs, and has a worker run them. */
export const DELIVERIES: Record<string, typeof createWebhookJobs> = {
  async "a worker"(context, jobs, service, settings) {
    const ids = await createJobs(context, jobs);
    startWorker(context, service, settings);
    return ids;
  },
  "a webhook": createWebhookJobs,
};

/** Waits until an event has failed with an error, and once more after that. */
export async function failsTwice(
  { server, network, bucket }: Context,
  error: RegExp,
): Promise<void> {
  await eventually(
    async () => {
      return error.test((await server.subscription(bucket)).last_error ?? "");
    },
    `an attempt fails with ${error}`,
    WAIT_MS_MAX,
  );
  const failure = await network.inject(containing('"failed"'), pass, 1).fired();
  assert.match(`${failure.body}`, error);
}

/** Waits until all events are acknowledged, so that no side effect can follow. */
export async function allDone({ server, bucket }: Context, worker?: Call): Promise<void> {
  await eventually(
    async () => {
      assert.ok(!worker?.outcome, `the worker has ended: ${JSON.stringify(worker?.outcome)}`);
      const { streams_pending, workers } = await server.subscription(bucket);
      return streams_pending === 0 && workers === 0;
    },
    "all events are acknowledged",
    WAIT_MS_MAX,
    POLL_MS,
  );
}

/** Whether a worker has passed an error with this code to `onError`. */
export function hasReported(worker: Call, code: string): boolean {
  return worker.events.some((event) => "report" in event && event.report === code);
}
