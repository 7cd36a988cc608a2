import type { Connection, ServerRequest } from "../transport/connection.ts";
import { type Source, type StartSource, toJson } from "../encoding/content.ts";
import type { Batch } from "../reading/session.ts";
import type { CreateOptions, RequestOptions, Stream } from "../resources/stream.ts";

/** New events of a stream. */
export interface Events<T = unknown, S = unknown> extends Batch<T, S> {
  /** The name of the stream, such as `shop/orders`. */
  readonly stream: string;
  /**
   * Which attempt this is for the first event: 1, then 2 after it has failed once. Always 1 if the
   * subscription has no `concurrency`.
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

/**
 * Processes events. They are processed when it returns, and when the promises that it returns have
 * settled. With an `output`, it returns the answer: a message, an array of messages, or `undefined`
 * for none. To decide what happens after a failure, it throws a `RetryLater` or a `GiveUp`.
 */
export type Handler<T = unknown, S = unknown, R = unknown> = (events: Events<T, S>) => R;

/** A stream for answers or its name, or a function that returns it for the name of each input. */
export type Output = Stream | string | ((stream: string) => Stream | string);

/** Options for processing events. */
export interface ProcessOptions extends RequestOptions {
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
export type OptionsFor<R, O extends ProcessOptions> = unknown extends MessagesIn<R> ? O
  : [Extract<MessagesIn<R>, NoMessage>] extends [never] ? O
  : O & { readonly output?: "the handler must return a message or an array of messages" };

/** A stream in a claim or webhook. */
export interface ClaimedStream {
  readonly path: string;
  readonly acked_offset: string;
  readonly tail_offset: string;
  readonly has_pending: boolean;
  /** Older servers only send it if the subscription has `concurrency`. */
  readonly incarnation?: string;
  /** 2 if the first event has failed once. Only with `concurrency`. */
  readonly attempt?: number;
  /** Whether these are events that were given up before. */
  readonly retry?: boolean;
}

/** The body of a claim or webhook. */
export interface Claim {
  readonly wake_id: string;
  readonly generation: number;
  /** The right to acknowledge the events. */
  readonly token: string;
  readonly lease_ttl_ms?: number;
  readonly streams: readonly ClaimedStream[];
  /** Whether there are more for another worker. */
  readonly more_streams?: boolean;
  /** When this worker has asked for it. The lease can have begun then. */
  readonly sentMs?: number;
}

/** A stream with new events. */
export interface PendingStream {
  /** Its name, such as `shop/orders`. */
  readonly stream: string;
  /** The position of the first new event. */
  readonly from: string;
  /** The position after the last one at the time of the claim. */
  readonly to: string;
}

/** The right to process the new events of a subscription. It ends after a while without use. */
export interface Wake {
  /** Higher than in any earlier wake. */
  readonly generation: number;
  /** Streams with new events. */
  readonly streams: readonly PendingStream[];
  /**
   * Reads the new events and calls `handler` with them. The events of a stream come in order.
   * Extends the lease until everything is done, then acknowledges all processed events.
   *
   * @throws the error of the handler, except a `RetryLater` that doesn't count;
   * {@linkcode UrsulaError} `FENCED` if another worker has taken over
   */
  process<T = unknown, S = unknown, R = unknown>(
    handler: Handler<T, S, R>,
    options?: OptionsFor<R, ProcessOptions>,
  ): Promise<void>;
  /**
   * Acknowledges events that you have read yourself.
   *
   * @param offsets names of streams, each with the offset up to which its events are processed
   * @param done whether other workers can continue; otherwise, this extends the lease
   * @throws {UrsulaError} `FENCED` if another worker has taken over
   */
  ack(offsets: Iterable<readonly [stream: string, offset: string]>, done: boolean): Promise<void>;
}

/** How a worker ends a claim, or only extends its lease. */
interface End {
  readonly done: boolean;
  /** Whether to get the next events with the response. */
  readonly next?: true | undefined;
  /** Whether the handler is about to begin. */
  readonly begun?: true;
  /** The event at the acknowledged offset has failed. */
  readonly failed?: Failure | undefined;
}

/** What a worker says about an event that has failed. */
export interface Failure {
  readonly error: string;
  /** Where the event ends. By default, after one message. */
  readonly end_offset?: string | undefined;
  readonly retry_after_ms?: number;
  readonly counts?: boolean;
  readonly give_up?: true;
}

/** Acknowledges events. */
export async function acknowledge(
  connection: Connection,
  path: string,
  { wake_id, generation, token }: Claim,
  offsets: Iterable<readonly [string, string]>,
  end: End,
  request?: Pick<ServerRequest, "signal" | "silenceMs" | "retryMs">,
): Promise<{ readonly next?: Claim; readonly given_up?: boolean }> {
  const acks = Array.from(offsets, ([stream, offset]) => ({ stream, offset }));
  const response = await connection.send(path, {
    ...request,
    method: "POST",
    headers: { authorization: `Bearer ${token}` },
    body: toJson({ wake_id, generation, acks, ...end }),
  });
  return response.json();
}

/** @param path path for acknowledging events */
export function wakeOf(connection: Connection, path: string, claim: Claim): Wake {
  return {
    generation: claim.generation,
    streams: claim.streams.flatMap(({ path, acked_offset, tail_offset, has_pending }) =>
      has_pending ? { stream: path, from: acked_offset, to: tail_offset } : []
    ),
    async process(handler, options) {
      const { processClaim } = await import("./worker.ts");
      const { failure } = await processClaim(connection, path, claim, handler, options);
      if (failure) throw failure.reason;
    },
    async ack(offsets, done) {
      await acknowledge(connection, path, claim, offsets, { done });
    },
  };
}
