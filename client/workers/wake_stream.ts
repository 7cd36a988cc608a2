/**
 * The wake stream that the client picks if a program names none.
 *
 * @module
 */

import { ignoreErrors } from "../errors.ts";
import { Stream } from "../resources/stream.ts";
import type { Connection } from "../transport/connection.ts";
import type { SubscriptionJson } from "./info.ts";
import type { SubscribeOptions } from "./options.ts";

/** Longer ids are cut. It does no harm if two subscriptions share a wake stream. */
const NAME_LENGTH_MAX = 64;
/** Workers only need the newest wake event. */
const WAKE_BYTES_MAX = 64 * 1024;

/**
 * Creates a wake stream, and returns its name. In a bucket of its own, it stays out of the app's
 * listings, folds and quotas. A token that doesn't cover that bucket gets one beside its streams.
 */
export async function pickWakeStream(
  connection: Connection,
  id: string,
  options: SubscribeOptions,
): Promise<string> {
  const create = (name: string) =>
    createWakeStream(connection, name, options.signal).then(() => name);
  return await ignoreErrors([403], create(nameFor(id))) ??
    await create(`${folderOf(options)}/${nameFor(id)}`);
}

/** Whether the wake stream belongs to the client, which then also recreates and deletes it. */
export function hasPickedWakeStream(
  { id, wake_stream }: Pick<SubscriptionJson, "id" | "wake_stream">,
): boolean {
  return `/${wake_stream}`.endsWith(`/${nameFor(id)}`);
}

/** Creates a picked wake stream, unless it exists. */
export async function createWakeStream(
  connection: Connection,
  name: string,
  signal: AbortSignal | undefined,
): Promise<void> {
  const created = new Stream(connection, name).create({ maxBytes: WAKE_BYTES_MAX, signal });
  await ignoreErrors(["stream_exists"], created);
}

function nameFor(id: string): string {
  const name = id.replace(/[^\w-]/gu, "_").slice(0, NAME_LENGTH_MAX);
  // The protocol reserves the name `__ds`.
  return `_wakes/${name === "__ds" ? "_ds" : name}`;
}

function folderOf({ pattern, streams }: SubscribeOptions): string {
  const segments = (pattern ?? streams?.[0] ?? "").split("/").filter(Boolean);
  const wildcard = segments.findIndex((segment) => segment.includes("*"));
  return segments.slice(0, wildcard < 0 ? segments.length - 1 : wildcard).join("/") || "_default";
}
