/**
 * What a program's handler gets and returns.
 *
 * @module
 */

import type { Source, StartSource } from "../encoding/content.ts";
import type { Batch } from "../reading/batch.ts";
import type { Stream } from "../resources/stream.ts";
import type { CreateOptions } from "../resources/stream_settings.ts";
import type { RequestOptions } from "../transport/request.ts";

/** A batch of events from one stream. A retry may batch the events differently. */
export interface Events<T = unknown, S = unknown> extends Batch<T, S> {
  /** The {@linkcode StreamEvent.id} of each message. */
  readonly ids: readonly string[];
  /** The name of the stream, such as `shop/orders`. */
  readonly stream: string;
  /**
   * The attempt number of the event, or of a batch's first event, starting at 1. Always 1 if the
   * subscription has no `concurrency`.
   */
  readonly attempt: number;
  /**
   * A signal that is aborted if the lease may have been lost, the worker has to stop, or the job is
   * cancelled. For a cancelled job, the reason has the code `job_cancelled`.
   */
  readonly signal: AbortSignal;
  /**
   * Streams output, such as an LLM's answer, to a stream, and then closes that stream. If the
   * worker crashes, the next attempt replaces the partial output. If the output is already complete or
   * stopped, the call does nothing. If the event fails permanently or the job is cancelled, the unfinished
   * stream is deleted, which notifies its readers.
   *
   * @param to a stream dedicated to this output, or its name. Created if necessary. A stream object
   * keeps its own client, so it can be on another server.
   * @param source the source of the output, or a function that starts it
   * @param options settings for a new stream
   * @throws the error of the source; {@linkcode UrsulaError} `job_cancelled`, or `output_in_use`
   * if the stream has other messages, or the complete output of another event
   */
  write(
    to: Stream | string,
    source: Source<unknown> | StartSource<unknown>,
    options?: Omit<CreateOptions, "forkOf" | "forkOffset" | "messages">,
  ): Promise<void>;
}

/** The context that a handler receives with its event or batch. */
export type HandlerContext = Pick<Events, "stream" | "attempt" | "signal" | "write">;

/** One event of a stream. */
export interface StreamEvent<T = unknown> extends HandlerContext {
  /**
   * The event's id. It is unique in the cluster and stable across retries, so use it as the
   * idempotency key.
   */
  readonly id: string;
  /** A JSON message, or a `Uint8Array` with the bytes of one append. */
  readonly message: T;
}

/** Processes one event. It returns and throws the same as a {@linkcode Handler}. */
export type EventHandler<T = unknown, R = unknown> = (event: StreamEvent<T>) => R;

/**
 * Processes a batch of events. The events count as processed once the handler has returned and its
 * promises have settled. With an `output`, the handler returns a message, an array of messages, or
 * `undefined` for none. To control retries, throw a `RetryLater` or a `GiveUp`.
 */
export type Handler<T = unknown, S = unknown, R = unknown> = (events: Events<T, S>) => R;

/**
 * The stream for a handler's results, its name, or a function that chooses one from the name of the
 * input stream. A stream object keeps its own client, so it can be on another server.
 */
export type Output = Stream | string | ((stream: string) => Stream | string);

/** Options for processing batches. */
export interface ProcessOptions extends RequestOptions {
  /**
   * The maximum number of events in one call. By default, up to 4 MiB of JSON, or one append of a
   * byte stream.
   */
  readonly batchSize?: number | undefined;
  /** How many streams to process at the same time: at least 1, or `Infinity`. @default 1 */
  readonly concurrency?: number | undefined;
  /**
   * With `text`, JSON messages and snapshots are strings with the exact stored text, so that large
   * numbers keep their digits. To store such texts, use a stream object with the same option.
   */
  readonly json?: "text" | undefined;
  /**
   * The stream that stores the handler's results, exactly once and in event order, even if workers
   * crash. It is created if necessary.
   */
  readonly output?: Output | undefined;
  /**
   * The timeout for each call of the handler. When it expires, the handler's `signal` is aborted
   * and the attempt fails.
   * @default Infinity
   */
  readonly timeoutMs?: number | undefined;
  /**
   * Whether deleting a stream cancels its job: the handler's `signal` is aborted, and its output
   * isn't stored. This doesn't apply if the handler deletes the stream itself, with this package.
   * @default true
   */
  readonly cancelOnDelete?: boolean | undefined;
  /**
   * Called with each problem that isn't thrown, such as `events_lost` if events were deleted before
   * anybody had processed them. Errors that this callback throws are logged.
   *
   * @default console.error
   */
  readonly onError?: ((error: unknown) => void) | undefined;
}

/** Options of all handlers. */
export type HandlerOptions = Omit<ProcessOptions, "batchSize">;

/** What `consume()` does with a snapshot. */
export interface SnapshotHandling<S = unknown> {
  /**
   * Called if a snapshot has replaced events that the subscription hasn't processed, as with
   * `since: "beginning"`. Without this function, `onError` gets `events_lost`. If it throws, the
   * stream waits until a later call succeeds: a snapshot never becomes a dead letter. It never comes
   * again after a later event.
   *
   * With this function, `onError` also gets `events_lost` if a subscription from the beginning finds
   * a stream whose first messages are deleted without a snapshot.
   */
  readonly onSnapshot?: ((state: S, stream: string) => unknown) | undefined;
}

/** The types that an output stream can't store. */
export type NoMessage =
  | AsyncIterable<unknown>
  | Iterator<unknown>
  | ReadableStream
  | ReadonlyMap<unknown, unknown>
  | ReadonlySet<unknown>
  | Response
  | symbol
  | ((...parameters: never) => unknown);

/** The type of the messages in a handler's return value. */
export type MessagesIn<R> = Awaited<R> extends readonly (infer M)[] ? Awaited<M> : Awaited<R>;

/** Options for a handler that returns `R`. `output` is only allowed if a stream can store `R`. */
export type OptionsFor<R, O extends HandlerOptions> = unknown extends MessagesIn<R> ? O
  : [Extract<MessagesIn<R>, NoMessage>] extends [never] ? O
  : O & { readonly output?: "the handler must return a message or an array of messages" };
