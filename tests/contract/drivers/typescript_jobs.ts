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
import type { CallEvent, HandlerSettings, JobCommand } from "../protocol.ts";

const PAUSE_MS = 10;

class Locked extends RetryLater {
  override readonly name = "Locked";
}

class Invalid extends GiveUp {
  override readonly name = "Invalid";
}

/** Runs a command, and returns its value. */
export async function runJobCommand(
  client: Ursula,
  command: JobCommand,
  signal: AbortSignal,
  emit: (event: CallEvent) => void,
): Promise<unknown> {
  const onError = (error: unknown) => error instanceof UrsulaError && emit({ report: error.code });
  const optionsOf = ({ concurrency, output, writes, batchSize, jsonText }: HandlerSettings) => (
    {
      signal,
      onError,
      concurrency,
      batchSize,
      output: writes ? undefined : output,
      json: jsonText ? "text" as const : undefined,
    }
  );
  const consumeOptionsOf = (settings: HandlerSettings) => {
    const onSnapshot = (message: unknown) =>
      send(settings.service, { id: "snapshot", message, attempt: 1, signal });
    return { ...optionsOf(settings), ...settings.takesSnapshots && { onSnapshot } };
  };
  if (command.op === "webhook") {
    const { body, signature, service, batches } = command;
    const headers = { "webhook-signature": signature };
    const request = new Request(service, { method: "POST", headers, body });
    const wake = await client.webhook(request, { subscription: command.only as string });
    await (batches
      ? wake.process((events) => sendAll(command, events), optionsOf(command))
      : wake.consume((event) => handle(command, event), consumeOptionsOf(command)));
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
    case "retryOne":
      return subscription.retryOne(command.event, { signal });
    case "discarded": {
      const ids = [];
      for await (const { id, discarded } of subscription.failed({ signal })) {
        if (discarded) ids.push(id);
      }
      return ids;
    }
    case "discard":
      return subscription.discard(command.event, { signal });
    case "lost":
      return (await subscription.info({ signal }))?.lost;
    case "consume":
      return command.batches
        ? subscription.work((events) => sendAll(command, events), optionsOf(command))
        : subscription.consume((event) => handle(command, event), consumeOptionsOf(command));
  }
}

async function handle(
  { service, output = "", writes, returnsBytes, returnsNaN }: HandlerSettings,
  event: StreamEvent,
): Promise<unknown> {
  await send(service, event);
  if (returnsNaN) return NaN;
  if (!writes) return returnsBytes ? new TextEncoder().encode(`${event.message}`) : event.message;
  await event.write(output, async function* () {
    yield event.message;
  });
}

async function sendAll(
  { service, output, writes }: HandlerSettings,
  { ids, messages, attempt, signal, write }: Events,
): Promise<readonly unknown[]> {
  for (const [at, id] of ids.entries()) {
    await send(service, { id, message: messages[at], attempt, signal });
    if (!writes) continue;
    await write(`${output}-${messages[at]}`, async function* () {
      yield messages[at];
    });
  }
  return messages;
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
  if (response.status === 423) throw new Locked(PAUSE_MS, { counts: false });
  if (response.status === 422) throw new Invalid();
  if (response.status === 499) throw new DOMException("the operation was aborted", "AbortError");
  if (!response.ok) throw new Error("the service has failed");
}
