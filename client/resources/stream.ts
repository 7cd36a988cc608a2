import { abortable } from "../abort.ts";
import { type Connection, ignoreError } from "../transport/connection.ts";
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
import type { Appended } from "../errors.ts";
import { type Fold, foldOf } from "./fold.ts";
import { knownOf } from "../writing/known.ts";
import type {
  DeliveryOptions,
  LaterOptions,
  Scheduled,
  Waiting,
  WaitingOptions,
} from "../writing/scheduled.ts";
import { pathsOf } from "../encoding/path.ts";
import { type Append, createProducer } from "../writing/producer.ts";
import { createReader, type OpenOptions, type Reader } from "../reading/reader.ts";
import { offsetOf, typeOf } from "../transport/response.ts";
import { headersFor, type Retention } from "./retention.ts";
import { type Session, startSession } from "../reading/session.ts";
import type { Misspelled } from "../encoding/offsets.ts";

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
}

/** Options of all requests. */
export interface RequestOptions {
  /** Aborts the request. The promise rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** Options of `Stream.append()`. */
export interface AppendOptions extends RequestOptions {
  /** Only append if the stream ends at this offset. Otherwise, the error is `offset_mismatch`. */
  readonly ifMatch?: string | undefined;
  /** Only append if this text sorts after the previous `seq` of the stream. */
  readonly seq?: string | undefined;
}

/** Options of `Stream.create()`. */
export interface CreateOptions extends RequestOptions, Retention {
  /** The content type of all messages. @default "application/json" */
  readonly contentType?: string | undefined;
  /** Delete the stream after this many seconds without a read or an append. */
  readonly ttlSeconds?: number | undefined;
  /** Delete the stream at this time. */
  readonly expiresAt?: Date | undefined;
  /** Start with the data of another stream, such as `demo/events`, without copying it. */
  readonly forkOf?: string | undefined;
  /** Fork at this offset. @default the end of the other stream */
  readonly forkOffset?: string | undefined;
  /** Create a Yjs document. It gets the fold `yjs`, without the right to manage folds. */
  readonly yjs?: boolean | undefined;
}

/** Information about a stream. */
export interface StreamInfo extends Retention {
  /** `application/json` for a stream of JSON messages. */
  readonly contentType: string;
  /** The end of the stream. */
  readonly offset: string;
  /** Whether the stream accepts no more appends. */
  readonly closed: boolean;
  /** Changes if the stream is deleted and created again. */
  readonly incarnation: string;
  /** The `seq` of the last append with one. */
  readonly seq: string | undefined;
  /** The offset of the snapshot that replaces the first messages, if any. */
  readonly snapshotOffset: string | undefined;
  /** The stream is deleted after this many seconds without a read or an append. */
  readonly ttlSeconds: number | undefined;
  /** The stream is deleted at this time. */
  readonly expiresAt: Date | undefined;
}

/** Options of `Stream.last()`. */
export interface LastOptions extends RequestOptions {
  /** Only messages before this offset, such as the `start` of the next page. */
  readonly before?: string | undefined;
  /** The incarnation of the page with this offset. Prevents mixing it with a new stream. */
  readonly incarnation?: string | undefined;
  /** Return fewer messages if their size is larger than this, but at least one. @default 4 MiB */
  readonly maxBytes?: number | undefined;
}

/** Some consecutive messages of a stream. */
export interface Page<T = unknown> {
  /** JSON messages, or a `Uint8Array` for each append. */
  readonly messages: readonly T[];
  /** The position of each message. */
  readonly offsets: readonly string[];
  /** When each message was appended. Undefined if an older release has stored it. */
  readonly times: readonly (Date | undefined)[];
  /** The position of the first message. */
  readonly start: string;
  /** The position after the last message. */
  readonly offset: string;
  /** Whether there are earlier messages. */
  readonly hasEarlier: boolean;
  /** Changes if the stream is deleted and created again. */
  readonly incarnation: string | undefined;
}

/** The state that results from all messages before an offset. */
export interface State<S = unknown> {
  /** JSON, or a `Uint8Array`. */
  readonly state: S;
  /** The position after the last message in the state. */
  readonly offset: string;
  /** Why the next message can't be folded. */
  readonly error: string | undefined;
  /** Changes if the stream is deleted and created again. */
  readonly incarnation: string | undefined;
}

/** A channel of a stream, for messages `T` that are never stored. */
export interface Signals<T = unknown> {
  /**
   * Sends a message to everybody who listens now. If the server can't be reached, it is lost.
   *
   * @param message a JSON value, or bytes
   */
  send(message: T, options?: RequestOptions): Promise<void>;
  /** Returns what is sent from now on. Messages are lost while there is no connection. */
  open(options?: RequestOptions): AsyncGenerator<T, void, void>;
  /**
   * Shows others that somebody is there, and returns the states of all others whenever one comes,
   * changes or goes. Who loses the connection, or whose device sleeps, disappears after 12 seconds.
   *
   * ```ts
   * const me = { name: "Kim", isTyping: false }; // change it whenever you like
   * for await (const others of chat.signals("people").presence(me)) console.log(others);
   * ```
   */
  presence<P>(own: P, options?: RequestOptions): AsyncGenerator<P[], void, void>;
}

/** A stream of JSON messages `T`, or of bytes, with snapshots `S`. */
export class Stream<T = unknown, S = unknown> {
  /** The name, such as `demo/events`. */
  readonly name: string;
  readonly #connection: Connection;
  /** The two forms of its path: `/v1/stream/demo/a/b` and `/demo/a%2Fb`. */
  readonly #flat: string;
  readonly #bucketed: string;
  readonly #send: (append: Append) => Promise<string>;
  /** `text` if JSON is returned as its stored text instead of parsed. */
  readonly json: StreamOptions["json"];
  #contentType: Promise<string> | undefined;

