/**
 * A client for Ursula in browsers, Expo apps, Node, Deno and Bun.
 *
 * ```ts
 * import { Ursula } from "@ursula/client";
 *
 * const ursula = new Ursula("http://127.0.0.1:4437");
 * const orders = ursula.stream<{ item: string }>("shop/orders");
 * await orders.create();
 * await orders.append({ item: "tea" });
 * for await (const order of orders.open()) console.log(order.item);
 * ```
 *
 * For other servers of the Durable Streams Protocol, use `@durable-streams/client`.
 *
 * @module
 */

import { createPatternReader, type FollowOptions, type PatternReader } from "./reading/pattern.ts";
import { type Bucket, bucketOf, type ListOptions } from "./resources/bucket.ts";
import { bucketsOf } from "./resources/listing.ts";
import { Stream, type StreamOptions } from "./resources/stream.ts";
import {
  type Access,
  connect,
  type Connection,
  type ConnectOptions,
} from "./transport/connection.ts";
import { type Subscription, subscriptionOf } from "./workers/subscription.ts";
import type { Wake } from "./workers/wake.ts";
import {
  type KnownKeys,
  readWebhook,
  type WebhookArguments,
  type WebhookHeaders,
  type WebhookOptions,
} from "./workers/webhook.ts";

export type {
  Bucket,
  BucketSettings,
  DeleteStreamsOptions,
  Deletion,
  FolderUsage,
  ListedStream,
  ListOptions,
} from "./resources/bucket.ts";
export type { ServerErrorCode } from "./codes.ts";
export type { Access, ConnectOptions } from "./transport/connection.ts";
export type { Bytes, Source, StartSource } from "./encoding/content.ts";
export type { RetryLaterOptions } from "./workers/decisions.ts";
export { GiveUp, RetryLater } from "./workers/decisions.ts";
export type { Appended, ClientErrorCode, ErrorCode, ErrorDetails } from "./errors.ts";
export { hasCode, UrsulaError } from "./errors.ts";
export type {
  BuiltinFold,
  Fold,
  FoldDeleteOptions,
  FoldInfo,
  FoldOptions,
} from "./resources/fold.ts";
export type {
  FollowedBatch,
  FollowedMessage,
  FollowOptions,
  PatternReader,
  Position,
} from "./reading/pattern.ts";
export type {
  FailedEvent,
  FailedOptions,
  Retried,
  RetryEventsOptions,
} from "./workers/dead_letters.ts";
export type { MessageCounts, SubscriptionInfo } from "./workers/info.ts";
export type {
  DeliveryOptions,
  LaterOptions,
  Scheduled,
  Waiting,
  WaitingOptions,
} from "./writing/scheduled.ts";
/**
 * Internal: only for `@ursula/adapters` of the same release.
 *
 * @ignore
 */
export * as platform from "./platform.ts";
export type { Part } from "./encoding/multipart.ts";
export { readMultipart } from "./encoding/multipart.ts";
export type { OpenOptions, Reader } from "./reading/reader.ts";
export type { WaitOptions } from "./reading/session.ts";
export type { Retention } from "./resources/retention.ts";
export { backoffMs, isRetryable } from "./retry.ts";
export type { Batch } from "./reading/batch.ts";
export type { Misspelled } from "./encoding/offsets.ts";
export type { Aggregate, LoadOptions, Reducer } from "./reading/load.ts";
export type { LastOptions, Page } from "./reading/page.ts";
export type { State } from "./reading/snapshots.ts";
export type {
  Chunk,
  Message,
  SnapshotOptions,
  StateOptions,
  Stream,
  StreamOptions,
} from "./resources/stream.ts";
export type { CreateOptions, StreamInfo } from "./resources/stream_settings.ts";
export type { Signals } from "./signals/channel.ts";
export { type CachedToken, cacheToken, type TokenFunction } from "./token_cache.ts";
export type { RequestOptions } from "./transport/request.ts";
export type { AppendOptions } from "./writing/transfer.ts";
export type { Subscription } from "./workers/subscription.ts";
export type {
  ConsumeOptions,
  SubscribeOptions,
  UpdateOptions,
  WorkOptions,
} from "./workers/options.ts";
export type {
  EventHandler,
  Events,
  Handler,
  HandlerContext,
  HandlerOptions,
  MessagesIn,
  NoMessage,
  OptionsFor,
  Output,
  ProcessOptions,
  SnapshotHandling,
  StreamEvent,
} from "./workers/handler.ts";
export type { PendingStream, Wake } from "./workers/wake.ts";
export type { WebhookHeaders, WebhookOptions } from "./workers/webhook.ts";

