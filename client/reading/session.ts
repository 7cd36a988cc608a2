/**
 * Sends the requests of a reader.
 *
 * @module
 */

import type { Connection, OnWait, RequestFields, ServerRequest } from "../transport/connection.ts";
import { fromBytes, isJson, type JsonMode } from "../encoding/content.ts";
import { alteredResponseError, UrsulaError } from "../errors.ts";
import { readMultipart } from "../encoding/multipart.ts";
import { offsetOf, typeOf } from "../transport/response.ts";
import { followerOf } from "../sharing/pools.ts";

/** Messages that arrived together. */
export interface Batch<T = unknown, S = unknown> {
  /** Replaces everything before these messages. */
  readonly snapshot?: { readonly state: S } | undefined;
  /** JSON messages. For other streams, a `Uint8Array` with one or more complete messages. */
  readonly messages: readonly T[];
  /** The position of each message, with `json: "text"` or `times`. */
  readonly offsets?: readonly string[] | undefined;
  /** When each message was appended, with `times`. Undefined if that isn't known. */
  readonly times?: readonly (Date | undefined)[] | undefined;
  /** The position after these messages, to continue from there later. */
  readonly offset: string;
  /** Changes if the stream is deleted and created again. Offsets only belong to one of them. */
  readonly incarnation: string | undefined;
  /**
   * Set after the cluster was recovered from a backup. Messages after this offset that you have
   * read are lost, and may come again.
   */
  readonly truncatedOffset?: string | undefined;
  /** Whether the end of the stream was reached. */
  readonly upToDate: boolean;
  /** Whether the stream is closed and these are its last messages. */
  readonly closed: boolean;
}

export interface Session {
  /** Detects that the stream was deleted and created again. Set after the first response. */
  incarnation: string | undefined;
  /** Where to start, instead of an offset. The next response replaces it. */
  since: string | undefined;
  /** Whether to find out when messages were appended. */
  times?: boolean | undefined;
  onWait?: OnWait | undefined;
  /** Sends a request for this incarnation of the stream. */
  get(path: string, query?: RequestFields, request?: ServerRequest): Promise<Response>;
  /** Reads the next messages. At the end of the stream, it can wait for new ones. */
  read(offset: string, wait: boolean, maxBytes?: number): Promise<Batch>;
  /**
   * Reads the snapshot, and the messages after it if there are only a few.
   *
   * @param from where the reader is
   */
  bootstrap(from: string, maxBytes?: number): Promise<Batch>;
  /** Reads the state of the server's fold. */
  state(): Promise<Batch & { readonly error?: string | undefined }>;
  /** Nothing more will be read. */
  end(): void;
}

/** Maximum size of the messages from a bootstrap. All others come from normal reads. */
const BOOTSTRAP_BYTES_MAX = 4 * 1024 * 1024;
/** Shorter responses, which help with a connection that often breaks. */
const LESS = { max_bytes: 128 * 1024 };
/** How long one request waits for new messages. */
const POLL_MS = 20_000;
/** Size of an empty JSON array. */
const EMPTY_BYTES_MAX = 2;
/** A shared response never has more messages at once. */
const SHARED_BYTES = 30_000;
/** Without a pause between them, so many responses without news are not from the server. */
const IDLE_MAX = 3;
const IDLE_MS = 1_000;
const REPLACED = "the stream was deleted and created again";
const NO_MESSAGES = { messages: [], upToDate: false, closed: false };

