/**
 * A React hook that reads a stream live. The guide is `docs/recipes/nextjs.md`.
 *
 * @module
 */

import type { Page, Stream, UrsulaError } from "@ursula/client";
// @ts-types="@types/react"
import { useEffect, useMemo, useRef, useState } from "react";
import { useCommitEffect } from "./react/commit.ts";
import { Feed, type FeedView } from "./react/feed.ts";
import { useScope } from "./react/scope.ts";

/** Options of {@linkcode useStream}. */
export interface UseStreamOptions<T> {
  /** Begin with this many of the newest messages. @default all messages */
  readonly last?: number | undefined;
  /** The result of `stream.last()` on the server, for server-side rendering. */
  readonly initial?: Page<T> | undefined;
}

/** What {@linkcode useStream} returns. */
export interface StreamView<T> {
  /** All messages so far, in order. */
  readonly messages: readonly T[];
  /**
   * The state of the reader:
   *
   * - `loading`: older messages are still being fetched.
   * - `live`: all messages are here, and new ones follow.
   * - `closed`: the stream is complete.
   * - `failed`: see `error`. If the stream doesn't exist, there are no messages until somebody
   *   creates or restores it. After any other rejection, reading resumes with a token that is
   *   accepted.
   */
  readonly status: "loading" | "live" | "closed" | "failed";
  /** Why reading has failed, usually an `UrsulaError`. */
  readonly error: unknown;
  /**
   * Why reading is paused, such as a rate limit (`status` 429) or an outage. Reading resumes
   * automatically.
   */
  readonly waiting?: UrsulaError | undefined;
  /** Whether there are messages before the first one. */
  readonly hasEarlier: boolean;
  /**
   * Whether retention or a snapshot has deleted messages before the hook could read them. `messages`
   * then begins after that gap.
   */
  readonly skipped?: boolean;
  /** Prepends up to `count` earlier messages, 50 by default. Does nothing if there are none. */
  readonly loadEarlier: (count?: number) => Promise<void>;
}

/**
 * Returns the messages of a stream, and re-renders when new messages arrive. If the stream is
 * replaced, or a recovery has truncated it, its messages are reloaded. While the stream doesn't
 * exist, the hook polls for it at least every five seconds.
 *
 * ```tsx
 * const { messages } = useStream(ursula.stream<string>("chats/tea"), { last: 50 });
 * return <ul>{messages.map((text, index) => <li key={index}>{text}</li>)}</ul>;
 * ```
 *
 * @param stream the stream, which can be a new object in each render, or undefined to show nothing
 * yet. With another name, `json`, server or user, the hook resets.
 */
export function useStream<T>(
  stream: Stream<T> | undefined,
  { last, initial }: UseStreamOptions<T> = {},
): StreamView<T> {
  const key = JSON.stringify([useScope(stream?.access), stream?.name, stream?.json, last]);
  const page = useInitialPage(initial, key);
  const feed = useMemo(() => new Feed(last, page), [key]);
  const [, setView] = useState<FeedView<T>>();
  useCommitEffect(() => feed.setStream(stream));
  useEffect(() => {
    const stop = new AbortController();
    void feed.run(stop.signal, () => setView(feed.view));
    return () => stop.abort();
  }, [feed]);
  useEffect(() => {
    if (page) feed.offer(page);
  }, [feed, idOf(page)]);
  return { ...feed.view, loadEarlier: feed.loadEarlier };
}

/** Returns the page, unless it is left over from other arguments, which `key` stands for. */
function useInitialPage<T>(page: Page<T> | undefined, key: string): Page<T> | undefined {
  const id = idOf(page);
  const origin = useRef({ id, key });
  useCommitEffect(() => {
    if (id !== origin.current.id) origin.current = { id, key };
  });
  return id !== origin.current.id || key === origin.current.key ? page : undefined;
}

/** Identifies a page by its place, because each render can bring a copy. */
function idOf(page: Page | undefined): string | undefined {
  return page && `${page.incarnation} ${page.start} ${page.offset}`;
}