/** A client for a server or a cluster. */
export class Ursula {
  readonly #connection: Connection;
  readonly #reportedLosses = new Map<string, number>();
  /** Public keys of webhooks. */
  readonly #keys: KnownKeys = {};

  /**
   * Creates a client without sending a request.
   *
   * @param url URL of the server, such as `http://127.0.0.1:4437`. Browsers can use a relative URL.
   * With several nodes of a cluster, the client fails over between them.
   */
  constructor(url: string | URL | readonly (string | URL)[], options: ConnectOptions = {}) {
    this.#connection = connect(url, options);
  }

  /** The server and the token of this client. */
  get access(): Access {
    return this.#connection.access;
  }

  /**
   * Returns a stream without sending a request. It doesn't have to exist.
   *
   * @template T type of its messages: a JSON value, or `Uint8Array` for other content types
   * @template S type of its snapshots: a JSON value or `Uint8Array`
   * @param name name of the bucket and the stream, such as `demo/events`
   */
  stream<T = unknown, S = unknown>(name: string, options?: StreamOptions): Stream<T, S> {
    return new Stream<T, S>(this.#connection, name, options);
  }

  /**
   * Reads new messages of all streams that a pattern matches, including streams that are created
   * later. Sends no request before you iterate.
   *
   * ```ts
   * for await (const { stream, message } of ursula.follow("chats/*")) console.log(stream, message);
   * ```
   *
   * @template T type of the messages, as for {@linkcode stream}
   * @template S type of the snapshots
   * @param pattern a glob such as `chats/*`: `*` stands for a segment of the path, `**` for any
   * number. The first segment must be a name.
   */
  follow<T = unknown, S = unknown>(
    pattern: string,
    options: FollowOptions<S> = {},
  ): PatternReader<T, S> {
    return createPatternReader<T, S>(this.#connection, pattern, options);
  }

  /** Returns a bucket without sending a request. It doesn't have to exist. */
  bucket(name: string): Bucket {
    return bucketOf(this.#connection, name);
  }

  /** Returns a subscription without sending a request. It doesn't have to exist. */
  subscription(id: string): Subscription {
    return subscriptionOf(this.#connection, id);
  }

  /**
   * Verifies the signature of a webhook, and returns a lease on its events:
   *
   * ```ts
   * async function handle(request: Request): Promise<Response> {
   *   const wake = await ursula.webhook(request, { subscription: "orders" });
   *   await wake.process(({ stream, messages }) => console.log(stream, messages));
   *   return new Response();
   * }
   * ```
   *
   * @throws {UrsulaError} `invalid_signature` if this server didn't sign the request, or the
   * signature is too old; `wrong_subscription` if it isn't for the given `subscription`
   */
  webhook(request: Request, options: WebhookOptions): Promise<Wake>;
  /**
   * Does the same for a framework without `Request` objects, such as Express.
   *
   * @param body exactly as it has arrived, for example from `express.raw()`
   * @throws {TypeError} if the body was already parsed
   */
  webhook(
    body: string | Uint8Array | ArrayBuffer,
    headers: WebhookHeaders,
    options: WebhookOptions,
  ): Promise<Wake>;
  webhook(...args: WebhookArguments): Promise<Wake> {
    return readWebhook(this.#connection, this.#keys, this.#reportedLosses, args);
  }

  /** Lists the names of all buckets in alphabetical order. */
  buckets(options: ListOptions = {}): AsyncGenerator<string, void, void> {
    return bucketsOf(this.#connection, options);
  }
}