/** Creates a {@linkcode Session} without sending a request. For the paths, see `StreamPaths`. */
export function startSession(
  connection: Connection,
  name: string,
  flat: string,
  bucketed: string,
  signal: AbortSignal | undefined,
  mode: JsonMode,
): Session {
  const { send } = connection;
  const follower = followerOf(connection, name);
  let isConnected = false;
  let cursor: string | undefined;
  /** How many responses in a row had no news, although the server should have waited. */
  let idle = 0;

  async function get(path: string, query: RequestFields = {}, request: ServerRequest = {}) {
    const response = await send(path, {
      ...request,
      // As a parameter, because a header would need a preflight for each request to another origin.
      query: { ...query, incarnation: session.incarnation },
      signal,
      retryMs: isConnected ? Infinity : undefined,
      onWait: session.onWait,
    });
    const incarnation = response.headers.get("stream-incarnation") ?? session.incarnation;
    if (incarnation !== (session.incarnation ??= incarnation)) {
      throw new UrsulaError("incarnation_mismatch", REPLACED);
    }
    isConnected = true;
    return response;
  }

  const session: Session = {
    incarnation: undefined,
    since: undefined,
    get,

    async read(offset, wait, maxBytes) {
      const poll = wait ? { live: "long-poll", cursor } : {};
      const query = { offset, since: session.since, max_bytes: maxBytes, ...poll };
      const canShare = wait && (maxBytes ?? SHARED_BYTES) >= SHARED_BYTES;
      const startMs = Date.now();
      const response =
        canShare && await follower.next(offset, session.incarnation, session.onWait) ||
        await get(flat, query, { waitMs: wait ? POLL_MS : 0, less: LESS });
      session.onWait?.();
      const { headers } = response;
      const body = await bytesOf(response);
      // Differs after a search for a time, or if the oldest messages were deleted.
      const start = headers.get("stream-first-offset") ?? offset;
      if (session.since && start === "-1") throw alteredResponseError("Stream-First-Offset");
      session.since = undefined;
      const lastCursor = cursor;
      cursor = headers.get("stream-cursor") ?? undefined;
      const contentType = typeOf(response);
      const next = offsetOf(response);
      const upToDate = headers.has("stream-up-to-date");
      const closed = upToDate && headers.has("stream-closed");
      const from = parseInt(offset === "now" ? next : offset);
      const bytes = body.length - (isJson(contentType) ? EMPTY_BYTES_MAX : 0);
      // There are messages from before the offset.
      if (from > 0 && bytes > parseInt(next) - from) throw alteredResponseError();
      const isIdle = next === offset && cursor === lastCursor && Date.now() - startMs < IDLE_MS;
      idle = isIdle && !closed ? idle + 1 : 0;
      if (idle === IDLE_MAX) {
        throw alteredResponseError(
          upToDate ? "Stream-Cursor or Stream-Closed" : "Stream-Up-To-Date",
        );
      }
      const found = mode || session.times
        ? await (await import("./locate.ts")).locate(
          session,
          flat,
          { response, body, from: start, to: next },
          mode,
        )
        : {
          messages: isJson(contentType)
            ? fromBytes({ contentType, body }) as unknown[] ?? []
            : [body].filter(({ length }) => length),
        };
      return {
        ...found,
        offset: next,
        incarnation: session.incarnation,
        truncatedOffset: headers.get("stream-truncated-offset") ?? undefined,
        upToDate,
        closed,
      };
    },

    async bootstrap(from, maxBytes = BOOTSTRAP_BYTES_MAX) {
      const response = await get(`${bucketed}/bootstrap`, {}, { streams: true });
      const { headers } = response;
      let offset = headers.get("stream-snapshot-offset") ?? "";
      const parts = readMultipart(response);
      const { value: first } = await parts.next();
      const snapshot = first && offset !== "-1" ? { state: fromBytes(first, mode) } : undefined;
      const messages: unknown[] = [];
      let bytes = 0;
      try {
        for await (const part of parts) {
          bytes += part.body.length + 1;
          // Parts of a bootstrap don't have their position or time.
          if (mode || session.times || bytes > Math.min(maxBytes, BOOTSTRAP_BYTES_MAX)) throw bytes;
          messages.push(fromBytes(part));
        }
      } catch {
        // The connection broke, or there is more data. The next reads continue after the snapshot.
        // Without one, `-1` would get the rows of a compacted stream instead of its messages.
        if (!snapshot && from !== "-1") offset = headers.get("stream-earliest-offset") ?? offset;
        return { ...NO_MESSAGES, snapshot, offset, incarnation: session.incarnation };
      }
      return {
        snapshot,
        messages,
        offset: offsetOf(response),
        incarnation: session.incarnation,
        upToDate: true,
        closed: headers.has("stream-closed"),
      };
    },

    async state() {
      const response = await get(`${bucketed}/state`);
      const { headers } = response;
      const contentType = typeOf(response);
      const body = await bytesOf(response);
      const snapshot = { state: fromBytes({ contentType, body }, mode) };
      const error = headers.get("stream-fold-error") ?? undefined;
      const { incarnation } = session;
      return { ...NO_MESSAGES, snapshot, offset: offsetOf(response), incarnation, error };
    },

    end: follower.leave,
  };
  return session;
}

async function bytesOf(response: Response): Promise<Uint8Array<ArrayBuffer>> {
  return new Uint8Array(await response.arrayBuffer());
}
