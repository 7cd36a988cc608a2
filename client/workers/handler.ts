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

/** A batch of events of one stream. It can have other events on the next attempt. */
export interface Events<T = unknown, S = unknown> extends Batch<T, S> {
  /** The {@linkcode StreamEvent.id} of each message. */
  readonly ids: readonly string[];
  /** The name of the stream, such as `shop/orders`. */
  readonly stream: string;
  /**
   * Which attempt this is for the event, or the first of a batch: 1, then 2 after it has failed once.
   * Always 1 if the subscription has no `concurrency`.
   */
  readonly attempt: number;
  /**
   * Aborted if another worker may have these events too, if this one should stop, or if the job is
   * cancelled. In the last case, the reason has the code `job_cancelled`.
   */
  readonly signal: AbortSignal;
  /**
   * Writes an answer that comes bit by bit, such as that of a language model, and closes its stream
   * at the end. If a worker dies in the middle, the next one replaces what it has written. If the
   * stream is already closed, this does nothing. If the event is given up or the job is cancelled,
   * the unfinished answer is deleted, so that its readers learn of that.
   *
   * @param to a stream that has only this answer, or its name. Created if necessary.
   * @param source where the answer comes from, or a function that starts it
   * @param options settings for a new stream
   * @throws the error of the source; {@linkcode UrsulaError} `job_cancelled`
   */
  write(
    to: Stream | string,
    source: Source<unknown> | StartSource<unknown>,
    options?: Omit<CreateOptions, "forkOf" | "forkOffset">,
  ): Promise<void>;
}

/** What a handler gets with its event, or with its batch. */
export type HandlerContext = Pick<Events, "stream" | "attempt" | "signal" | "write">;

/** One event of a stream. */
export interface StreamEvent<T = unknown> extends HandlerContext {
  /** Unique in the cluster and the same on every attempt, so use it as the idempotency key. */
  readonly id: string;
  /** A JSON message, or a `Uint8Array` with the bytes of one append. */
  readonly message: T;
}

/** Processes one event. It returns and throws the same as a {@linkcode Handler}. */
export type EventHandler<T = unknown, R = unknown> = (event: StreamEvent<T>) => R;

/**
 * Processes events. They are processed when it returns, and when the promises that it returns have
 * settled. With an `output`, it returns the answer: a message, an array of messages, or `undefined`
 * for none. To decide what happens after a failure, it throws a `RetryLater` or a `GiveUp`.
 */
export type Handler<T = unknown, S = unknown, R = unknown> = (events: Events<T, S>) => R;

/** A stream for answers or its name, or a function that returns it for the name of each input. */
export type Output = Stream | string | ((stream: string) => Stream | string);

/** Options for processing batches. */
export interface ProcessOptions extends RequestOptions {
  /** The most events in one call. By default, up to 4 MiB of JSON, or one append of a byte stream. */
  readonly batchSize?: number | undefined;
  /** How many streams to process at the same time. @default 1 */
  readonly concurrency?: number | undefined;
  /**
   * Where to store what the handler returns: exactly once, and in the order of the events, even if
   * workers crash. Created if necessary.
   */
  readonly output?: Output | undefined;
  /**
   * How long each call of the handler can take. Then its `signal` is aborted, and it has failed.
   * @default Infinity
   */
  readonly timeoutMs?: number | undefined;
  /**
   * Whether deleting a stream cancels its job: the handler's `signal` is aborted, and its answer isn't
   * stored. This doesn't apply if the handler deletes the stream itself, with this package.
   * @default true
   */
  readonly cancelOnDelete?: boolean | undefined;
  /**
   * Called with each problem that isn't thrown, such as `events_lost` if events were deleted before
   * anybody had processed them. Errors of this function are printed.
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
   * Called if a snapshot has replaced events that nobody has processed. Without this function,
   * `onError` gets `events_lost`.
   */
  readonly onSnapshot?: ((state: S, stream: string) => unknown) | undefined;
}

/** What an output can't store. */
export type NoMessage =
  | AsyncIterable<unknown>
  | Iterator<unknown>
  | ReadableStream
  | ReadonlyMap<unknown, unknown>
  | ReadonlySet<unknown>
  | Response
  | symbol
  | ((...parameters: never) => unknown);

/** The messages in what a handler returns. */
export type MessagesIn<R> = Awaited<R> extends readonly (infer M)[] ? Awaited<M> : Awaited<R>;

/** Options for a handler that returns `R`. They have no `output` if it can't store that. */
export type OptionsFor<R, O extends HandlerOptions> = unknown extends MessagesIn<R> ? O
  : [Extract<MessagesIn<R>, NoMessage>] extends [never] ? O
  : O & { readonly output?: "the handler must return a message or an array of messages" };
