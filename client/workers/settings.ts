/**
 * Creates subscriptions, and changes their settings.
 *
 * @module
 */

import { toJson } from "../encoding/content.ts";
import { BEGINNING, offsetFor } from "../encoding/offsets.ts";
import { hasCode, ignoreErrors, UrsulaError } from "../errors.ts";
import { Stream } from "../resources/stream.ts";
import type { Connection } from "../transport/connection.ts";
import type { RequestOptions } from "../transport/request.ts";
import { type SubscriptionJson, WITHOUT_STREAMS } from "./info.ts";
import type { SubscribeOptions, UpdateOptions } from "./options.ts";
import { createWakeStream, hasPickedWakeStream, pickWakeStream } from "./wake_stream.ts";

/** How many webhooks or workers there can be at a time by default. */
const WEBHOOKS_MAX = 10;
const WORKERS_MAX = 1_000;
/** The server's default. */
const LEASE_MS = 30_000;
/** The server leaves out this bucket if the rest of a name has one segment. */
const IN_DEFAULT = /^_default\/(?=[^/]+$)/;

/** Returns settings that can change, as the server names them. */
function settingsOf(options: UpdateOptions): object {
  const { webhook, leaseMs, concurrency, maxAttempts, deadLetterStream } = options;
  return {
    webhook: webhook && { url: webhook },
    lease_ttl_ms: leaseMs,
    concurrency,
    max_attempts: maxAttempts,
    dead_letter_stream: deadLetterStream,
  };
}

/** JSON has `null` for `NaN` and `Infinity`, which would mean the default. */
function checkNumbers({ concurrency, maxAttempts, leaseMs }: UpdateOptions): void {
  for (const [name, value] of Object.entries({ concurrency, maxAttempts, leaseMs })) {
    if (value == null || Number.isInteger(value) && value >= 1) continue;
    const given = typeof value === "string" ? JSON.stringify(value) : value;
    throw new RangeError(`${name} must be a whole number from 1, but is ${given}`);
  }
}

/** Sends a subscription with these settings. Returns false if it exists with them. */
function put(connection: Connection, path: string, options: SubscribeOptions): Promise<boolean> {
  const { webhook, pattern, streams, wakeStream, since, signal } = options;
  const body = toJson({
    type: typeOf(options),
    pattern,
    streams,
    wake_stream: webhook ? undefined : wakeStream,
    since: since && offsetFor(since) === BEGINNING ? "beginning" : since,
    ...settingsOf(options),
  });
  return connection.put(path, { body, signal });
}

function typeOf({ webhook }: SubscribeOptions): string {
  return webhook ? "webhook" : "pull-wake";
}

function concurrencyOf({ concurrency, webhook }: SubscribeOptions): number {
  return concurrency ?? (webhook ? WEBHOOKS_MAX : WORKERS_MAX);
}

/** Returns undefined if the subscription doesn't exist, or the token can't see it. */
function findSubscription(
  connection: Connection,
  path: string,
  { signal }: RequestOptions,
): Promise<SubscriptionJson | undefined> {
  const found = connection.json<SubscriptionJson>(path, { query: WITHOUT_STREAMS, signal });
  return ignoreErrors([403, 404], found);
}

/** Creates the streams that a subscription needs. Returns its options with the wake stream. */
async function createStreams(
  connection: Connection,
  path: string,
  options: SubscribeOptions,
): Promise<SubscribeOptions> {
  const { webhook, pattern, streams, wakeStream, deadLetterStream, signal } = options;
  for (const name of [wakeStream, deadLetterStream]) {
    // It may exist with other settings.
    if (name) {
      await ignoreErrors(["stream_exists"], new Stream(connection, name).create({ signal }));
    }
  }
  // Without any streams, the server refuses the subscription.
  if (wakeStream || webhook || !(pattern || streams)) return options;
  const known = (await findSubscription(connection, path, options))?.wake_stream;
  if (known) await ignoreErrors([403], createWakeStream(connection, known, signal));
  const id = decodeURIComponent(path.slice(path.lastIndexOf("/") + 1));
  return { ...options, wakeStream: known ?? await pickWakeStream(connection, id, options) };
}

