/**
 * Loads the messages of a stream for a page. It starts anywhere, loads more in both directions
 * while you scroll, and follows the stream.
 *
 * @module
 */

import { type Batch, type Page, UrsulaError } from "../../client/mod.ts";
import { causeOf, isColdFailure, RETRY_MS, withCause } from "../api/causes.ts";
import { connection, needsToken } from "../api/server.ts";
import {
  type ExactStream,
  exactStream,
  messagesOf,
  readBetween,
  readFacts,
  type StreamName,
  streamPartOf,
} from "../api/streams.ts";
import type { Store } from "../ui/store.ts";
import type { Message } from "./message.ts";
import { MessageWindow } from "./window.ts";

/** Where a feed starts: at the newest or the oldest messages, or at an offset. */
export type FeedStart = "newest" | "oldest" | number;

/** The state of a feed for a page. */
export interface FeedState {
  /** In the order of the stream. */
  readonly messages: readonly Message[];
  /** Number of the first message. Each message keeps its number, and the one at the start has 0. */
  readonly firstNumber: number;
  /** Offsets of the first message and after the last one. */
  readonly first: number;
  readonly next: number;
  readonly hasOlder: boolean;
  /** Whether the end of the stream was reached. */
  readonly isUpToDate: boolean;
  readonly isClosed: boolean;
  readonly isLoading: boolean;
  /** Of the stream that the messages are from. */
  readonly incarnation?: string | undefined;
  /** Why the feed has stopped. */
  readonly error: Error | undefined;
  /** Why the messages before the first one are missing. */
  readonly olderError?: Error | undefined;
}

/** Messages that are shown together. */
type Part = Pick<FeedState, "messages" | "next" | "isUpToDate" | "isClosed">;

/** The state before the first messages. */
export const EMPTY_FEED: FeedState = {
  messages: [],
  firstNumber: 0,
  first: 0,
  next: 0,
  hasOlder: false,
  isUpToDate: false,
  isClosed: false,
  isLoading: true,
  error: undefined,
};

/** How much to read at once at the end of the stream, or before the first message. */
const OLDER = 500;
const OLDER_BYTES = 1024 * 1024;
/**
 * One message in cold storage fails a whole read. After that, reads begin with a single message and
 * grow by this factor, so that the page gets the newer ones.
 */
const OLDER_GROWTH = 8;
/** How much to read at once after the last message. */
const PART_BYTES = 256 * 1024;
/** Maximum number of new messages at once. */
const PART_MESSAGES = 2000;
/** If the page is further behind, it continues with the newest messages. */
const PARTS_BEHIND_MAX = 5;
/** If the stream is faster, the page shows several messages at once. */
const PAUSE_MS = 100;
/** How long the page shows why other messages will replace these. */
const NEWS_MS = 5000;

/** Reads a stream for a page until it is closed. */
export class Feed {
  readonly #name: StreamName;
  readonly #stream: ExactStream;
  readonly #start: FeedStart;
  readonly #state: Store<FeedState>;
  readonly #abort = new AbortController();
  #window = new MessageWindow(0);
  #incarnation: string | undefined;
  #isReadingOlder = false;
  /** How many messages the next read of older ones asks for. */
  #olderCount = OLDER;
  /** Number of consecutive parts that didn't reach the end of the stream. */
  #partsBehind = 0;
  #isPaused = false;
  #isAtEnd = true;
  /** Wakes up the loop after a change that it may wait for. */
  #wake = () => {};

