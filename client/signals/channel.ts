/**
 * Sends and receives signals: messages that are never stored.
 *
 * @module
 */

import { abortable } from "../abort.ts";
import {
  BYTES_TYPE,
  CONTENT_TYPE,
  JSON_TYPE,
  messagesIn,
  type Payload,
  toBytes,
  toLenientJson,
} from "../encoding/content.ts";
import { pathBelow } from "../encoding/path.ts";
import { hasStatus } from "../errors.ts";
import { type Feed, follow } from "../reading/loop.ts";
import { ReadSession, type WaitOptions } from "../reading/session.ts";
import type { StreamRef } from "../resources/stream_ref.ts";
import { isRetryable } from "../retry.ts";
import { sharedReaderOf } from "../sharing/pools.ts";
import type { RequestOptions } from "../transport/request.ts";
import { authorOf } from "../writing/known.ts";
import { type Heartbeat, presence } from "./presence.ts";

/** A stream's pub/sub channel for signals: ephemeral messages of type `T` that are never stored. */
export interface Signals<T = unknown> {
  /**
   * Sends a signal to all current listeners. If the server is unreachable, the signal is lost.
   * In a `pagehide` listener, it doesn't wait for a token function, but reuses its last token.
   *
   * @param message a JSON value, or bytes
   */
  send(message: T, options?: RequestOptions): Promise<void>;
  /** Yields new signals. Signals that are sent while the client is disconnected are lost. */
  open(options?: RequestOptions & WaitOptions): AsyncGenerator<T, void, void>;
  /**
   * Publishes your presence state, and yields the states of all other participants whenever one
   * joins, changes or leaves. A participant who disconnects, or whose device sleeps, disappears
   * after 12 seconds.
   *
   * ```ts
   * const me = { name: "Kim", isTyping: false }; // change it whenever you like
   * for await (const others of chat.signals("people").presence(me)) console.log(others);
   * ```
   */
  presence<P>(own: P, options?: RequestOptions & WaitOptions): AsyncGenerator<P[], void, void>;
}

/** After this time, nobody needs a signal any more. */
const LATE_MS = 1_000;
/** Browsers send at most 64 KiB of a closed page. */
const SHORT_LENGTH = 1_024;

/** Creates {@linkcode Signals} without sending a request. */
export function signalsOf<T>(stream: StreamRef, channel: string): Signals<T> {
  const canRenewToken = typeof stream.connection.options.token === "function";
  const signals: Signals<T> = {
    send: (message, { signal } = {}) => sendSignal(stream, channel, message, signal),
    open: (options = {}) => follow(signalFeed<T>(stream, channel, options), options.signal),
    presence: (own, { signal, onWait } = {}) =>
      presence(signals as Signals<Heartbeat<typeof own>>, own, { signal, onWait, canRenewToken }),
  };
  return signals;
}

async function sendSignal(
  stream: StreamRef,
  channel: string,
  message: unknown,
  signal: AbortSignal | undefined,
): Promise<void> {
  const { connection, paths } = stream;
  const isBytes = message instanceof Uint8Array;
  const body = isBytes ? new Uint8Array(message) : toLenientJson(message);
  const path = pathBelow(paths, "signals", channel);
  const author = authorOf(stream);
  try {
    await connection.send(path, {
      method: "POST",
      headers: { [CONTENT_TYPE]: isBytes ? BYTES_TYPE : JSON_TYPE },
      body,
      keepalive: body.length < SHORT_LENGTH,
      mayBeGoodbye: true,
      signal,
      retryMs: LATE_MS,
      author,
    });
  } catch (error) {
    // This may be a logout, which the program has to hear of.
    if (author?.isWaiting) throw error;
    // An outage loses the signal. A rate limit is reported, so that the program can slow down.
    if (!isRetryable(error) || hasStatus(error, 429)) throw error;
  }
}

function signalFeed<T>(
  { connection, name, paths }: StreamRef,
  channel: string,
  { signal, onWait }: RequestOptions & WaitOptions,
): Feed<T> {
  const session = new ReadSession(connection, { signal, onWait });
  const follower = sharedReaderOf(connection, `${name}//${channel}`);
  return {
    async *read() {
      const update = await abortable(
        signal,
        () => follower.next("", undefined, session.reportStall),
      );
      if (update) {
        session.reportStall();
        yield* valuesIn(update.payload) as T[];
        return "continue";
      }
      connection.fetcher.checkStreaming();
      // This request fails if the stream is gone, and lasts as long as an outage.
      await session.send(paths.flat, { query: { offset: "now" } });
      return "retry";
    },
    close: () => follower.leave(),
  };
}

/** Returns the signal in an event, or none if the event is malformed. */
function valuesIn(payload: Payload): unknown[] {
  if (!payload.isJson) return [toBytes(payload.data)];
  try {
    return messagesIn(payload).map((text) => valueOf(`${text}`));
  } catch {
    return [];
  }
}

/** Other programs may send text. */
function valueOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}
