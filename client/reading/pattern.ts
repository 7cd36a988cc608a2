/**
 * Follows all streams that a pattern matches. Programs only load this module when they do so, since
 * few web pages need it.
 *
 * @module
 */

import { raceWithTimeout } from "../abort.ts";
import { type Connection, TRANSIENT_ERRORS } from "../transport/connection.ts";
import { fromBytes, JSON_TYPE, toBytes } from "../encoding/content.ts";
import { alteredResponseError, truncated, UrsulaError } from "../errors.ts";
import { bytesOf, eventsOf, type LiveEvent } from "../encoding/events.ts";
import { splitJson } from "../encoding/json_array.ts";
import { changesFor, RECONNECT_MS, type WaitOptions } from "./reader.ts";
import { typeOf } from "../transport/response.ts";
import type { Batch } from "./session.ts";
import { offsetFor } from "../encoding/offsets.ts";
import { type RequestOptions, Stream, type StreamOptions } from "../resources/stream.ts";

/** Where to continue in a stream. Each {@linkcode FollowedBatch} has these fields. */
export interface Position {
  /** The position after the messages that you have. */
  readonly offset: string;
  /** If the stream has another one by now, you get all its messages. */
  readonly incarnation?: string | undefined;
}

/**
 * Options of `Ursula.follow()`.
 *
 * ```ts
 * // All messages that exist, and then new ones:
 * const chats = ursula.follow("chats/*", { from: "beginning", signal });
 * ```
 */
export interface FollowOptions<S = unknown>
  extends RequestOptions, WaitOptions, Pick<StreamOptions, "json"> {
  /**
   * Where to start in the streams that exist and aren't in `positions`: at their `beginning`, or at
   * their end (`now`). Streams that are created later always start at their beginning. `-1` and
   * `start` also mean the beginning.
   *
   * @default "now", but "beginning" with `positions` or `live: false`
   */
  readonly from?: "beginning" | "now" | "-1" | "start" | undefined;
  /**
   * Where to continue, by the names of streams. Those that were deleted meanwhile come as a batch with
   * `deleted`. Names that the pattern doesn't match are ignored.
   */
  readonly positions?:
    | ReadonlyMap<string, Position>
    | Readonly<Record<string, Position>>
    | undefined;
  /** Whether to wait for new messages. Otherwise, reading ends when it is up to date. @default true */
  readonly live?: boolean | undefined;
  /** Called once, when your loop has handled all messages that existed when it began. */
  readonly onUpToDate?: (() => unknown) | undefined;
  /**
   * Called with a snapshot if it has replaced the next messages of a stream. Replace your state of
   * this stream with it. The next message comes after this function returns.
   */
  readonly onSnapshot?: ((state: S, stream: string) => unknown) | undefined;
}

/**
 * A message of a stream that a pattern matches.
 *
 * ```ts
 * for await (const { stream, message } of ursula.follow("chats/*")) console.log(stream, message);
 * ```
 */
export interface FollowedMessage<T = unknown> {
  /** The name of the stream, such as `chats/1`. */
  readonly stream: string;
  /** A JSON message. For other streams, a `Uint8Array` with one or more complete messages. */
  readonly message: T;
  /** Changes if the stream is deleted and created again. Then drop what you had. */
  readonly incarnation: string | undefined;
}

/**
 * Messages of a stream that arrived together, or news of it.
 *
 * ```ts
 * for await (const { stream, messages, deleted } of ursula.follow("chats/*").batches()) {
 *   if (deleted) chats.delete(stream);
 *   else show(stream, messages);
 * }
 * ```
 */
export interface FollowedBatch<T = unknown, S = unknown>
  extends Omit<Batch<T, S>, "offsets" | "upToDate"> {
  /** The name of the stream, such as `chats/1`. */
  readonly stream: string;
  /** Whether the stream was deleted. There may already be another one, with another `incarnation`. */
  readonly deleted: boolean;
  /** Whether messages before these were deleted before you got them, because of their age or size. */
  readonly skipped: boolean;
}

/**
 * The messages of all streams that a pattern matches. Use it with `for await`.
 *
 * ```ts
 * const chats = ursula.follow<string>("chats/*");
 * for await (const { stream, message } of chats) console.log(stream, message);
 * ```
 */