  constructor(name: StreamName, start: FeedStart, state: Store<FeedState>) {
    this.#name = name;
    this.#stream = exactStream(name);
    this.#start = start;
    this.#state = state;
    state.value = EMPTY_FEED;
    const wake = () => this.#wake();
    const unfollow = [connection, needsToken].map((store) => store.follow(wake));
    document.addEventListener("visibilitychange", wake);
    this.#abort.signal.addEventListener("abort", () => {
      for (const end of unfollow) end();
      document.removeEventListener("visibilitychange", wake);
      wake();
    });
    this.#run();
  }

  close(): void {
    this.#abort.abort();
  }

  /** Whether to leave out new messages. */
  set isPaused(isPaused: boolean) {
    this.#isPaused = isPaused;
    this.#wake();
  }

  /** Whether the newest messages are visible. Otherwise, they don't replace older ones. */
  set isAtEnd(isAtEnd: boolean) {
    if (this.#isAtEnd === isAtEnd) return;
    this.#isAtEnd = isAtEnd;
    this.#wake();
  }

  /** Whether the oldest messages in memory are visible. */
  isAtStart = true;

  /** Whether newer messages don't replace the oldest ones, because the page should show these. */
  get #keepsFirst(): boolean {
    return this.isAtStart && this.#start !== "newest";
  }

  /** Loads messages before the first one. While the server can't read them, it keeps trying. */
  async readOlder(): Promise<void> {
    // The first messages decide what is visible.
    if (this.#isReadingOlder || this.#state.value.isLoading) return;
    this.#isReadingOlder = true;
    const { signal } = this.#abort;
    // Few large messages fill the memory. Others would replace those that are visible.
    while (
      !signal.aborted && this.#state.value.hasOlder && !(this.#isAtEnd && this.#window.isFull)
    ) {
      try {
        const window = this.#window, until = window.first;
        const page = await this.#readLast(String(until));
        // Meanwhile, new messages may have replaced the first ones.
        if (window === this.#window && window.first === until) this.#prepend(page);
        if (this.#olderCount === OLDER) break;
        this.#olderCount = Math.min(OLDER, this.#olderCount * OLDER_GROWTH);
      } catch (reason) {
        // The page shows other errors elsewhere, and scrolling tries again. A server that is away
        // says nothing about the last error, so that stays.
        if (!(reason instanceof UrsulaError)) break;
        if (reason.status >= 500) this.#show({ olderError: reason });
        else if (reason.status > 0 || !this.#state.value.olderError) break;
        await this.#sleep(RETRY_MS);
      }
    }
    this.#isReadingOlder = false;
    if (this.#state.value.olderError) this.#show({ olderError: undefined });
  }

  #prepend(page: Page<string | Uint8Array>): void {
    // The stream may have been created again.
    if (page.incarnation !== this.#incarnation) return;
    const isCut = this.#window.prepend(messagesOf(page), Number(page.start), this.#isAtEnd);
    const { hasEarlier: hasOlder } = page;
    this.#show({ hasOlder, ...isCut ? { isUpToDate: false, isClosed: false } : {} });
  }

  async #readLast(before?: string): Promise<Page<string | Uint8Array>> {
    const { signal } = this.#abort;
    const reading = this.#stream.last(this.#olderCount, { before, maxBytes: OLDER_BYTES, signal });
    return await withCause(reading, signal).catch((reason) => {
      if (isColdFailure(reason)) this.#olderCount = 1;
      throw reason;
    });
  }

  async #run(): Promise<void> {
    const { signal } = this.#abort;
    let hasBegun = false;
    while (!signal.aborted) {
      try {
        if (!hasBegun) {
          await this.#begin();
          hasBegun = true;
        }
        while (!signal.aborted && !this.#mayRead()) await this.#change();
        if (!signal.aborted) await this.#follow();
      } catch (reason) {
        if (signal.aborted) return;
        if (!(reason instanceof UrsulaError) || !RESTARTS.has(reason.code)) {
          await this.#recover(reason);
          await this.#sleep(RETRY_MS);
          continue;
        }
        hasBegun = false;
        const isReplaced = reason.code === "incarnation_mismatch";
        const error = isReplaced ? new Error("the stream was deleted and created again") : reason;
        this.#show({ error, isLoading: false });
        await this.#sleep(NEWS_MS);
      }
    }
  }

  async #begin(): Promise<void> {
    const { signal } = this.#abort;
    this.#partsBehind = 0;
    if (this.#start === "newest") {
      const page = await this.#readLast();
      const isShortened = this.#olderCount < OLDER;
      this.#incarnation = page.incarnation;
      this.#window = new MessageWindow(Number(page.start), this.#window);
      this.#window.append(messagesOf(page), Number(page.offset));
      const { hasEarlier: hasOlder } = page;
      const isEmpty = page.messages.length === 0;
      // The next response shows whether the stream is closed.
      this.#show({
        hasOlder,
        isUpToDate: true,
        isClosed: false,
        isLoading: isEmpty,
        error: undefined,
        olderError: isShortened && hasOlder ? this.#state.value.error : undefined,
      });
      if (isShortened) this.readOlder();
    } else {
      const { earliest, tail, incarnation } = await readFacts(this.#name, signal);
      this.#incarnation = incarnation;
      const asked = this.#start === "oldest" ? 0 : this.#start;
      const offset = Math.min(tail, Math.max(earliest, asked));
      this.#window = new MessageWindow(offset, this.#window);
      const hasOlder = offset > earliest;
      this.#show({ hasOlder, isUpToDate: false, isClosed: false, isLoading: true });
    }
  }

  /** Reads the next messages and waits for more, as long as the page needs them. */
  async #follow(): Promise<void> {
    const stop = new AbortController();
    this.#wake = () => {
      if (!this.#mayRead()) stop.abort();
    };
    const { signal } = stop;
    const reader = this.#stream.open({
      from: String(this.#window.next),
      incarnation: this.#incarnation,
      maxBytes: PART_BYTES,
      signal,
      // Once the reader has had a response, it retries by itself.
      onWait: async (reason) => {
        if (isColdFailure(reason)) this.#show({ error: await causeOf(reason) as Error });
      },
    });
    let { next } = this.#window;
    try {
      for await (const batch of reader.batches()) {
        for (const part of await this.#partsOf(batch, next, signal)) {
          // Meanwhile, older messages may have replaced the last ones.
          if (!this.#mayRead() || this.#window.next !== next) return;
          ({ next } = part);
          this.#window.append(part.messages, next, this.#keepsFirst);
          const { isUpToDate, isClosed } = part;
          this.#show({ isUpToDate, isClosed, isLoading: false, error: undefined });
          this.#partsBehind = isUpToDate ? 0 : this.#partsBehind + 1;
          if (this.#partsBehind > PARTS_BEHIND_MAX && this.#start === "newest") {
            return await this.#begin();
          }
          if (part.messages.length > 0) await this.#sleep(PAUSE_MS);
        }
      }
    } catch (reason) {
      if (!signal.aborted) throw await causeOf(reason, this.#abort.signal);
    }
  }

  /** Splits a batch of the client into parts that are small enough for the page. */
  async #partsOf(
    batch: Batch<string | Uint8Array>,
    from: number,
    signal: AbortSignal,
  ): Promise<Part[]> {
    const { snapshot, truncatedOffset, upToDate, closed } = batch;
    if (snapshot !== undefined) {
      throw new UrsulaError("offset_trimmed", "a snapshot has replaced these messages");
    }
    if (truncatedOffset !== undefined) {
      const why = `the cluster was recovered from a backup without the messages after `;
      throw new UrsulaError("stream_truncated", why + Number(truncatedOffset));
    }
    const { isSplit, messages: split, next } = streamPartOf(batch);
    const messages = isSplit ? split : await readBetween(this.#name, from, next, {}, signal);
    const parts: Part[] = [];
    let at = 0;
    do {
      const part = messages.slice(at, at += PART_MESSAGES);
      const rest = messages[at];
      const isLast = rest === undefined;
      parts.push({
        messages: part,
        next: rest?.offset ?? next,
        isUpToDate: isLast && upToDate,
        isClosed: isLast && closed,
      });
    } while (at < messages.length);
    return parts;
  }

  #show(changes: Partial<FeedState>): void {
    // Another feed may already use the store.
    if (this.#abort.signal.aborted) return;
    const { messages, firstNumber, first, next } = this.#window;
    const before = this.#state.value;
    // Messages that were removed from the window can be read again.
    const hasOlder = before.hasOlder || first > before.first && before.messages.length > 0;
    this.#state.value = {
      ...before,
      messages,
      firstNumber,
      first,
      next,
      hasOlder,
      incarnation: this.#incarnation,
      ...changes,
    };
  }

  #mayRead(): boolean {
    const { isUpToDate, isClosed } = this.#state.value;
    if (this.#abort.signal.aborted || !connection.value.isUp) return false;
    if (this.#isPaused || document.hidden || (isUpToDate && isClosed)) return false;
    if (this.#keepsFirst && this.#window.isFull) return false;
    return this.#isAtEnd || (isUpToDate && !this.#window.isFull);
  }

  /** Shows an error, and waits until it may be fixed. */
  async #recover(reason: unknown): Promise<void> {
    const { signal } = this.#abort;
    const error = reason instanceof Error ? reason : new Error(String(reason));
    // Otherwise, there is a message above all pages.
    if (connection.value.isUp) this.#show({ error, isLoading: false });
    const status = reason instanceof UrsulaError ? reason.status : undefined;
    // The same request would fail again.
    if (status === 400) await this.#change();
    while (!signal.aborted && (!connection.value.isUp || status === 401 && needsToken.value)) {
      await this.#change();
    }
  }

  #change(): Promise<void> {
    return new Promise((resolve) => this.#wake = resolve);
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => setTimeout(resolve, ms));
  }
}

/** Codes after which the feed starts again: the stream is a new one, or messages are missing. */
const RESTARTS: ReadonlySet<string> = new Set([
  "incarnation_mismatch",
  "offset_beyond_tail",
  "offset_trimmed",
  "stream_truncated",
]);
