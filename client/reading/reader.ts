/**
 * Reads a stream from any position. If that position doesn't exist any more, continues with the
 * snapshot or the oldest message.
 *
 * @module
 */

import { BEGINNING, offsetFor } from "../encoding/offsets.ts";
import {
  alteredResponseError,
  hasCode,
  skippedError,
  truncationError,
  UrsulaError,
} from "../errors.ts";
import type { OffsetMemory } from "../resources/offset_memory.ts";
import type { StreamRef } from "../resources/stream_ref.ts";
import { type SharedReader, sharedReaderOf } from "../sharing/pools.ts";
import type { Batch } from "./batch.ts";
import { StreamCursor } from "./cursor.ts";
import { locate } from "./locate.ts";
import { type Feed, follow, type NextStep } from "./loop.ts";
import { ReadSession, type WaitOptions } from "./session.ts";
import {
  isAfterStart,
  type Loaded,
  readBootstrap,
  readCheckpoint,
  readState,
  type State,
} from "./snapshots.ts";

/** Options of `Stream.open()`. */
export interface OpenOptions<S = unknown> extends WaitOptions {
  /**
   * Where to start:
   *
   * - `beginning`: the first message; `-1` and `start` mean the same
   * - `now`: the end
   * - `state`: the state of a fold, which is passed to `onSnapshot`
   * - `checkpoint`: the checkpoint, which is passed to `onSnapshot`; without one, the beginning
   * - an offset, such as that of an earlier {@linkcode Batch}
   *
   * @default "beginning"
   */
  readonly from?: string | undefined;
  /**
   * Starts at the first message that was appended at or after this time. A relative time such as
   * `90s`, `10m`, `2h` or `7d` also works. Can't be combined with `from`.
   */
  readonly since?: Date | string | undefined;
  /**
   * The incarnation of the {@linkcode Batch} that the `from` offset came from. If the stream was
   * deleted and created again, reading fails with `incarnation_mismatch`, because the offset isn't
   * valid there.
   */
  readonly incarnation?: string | undefined;
  /**
   * Whether each {@linkcode Batch} includes the timestamps of its messages. This costs an extra
   * request per batch.
   *
   * @default false
   */
  readonly times?: boolean | undefined;
  /** Whether to wait for new messages. Otherwise, reading ends at the end of the stream. @default true */
  readonly live?: boolean | undefined;
  /** Maximum size of a {@linkcode Batch}, if it has more than one message. @default 4 MiB */
  readonly maxBytes?: number | undefined;
  /** Ends reading with the signal's reason as an error. To end without an error, use `break`. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Called with the snapshot if the stream starts with one, and again if a newer one has replaced
   * the next messages. Replace your state with it. The next message comes after this function
   * returns.
   */
  readonly onSnapshot?: ((state: S) => unknown) | undefined;
  /**
   * Called if retention has deleted the next messages. After this function returns, the loop
   * continues with those that are left. A reader with `onSnapshot` or `from: "checkpoint"` also
   * needs it if retention has deleted the beginning, because its state would lack those messages.
   */
  readonly onGap?: (() => unknown) | undefined;
}

/** The messages of a stream. Use it with `for await`. Each loop reads from the start. */
export interface Reader<T = unknown, S = unknown> {
  /**
   * Returns one message at a time.
   *
   * @throws {UrsulaError} `messages_skipped` if retention has deleted the next messages, and there
   * is no `onGap`
   * @throws {UrsulaError} `snapshot_ignored` if there is a snapshot but no `onSnapshot`
   * @throws {UrsulaError} `stream_truncated` if a recovery has lost messages that were already
   * returned
   */
  [Symbol.asyncIterator](): AsyncGenerator<T, void, void>;
  /**
   * Yields batches of messages as they arrive, with offsets to resume from. Doesn't call
   * `onSnapshot` or `onGap`.
   */
  batches(): AsyncGenerator<Batch<T, S>, void, void>;
}

/**
 * Creates a {@linkcode Reader} without sending a request.
 *
 * @param memory gets the offsets that the program sees, so none of a loop over single messages
 */
export function createReader<T, S>(
  stream: StreamRef,
  options: OpenOptions<S>,
  memory?: OffsetMemory,
): Reader<T, S> {
  if (options.since && options.from) throw new TypeError("use either `from` or `since`");
  const { onSnapshot, onGap } = options;
  const batches = () =>
    readBatches<T, S>(new ReadSession(stream.connection, options), stream, options);
  return {
    async *batches() {
      for await (const batch of batches()) yield memory?.keep(batch) ?? batch;
    },
    async *[Symbol.asyncIterator]() {
      for await (const { snapshot, messages, truncatedOffset, skipped } of batches()) {
        if (truncatedOffset) throw truncationError(truncatedOffset);
        if (skipped && !onGap) throw skippedError(stream.name);
        if (skipped) await onGap?.();
        if (snapshot && !onSnapshot) {
          throw new UrsulaError("snapshot_ignored", "this stream needs onSnapshot");
        }
        if (snapshot) await onSnapshot?.(snapshot.state);
        yield* messages;
      }
    },
  };
}