  /** Use `Ursula.stream()` instead. */
  constructor(connection: Connection, name: string, options: StreamOptions = {}) {
    const { json, whole, contentType } = options;
    this.#contentType = contentType ? Promise.resolve(contentType) : undefined;
    this.json = json;
    this.name = name;
    this.#connection = connection;
    const paths = pathsOf(name);
    this.#flat = paths.flat;
    this.#bucketed = paths.bucketed;
    const type = { isKnown: () => !!this.#contentType, find: () => this.#type() };
    this.#send = createProducer(connection, name, type, json, whole);
  }

  /** The fold of this stream. */
  get fold(): Fold {
    return foldOf(this.#connection, this.#bucketed);
  }

  /**
   * Creates the stream, and its bucket if necessary.
   *
   * @returns false if the stream already exists with the same settings
   * @throws {UrsulaError} `stream_exists` if it has other settings
   */
  async create(options: CreateOptions = {}): Promise<boolean> {
    const { ttlSeconds, expiresAt, forkOf, forkOffset, yjs, signal } = options;
    const contentType = options.contentType ?? (forkOf ? undefined : yjs ? BYTES_TYPE : JSON_TYPE);
    const path = yjs ? this.#flat.replace(/stream(.[^/]+)/, "yjs$1/docs") : this.#flat;
    const isNew = await this.#connection.put(path, {
      headers: {
        [CONTENT_TYPE]: contentType,
        "stream-ttl": ttlSeconds,
        "stream-expires-at": expiresAt?.toISOString(),
        "stream-forked-from": forkOf && pathsOf(forkOf).flat,
        "stream-fork-offset": forkOffset,
        ...headersFor(options),
      },
      signal,
      collect: !yjs,
    });
    knownOf(this.#connection, this.#flat).contentType = contentType;
    this.#contentType = contentType ? Promise.resolve(contentType) : undefined;
    return isNew;
  }

  /** Changes how much of the stream is kept. */
  async retain({ signal, ...limits }: Retention & RequestOptions): Promise<void> {
    await this.#connection.send(this.#flat, {
      method: "PATCH",
      headers: headersFor(limits),
      signal,
    });
  }

