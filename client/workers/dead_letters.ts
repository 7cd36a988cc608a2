/**
 * How a subscription is, and the events that it has given up. Only programs that ask for it load this.
 *
 * @module
 */

import { type Connection, ignoreError } from "../transport/connection.ts";
import { toJson } from "../encoding/content.ts";
import { offsetFor } from "../encoding/offsets.ts";
import { type RequestOptions, Stream } from "../resources/stream.ts";

/** How the workers of a subscription get on. */
export interface SubscriptionInfo {
  /** Number of streams with new events, including those that workers process now. */
  readonly waiting: number;
  /** Number of streams that workers process now. Without `concurrency`, 1 if there is a worker. */
  readonly running: number;
  /** Number of streams whose next event has failed and is tried again. Only with `concurrency`. */
  readonly failing: number;
  /** Number of events that are given up now. Those that are retried don't count. */
  readonly givenUp: number;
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

/** An event that was given up. */
export interface FailedEvent<T = unknown> {
  /** Name of its stream, such as `shop/orders`. */
  readonly stream: string;
  /** The message, or undefined if it doesn't exist any more. */
  readonly message: T | undefined;
  /** Why the last attempt has failed. */
  readonly error: string;
  /** How often workers have tried it. */
  readonly attempts: number;
}

/** Options of `failed()` and `retry()`. */
export interface FailedOptions extends RequestOptions {
  /** Only events that were given up after an earlier `retry()`: the `offset` that it returned. */
  readonly from?: string | undefined;
}

/** What workers get again. */
export interface Retried {
  /** Number of events that workers get again. */
  readonly events: number;
  /** Number of events that don't exist any more, or wait already. */
  readonly gone: number;
  /** Where to continue next time, as `from`. */
  readonly offset: string;
}

/** An event in the stream for those that were given up. */
interface Letter {
  readonly subscription: string;
  readonly stream: string;
  readonly incarnation: string;
  readonly offset: string;
  readonly end_offset: string;
  readonly attempts: number;
  readonly error: string;
}

/** Errors of messages that don't exist any more. */
const GONE = /stream_(not_found|gone)|incarnation_mismatch|offset_/;

/** @param path path of the subscription */
export async function infoOf(
  connection: Connection,
  path: string,
  { signal }: RequestOptions,
): Promise<SubscriptionInfo | undefined> {
  const response = await ignoreError(/^404/, connection.send(path, { signal }));
  if (!response) return undefined;
  const found = await response.json();
  const { messages_waiting: waiting, messages_running: running, failing_since: since } = found;
  return {
    waiting: found.streams_pending,
    running: found.workers,
    failing: found.streams_failing,
    givenUp: found.given_up,
    messages: waiting === undefined ? undefined : { waiting, running, failed: found.given_up },
    lastError: found.last_error ?? undefined,
    failingSince: since ? new Date(since) : undefined,
  };
}

/** @param path path of the subscription */
export async function* failedEvents<T>(
  connection: Connection,
  path: string,
  { from, signal }: FailedOptions,
): AsyncGenerator<FailedEvent<T>, void, void> {
  const response = await connection.send(path, { signal });
  const { id, dead_letter_stream: name } = await response.json();
  if (!name) return;
  const letters = new Stream<Letter>(connection, name).open({
    from,
    live: false,
    signal,
    // Somebody has removed old ones in this way.
    onSnapshot: () => {},
  });
  for await (const letter of letters) {
    // Several subscriptions can have the same stream for this.
    if (letter.subscription !== id) continue;
    const { stream, incarnation, offset, end_offset: before, attempts, error } = letter;
    const page = await ignoreError(
      GONE,
      new Stream<T>(connection, stream).last(1, { before, incarnation, signal }),
    );
    const message = page?.start === offset ? page.messages[0] : undefined;
    yield { stream, message, error, attempts };
  }
}

/** @param path path of the subscription */
export async function retryEvents(
  connection: Connection,
  path: string,
  { from, signal }: FailedOptions,
): Promise<Retried> {
  let events = 0, gone = 0, offset = from && offsetFor(from);
  while (true) {
    const request = { method: "POST", body: toJson({ from: offset }), signal };
    const part = await (await connection.send(`${path}/retry`, request)).json();
    events += part.events;
    gone += part.gone;
    offset = part.next_offset as string;
    if (!part.more) return { events, gone, offset };
  }
}