export interface PatternReader<T = unknown, S = unknown> {
  /**
   * Returns one message at a time, in the order of its stream.
   *
   * @throws {UrsulaError} `snapshot_ignored` if there is a snapshot but no `onSnapshot`
   * @throws {UrsulaError} `stream_truncated` if a recovery has lost messages that were already
   * returned
   * @throws {UrsulaError} `too_many_streams` if more than 10,000 match or begin like the pattern
   */
  [Symbol.asyncIterator](): AsyncGenerator<FollowedMessage<T>, void, void>;
  /** Returns messages as they arrive. Doesn't call `onSnapshot`. */
  batches(): AsyncGenerator<FollowedBatch<T, S>, void, void>;
}

/** Maximum pause after responses without an event, for example of a server with too many readers. */
const PAUSE_MS_MAX = 4_000;
/** In an `id`, this is before the places of the streams that patterns match. */
const MATCHED = "~";
const NO_STREAM = {
  messages: [],
  offset: "-1",
  incarnation: undefined,
  closed: false,
  deleted: true,
  skipped: false,
};

/** Yields the batches of all matching streams, for {@linkcode PatternReader.batches}. */
export async function* batchesOf<T, S>(
  connection: Connection,
  pattern: string,
  options: FollowOptions<S>,
): AsyncGenerator<FollowedBatch<T, S>, void, void> {
  const { positions, live = true, json, signal } = options;
  const from = offsetFor(options.from ?? (positions || !live ? "beginning" : "now"));
  if (!/^(-1|now)$/.test(from)) {
    throw new TypeError(`follow() can't start at ${from}: use beginning, now, or positions`);
  }
  const onWait = changesFor(options);
  // This is the `id` of somebody who knows no stream, so that all are new.
  let id = from === "-1" ? MATCHED : undefined;
  /** Where the program is in each stream that it has heard of. At the end of a closed one, with `!`. */
  const places = placesOf(pattern, positions);

  /** Returns what is new for the program. */
  function batchOf({ fields, data }: LiveEvent): FollowedBatch<T, S> | undefined {
    const { stream, offset: place, encoding, closed = false, truncatedOffset } = fields;
    if (!stream) return;
    if (!place) {
      places.delete(stream);
      return { ...NO_STREAM, stream };
    }
    places.set(stream, closed ? `${place}!` : place);
    const [offset = "", incarnation] = place.split("~");
    const messages = encoding !== "json"
      ? [bytesOf(encoding, data)].filter(({ length }) => length).map(toBytes)
      : json
      ? splitJson(toBytes(data)).map((body) => fromBytes({ contentType: JSON_TYPE, body }, json))
      : JSON.parse(data);
    const news = { deleted: false, skipped: false };
    return { stream, messages, offset, incarnation, truncatedOffset, closed, ...news };
  }

  /** Reads a stream from its snapshot, or its first message, to its end. */
  async function* readAgain(name: string): AsyncGenerator<FollowedBatch<T, S>, void, void> {
    const stream = new Stream<T, S>(connection, name, { json });
    // Without this function, the snapshot would only come after a request for the first message.
    const reader = stream.open({ live: false, signal, onSnapshot: () => {} });
    let isFirst = true;
    try {
      for await (const batch of reader.batches()) {
        const { offset, incarnation, closed, snapshot } = batch;
        places.set(name, `${offset}~${incarnation}${closed ? "!" : ""}`);
        yield { ...batch, stream: name, deleted: false, skipped: isFirst && !snapshot };
        isFirst = false;
      }
    } catch (reason) {
      if (!/stream_(not_found|gone)|incarnation_mismatch/.test((reason as UrsulaError).code)) {
        throw reason;
      }
      // If there is another one, the pattern finds it.
      places.delete(name);
      yield { ...NO_STREAM, stream: name };
    }
  }

  let isConnected = false, wasUpToDate = false;
  /** Whether a response with many streams may last longer, so that they are rarely named again. */
  let isLasting = true;
  for (let pauseMs = RECONNECT_MS;; pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)) {
    const fields = [["pattern", pattern], ["ids", "first"]];
    // Older servers name streams in its first part, which continue at `from`.
    if (id) fields.push(["id", id.slice(id.indexOf(MATCHED))]);
    if (isLasting) fields.push(["lasting", "true"]);
    const response = await connection.send("/__ursula/live", {
      method: "POST",
      body: `${formatPlaces(places)}${new URLSearchParams(fields)}`,
      streams: true,
      signal,
      retryMs: isConnected ? Infinity : undefined,
      onWait,
    }).catch((reason) => {
      // The request was sent, and has neither failed nor got a response.
      if (reason?.code === "unreachable" && reason.url && !reason.cause) {
        // A shorter one may be complete in time.
        if (isLasting) return;
        reason.message += "; maybe a proxy holds it back until it is complete";
      }
      throw reason;
    });
    if (!response) {
      isLasting = false;
      continue;
    }
    if (!/^text\/event-stream/.test(typeOf(response))) {
      await response.body?.cancel();
      throw alteredResponseError();
    }
    isConnected = true;
    let isUpToDate = false;
    /** Whether the next request has to name another stream. */
    let isStale = false;
    reading: for await (const events of eventsOf(response)) {
      for (const event of events) {
        const { stream, error, more, upToDate } = event.fields;
        if (more) {
          const message = `more than 10,000 streams match ${pattern} or begin like it`;
          throw new UrsulaError("too_many_streams", message);
        }
        pauseMs = RECONNECT_MS;
        // From the beginning, a stream that the program hasn't heard of needs no place.
        if (from === "now") id = event.id ?? id;
        isUpToDate ||= !!upToDate;
        if (stream && error?.code === "offset_trimmed") {
          isStale = true;
          yield* readAgain(stream);
        } else if (!error || error.code === "stream_not_found") {
          const batch = batchOf(event);
          if (batch) yield batch;
        } else if (!TRANSIENT_ERRORS.test(`${error.status} ${error.code}`)) {
          const { status, code, message } = error;
          throw new UrsulaError(code, `${stream}: ${message}`, { status });
        } else if (!wasUpToDate && (!live || options.onUpToDate)) {
          // This response won't say when the stream has caught up.
          isStale = true;
        }
        if (isStale && isUpToDate) break reading;
        if (isUpToDate && !wasUpToDate) {
          wasUpToDate = true;
          await options.onUpToDate?.();
          if (!live) return;
        }
      }
    }
    // The response was old, or the connection broke.
    await raceWithTimeout(Math.random() * pauseMs, [], signal);
  }
}

