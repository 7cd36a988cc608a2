/**
 * Messages for later. Programs only load this module when they use them.
 *
 * @module
 */

import { type Connection, ignoreError } from "../transport/connection.ts";
import {
  arrayOf,
  type Body,
  fromBytes,
  isJson,
  type JsonMode,
  toBytes,
} from "../encoding/content.ts";
import { type Appended, UrsulaError } from "../errors.ts";
import { splitJson } from "../encoding/json_array.ts";
import type { Post, Requests } from "./producer.ts";
import type { AppendOptions, RequestOptions } from "../resources/stream.ts";

/** Options of an append for later. */
export interface DeliveryOptions extends AppendOptions {
  /** When the message should appear. If this time has passed, it appears at once. */
  readonly deliverAt?: Date | undefined;
  /** Instead of a time: counts on the server's clock, from when it gets the message. */
  readonly delayMs?: number | undefined;
  /**
   * Replaces the stream's message with this key, if one waits. Up to 256 printable ASCII characters.
   */
  readonly key?: string | undefined;
}

/** {@linkcode DeliveryOptions} with a time or a delay. */
export type LaterOptions =
  & DeliveryOptions
  & ({ readonly deliverAt: Date } | { readonly delayMs: number });

/**
 * A message that is stored, and waits. `offset` is the end of the stream without it. The other fields
 * are missing if the first response got lost, so use a key for messages that you may have to cancel.
 */
export interface Scheduled extends Appended {
  /** For `Stream.cancel()`. */
  readonly id?: string;
  /** When it will appear. */
  readonly deliverAt?: Date;
}

/** An append that waits for its time. */
export interface Waiting<T = unknown> {
  /** For `Stream.cancel()`. */
  readonly id: string;
  /** The key that it was sent with. */
  readonly key: string | undefined;
  /** When it will appear. */
  readonly deliverAt: Date;
  /** Whether it also waits for an operator, after a recovery. */
  readonly held: boolean;
  /** Its message, or several if they were sent as one JSON array. */
  readonly messages: readonly T[];
}

/** Options of `Stream.waiting()`. */
export interface WaitingOptions extends RequestOptions {
  /** Only the message with this key. */
  readonly key?: string | undefined;
}

/** A page of `GET /{bucket}/{stream}/later`. */
export interface WaitingPage {
  readonly content_type: string;
  /** Includes those on other pages. */
  readonly count: number;
  readonly next: string | null;
  readonly messages: readonly {
    readonly id: string;
    readonly key: string | null;
    readonly deliver_at: string;
    readonly held: boolean;
    readonly body?: string;
    readonly body_base64?: string;
  }[];
}

/** Headers would lose spaces at the ends, and can't hold most other characters. */
const KEY = /^(?! )[ -~]{1,256}(?<! )$/;

/**
 * Sends a message for later. Its path is one that other servers refuse. At that of the stream, they
 * would ignore the time.
 *
 * @param body undefined if the message is a source or a file
 */
export async function schedule(
  path: string,
  { deliverAt, delayMs, key }: DeliveryOptions,
  post: Post,
  requests: Requests,
  body?: Body,
): Promise<Omit<Scheduled, "offset">> {
  if (body === undefined) throw new TypeError("a source or a Blob can't be appended for later");
  if ((deliverAt === undefined) === (delayMs === undefined)) {
    throw new TypeError("a message for later needs either deliverAt or delayMs");
  }
  if (key !== undefined && !KEY.test(key)) {
    throw new TypeError("a key has 1 to 256 printable ASCII characters: try encodeURIComponent()");
  }
  const ms = delayMs ?? new Date(deliverAt ?? NaN).getTime();
  if (!Number.isFinite(ms)) throw new TypeError(`${delayMs ?? deliverAt} is not a time`);
  const time = delayMs === undefined
    ? { "stream-deliver-at": new Date(ms).toISOString() }
    : { "stream-delay": Math.max(0, Math.ceil(ms)) / 1_000 };
  const data = typeof body === "string" ? arrayOf([body]) : body;
  const sending = post(requests, data, path, { ...time, "stream-message-key": key });
  const { status, headers } = await sending.catch(explain);
  const id = headers.get("stream-message-id"), at = headers.get("stream-deliver-at");
  if (id && at) return { id, deliverAt: new Date(at) };
  // The server has had the message already.
  if (status === 204) return {};
  throw new UrsulaError("unexpected_response", "the server hasn't confirmed the message's time", {
    status,
    maybeApplied: true,
  });
}

/** See `Stream.cancel()`. */
export async function cancel(
  { send }: Connection,
  path: string,
  which: string | { readonly id: string },
  signal: AbortSignal | undefined,
): Promise<boolean> {
  const query = typeof which === "string" ? { key: which } : { id: which.id };
  const request = send(path, { method: "DELETE", query, signal }).catch(explain);
  return !!await ignoreError(/(message|stream)_not_found|stream_gone/, request);
}

/** See `Stream.waiting()`. */
export async function* waitingAt<T>(
  { send }: Connection,
  path: string,
  mode: JsonMode,
  { key, signal }: WaitingOptions = {},
): AsyncGenerator<Waiting<T>, void, void> {
  let after: string | null | undefined, incarnation: string | null | undefined;
  do {
    const response = await send(path, { query: { key, after, incarnation }, signal }).catch(
      explain,
    );
    incarnation = response.headers.get("stream-incarnation");
    const { content_type: contentType, next, messages }: WaitingPage = await response.json();
    for (const { id, key, deliver_at, held, body, body_base64 = "" } of messages) {
      const bytes = body === undefined
        ? Uint8Array.from(atob(body_base64), (character) => character.charCodeAt(0))
        : toBytes(body);
      const parts = isJson(contentType) ? splitJson(bytes) : [bytes];
      const messages = parts.map((body) => fromBytes({ contentType, body }, mode) as T);
      yield { id, key: key ?? undefined, deliverAt: new Date(deliver_at), held, messages };
    }
    after = next;
  } while (after);
}

/** Throws the same error, with its cause if the server doesn't know the path. */
function explain(reason: unknown): never {
  if (reason instanceof UrsulaError && reason.code === "not_found") {
    reason.message = "this server has no messages for later: upgrade it";
  }
  throw reason;
}
