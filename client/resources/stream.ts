import type { ServerErrorCode } from "../codes.ts";
import {
  type Bytes,
  BYTES_TYPE,
  CONTENT_TYPE,
  JSON_TYPE,
  type Source,
  type StartSource,
  toJson,
} from "../encoding/content.ts";
import type { Misspelled } from "../encoding/offsets.ts";
import { pathBelow } from "../encoding/path.ts";
import { type Appended, ignoreErrors, UrsulaError } from "../errors.ts";
import { StreamCursor } from "../reading/cursor.ts";
import { type Aggregate, load, type LoadOptions, type Reducer } from "../reading/load.ts";
import { type LastOptions, type Page, readLast } from "../reading/page.ts";
import { createReader, type OpenOptions, type Reader } from "../reading/reader.ts";
import { ReadSession } from "../reading/session.ts";
import { readState, type State } from "../reading/snapshots.ts";
import { type Signals, signalsOf } from "../signals/channel.ts";
import type { Access, Connection } from "../transport/connection.ts";
import type { RequestOptions } from "../transport/request.ts";
import { ContentType } from "../writing/content_type.ts";
import { createStream } from "../writing/create.ts";
import { queueOfCaller } from "../writing/invocations.ts";
import { deleting } from "../writing/known.ts";
import { WriteQueue } from "../writing/queue.ts";
import {
  cancelScheduled,
  type DeliveryOptions,
  type LaterOptions,
  listScheduled,
  type Scheduled,
  type Waiting,
  type WaitingOptions,
} from "../writing/scheduled.ts";
import type { AppendOptions } from "../writing/transfer.ts";
import { type Fold, foldOf } from "./fold.ts";
import { OffsetMemory } from "./offset_memory.ts";
import { type Retention, retentionHeaders } from "./retention.ts";
import { type StreamRef, streamRef } from "./stream_ref.ts";
import { type CreateOptions, headOf, type StreamInfo, streamInfoOf } from "./stream_settings.ts";

/** A message that you can append to a stream of `T`. */
export type Message<T> = T extends Uint8Array ? Bytes : T;

/** A chunk that a source can yield for a stream of `T`. */
export type Chunk<T> = T extends Uint8Array ? Uint8Array | string : T;

/** Options of `Ursula.stream()`. */
export interface StreamOptions {
  /**
   * With `text`, all JSON is a string with the exact stored text: messages, snapshots and states.
   * Parsing would change `1.0` to `1`, and large numbers would lose digits.
   */
  readonly json?: "text" | undefined;
  /**
   * Whether data in a byte stream fails with `payload_too_large` if it exceeds the server's size
   * limit. If false, such data and files over 4 MiB are split into several messages.
   *
   * @default true, but false for the chunks of a source
   */
  readonly whole?: boolean | undefined;
  /**
   * The content type of all messages. Without it, the client requests it from the server if it has
   * to. Required for tokens that can't read the stream, unless it is `application/json`.
   */
  readonly contentType?: string | undefined;
  /** Overrides the client's `retryMs`, for data that is worth waiting out a long outage. */
  readonly retryMs?: number | undefined;
  /**
   * Only append to this incarnation, such as that of a {@linkcode Batch}. If the stream was deleted
   * and created again, appends and `close()` fail with `incarnation_mismatch`.
   */
  readonly incarnation?: string | undefined;
  /**
   * Called before each attempt of an append or `close()`, with the answer of the client's token
   * function, or undefined if that has no token or throws. If it returns false, the write fails with
   * `unauthorized`. Use it to keep a series of writes with one user.
   */
  readonly acceptsToken?: ((token: string | undefined) => boolean) | undefined;
}

/** Options of `Stream.publishSnapshot()` and `Stream.saveCheckpoint()`. */
export interface SnapshotOptions extends RequestOptions {
  /**
   * The incarnation that the offset belongs to. If the stream has another one, the call throws. By
   * default, an offset that this stream object has recently returned stays with its incarnation,
   * and the call returns false for another one.
   */
  readonly incarnation?: string | undefined;
}

/** Options of `Stream.state()`. */
export interface StateOptions extends RequestOptions {
  /** Return the last good state if the fold has failed. @default false */
  readonly lenient?: boolean | undefined;
}

