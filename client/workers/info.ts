/**
 * Reads the settings and the progress of a subscription.
 *
 * @module
 */

import { ignoreErrors } from "../errors.ts";
import type { Connection } from "../transport/connection.ts";
import type { RequestOptions } from "../transport/request.ts";

/** The backlog (consumer lag) and failures of a subscription. */
export interface SubscriptionInfo {
  /** The number of streams with unprocessed events, including streams in progress. */
  readonly waiting: number;
  /**
   * Number of streams that workers are processing. Without `concurrency`, 1 if there is a worker.
   */
  readonly running: number;
  /**
   * Number of streams whose next event has failed and is being retried. Only with `concurrency`.
   */
  readonly failing: number;
  /** Number of open dead letters, excluding those whose retry is queued or running. */
  readonly givenUp: number;
  /**
   * The total number of messages that retention or expiry deleted unprocessed. May be an estimate.
   */
  readonly lost: number;
  /** The estimated backlog in messages. To check whether all work is done, use `waiting`. */
  readonly messages: MessageCounts;
  /**
   * The last error from processing an event or waking the workers. Undefined if nothing is failing.
   */
  readonly lastError: string | undefined;
  /** When the current failure began, if known. */
  readonly failingSince: Date | undefined;
}

/**
 * A subscription's backlog (consumer lag) in messages. `waiting` and `running` are estimates, which
 * can be off by a factor of two or more for messages in cold storage, or with thousands of streams.
 */
export interface MessageCounts {
  /** The estimated number of messages that are waiting for a worker. */
  readonly waiting: number;
  /** The estimated number of messages that workers are processing. */
  readonly running: number;
  /** The number of messages that are currently dead letters. */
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
  readonly messages_lost: number;
  readonly messages_waiting: number;
  readonly messages_running: number;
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
  const { messages_waiting: waiting, messages_running: running, failing_since: since } = found;
  return {
    waiting: found.streams_pending,
    running: found.workers,
    failing: found.streams_failing,
    givenUp: found.given_up,
    lost: found.messages_lost,
    messages: { waiting, running, failed: found.given_up },
    lastError: found.last_error ?? undefined,
    failingSince: since ? new Date(since) : undefined,
  };
}

/** The query for a subscription without its list of streams. */
export const WITHOUT_STREAMS = { limit: 0 } as const;
