/**
 * The API of `Ursula.follow()`, which reads all streams that a pattern matches.
 *
 * @module
 */

import { skippedError, truncationError, UrsulaError } from "../errors.ts";
import type { StreamOptions } from "../resources/stream.ts";
import type { Connection } from "../transport/connection.ts";
import type { RequestOptions } from "../transport/request.ts";
import type { Batch } from "./batch.ts";
import { type Feed, follow } from "./loop.ts";
import { PatternFeed } from "./pattern_feed.ts";
import { ReadSession, type WaitOptions } from "./session.ts";

/** A position from which to resume reading. Each {@linkcode FollowedBatch} has these fields. */
export interface Position {
  /** The offset after the last message that you have read. */
  readonly offset: string;
  /**
   * The incarnation that the offset belongs to. If the stream has been recreated, reading restarts
   * at its beginning.
   */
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
   * The positions to resume from, by stream name. A stream that has since been deleted yields a
   * batch with `deleted`. Names that the pattern doesn't match are ignored.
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
  /**
   * Called if retention has deleted the next messages of a stream. After this function returns, the
   * loop continues with those that are left.
   */
  readonly onGap?: ((stream: string) => unknown) | undefined;
}

/** A message of a stream that a pattern matches. */
export interface FollowedMessage<T = unknown> {
  /** The name of the stream, such as `chats/1`. */
  readonly stream: string;
  /** A JSON message. For other streams, a `Uint8Array` with one or more complete messages. */
  readonly message: T;
  /**
   * The stream's incarnation. If it changes, the stream was deleted and recreated, so discard your
   * state for that stream.
   */
  readonly incarnation: string | undefined;
}

/**
 * A batch of messages from one stream, or a notification that the stream has changed.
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
  /**
   * Whether the stream was deleted. It may already have been recreated with a new `incarnation`.
   */
  readonly deleted: boolean;
  /** Whether retention deleted messages before this batch that you hadn't read. */
  readonly skipped: boolean;
}

/** The messages of all streams that a pattern matches. Use it with `for await`. */
export interface PatternReader<T = unknown, S = unknown> {
  /**
   * Returns one message at a time, in the order of its stream.
   *
   * @throws {UrsulaError} `messages_skipped` if retention has deleted the next messages, and there
   * is no `onGap`
   * @throws {UrsulaError} `snapshot_ignored` if there is a snapshot but no `onSnapshot`
   * @throws {UrsulaError} `stream_truncated` if a recovery has lost messages that were already
   * returned
   * @throws {UrsulaError} `too_many_streams` if more than 10,000 streams match the pattern or share
   * its prefix
   */
  [Symbol.asyncIterator](): AsyncGenerator<FollowedMessage<T>, void, void>;
  /** Yields batches of messages as they arrive. Doesn't call `onSnapshot` or `onGap`. */
  batches(): AsyncGenerator<FollowedBatch<T, S>, void, void>;
}

/** Creates a {@linkcode PatternReader} without sending a request. */
export function createPatternReader<T, S>(
  connection: Connection,
  pattern: string,
  options: FollowOptions<S>,
): PatternReader<T, S> {
  const { onSnapshot, onGap, signal } = options;
  async function* batches(): AsyncGenerator<FollowedBatch<T, S>, void, void> {
    const feed = new PatternFeed(new ReadSession(connection, options), pattern, options);
    // Messages aren't checked against the program's types.
    yield* follow(feed as Feed<FollowedBatch<T, S>>, signal);
  }
  return {
    batches,
    async *[Symbol.asyncIterator]() {
      for await (const batch of batches()) {
        const { stream, snapshot, messages, truncatedOffset, incarnation, skipped } = batch;
        if (truncatedOffset) {
          const error = truncationError(truncatedOffset);
          error.message = `${stream}: ${error.message}`;
          throw error;
        }
        if (skipped && !onGap) throw skippedError(stream);
        if (skipped) await onGap?.(stream);
        if (snapshot && !onSnapshot) {
          throw new UrsulaError("snapshot_ignored", `${stream} needs onSnapshot`);
        }
        if (snapshot) await onSnapshot?.(snapshot.state, stream);
        for (const message of messages) yield { stream, message, incarnation };
      }
    },
  };
}
