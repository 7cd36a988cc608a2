import {
  type Bytes,
  BYTES_TYPE,
  CONTENT_TYPE,
  copyIfMutable,
  JSON_TYPE,
  type Source,
  type StartSource,
  toJson,
} from "../encoding/content.ts";
import type { Misspelled } from "../encoding/offsets.ts";
import { type Appended, ignoreErrors } from "../errors.ts";
import { StreamCursor } from "../reading/cursor.ts";
import { type LastOptions, type Page, readLast } from "../reading/page.ts";
import { createReader, type OpenOptions, type Reader } from "../reading/reader.ts";
import { Session } from "../reading/session.ts";
import { readState, type State } from "../reading/snapshots.ts";
import { type Signals, signalsOf } from "../signals/channel.ts";
import type { Access, Connection } from "../transport/connection.ts";
import type { RequestOptions } from "../transport/request.ts";
import { sendBatch } from "../writing/batch.ts";
import { ContentType } from "../writing/content_type.ts";
import { queueOfCaller } from "../writing/invocations.ts";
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
import { type Retention, retentionHeaders } from "./retention.ts";
import { type StreamRef, streamRef } from "./stream_ref.ts";
import {
  type CreateOptions,
  creationOf,
  headOf,
  type StreamInfo,
  streamInfoOf,
} from "./stream_settings.ts";

/** Messages for a stream of `T`. */
export type Message<T> = T extends Uint8Array ? Bytes : T;

/** Parts for a stream of `T` that come one after another. */
export type Chunk<T> = T extends Uint8Array ? Uint8Array | string : T;

/** Options of `Ursula.stream()`. */
export interface StreamOptions {
  /**
   * With `text`, all JSON is a string with the exact stored text: messages, snapshots and states.
   * Parsing would change `1.0` to `1`, and large numbers would lose digits.
   */
  readonly json?: "text" | undefined;
  /**
   * Whether each append must stay one message. If it is too large for the server, it fails with
   * `payload_too_large`. Otherwise, large data is split into several messages.
   *
   * @default false
   */
  readonly whole?: boolean | undefined;
  /**
   * The content type of all messages. Without it, the client requests it from the server if it has
   * to. Required for tokens that can't read the stream, unless it is `application/json`.
   */
  readonly contentType?: string | undefined;
  /** Overrides the client's `retryMs`, for data that is worth waiting out a long outage. */
  readonly retryMs?: number | undefined;
}

/** A stream of JSON messages `T`, or of bytes, with snapshots `S`. */
export class Stream<T = unknown, S = unknown> {
  /** The name, such as `demo/events`. */
  readonly name: string;
  /** `text` if JSON is returned as its stored text instead of parsed. */
  readonly json: StreamOptions["json"];
  readonly #ref: StreamRef;
  readonly #contentType: ContentType;
  readonly #queue: () => WriteQueue;

  /** Use `Ursula.stream()` instead. */
  constructor(connection: Connection, name: string, options: StreamOptions = {}) {
    const { json, whole: isWhole, contentType, retryMs } = options;
    this.name = name;
    this.json = json;
    this.#ref = streamRef(connection.withRetryMs(retryMs), name, json);
    this.#contentType = new ContentType(this.#ref, contentType);
    this.#queue = queueOfCaller(() => new WriteQueue({ ...this.#ref, isWhole }, this.#contentType));
  }

  /** The server and the token of this stream's client. */
  get access(): Access {
    return this.#ref.connection.access;
  }