/** Returns the saved positions that belong to a pattern, as the server writes them. */
function placesOf(
  pattern: string,
  positions: FollowOptions["positions"] = {},
): Map<string, string> {
  const places = new Map<string, string>();
  const entries: Iterable<[string, Position]> = positions instanceof Map
    ? positions
    : Object.entries(positions);
  for (const [name, { offset, incarnation }] of entries) {
    if (!matches(pattern.split("/"), name.split("/"))) continue;
    if (typeof offset !== "string") throw new TypeError(`the position of ${name} has no offset`);
    places.set(name, offsetFor(offset) + (incarnation ? `~${incarnation}` : ""));
  }
  return places;
}

/** Whether the segments of a name match those of a pattern. */
function matches([first, ...rest]: readonly string[], name: readonly string[]): boolean {
  if (first === "**") return [...name, ""].some((_, at) => matches(rest, name.slice(at)));
  if (first === undefined || !name.length) return first === name[0];
  return (first === "*" || first === name[0]) && matches(rest, name.slice(1));
}

/** Returns parameters that end with `&`. There can be thousands, so they are as short as possible. */
function formatPlaces(places: ReadonlyMap<string, string>): string {
  let text = "";
  for (const [name, place] of places) {
    const stream = encodeURIComponent(name).replaceAll("%2F", "/");
    text += `stream=${stream}&from=${encodeURIComponent(place.replace(/^0+(?=\d)/, ""))}&`;
  }
  return text;
}

/** Yields the messages of all matching streams one by one, for {@linkcode PatternReader}. */
export async function* messagesOf<T, S>(
  connection: Connection,
  pattern: string,
  options: FollowOptions<S>,
): AsyncGenerator<FollowedMessage<T>, void, void> {
  const { onSnapshot } = options;
  for await (const batch of batchesOf<T, S>(connection, pattern, options)) {
    const { stream, snapshot, messages, truncatedOffset, incarnation } = batch;
    if (truncatedOffset) {
      const error = truncated(truncatedOffset);
      error.message = `${stream}: ${error.message}`;
      throw error;
    }
    if (snapshot && !onSnapshot) {
      throw new UrsulaError("snapshot_ignored", `${stream} needs onSnapshot`);
    }
    if (snapshot) await onSnapshot?.(snapshot.state, stream);
    for (const message of messages) yield { stream, message, incarnation };
  }
}
