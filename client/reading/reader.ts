/**
 * Reads a stream from any position. If that position doesn't exist any more, starts again with the
 * snapshot.
 *
 * @module
 */

import { abortable, onAbort, raceWithTimeout } from "../abort.ts";
import type { OnWait } from "../transport/connection.ts";
import { alteredResponseError, isTypeError, truncated, UrsulaError } from "../errors.ts";
import type { Batch, Session } from "./session.ts";
import { offsetFor } from "../encoding/offsets.ts";

/** Options of all readers that wait for new messages. */
export interface WaitOptions {
  /**
   * Called with the reason when the reader has to wait, and with undefined when it goes on. The `status`
   * is 429 for a limit of the user, and the `code` is `unreachable` without a server or a token. The
   * reader keeps trying by itself.
   */
  readonly onWait?: ((reason: UrsulaError | undefined) => unknown) | undefined;
}

/** Where to start and end. */
export interface OpenOptions<S = unknown> extends WaitOptions {
  /**
   * Where to start:
   *
   * - `beginning`: the first message; `-1` and `start` mean the same
   * - `now`: the end
   * - `state`: the state of a fold, which is passed to `onSnapshot`
   * - an offset, such as that of an earlier {@linkcode Batch}
   *
   * @default "beginning"
   */
  readonly from?: string | undefined;
  /**
   * Start at the first message that was appended at this time or later. For how long ago that is, use
   * `90s`, `10m`, `2h` or `7d`. Not together with `from`.
   */
  readonly since?: Date | string | undefined;
  /**
   * The incarnation of the {@linkcode Batch} with this offset. If the stream was deleted and
   * created again, reading fails with `incarnation_mismatch`, because the offset isn't valid there.
   */
  readonly incarnation?: string | undefined;
  /**
   * Whether each {@linkcode Batch} has the times of its messages. This takes another request for each.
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
}

/** Maximum pause after a broken connection. */
export const RECONNECT_MS = 500;

/** The messages of a stream. Use it with `for await`. Each loop reads from the start. */
export interface Reader<T = unknown, S = unknown> {
  /**
   * Returns one message at a time.
   *
   * @throws {UrsulaError} `snapshot_ignored` if there is a snapshot but no `onSnapshot`
   * @throws {UrsulaError} `stream_truncated` if a recovery has lost messages that were already
   * returned
   */
  [Symbol.asyncIterator](): AsyncGenerator<T, void, void>;
  /** Returns messages as they arrive, with offsets to continue from. Doesn't call `onSnapshot`. */
  batches(): AsyncGenerator<Batch<T, S>, void, void>;
}

/** Creates a {@linkcode Reader} without sending a request. */
export function createReader<T, S>(
  start: () => Session,
  options: OpenOptions<S>,
): Reader<T, S> {
  const { incarnation, live = true, maxBytes, signal, onSnapshot } = options;
  if (options.since && options.from) throw new TypeError("use either `from` or `since`");
  const from = offsetFor(options.from ?? "-1");
  // Subscriptions have the beginning as `since`.
  const since = options.since === "beginning" ? undefined : options.since;

  async function* batches(): AsyncGenerator<Batch<T, S>, void, void> {
    const session = start();
    session.incarnation = incarnation;
    session.since = since instanceof Date ? since.toISOString() : since;
    session.times = options.times;
    session.onWait = changesFor(options);
    const startOver = from === "state" ? session.state : session.bootstrap;
    // Readers that expect a snapshot get it with the first request.
    let isGone = from === "state" || (from === "-1" && !since && onSnapshot !== undefined);
    let offset = from;
    let wasUpToDate = false;
    // The program may never ask for the next batch.
    const forget = onAbort(signal, session.end);
    try {
      for (;;) {
        try {
          const read = (): Promise<Batch> =>
            isGone ? startOver(offset, maxBytes) : session.read(offset, wasUpToDate, maxBytes);
          const batch = await abortable(signal, read);
          const { messages, snapshot, truncatedOffset, upToDate, closed } = batch;
          const isNews = messages.length > 0 || snapshot || truncatedOffset ||
            upToDate && !wasUpToDate;
          if (isGone && parseInt(batch.offset) <= parseInt(offset) && batch.offset > "0") {
            throw alteredResponseError();
          }
          isGone = false;
          ({ offset } = batch);
          wasUpToDate = upToDate;
          if (isNews) yield batch as Batch<T, S>;
          if (closed || (upToDate && !live)) return;
        } catch (reason) {
          signal?.throwIfAborted();
          if ((reason as UrsulaError).code === "offset_trimmed") {
            isGone = true;
            // The offset belongs to this stream, so the snapshot must not come from a newer one.
            if (offset !== "-1") session.incarnation ??= (reason as UrsulaError).incarnation;
          } else if (isTypeError(reason)) {
            // The connection broke during the response.
            await raceWithTimeout(Math.random() * RECONNECT_MS, [], signal);
          } else throw reason;
        }
      }
    } finally {
      forget();
      session.end();
    }
  }

  return {
    batches,
    async *[Symbol.asyncIterator]() {
      for await (const { snapshot, messages, truncatedOffset } of batches()) {
        if (truncatedOffset) throw truncated(truncatedOffset);
        if (snapshot && !onSnapshot) {
          throw new UrsulaError("snapshot_ignored", "this stream needs onSnapshot");
        }
        if (snapshot) await onSnapshot?.(snapshot.state);
        yield* messages;
      }
    },
  };
}

/** Only tells the program what is new. Its errors must not reach a response that others share. */
export function changesFor({ onWait }: WaitOptions): OnWait | undefined {
  let code: string | undefined;
  return onWait && ((reason) => {
    if (code !== (code = reason?.code)) queueMicrotask(() => onWait(reason));
  });
}
