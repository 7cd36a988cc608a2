/**
 * Reads consecutive parts of one stream, and checks that each begins where the last one has ended.
 *
 * @module
 */

import { abortable } from "../abort.ts";
import { isJson, messagesIn, type Payload } from "../encoding/content.ts";
import { mayHideGap } from "../encoding/events.ts";
import { BEGINNING } from "../encoding/offsets.ts";
import { alteredResponseError, UrsulaError } from "../errors.ts";
import type { SharedReader } from "../sharing/pools.ts";
import type { Reply } from "../transport/reply.ts";
import type { Parse, RequestFields, ServerRequest } from "../transport/request.ts";
import type { ReadSession } from "./session.ts";

/** Shorter responses help with a connection that often breaks. */
const SHORTER_QUERY = { max_bytes: 128 * 1024 };
/** How long a long-poll waits for new messages. */
export const POLL_MS = 20_000;
/** An event of a shared response never has more bytes of messages. */
const SHARED_BYTES = 30_000;
/** So many immediate responses without news in a row are not from the server. */
const IDLE_MAX = 3;
const IDLE_MS = 1_000;
/** A recovery from a backup increases offsets by more than this. No response is that long. */
export const RECOVERY_GAP_MIN: number = 2 ** 39;

/** The messages between two offsets. */
export interface MessageSpan {
  readonly payload: Payload;
  readonly messages: unknown[];
  readonly from: string;
  readonly to: string;
  readonly upToDate: boolean;
  readonly closed: boolean;
  /** Undefined if the messages came in a shared response. */
  readonly reply?: Reply;
}

/** Where a {@linkcode StreamCursor} starts. */
export interface CursorOptions {
  /** @default BEGINNING */
  readonly offset?: string;
  /** A time to start at, instead of the offset. */
  readonly since?: string | undefined;
  readonly incarnation?: string | undefined;
  /** Parameters of each read, such as a signature. */
  readonly query?: RequestFields;
  /** Lets the cursor wait in a shared response, instead of a long-poll. */
  readonly follower?: SharedReader;
}

/** A position in one incarnation of a stream. */
export class StreamCursor {
  offset: string;
  /** Set by the first response, unless it was given. */
  incarnation: string | undefined;
  readonly #session: ReadSession;
  readonly #path: string;
  readonly #options: CursorOptions;
  #since: string | undefined;
  /** The protocol's `cursor`, which keeps caches from repeating a long-poll. */
  #pollCursor: string | undefined;
  #idleCount = 0;

  constructor(session: ReadSession, path: string, options: CursorOptions = {}) {
    this.#session = session;
    this.#path = path;
    this.#options = options;
    this.offset = options.offset ?? BEGINNING;
    this.incarnation = options.incarnation;
    this.#since = options.since;
  }

