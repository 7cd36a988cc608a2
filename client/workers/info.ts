/**
 * Reads the settings and the progress of a subscription.
 *
 * @module
 */

import { ignoreErrors } from "../errors.ts";
import type { Connection } from "../transport/connection.ts";
import type { RequestOptions } from "../transport/request.ts";

/** How the workers of a subscription get on. */
export interface SubscriptionInfo {
  /** Number of streams with new events, including those that workers process now. */
  readonly waiting: number;
  /** Number of streams that workers process now. Without `concurrency`, 1 if there is a worker. */
  readonly running: number;
  /** Number of streams whose next event has failed and is tried again. Only with `concurrency`. */
  readonly failing: number;
  /** Number of open dead letters, without those whose retry is queued or running. */
  readonly givenUp: number;
  /** Number of messages that limits and expiries have ever deleted unprocessed. Can be estimated. */
  readonly lost: number;
  /**
   * Counts of messages: how many wait for a worker, are processed now, and are given up. Very old ones
   * are estimated. Undefined while some nodes have an older release.
   */
  readonly messages: MessageCounts | undefined;
  /** Why an event, or waking the workers, has failed. Undefined if nothing fails now. */
  readonly lastError: string | undefined;
  /** Since when something fails, if that is known. */
  readonly failingSince: Date | undefined;
}

/** Numbers of messages. */
export interface MessageCounts {
  /** Those that no worker has yet. */
  readonly waiting: number;
  /** Those that workers process now. */
  readonly running: number;
  /** Those that are given up now. */
  readonly failed: number;
}

/** A subscription as the server describes it. */
export interface SubscriptionJson {
  readonly id: string;
  readonly type: string;
  readonly pattern?: string | null;
  readonly wake_stream?: string | null;
  readonly dead_letter_stream?: string | null;
  readonly concurrency?: number | null;
  readonly streams_pending: number;
  readonly streams_failing: number;
  readonly workers: number;
  readonly given_up: number;
  readonly messages_lost?: number;
  readonly messages_waiting?: number;
  readonly messages_running?: number;
  readonly last_error?: string | null;
  readonly failing_since?: string | null;
}

/** @param path path of the subscription */
export async function infoOf(
  connection: Connection,
  path: string,
  { signal }: RequestOptions,
): Promise<SubscriptionInfo | undefined> {
  const found = await ignoreErrors([404], connection.json<SubscriptionJson>(path, { signal }));
  if (!found) return undefined;
  const { messages_waiting: waiting, messages_running: running = 0, failing_since: since } = found;
  return {
    waiting: found.streams_pending,
    running: found.workers,
    failing: found.streams_failing,
    givenUp: found.given_up,
    lost: found.messages_lost ?? 0,
    messages: waiting === undefined ? undefined : { waiting, running, failed: found.given_up },
    lastError: found.last_error ?? undefined,
    failingSince: since ? new Date(since) : undefined,
  };
}

/** The query for a subscription without its list of streams. */
export const WITHOUT_STREAMS = { limit: 0 } as const;
