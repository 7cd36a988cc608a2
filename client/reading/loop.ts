/**
 * The loop behind everything that follows streams: `open()`, `follow()`, signals, workers, the watch
 * of a silent source, and the durable `fetch`.
 *
 * A {@linkcode Feed} knows its position and how to read one response. The loop owns reconnecting,
 * backoff, abort and cleanup. Its `ReadSession` owns the retries within a request.
 *
 * @module
 */

import { onAbort, sleep } from "../abort.ts";
import { backoffMs } from "../retry.ts";
import { throwIfAborted } from "../runtime.ts";

/** What the loop does after a response. */
export type NextStep =
  /** Reads the next response at once. */
  | "continue"
  /** A working response has ended. Readers come back with jitter, so that they don't all at once. */
  | "reconnect"
  /** The response was of no use. Reads the next one with backoff. */
  | "retry"
  /** There is nothing more to read. Only this ends the loop without an error. */
  | "done";

/** A resumable sequence of values. */
export interface Feed<T> {
  /** Requests one response from the current position, and yields what is new in it. */
  read(): AsyncGenerator<T, NextStep, void> | Promise<NextStep>;
  /** Releases what the feed holds. May be called more than once. */
  close?(): void;
}

/** A response that has lasted this long resets the backoff. */
const STABLE_MS = 5_000;

/** Yields the values of a feed until it is done, fails, or the signal is aborted. */
export async function* follow<T>(
  feed: Feed<T>,
  signal: AbortSignal | undefined,
): AsyncGenerator<T, void, void> {
  // After an abort, the program may never ask for the next value.
  const forget = onAbort(signal, () => feed.close?.());
  let retries = 0;
  try {
    for (;;) {
      throwIfAborted(signal);
      const startMs = Date.now();
      const reading = feed.read();
      const step = "then" in reading ? await reading : yield* reading;
      if (step === "done") return;
      retries = step === "retry" && Date.now() - startMs < STABLE_MS ? retries + 1 : 0;
      if (step !== "continue") await sleep(backoffMs(retries + 1), signal);
    }
  } catch (error) {
    throwIfAborted(signal);
    throw error;
  } finally {
    forget();
    feed.close?.();
  }
}