/** Creates a subscription, or confirms that it exists with these settings. */
export async function createAt(
  connection: Connection,
  path: string,
  given: SubscribeOptions,
): Promise<boolean> {
  checkNumbers(given);
  const options = await createStreams(connection, path, given);
  const putWith = (concurrency?: number) => put(connection, path, { ...options, concurrency });
  try {
    return await putWith(concurrencyOf(options));
  } catch (reason) {
    if (options.concurrency || !hasCode(reason, "SUBSCRIPTION_ALREADY_EXISTS")) throw reason;
    // Any concurrency will do: an operator may have changed it, or another program may have created
    // the subscription without one.
    if (!options.deadLetterStream) return await putWith();
    const { concurrency } = await connection.json<SubscriptionJson>(path, {
      signal: options.signal,
    });
    if (!concurrency) throw reason;
    return await putWith(concurrency);
  }
}

/** Creates a subscription, or changes it to have these settings. */
export async function createOrUpdateAt(
  connection: Connection,
  path: string,
  given: SubscribeOptions,
): Promise<boolean> {
  checkNumbers(given);
  const options = await createStreams(connection, path, given);
  const { streams = [], leaseMs = LEASE_MS, signal } = options;
  const whole = { ...options, concurrency: concurrencyOf(options) };
  const isNew = await ignoreErrors(["SUBSCRIPTION_ALREADY_EXISTS"], put(connection, path, whole));
  if (isNew) return true;
  if (isNew === undefined) {
    const known = await connection.json<SubscriptionJson>(path, { signal });
    const fixed = fixedSettingThatDiffers(known, options);
    if (fixed) {
      const message = `the subscription ${known.id} can't change ${fixed}: ` +
        "use another id, and only delete this subscription when its jobs are done";
      throw new UrsulaError("SUBSCRIPTION_ALREADY_EXISTS", message, { status: 409 });
    }
    const { webhook, concurrency, maxAttempts = null, deadLetterStream = null } = whole;
    const changes = { webhook, concurrency, leaseMs, maxAttempts, deadLetterStream };
    await updateAt(connection, path, { ...changes, signal });
  }
  // A PUT also succeeds if some of its streams have been removed since.
  if (streams.length > 0) {
    await connection.send(`${path}/streams`, { method: "POST", body: toJson({ streams }), signal });
  }
  return false;
}

/** Names a setting that would have to change, but can't. */
function fixedSettingThatDiffers(
  known: SubscriptionJson,
  options: SubscribeOptions,
): string | undefined {
  const { pattern = "", wakeStream = "", webhook } = options;
  // The server drops slashes at the ends of a path.
  const isSame = (given: string, stored: string | null | undefined) =>
    given.split("/").filter(Boolean).join("/") === (stored ?? "");
  if (typeOf(options) !== known.type) return "between a webhook and a wakeStream";
  if (!isSame(pattern, known.pattern)) return `its pattern, which is ${known.pattern}`;
  if (webhook || isSame(wakeStream.replace(IN_DEFAULT, ""), known.wake_stream)) return undefined;
  return `its wakeStream, which is ${known.wake_stream}`;
}

/** Changes the settings of a subscription. */
export async function updateAt(
  connection: Connection,
  path: string,
  options: UpdateOptions,
): Promise<void> {
  checkNumbers(options);
  // The types let the options of `create()` through. The server says why these can't change.
  const { pattern, streams, wakeStream, since, signal } = options as SubscribeOptions;
  const body = toJson({ pattern, streams, wake_stream: wakeStream, since, ...settingsOf(options) });
  await connection.send(path, { method: "PATCH", body, signal });
}

/** Deletes a subscription, and its wake stream if the client has picked that. */
export async function deleteAt(
  connection: Connection,
  path: string,
  options: RequestOptions,
): Promise<boolean> {
  const known = await findSubscription(connection, path, options);
  const isDeleted = await connection.remove(path, options);
  if (known?.wake_stream && hasPickedWakeStream(known)) {
    await ignoreErrors([403], new Stream(connection, known.wake_stream).delete(options));
  }
  return isDeleted;
}