  /** The fold of this stream. */
  get fold(): Fold {
    return foldOf(this.#ref.connection, this.#ref.paths.bucketed);
  }

  /**
   * Creates the stream, and its bucket if necessary.
   *
   * @returns false if the stream already exists with the same settings
   * @throws {UrsulaError} `stream_exists` if it has other settings
   */
  async create(options: CreateOptions = {}): Promise<boolean> {
    const { path, request, contentType } = creationOf(this.#ref, options);
    const isNew = await this.#ref.connection.put(path, request);
    this.#contentType.set(contentType);
    return isNew;
  }

  /** Changes how much of the stream is kept. */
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
    return head && streamInfoOf(head);
  }

  /** @deprecated This `from` is misspelled, so the result can't be read. */
  open<F extends string>(
    options: OpenOptions<S> & { readonly from: F & Misspelled<F> },
  ): { readonly error: "from must be beginning, now, state or an offset" };
  /** Reads all messages, then waits for new ones. Sends no request before you iterate. */
  open(options?: OpenOptions<S>): Reader<T, S>;
  open(options: OpenOptions<S> = {}): unknown {
    return createReader<T, S>(this.#ref, options);
  }

  /**
   * Returns the newest messages one by one, also for a stream of bytes. To continue from there,
   * open the stream `from` their `offset`.
   */
  last(count: number, options: LastOptions = {}): Promise<Page<T>> {
    return readLast<T>(this.#ref, count, options);
  }

  /**
   * Appends data that comes one after another, such as the answer of a language model. Readers get
   * it immediately. The source can be a `ReadableStream` or another async iterable.
   *
   * In a JSON stream, each value is a message. In other streams, a message contains everything that
   * came during the previous request.
   *
   * To stop the source when somebody closes the stream, pass a function and use its `signal`.
   *
   * @throws the error of the source; all data before it is stored
   */
  append(source: StartSource<Chunk<T>>, options?: AppendOptions): Promise<Appended>;
  /**
   * Stores a message now, and lets it appear in the stream at `deliverAt` or after `delayMs`: exactly
   * once, and never early. It can have up to 64 KiB.
   *
   * ```ts
   * await reminders.append({ text: "Tea" }, { delayMs: 600_000, key: "tea" });
   * ```
   */
  append(message: Message<T>, options: LaterOptions): Promise<Scheduled>;
  /**
   * Appends a message exactly once.
   *
   * Messages of one `Stream` object keep the order of the calls. You don't have to wait for one
   * before you append the next: waiting messages are combined in one request.
   *
   * Large files, and data that is too large for one request, become several messages.
   *
   * @throws {TypeError} for a message that JSON can't hold, such as a `Map`
   * @throws {UrsulaError} If `maybeApplied` is true, the message may be stored or not. The same
   * holds after an abort. It is never stored after your next one.
   */
  append(message: Message<T> | Source<Chunk<T>>, options?: AppendOptions): Promise<Appended>;
  append(message: unknown, options: DeliveryOptions = {}): Promise<Appended> {
    return this.#queue().append(message, options);
  }

  /** Lists the messages that wait for their time, in the order in which they will appear. */
  waiting(options: WaitingOptions = {}): AsyncGenerator<Waiting<T>, void, void> {
    return listScheduled<T>(this.#ref, options);
  }

  /**
   * Cancels a message that waits for its time, after the earlier appends of this object.
   *
   * @param which its key, or its id
   * @returns true if it will never appear; false if it no longer waits, so that it may have appeared
   */
  cancel(
    which: string | { readonly id: string },
    { signal }: RequestOptions = {},
  ): Promise<boolean> {
    return this.#queue().run(signal, () => cancelScheduled(this.#ref, which, signal));
  }

  /**
   * Appends many messages at once, and returns the result of each.
   *
   * Unlike {@linkcode append}, this doesn't repeat a request whose outcome is unknown.
   *
   * @throws {UrsulaError} If at least one message was not stored. It has `results` for all of them.
   */
  async appendBatch(
    messages: readonly Message<T>[],
    { signal }: RequestOptions = {},
  ): Promise<Appended[]> {
    const copies = messages.map(copyIfMutable);
    return await this.#queue().run(signal, async () => {
      return sendBatch(this.#ref, await this.#contentType.find(signal), copies, signal);
    });
  }

  /**
   * Closes the stream after your last message. It then accepts no more appends, and readers end.
   * The stream may already be closed.
   */
  close({ signal }: RequestOptions = {}): Promise<Appended> {
    return this.#queue().close(signal);
  }

  /** Returns a channel for messages that are never stored. Sends no request yet. */
  signals<M = unknown>(channel: string = "default"): Signals<M> {
    return signalsOf<M>(this.#ref, channel);
  }

  /** Deletes the stream. Returns false if it doesn't exist. */
  delete(options?: RequestOptions): Promise<boolean> {
    return this.#ref.connection.removeStream(this.#ref.paths.flat, options);
  }

  /**
   * Replaces all messages before an offset with the state that results from them. New readers start
   * there.
   *
   * @param offset the offset of the last {@linkcode Batch} in the state
   * @returns false if somebody else has published a snapshot at this offset or later
   */
  async publishSnapshot(
    state: S,
    offset: string,
    { signal }: RequestOptions = {},
  ): Promise<boolean> {
    const isBytes = state instanceof Uint8Array;
    const request = this.#ref.connection.send(`${this.#ref.paths.bucketed}/snapshot/${offset}`, {
      method: "PUT",
      headers: { [CONTENT_TYPE]: isBytes ? BYTES_TYPE : JSON_TYPE },
      body: isBytes ? new Uint8Array(state) : toJson(state, this.json),
      signal,
    });
    // With these errors, another snapshot was faster.
    return await ignoreErrors(["snapshot_conflict", "offset_trimmed"], request) !== undefined;
  }

  /**
   * Returns the state of the stream's fold on the server. It includes all messages that were stored
   * before. To get later ones, open the stream `from` the `offset`.
   *
   * @throws {UrsulaError} `fold_not_found` if there is no fold
   */
  state({ signal }: RequestOptions = {}): Promise<State<S>> {
    const { connection, paths } = this.#ref;
    const cursor = new StreamCursor(new Session(connection, { signal }), paths.flat);
    return readState(cursor, this.#ref) as Promise<State<S>>;
  }
}