  /** Returns information about the stream, or undefined if it doesn't exist. */
  async info({ signal }: RequestOptions = {}): Promise<StreamInfo | undefined> {
    const response = await this.#head(signal);
    if (!response) return undefined;
    const header = (name: string) => response.headers.get(name) ?? undefined;
    const expiresAt = header("stream-expires-at");
    return {
      // Every stream has the first two.
      contentType: header(CONTENT_TYPE) as string,
      incarnation: header("stream-incarnation") as string,
      offset: offsetOf(response),
      closed: response.headers.has("stream-closed"),
      seq: header("stream-seq"),
      snapshotOffset: header("stream-snapshot-offset"),
      ttlSeconds: Number(header("stream-ttl")) || undefined,
      maxAgeSeconds: Number(header("stream-max-age")) || undefined,
      maxBytes: Number(header("stream-max-bytes")) || undefined,
      expiresAt: expiresAt ? new Date(expiresAt) : undefined,
    };
  }

  /** @deprecated This `from` is misspelled, so the result can't be read. */
  open<F extends string>(
    options: OpenOptions<S> & { readonly from: F & Misspelled<F> },
  ): { readonly error: "from must be beginning, now, state or an offset" };
  /** Reads all messages, then waits for new ones. Sends no request before you iterate. */
  open(options?: OpenOptions<S>): Reader<T, S>;
  open(options: OpenOptions<S> = {}): unknown {
    return createReader<T, S>(() => this.#session(options), options);
  }

  /**
   * Returns the newest messages one by one, also for a stream of bytes. To continue from there,
   * open the stream `from` their `offset`.
   */
  async last(count: number, options: LastOptions = {}): Promise<Page<T>> {
    const { before, incarnation, maxBytes } = options;
    const session = this.#session(options);
    session.incarnation = incarnation;
    const query = { last: count, until: before, max_bytes: maxBytes };
    const [response, { pageOf }] = await Promise.all([
      session.get(this.#flat, query, { headers: { accept: "multipart/mixed" } }),
      import("../reading/page.ts"),
    ]);
    return pageOf<T>(response, before, session.incarnation, this.json);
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
   * @throws {UrsulaError} If `maybeApplied` is true, the message may be stored or not. It is never
   * stored after your next one.
   */
  append(message: Message<T> | Source<Chunk<T>>, options?: AppendOptions): Promise<Appended>;
  async append(message: unknown, options: DeliveryOptions = {}): Promise<Appended> {
    const { ifMatch, seq, signal, deliverAt, delayMs, key } = options;
    let scheduled: object | undefined;
    const send: Append["send"] = (deliverAt ?? delayMs ?? key) === undefined
      ? undefined
      : async (...given) => {
        const { schedule } = await import("../writing/scheduled.ts");
        scheduled = await schedule(this.#later, { deliverAt, delayMs, key }, ...given);
      };
    const offset = await this.#send({
      message: copyIfMutable(message),
      ifMatch,
      seq,
      signal,
      send,
    });
    return { offset, ...scheduled };
  }

  /** Lists the messages that wait for their time, in the order in which they will appear. */
  async *waiting(options?: WaitingOptions): AsyncGenerator<Waiting<T>, void, void> {
    const { waitingAt } = await import("../writing/scheduled.ts");
    yield* waitingAt<T>(this.#connection, this.#later, this.json, options);
  }

  /**
   * Cancels a message that waits for its time, after the earlier appends of this object.
   *
   * @param which its key, or its id
   * @returns true if it will never appear; false if it no longer waits, so that it may have appeared
   */
  async cancel(
    which: string | { readonly id: string },
    { signal }: RequestOptions = {},
  ): Promise<boolean> {
    let isCancelled = false;
    const send: Append["send"] = async (_, requests) => {
      const { cancel } = await import("../writing/scheduled.ts");
      isCancelled = await cancel(this.#connection, this.#later, which, signal);
      requests.offset = "now";
    };
    await this.#send({ message: undefined, signal, send });
    return isCancelled;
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
    const kept = messages.map(copyIfMutable);
    const contentType = await abortable(signal, () => this.#type());
    const path = `${this.#bucketed}/append-batch`;
    const { sendBatch } = await import("../writing/batch.ts");
    return sendBatch(this.#connection, path, contentType, kept, this.json, signal);
  }

  /**
   * Closes the stream after your last message. It then accepts no more appends, and readers end.
   * The stream may already be closed.
   */
  async close({ signal }: RequestOptions = {}): Promise<Appended> {
    return { offset: await this.#send({ message: undefined, signal }) };
  }

  /** Returns a channel for messages that are never stored. Sends no request yet. */
  signals<M = unknown>(channel: string = "default"): Signals<M> {
    const load = async () => {
      const { signalsOf } = await import("../signals/channel.ts");
      return signalsOf<M>(this.#connection, this.name, this.#flat, this.#bucketed, channel);
    };
    return {
      send: async (...given) => (await load()).send(...given),
      async *open(options) {
        yield* (await load()).open(options);
      },
      async *presence<P>(own: P, options?: RequestOptions) {
        yield* (await load()).presence(own, options);
      },
    };
  }

  /** Deletes the stream. Returns false if it doesn't exist. */
  delete(options?: RequestOptions): Promise<boolean> {
    return this.#connection.remove(this.#flat, options);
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
    const request = this.#connection.send(`${this.#bucketed}/snapshot/${offset}`, {
      method: "PUT",
      headers: { [CONTENT_TYPE]: isBytes ? BYTES_TYPE : JSON_TYPE },
      body: isBytes ? new Uint8Array(state) : toJson(state, this.json),
      signal,
    });
    // In this case, another snapshot was faster.
    return !!await ignoreError(/snapshot_conflict|offset_trimmed/, request);
  }

  /**
   * Returns the state of the stream's fold on the server. It includes all messages that were stored
   * before. To get later ones, open the stream `from` the `offset`.
   *
   * @throws {UrsulaError} `fold_not_found` if there is no fold
   */
  async state(options: RequestOptions = {}): Promise<State<S>> {
    const { snapshot, offset, error, incarnation } = await this.#session(options).state();
    return { state: snapshot?.state as S, offset, error, incarnation };
  }

  get #later(): string {
    return `${this.#bucketed}/later`;
  }

  #session({ signal }: RequestOptions): Session {
    return startSession(
      this.#connection,
      this.name,
      this.#flat,
      this.#bucketed,
      signal,
      this.json,
    );
  }

  /** Returns undefined if the stream doesn't exist. */
  #head(signal?: AbortSignal, collect?: boolean): Promise<Response | undefined> {
    const { send } = this.#connection;
    const request = send(this.#flat, { method: "HEAD", signal, collect }).catch((error) => {
      // Only GET returns why the server rejects it.
      if (!/^4(?!04)/.test(error.status)) throw error;
      return send(this.#flat, { query: { offset: "now" }, signal });
    });
    return ignoreError(/^404/, request);
  }

  /** Returns the content type, which is required for each append. */
  #type(): Promise<string> {
    if (!this.#contentType) {
      const forget = () => {
        this.#contentType = undefined;
      };
      this.#contentType = this.#head(undefined, true).then((response) => {
        // The server will reject the append with an explanation.
        if (!response) forget();
        return response && typeOf(response) || JSON_TYPE;
      }, (reason) => {
        // The token can only append.
        if (reason?.status === 403) return JSON_TYPE;
        throw reason;
      });
      this.#contentType.catch(forget);
    }
    return this.#contentType;
  }
}
