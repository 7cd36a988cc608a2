/**
 * Creates subscriptions, and changes their settings. Few web pages need this.
 *
 * @module
 */

import { type Connection, ignoreError } from "./connection.ts";
import { toJson } from "./content.ts";
import { offsetFor } from "./start.ts";
import { Stream } from "./stream.ts";
import type { SubscribeOptions, UpdateOptions } from "./subscription.ts";

/** How many webhooks or workers there can be at a time by default. */
const WEBHOOKS_MAX = 10;
const WORKERS_MAX = 1_000;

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

/** Creates a subscription, or confirms that it exists with these settings. */
export async function createAt(
  connection: Connection,
  path: string,
  options: SubscribeOptions,
): Promise<boolean> {
  const { webhook, wakeStream, deadLetterStream, since, signal } = options;
  for (const name of [wakeStream, deadLetterStream]) {
    // It may exist with other settings.
    if (name) await ignoreError(/stream_exists/, new Stream(connection, name).create({ signal }));
  }
  const put = (concurrency?: number) =>
    connection.put(path, {
      body: toJson({
        type: webhook ? "webhook" : "pull-wake",
        pattern: options.pattern,
        streams: options.streams,
        wake_stream: wakeStream,
        since: since && offsetFor(since) === "-1" ? "beginning" : since,
        ...settingsOf({ ...options, concurrency }),
      }),
      signal,
    });
  if (options.concurrency) return put(options.concurrency);
  const first = put(webhook ? WEBHOOKS_MAX : WORKERS_MAX);
  // An older client may have created it, or the cluster still has an older server.
  return await ignoreError(/ALREADY_EXISTS|upgrade_unfinished/, first) ?? put();
}

/** Changes the settings of a subscription. */
export async function updateAt(
  { send }: Connection,
  path: string,
  options: UpdateOptions,
): Promise<void> {
  const { signal } = options;
  await send(path, { method: "PATCH", body: toJson(settingsOf(options)), signal });
}
