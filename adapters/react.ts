/**
 * Shows streams in React.
 *
 * @module
 */

import type { Page, Stream, UrsulaError } from "@ursula/client";
// @ts-types="@types/react"
import { useCallback, useEffect, useRef, useState } from "react";
import { codeOf, isGone } from "./errors.ts";
import { lookMs, pause } from "./pause.ts";

/** Options of {@linkcode useStream}. */
export interface UseStreamOptions<T> {
  /** Begin with this many of the newest messages. @default all messages */
  readonly last?: number | undefined;
  /** What `stream.last()` has returned on the server, to render the page there. */
  readonly initial?: Page<T> | undefined;
}

/** What {@linkcode useStream} returns. */
export interface StreamView<T> {
  /** All messages so far, in order. */
  readonly messages: readonly T[];
  /**
   * - `loading`: older messages are still on their way.
   * - `live`: all messages are here, and new ones follow.
   * - `closed`: the stream is complete.
   * - `failed`: see `error`. If the stream doesn't exist, there are no messages until somebody
   *   creates or restores it. After other errors, nothing more comes.
   */
  readonly status: "loading" | "live" | "closed" | "failed";
  /** Why reading has failed, usually an `UrsulaError`. */
  readonly error: unknown;
  /**
   * Why no new messages can come at the moment, such as a limit (`status` 429) or an outage. Reading
   * goes on by itself.
   */
  readonly waiting?: UrsulaError | undefined;
  /** Whether there are messages before the first one. */
  readonly hasEarlier: boolean;
  /** Adds earlier messages at the beginning. Does nothing if there are none. */
  readonly loadEarlier: (count?: number) => Promise<void>;
}

type Shown<T> = Omit<StreamView<T>, "loadEarlier">;
/** Where the messages of a page begin. */
type Beginning = Pick<Page, "start" | "incarnation">;

const EARLIER_COUNT = 50;

/**
 * Returns the messages of a stream, and renders again when new ones come. If the stream is replaced,
 * or a recovery has cut it off, its messages are loaded anew. While it doesn't exist, the hook looks
 * for it at least every five seconds.
 *
 * ```tsx
 * const { messages } = useStream(ursula.stream<string>("chats/tea"), { last: 50 });
 * return <ul>{messages.map((text, index) => <li key={index}>{text}</li>)}</ul>;
 * ```
 *
 * @param stream another one can come with each call, as long as it has the same name; undefined to
 * show nothing yet
 */
export function useStream<T>(
  stream: Stream<T> | undefined,
  { last, initial }: UseStreamOptions<T> = {},
): StreamView<T> {
  const name = stream?.name;
  const [given] = useState({ name, page: initial });
  const page = given.name === name ? given.page : undefined;
  const [view, setView] = useState({ name, shown: firstView(page) });
  // Until the effect has run, the state is that of another stream.
  const shown = view.name === name ? view.shown : firstView(page);
  const beginning = useRef<Beginning | undefined>(undefined);

  useEffect(() => {
    if (stream === undefined) return;
    const stop = new AbortController();
    const { signal } = stop;
    const show = (change: (shown: Shown<T>) => Shown<T>) => {
      if (signal.aborted) return;
      setView((view) => ({
        name,
        shown: change(view.name === name ? view.shown : firstView(page)),
      }));
    };
    const begin = (page: Page<T> | undefined) => {
      if (!signal.aborted) beginning.current = page;
      show(() => firstView(page));
    };
    follow(stream, { last, page, signal, begin, show }).catch((error) => {
      show((shown) => ({ ...shown, status: "failed", error, waiting: undefined }));
    });
    return () => stop.abort();
  }, [name, last]);

  const loadEarlier = useCallback(async (count = EARLIER_COUNT) => {
    const before = beginning.current;
    if (stream === undefined || before === undefined) return;
    const { start, incarnation } = before;
    const page = await stream.last(count, { before: start, incarnation });
    // Another call was faster, or the messages were loaded anew.
    if (beginning.current !== before) return;
    beginning.current = page;
    setView(({ name, shown }) => {
      const messages = [...page.messages, ...shown.messages];
      return { name, shown: { ...shown, messages, hasEarlier: page.hasEarlier } };
    });
  }, [name]);
  return { ...shown, loadEarlier };
}

function firstView<T>(page: Page<T> | undefined): Shown<T> {
  const { messages = [], hasEarlier = false } = page ?? {};
  return { messages, status: page ? "live" : "loading", error: undefined, hasEarlier };
}

interface FollowOptions<T> {
  readonly last: number | undefined;
  /** The first messages, if they are known. */
  readonly page: Page<T> | undefined;
  readonly signal: AbortSignal;
  /** Replaces everything with the first messages. */
  readonly begin: (page: Page<T> | undefined) => void;
  readonly show: (change: (shown: Shown<T>) => Shown<T>) => void;
}

async function follow<T>(
  stream: Stream<T>,
  { last, page, signal, begin, show }: FollowOptions<T>,
): Promise<void> {
  const onWait = (waiting: UrsulaError | undefined) => show((shown) => ({ ...shown, waiting }));
  /** Whether the stream has gone or was cut off, and hasn't been read since. */
  let isLost = false;
  let looks = 0;
  begin(page);
  for (let known = page; !signal.aborted; known = undefined) {
    try {
      known ??= last === undefined ? undefined : await stream.last(last, { signal });
      if (known) begin(known);
      let hasBegun = known !== undefined;
      const { offset: from, incarnation } = known ?? {};
      for await (const batch of stream.open({ from, incarnation, signal, onWait }).batches()) {
        isLost = batch.truncatedOffset !== undefined;
        if (isLost) break;
        if (!hasBegun) begin(undefined);
        hasBegun = true;
        looks = 0;
        const status = batch.closed ? "closed" : batch.upToDate ? "live" : undefined;
        show((shown) => ({
          ...shown,
          messages: batch.messages.length > 0
            ? [...shown.messages, ...batch.messages]
            : shown.messages,
          status: status ?? shown.status,
        }));
        if (batch.closed) return;
      }
    } catch (error) {
      // A new reader gives up in an outage, which the first one would have outlasted.
      isLost ||= isGone(error);
      if (!isLost) throw error;
      if (codeOf(error) === "incarnation_mismatch") continue;
      begin(undefined);
      show((shown) => ({ ...shown, status: "failed", error }));
      await pause(lookMs(looks++), signal);
    }
  }
}