  /** Returns a second cursor in the same incarnation. */
  at(offset: string): StreamCursor {
    return new StreamCursor(this.#session, this.#path, { offset, incarnation: this.incarnation });
  }

  /** Sends any read for this incarnation, without moving the cursor. */
  get<T>(path: string, request: ServerRequest, parse: Parse<T>): Promise<T> {
    // As a parameter, because a header would need a preflight for each request to another origin.
    const query = { ...request.query, incarnation: this.incarnation };
    return this.#session.call(path, { ...request, query }, (reply) => {
      // Without its type, JSON would pass for bytes.
      if (reply.body.length > 0 && !reply.contentType) throw alteredResponseError("Content-Type");
      const { incarnation = this.incarnation } = reply;
      this.incarnation ??= incarnation;
      if (incarnation === this.incarnation) return parse(reply);
      throw new UrsulaError("incarnation_mismatch", "the stream was deleted and created again");
    });
  }

  /** Returns the next messages, and moves past them. With `wait`, it waits a while if there are none. */
  async next(wait: boolean, maxBytes?: number): Promise<MessageSpan> {
    const canShare = wait && (maxBytes ?? SHARED_BYTES) >= SHARED_BYTES;
    const segment = (canShare && await this.#nextShared()) || await this.#nextOwn(wait, maxBytes);
    this.offset = segment.to;
    return segment;
  }

  /** Returns undefined if the cursor has to send a request of its own. */
  async #nextShared(): Promise<MessageSpan | undefined> {
    const { follower } = this.#options;
    if (!follower) return undefined;
    const { signal, report } = this.#session;
    const from = this.offset;
    const update = await abortable(signal, () => follower.next(from, this.incarnation, report));
    if (!update) return undefined;
    const { payload, offset: to, closed } = update;
    if (mayHideGap(payload, from, to)) return undefined;
    let messages: unknown[];
    try {
      messages = completeMessagesIn(payload, from, to);
    } catch {
      return undefined;
    }
    report();
    this.#pollCursor = undefined;
    this.#idleCount = 0;
    return { payload, messages, from, to, upToDate: true, closed };
  }

  async #nextOwn(wait: boolean, maxBytes: number | undefined): Promise<MessageSpan> {
    const query = {
      ...this.#options.query,
      offset: this.offset,
      since: this.#since,
      max_bytes: maxBytes,
      ...wait && { live: "long-poll", cursor: this.#pollCursor },
    };
    const request = { query, waitMs: wait ? POLL_MS : 0, shorterQuery: SHORTER_QUERY };
    const startMs = Date.now();
    const segment = await this.get(this.#path, request, (reply) => this.#parse(reply));
    this.#since = undefined;
    this.#checkProgress(segment, Date.now() - startMs);
    return segment;
  }

  #parse(reply: Reply): MessageSpan {
    const { offset: to, body } = reply;
    if (!to) throw new SyntaxError("the header Stream-Next-Offset is missing");
    const payload = { isJson: isJson(reply.contentType), data: body };
    // The header is there after a search for a time, or if the oldest messages were deleted.
    const from = reply.header("stream-first-offset") ?? this.offset;
    if (this.#since && from === BEGINNING) throw alteredResponseError("Stream-First-Offset");
    // Offsets don't count lost messages, or the rows that a compacted stream begins with.
    const isCounted = !reply.has("stream-truncated-offset") &&
      !(payload.isJson && this.offset === BEGINNING && body.length > 0);
    const messages = isCounted ? completeMessagesIn(payload, from, to) : messagesIn(payload);
    this.#checkNotRepeated(payload, to);
    const upToDate = reply.has("stream-up-to-date");
    const closed = upToDate && reply.has("stream-closed");
    return { payload, messages, from, to, upToDate, closed, reply };
  }

  /** Fails if a response has messages from before the offset, as when a proxy drops the query. */
  #checkNotRepeated({ isJson, data }: Payload, to: string): void {
    const from = parseInt(this.offset === "now" ? to : this.offset);
    const bytes = data.length - (isJson ? "[]".length : 0);
    if (from > 0 && bytes > parseInt(to) - from) throw alteredResponseError();
  }

  /** Fails instead of a busy loop, if responses come at once although the server should wait. */
  #checkProgress({ to, upToDate, closed, reply }: MessageSpan, tookMs: number): void {
    const pollCursor = reply?.header("stream-cursor");
    const isSame = to === this.offset && pollCursor === this.#pollCursor && !closed;
    this.#pollCursor = pollCursor;
    this.#idleCount = isSame && tookMs < IDLE_MS ? this.#idleCount + 1 : 0;
    if (this.#idleCount < IDLE_MAX) return;
    throw alteredResponseError(upToDate ? "Stream-Cursor or Stream-Closed" : "Stream-Up-To-Date");
  }
}

/**
 * Returns the messages between two offsets. A proxy can pass a cut body on as a complete one. JSON
 * shows that by its syntax, unless it is empty, and other data by its length. The length of JSON
 * proves nothing, because an app's own proxy may parse it and write it again.
 *
 * @throws {SyntaxError} if the payload is incomplete
 */
function completeMessagesIn(payload: Payload, from: string, to: string): unknown[] {
  const messages = messagesIn(payload);
  if (payload.isJson && messages.length > 0) return messages;
  const bytes = (messages[0] as Uint8Array | undefined)?.length ?? 0;
  const expected = parseInt(to) - Math.max(parseInt(from), 0);
  if (bytes < expected && expected < RECOVERY_GAP_MIN) {
    throw new SyntaxError(`it has ${bytes} of ${expected} bytes`);
  }
  return messages;
}