/** Yields the batches of a stream. The session decides about `signal` and `onWait`. */
export function readBatches<T, S>(
  session: ReadSession,
  stream: StreamRef,
  options: OpenOptions<S>,
): AsyncGenerator<Batch<T, S>, void, void> {
  // Messages aren't checked against the program's types.
  return follow(new StreamFeed(session, stream, options) as Feed<Batch<T, S>>, session.signal);
}

/** The batches of one stream. */
class StreamFeed<S> implements Feed<Batch> {
  readonly #stream: StreamRef;
  readonly #options: OpenOptions<S>;
  readonly #follower: SharedReader;
  readonly #cursor: StreamCursor;
  /** Whether the reader needs all messages since the first, or a state that stands for them. */
  readonly #buildsState: boolean;
  /** A reader `needs-snapshot` at its start if it expects one, and whenever its offset is gone. */
  #phase: "needs-snapshot" | "catching-up" | "up-to-date";
  /** Whether the next batch has to report a gap. */
  #hasSkipped = false;

  constructor(session: ReadSession, stream: StreamRef, options: OpenOptions<S>) {
    const { from = BEGINNING, incarnation, onSnapshot } = options;
    const offset = from === "checkpoint" ? BEGINNING : offsetFor(from);
    const since = sinceOf(options.since);
    this.#stream = stream;
    this.#options = options;
    this.#follower = sharedReaderOf(stream.connection, stream.name);
    const start = { offset, since, incarnation, follower: this.#follower };
    this.#cursor = new StreamCursor(session, stream.paths.flat, start);
    this.#buildsState = from === "state" || from === "checkpoint" ||
      (offset === BEGINNING && !since && !!onSnapshot);
    this.#phase = this.#buildsState ? "needs-snapshot" : "catching-up";
  }

  async *read(): AsyncGenerator<Batch, NextStep, void> {
    const phase = this.#phase;
    let batch: Batch;
    try {
      batch = await (phase === "needs-snapshot" ? this.#readSnapshot() : this.#readMessages());
    } catch (error) {
      if (!hasCode(error, "offset_trimmed")) throw error;
      this.#phase = "needs-snapshot";
      // The offset belongs to this incarnation, so the snapshot must not come from a newer one.
      if (this.#cursor.offset !== BEGINNING) this.#cursor.incarnation ??= error.incarnation;
      return phase === "needs-snapshot" ? "retry" : "continue";
    }
    const { upToDate, closed } = batch;
    this.#phase = upToDate ? "up-to-date" : "catching-up";
    if (hasContent(batch) || (upToDate && phase !== "up-to-date")) {
      yield this.#hasSkipped ? { ...batch, skipped: true } : batch;
      this.#hasSkipped = false;
    }
    return closed || (upToDate && this.#options.live === false) ? "done" : "continue";
  }

  close(): void {
    this.#follower.leave();
  }

  get #needsPositions(): boolean {
    return !!(this.#stream.mode || this.#options.times);
  }

  async #readMessages(): Promise<Batch> {
    const { maxBytes, times = false } = this.#options;
    const cursor = this.#cursor;
    const needsStart = this.#buildsState && cursor.offset === BEGINNING;
    const segment = await cursor.next(this.#phase === "up-to-date", maxBytes);
    // Retention may have cut the stream since its bootstrap.
    if (needsStart && isAfterStart(segment.from)) this.#hasSkipped = true;
    const { messages, to: offset, upToDate, closed, reply } = segment;
    return {
      messages,
      ...this.#needsPositions && await locate(cursor, this.#stream, segment, times),
      offset,
      incarnation: cursor.incarnation,
      truncatedOffset: reply?.header("stream-truncated-offset"),
      upToDate,
      closed,
    };
  }

  async #readSnapshot(): Promise<Batch> {
    const cursor = this.#cursor;
    const { isCut = false, ...batch } = await this.#load();
    const isStale = batch.offset !== BEGINNING && parseInt(batch.offset) <= parseInt(cursor.offset);
    if (isStale) throw alteredResponseError();
    const hasMissed = cursor.offset !== BEGINNING || (isCut && this.#buildsState);
    this.#hasSkipped = !batch.snapshot && (this.#hasSkipped || hasMissed);
    cursor.offset = batch.offset;
    return batch;
  }

  async #load(): Promise<Loaded> {
    const { from, maxBytes } = this.#options;
    const cursor = this.#cursor, stream = this.#stream;
    if (from === "state") return batchWith(await readState(cursor, stream, true));
    const wantsCheckpoint = from === "checkpoint" && cursor.offset === BEGINNING;
    const checkpoint = wantsCheckpoint ? await readCheckpoint(cursor, stream) : undefined;
    // The messages in a bootstrap have no positions.
    return checkpoint ?? await readBootstrap(cursor, stream, this.#needsPositions ? 0 : maxBytes);
  }
}

function hasContent({ messages, snapshot, truncatedOffset }: Batch): boolean {
  return messages.length > 0 || snapshot !== undefined || truncatedOffset !== undefined;
}

function batchWith({ state, ...position }: State): Batch {
  return { ...position, snapshot: { state }, messages: [], upToDate: false, closed: false };
}

function sinceOf(since: Date | string | undefined): string | undefined {
  // Subscriptions have the beginning as `since`, so programs try that here, too.
  if (since === "beginning") return undefined;
  return since instanceof Date ? since.toISOString() : since;
}
