/**
 * Scheduled messages: stored now, and delivered to their stream later.
 *
 * @module
 */

import {
  arrayOf,
  type Body,
  fromBase64,
  isJson,
  type JsonMode,
  messagesIn,
} from "../encoding/content.ts";
import { pathBelow } from "../encoding/path.ts";
import { alteredResponseError, type Appended, ignoreErrors, UrsulaError } from "../errors.ts";
import type { StreamRef } from "../resources/stream_ref.ts";
import type { Reply } from "../transport/reply.ts";
import type { RequestFields, RequestOptions, ServerRequest } from "../transport/request.ts";
import { DUPLICATE } from "./producer.ts";
import type { AppendOptions, Transfer } from "./transfer.ts";

/** Options of a scheduled message (delayed delivery). */
export interface DeliveryOptions extends AppendOptions {
  /**
   * When to deliver the message. If the time is in the past, the message is delivered immediately.
   */
  readonly deliverAt?: Date | undefined;
  /**
   * A delay to use instead of `deliverAt`. It starts when the server receives the message, and uses
   * the server's clock.
   */
  readonly delayMs?: number | undefined;
  /**
   * A key of up to 256 printable ASCII characters. The message replaces any scheduled message in
   * the stream that has the same key.
   */
  readonly key?: string | undefined;
}

/** {@linkcode DeliveryOptions} with a time or a delay. */
export type LaterOptions =
  & DeliveryOptions
  & ({ readonly deliverAt: Date } | { readonly delayMs: number });

/**
 * The result of scheduling a message. `offset` is the end of the stream, which doesn't include the
 * message yet. The other fields are absent if the first response was lost, so use a key for
 * messages that you may need to cancel.
 */
export interface Scheduled extends Appended {
  /** The message's id, which you can pass to `Stream.cancel()`. */
  readonly id?: string;
  /** When the message will be delivered. */
  readonly deliverAt?: Date;
}

/** A scheduled message that hasn't been delivered yet. */
export interface Waiting<T = unknown> {
  /** The message's id, which you can pass to `Stream.cancel()`. */
  readonly id: string;
  /** The key that the message was scheduled with. */
  readonly key: string | undefined;
  /** When the message will be delivered. */
  readonly deliverAt: Date;
  /** Whether the message is held until an operator releases it, such as after a recovery. */
  readonly held: boolean;
  /** The message, or several if they were sent as one JSON array. */
  readonly messages: readonly T[];
}

/** Options of `Stream.waiting()`. */
export interface WaitingOptions extends RequestOptions {
  /** Lists only the scheduled message with this key. */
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

/** Headers can't hold most other characters, and would lose spaces at the ends. */
const KEY = /^[!-~]([ -~]{0,254}[!-~])?$/;

/** Whether an append is meant for later. */
export function isScheduled({ deliverAt, delayMs, key }: DeliveryOptions): boolean {
  return (deliverAt ?? delayMs ?? key) !== undefined;
}

/** Sends a scheduled message. @param body undefined if the message is a source or a file */
export async function schedule(
  transfer: Transfer,
  body: Body | undefined,
  options: DeliveryOptions,
): Promise<Scheduled> {
  if (body === undefined) throw new TypeError("a source or a Blob can't be appended for later");
  const data = typeof body === "string" ? arrayOf([body]) : body;
  const reply = await transfer.post(data, pathOf(transfer.target), headersOf(options));
  const { status, offset } = reply;
  const id = reply.header("stream-message-id");
  const time = reply.header("stream-deliver-at");
  if (id && time) return { offset, id, deliverAt: new Date(time) };
  if (status === DUPLICATE) return { offset };
  const message = "the server hasn't confirmed the message's time";
  throw new UrsulaError("unexpected_response", message, { status, maybeApplied: true });
}

/** See `Stream.cancel()`. */
export async function cancelScheduled(
  stream: StreamRef,
  which: string | { readonly id: string },
  request: Pick<ServerRequest, "signal" | "author">,
): Promise<boolean> {
  const query = typeof which === "string" ? { key: which } : { id: which.id };
  const sent = stream.connection.send(pathOf(stream), { ...request, method: "DELETE", query });
  const missing = ["message_not_found", "stream_not_found", "stream_gone"] as const;
  return await ignoreErrors(missing, sent) !== undefined;
}

/** See `Stream.waiting()`. */
export async function* listScheduled<T>(
  stream: StreamRef,
  { key, signal }: WaitingOptions,
): AsyncGenerator<Waiting<T>, void, void> {
  const parse = (reply: Reply) => parsePage<T>(reply, stream.mode);
  for (let query: RequestFields = { key };;) {
    const page = await stream.connection.call(pathOf(stream), { query, signal }, parse);
    if (page.next && page.next === query["after"]) throw alteredResponseError();
    yield* page.waiting;
    if (!page.next) return;
    query = { key, after: page.next, incarnation: page.incarnation };
  }
}

interface ParsedPage<T> {
  readonly waiting: Waiting<T>[];
  readonly next: string | null;
  readonly incarnation: string | undefined;
}

function parsePage<T>(reply: Reply, mode: JsonMode): ParsedPage<T> {
  const page = reply.json<WaitingPage>("messages", "next");
  const waiting = page.messages.map(({ id, key, deliver_at, held, body, body_base64 = "" }) => {
    const payload = { isJson: isJson(page.content_type), data: body ?? fromBase64(body_base64) };
    const messages = messagesIn(payload, mode) as T[];
    return { id, key: key ?? undefined, deliverAt: new Date(deliver_at), held, messages };
  });
  return { waiting, next: page.next, incarnation: reply.incarnation };
}

/** Other servers refuse this path. At that of the stream, they would ignore the time. */
function pathOf({ paths }: StreamRef): string {
  return pathBelow(paths, "later");
}

function headersOf({ deliverAt, delayMs, key }: DeliveryOptions): RequestFields {
  if ((deliverAt === undefined) === (delayMs === undefined)) {
    throw new TypeError("a scheduled message needs either deliverAt or delayMs");
  }
  if (key !== undefined && !KEY.test(key)) {
    throw new TypeError("a key has 1 to 256 printable ASCII characters: try encodeURIComponent()");
  }
  const ms = delayMs ?? new Date(deliverAt ?? NaN).getTime();
  if (!Number.isFinite(ms)) throw new TypeError(`${delayMs ?? deliverAt} is not a time`);
  const time = delayMs === undefined
    ? { "stream-deliver-at": new Date(ms).toISOString() }
    : { "stream-delay": Math.max(0, Math.ceil(ms)) / 1_000 };
  return { ...time, "stream-message-key": key };
}
