/**
 * The commands of the TypeScript driver for subscriptions and webhooks.
 *
 * @module
 */

import {
  type Events,
  GiveUp,
  RetryLater,
  type StreamEvent,
  type Ursula,
  UrsulaError,
} from "../../../client/mod.ts";
import type { CallEvent, JobCommand } from "../protocol.ts";

const PAUSE_MS = 10;

/** Runs a command, and returns its value. */
export async function runJobCommand(
  client: Ursula,
  command: JobCommand,
  signal: AbortSignal,
  emit: (event: CallEvent) => void,
): Promise<unknown> {
  const onError = (error: unknown) => error instanceof UrsulaError && emit({ report: error.code });
  const options = { signal, onError };
  if (command.op === "webhook") {
    const { body, signature, service, batches, batchSize } = command;
    const headers = { "webhook-signature": signature };
    const request = new Request(service, { method: "POST", headers, body });
    const wake = await client.webhook(request, { subscription: command.only });
    await (batches
      ? wake.process((events) => sendAll(service, events), { ...options, batchSize })
      : wake.consume((event) => send(service, event), options));
    return wake.subscription;
  }
  const subscription = client.subscription(command.subscription);
  switch (command.op) {
    case "subscribe":
      return void await subscription.create({ ...command, signal });
    case "unsubscribe":
      return void await subscription.delete({ signal });
    case "failed": {
      const letters = [];
      for await (const { id, status, message } of subscription.failed({ signal })) {
        letters.push({ id, status, message });
      }
      return letters;
    }
    case "retry":
      return (await subscription.retry({ replay: command.replay, signal })).events;
    case "discard":
      return subscription.discard(command.event, { signal });
    case "lost":
      return (await subscription.info({ signal }))?.lost;
    case "consume": {
      const { service, batches, batchSize } = command;
      return batches
        ? subscription.work((events) => sendAll(service, events), { ...options, batchSize })
        : subscription.consume((event) => send(service, event), options);
    }
  }
}

async function sendAll(service: string, { ids, messages, attempt, signal }: Events): Promise<void> {
  for (const [at, id] of ids.entries()) {
    await send(service, { id, message: messages[at], attempt, signal });
  }
}

async function send(
  service: string,
  { id, message, attempt, signal }: Omit<StreamEvent, "stream" | "write">,
): Promise<void> {
  const text = message instanceof Uint8Array ? new TextDecoder().decode(message) : message;
  const body = JSON.stringify({ id, message: text, attempt });
  const response = await fetch(service, { method: "POST", body, signal });
  await response.text();
  if (response.status === 429) throw new RetryLater(PAUSE_MS, { counts: false });
  if (response.status === 400) throw new GiveUp("rejected");
  if (!response.ok) throw new Error("the service has failed");
}
