/**
 * Reads and retries dead letters: the events that a subscription has given up.
 *
 * @module
 */

import { toJson } from "../encoding/content.ts";
import { offsetFor } from "../encoding/offsets.ts";
import { ignoreErrors, STREAM_DELETED } from "../errors.ts";
import { Stream } from "../resources/stream.ts";
import type { Connection } from "../transport/connection.ts";
import type { RequestOptions } from "../transport/request.ts";
import type { SubscriptionJson } from "./info.ts";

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
const GONE = [
  ...STREAM_DELETED,
  "offset_trimmed",
  "offset_beyond_tail",
  "offset_not_boundary",
] as const;

/** The response to one request of `retry()`. */
interface RetryJson {
  readonly events: number;
  readonly gone: number;
  readonly next_offset: string;
  readonly more: boolean;
}

/** @param path path of the subscription */
export async function* failedEvents<T>(
  connection: Connection,
  path: string,
  { from, signal }: FailedOptions,
): AsyncGenerator<FailedEvent<T>, void, void> {
  const { id, dead_letter_stream: name } = await connection.json<SubscriptionJson>(path, {
    signal,
  });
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
    const page = await ignoreErrors(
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
    const part = await connection.json<RetryJson>(`${path}/retry`, request, "next_offset");
    events += part.events;
    gone += part.gone;
    offset = part.next_offset;
    if (!part.more) return { events, gone, offset };
  }
}