/** The connection of each stream object that this copy of the package has created. */
const connections = new WeakMap<Stream, Connection>();

/** Returns the connection of a stream object, or undefined if another copy of the package made it. */
export function connectionOf(stream: Stream): Connection | undefined {
  return connections.get(stream);
}

/** A stream of JSON messages `T`, or of bytes, with snapshots `S`. See `Ursula.stream()`. */
export class Stream<T = unknown, S = unknown> {
  /** The name, such as `demo/events`. */
  readonly name: string;
  /** `text` if JSON is returned as its stored text instead of parsed. */
  readonly json: StreamOptions["json"];
  readonly #ref: StreamRef;
  readonly #contentType: ContentType;
  readonly #memory = new OffsetMemory();
  readonly #queue: () => WriteQueue;

  /**
   * This constructor is internal. Use `Ursula.stream()` instead.
   *
   * @ignore
   */
  constructor(connection: Connection, name: string, options: StreamOptions = {}) {
    const { json, whole: isWhole, contentType, retryMs, incarnation, acceptsToken } = options;
    this.name = name;
    this.json = json;
    this.#ref = streamRef(connection.withRetryMs(retryMs), name, json);
    connections.set(this, this.#ref.connection);
    this.#contentType = new ContentType(this.#ref, contentType);
    this.#queue = queueOfCaller(() => {
      const target = { ...this.#ref, isWhole, incarnation, acceptsToken, memory: this.#memory };
      return new WriteQueue(target, this.#contentType);
    });
  }

  /** The server and the token of this stream's client. */
  get access(): Access {
    return this.#ref.connection.access;
  }

  /** The fold of this stream. */
  get fold(): Fold {
    return foldOf(this.#ref.connection, () => pathBelow(this.#ref.paths, "fold"));
  }

  /**
   * Creates the stream with its first `messages`, if any, and its bucket if necessary.
   *
   * @returns false if the stream already exists with the same settings. None of the `messages` are
   * stored then.
   * @throws {UrsulaError} `stream_exists` if it has other settings
   */
  async create(options: CreateOptions<Chunk<T>> = {}): Promise<boolean> {
    const { isNew, contentType } = await createStream(this.#ref, options);
    this.#contentType.set(contentType);
    if (isNew) this.#memory.noteCreation();
    return isNew;
  }

  /** Changes the given limits of the stream's {@linkcode Retention} policy. */
  async retain({ signal, ...limits }: Retention & RequestOptions): Promise<void> {
    await this.#ref.connection.send(this.#ref.paths.flat, {
      method: "PATCH",
      headers: retentionHeaders(limits),
      signal,
    });
  }

  /** Returns information about the stream, or undefined if it doesn't exist. */
  async info({ signal }: RequestOptions = {}): Promise<StreamInfo | undefined> {
    const head = await headOf(this.#ref, { signal });
    return head && this.#memory.keep(streamInfoOf(head));
  }

  /**
   * @deprecated This overload only matches a misspelled `from`, so that reading its result is a
   * type error.
   * @ignore
   */
  open<F extends string>(
    options: OpenOptions<S> & { readonly from: F & Misspelled<F> },
  ): { readonly error: "from must be beginning, now, state, checkpoint or an offset" };
  /** Reads all messages, then waits for new ones. Sends no request before you iterate. */
  open(options?: OpenOptions<S>): Reader<T, S>;
  open(options: OpenOptions<S> = {}): unknown {
    return createReader<T, S>(this.#ref, options, this.#memory);
  }

  /**
   * Returns the current state of an aggregate (event sourcing). It begins with the checkpoint, the
   * snapshot or `initial`, and passes each later message to the reducer. It saves nothing.
   *
   * ```ts
   * const { state, offset } = await account.load((balance, amount) => balance + amount, 0);
   * if (state >= 40) await account.append(-40, { ifMatch: offset });
   * ```
   *
   * @param initial the state of an empty stream. Plain data is copied, so the reducer may change it.
   * @throws {UrsulaError} `messages_skipped` or `stream_truncated` if messages are missing
   * @throws {UrsulaError} `snapshot_rejected` if `accepts` returns false for the snapshot
   */
  async load<A = S>(
    reduce: Reducer<A, T>,
    initial: A,
    options: LoadOptions<A> = {},
  ): Promise<Aggregate<A>> {
    return this.#memory.keep(await load(this.#ref, reduce, initial, options));
  }

  /**
   * Returns the newest `count` messages. Message boundaries are preserved, even in a byte stream.
   * To read newer messages, open the stream `from` the page's `offset`.
   */
  async last(count: number, options: LastOptions = {}): Promise<Page<T>> {
    return this.#memory.keep(await readLast<T>(this.#ref, count, options));
  }

  /**
   * Appends a streaming source, such as the tokens of an LLM. Readers receive each chunk
   * immediately. The source can be a `ReadableStream` or another async iterable.
   *
   * In a JSON stream, each value is a message. In other streams, a message contains everything that
   * arrived during the previous request.
   *
   * A source isn't atomic, even with `ifMatch`: after a failure, its first messages stay stored. For
   * all or nothing, use {@linkcode appendBatch} with `ifMatch`.
   *
   * To stop the source when somebody closes the stream, pass a function and use its `signal`.
   *
   * @throws the error of the source; all data before it is stored
   */
  append(source: StartSource<Chunk<T>>, options?: AppendOptions): Promise<Appended>;
  /**
   * Schedules a message for delivery at `deliverAt` or after `delayMs`. The message is stored
   * immediately, and appears in the stream exactly once and never early. Its size limit is 64 KiB.
   *
   * ```ts
   * await reminders.append({ text: "Tea" }, { delayMs: 600_000, key: "tea" });
   * ```
   */
  append(message: Message<T>, options: LaterOptions): Promise<Scheduled>;
  /**
   * Appends a message exactly once. The client is an idempotent producer, so the server
   * deduplicates its retries.
   *
   * Messages of one `Stream` object keep the order of the calls. You don't have to wait for one
   * before you append the next: queued messages are batched into one request.
   *
   * @throws {TypeError} for a message that JSON can't hold, such as a `Map` or `NaN`
   * @throws {UrsulaError} if the append fails. If `maybeApplied` is true, the message may or may
   * not be stored. The same holds after an abort. It is never stored after your next message.
   */
  append(message: Message<T> | Source<Chunk<T>>, options?: AppendOptions): Promise<Appended>;
  append(message: unknown, options: DeliveryOptions = {}): Promise<Appended> {
    return this.#queue().append(message, options);
  }

  /** Lists the stream's scheduled messages in delivery order. */
  waiting(options: WaitingOptions = {}): AsyncGenerator<Waiting<T>, void, void> {
    return listScheduled<T>(this.#ref, options);
  }

  /**
   * Cancels a scheduled message. The cancellation runs after this object's earlier appends.
   *
   * @param which the message's key or id
   * @returns true if the message will never be delivered; false if it is no longer scheduled and
   * may have been delivered
   */
  cancel(
    which: string | { readonly id: string },
    { signal }: RequestOptions = {},
  ): Promise<boolean> {
    return this.#queue().run(
      signal,
      (author) => cancelScheduled(this.#ref, which, { signal, author }),
    );
  }

  /**
   * Appends many messages at once, and returns the result of each.
   *
   * With `ifMatch` or `seq`, the batch is atomic: one request stores all messages or none, exactly
   * once. They must be JSON, and fit into the server's size limit together. An empty batch stores
   * nothing, and only checks `ifMatch`. After a lost response, a batch with only `seq` reads the
   * stream to find its offsets. If that fails, each result is the end of the stream.
   *
   * Without a condition, this doesn't retry a request whose outcome is unknown. Such a request is
   * never stored after this object's next append or batch.
   *
   * @throws {TypeError} for bytes with a condition
   * @throws {UrsulaError} if at least one message was not stored. Without a condition, the error has
   * `results` for all messages.
   */
  appendBatch(messages: readonly Message<T>[], options: AppendOptions = {}): Promise<Appended[]> {
    return this.#queue().appendBatch(messages, options);
  }

  /**
   * Closes the stream after your last message. It then accepts no more appends, and readers end.
   * The stream may already be closed.
   */
  close({ signal }: RequestOptions = {}): Promise<Appended> {
    return this.#queue().close(signal);
  }

  /**
   * Returns a channel for signals: ephemeral pub/sub messages that are never stored. Sends no
   * request.
   */
  signals<M = unknown>(channel: string = "default"): Signals<M> {
    return signalsOf<M>(this.#ref, channel);
  }

  /**
   * Deletes the stream. Returns false if it was already gone, which can also be the result of a retry.
   * If the token can read the stream, a retry spares a new stream with the same name.
   */
  delete(options?: RequestOptions): Promise<boolean> {
    return deleting(this.#ref, this.#ref.connection.removeStream(this.#ref.paths.flat, options));
  }

  /**
   * Replaces all messages before an offset with the state that results from them. New readers start
   * there, as soon as subscriptions have processed those messages. This deletes them for good; to
   * keep them, use {@linkcode saveCheckpoint}.
   *
   * @param offset the offset of the last {@linkcode Batch} in the state
   * @returns true once it is stored; false if somebody else has published a snapshot at this offset
   * or later, or if the stream was recreated since this object returned the offset
   * @throws {UrsulaError} `incarnation_mismatch` if the stream doesn't have the given `incarnation`
   */
  publishSnapshot(state: S, offset: string, options: SnapshotOptions = {}): Promise<boolean> {
    return this.#putState("snapshot", state, offset, options);
  }

  /**
   * Stores the state at an offset for readers that open the stream `from: "checkpoint"`. Deletes no
   * messages, and replaces a checkpoint at the same or an earlier offset.
   *
   * @param offset the offset of the last {@linkcode Batch} in the state
   * @returns true once it is stored; false if the stream has a later checkpoint or snapshot, or was
   * recreated since this object returned the offset
   * @throws {UrsulaError} `history_limited` if the stream has retention, or has lost messages to it
   * @throws {UrsulaError} `incarnation_mismatch` if the stream doesn't have the given `incarnation`
   */
  saveCheckpoint(state: S, offset: string, options: SnapshotOptions = {}): Promise<boolean> {
    return this.#putState("checkpoint", state, offset, options);
  }

  /**
   * Deletes the checkpoint, and no messages. Returns false if there was none, which can also be the
   * result of a retry.
   */
  async deleteCheckpoint(options?: RequestOptions): Promise<boolean> {
    return await this.#ref.connection.remove(pathBelow(this.#ref.paths, "checkpoint"), options);
  }

  async #putState(
    resource: "snapshot" | "checkpoint",
    state: S,
    offset: string,
    { incarnation, signal }: SnapshotOptions,
  ): Promise<boolean> {
    if (offset === undefined) {
      throw new TypeError(`a ${resource} needs the offset of its last batch`);
    }
    const isBytes = state instanceof Uint8Array;
    const request = this.#ref.connection.send(pathBelow(this.#ref.paths, resource, offset), {
      method: "PUT",
      query: { incarnation: incarnation ?? this.#memory.forState(offset) },
      headers: { [CONTENT_TYPE]: isBytes ? BYTES_TYPE : JSON_TYPE },
      body: isBytes ? new Uint8Array(state) : toJson(state, this.json),
      signal,
    });
    // With these errors, another state was faster, or the offset is from an earlier incarnation.
    const outdated: ServerErrorCode[] = ["snapshot_conflict", "offset_trimmed"];
    if (!incarnation) outdated.push("incarnation_mismatch");
    return await ignoreErrors(outdated, request) !== undefined;
  }

  /**
   * Returns the state of the stream's fold on the server. It includes all messages that were stored
   * before. To get later ones, open the stream `from` the `offset`.
   *
   * @throws {UrsulaError} `fold_not_found` if there is no fold, or `fold_failed` if it has stopped
   */
  async state({ lenient = false, signal }: StateOptions = {}): Promise<State<S>> {
    const { connection, paths } = this.#ref;
    const cursor = new StreamCursor(new ReadSession(connection, { signal }), paths.flat);
    const state = await readState(cursor, this.#ref, lenient) as State<S>;
    // The server doesn't refuse the state of a Yjs document, which providers need.
    if (state.error === undefined || lenient) return this.#memory.keep(state);
    throw new UrsulaError("fold_failed", `the fold has stopped: ${state.error}`, { status: 409 });
  }
}
