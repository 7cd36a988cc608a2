/**
 * Looks for messages of a stream. The page reads them, and passes them to a worker.
 *
 * ```text
 * newest first:                 ◄──── older parts ──── start ── new messages ──►
 * from the oldest or an offset:                        start ── later parts ───►
 * ```
 *
 * @module
 */

import { bytesBetween } from "../api/offsets.ts";
import { isJson } from "../../client/encoding/content.ts";
import { readBody, send, urlOf } from "../api/server.ts";
import { readBetween, type StreamFacts, type StreamName, streamPath } from "../api/streams.ts";
import { EMPTY_FEED, type FeedStart, type FeedState } from "../messages/feed.ts";
import type { Message } from "../messages/message.ts";
import { MessageWindow } from "../messages/window.ts";
import type { Store } from "../ui/store.ts";
import type { Filter } from "./filter.ts";
import type { Found, Part } from "./worker.ts";

/** What was found until now. */
export interface SearchState extends FeedState {
  /** How much was looked through, and how much there is. */
  readonly bytes: number;
  readonly allBytes: number;
  readonly isRunning: boolean;
  /** Why the expression can't be used, or has failed for every message. */
  readonly problem: string | undefined;
}

/** The state before the first part. */
export const NOTHING_FOUND: SearchState = {
  ...EMPTY_FEED,
  bytes: 0,
  allBytes: 0,
  isRunning: true,
  problem: undefined,
};

/** The most that the server returns at once. */
const JSON_BYTES = 4 * 1024 * 1024;
/** Other messages come one by one, which takes the page longer. */
const OTHER_BYTES = 512 * 1024;
/** The search ends with this number of messages. */
const FOUND_MAX = 5_000;
const SHOW_MS = 100;

/** A part whose messages may still be on their way. */
interface PendingPart extends Pick<Part, "first" | "next"> {
  readonly content: Promise<Part["content"]>;
}

/** Starts a thread that looks through messages. */
export function startWorker(): Worker {
  return new Worker(urlOf("/__ursula/console/search.js"), { type: "module" });
}

/** Looks for messages until it is stopped. */
export class Search {
  /** Resolves when it doesn't use its worker any more. */
  readonly ended: Promise<void>;
  readonly #name: StreamName;
  readonly #facts: StreamFacts;
  readonly #isNewestFirst: boolean;
  readonly #state: Store<SearchState>;
  readonly #abort = new AbortController();
  readonly #worker: Worker;
  readonly #found: MessageWindow;
  readonly #filter: Filter;
  /** What was looked through. */
  #first: number;
  #next: number;
  #tail: number;
  #problem: string | undefined;
  /** Whether the expression has worked for any message. */
  #isSound = false;
  #shownMs = 0;
  #wake = () => {};

  constructor(
    name: StreamName,
    facts: StreamFacts,
    from: FeedStart,
    filter: Filter,
    state: Store<SearchState>,
    worker: Worker,
  ) {
    this.#worker = worker;
    const { earliest, tail } = facts;
    this.#name = name;
    this.#facts = facts;
    this.#filter = filter;
    this.#state = state;
    this.#isNewestFirst = from === "newest";
    this.#tail = tail;
    const start = this.#isNewestFirst ? tail : from === "oldest" ? earliest : Number(from);
    this.#first = this.#next = Math.min(tail, Math.max(earliest, start));
    this.#found = new MessageWindow(this.#first);
    state.value = NOTHING_FOUND;
    this.ended = this.#run().catch((reason) => {
      if (this.#abort.signal.aborted) return;
      this.#show({ error: reason instanceof Error ? reason : new Error(String(reason)) });
      this.stop();
    });
  }

  /** Ends the search. What was found stays. */
  stop(): void {
    if (this.#abort.signal.aborted) return;
    this.#show({ isRunning: false, isLoading: false });
    this.#abort.abort();
    this.#wake();
  }

  /** The stream has grown. */
  set tail(tail: number) {
    this.#tail = tail;
    this.#wake();
  }

  async #run(): Promise<void> {
    const { earliest } = this.#facts;
    const { signal } = this.#abort;
    const hasOlder = this.#isNewestFirst && this.#first > earliest;
    let older = hasOlder ? this.#readBefore(this.#first) : undefined;
    while (!signal.aborted) {
      if (older !== undefined) {
        const part = await older;
        // The next one comes while the worker looks through this one. Meanwhile, a snapshot may have
        // replaced the oldest messages.
        const hasMore = part.first > earliest && part.first < this.#first;
        older = hasMore ? this.#readBefore(part.first) : undefined;
        older?.catch(() => {});
        const messages = await this.#matchesIn(part);
        this.#first = part.first;
        this.#found.prepend(messages, part.first);
      }
      if (this.#next < this.#tail) {
        const part = await this.#readAfter(this.#next);
        const messages = await this.#matchesIn(part);
        // A recovery may have removed the last messages.
        if (part.next === this.#next) this.#tail = part.next;
        this.#next = part.next;
        this.#found.append(messages, part.next);
      }
      const isDone = this.#next >= this.#tail && older === undefined;
      if (isDone || Date.now() - this.#shownMs > SHOW_MS) this.#show({ isRunning: !isDone });
      if (this.#found.messages.length >= FOUND_MAX) return this.stop();
      if (isDone) await new Promise<void>((resolve) => this.#wake = resolve);
    }
  }

  #show(changes: Partial<SearchState>): void {
    if (this.#abort.signal.aborted) return;
    this.#shownMs = Date.now();
    const { messages, firstNumber } = this.#found;
    const { earliest, tail, bytes } = this.#facts;
    const size = bytes + bytesBetween(tail, this.#tail);
    this.#state.value = {
      ...this.#state.value,
      messages,
      firstNumber,
      problem: this.#problem,
      bytes: bytesBetween(this.#first, this.#next, size),
      allBytes: bytesBetween(this.#isNewestFirst ? earliest : this.#first, this.#tail, size),
      isLoading: changes.isRunning ?? true,
      isUpToDate: changes.isRunning === false,
      ...changes,
    };
  }

  /** Reads the messages before an offset. */
  #readBefore(until: number): Promise<PendingPart> {
    return this.#read({ last: Number.MAX_SAFE_INTEGER, until }, until);
  }

  /** Reads the messages from an offset. */
  #readAfter(offset: number): Promise<PendingPart> {
    return this.#read({ offset }, offset);
  }

  async #read(query: Readonly<Record<string, number>>, from: number): Promise<PendingPart> {
    const { signal } = this.#abort;
    const { contentType, incarnation } = this.#facts;
    const isArray = isJson(contentType);
    const fields = new URLSearchParams({
      ...Object.fromEntries(Object.entries(query).map(([name, value]) => [name, String(value)])),
      max_bytes: String(isArray ? JSON_BYTES : OTHER_BYTES),
      incarnation,
    });
    const response = await send(`${streamPath(this.#name)}?${fields}`, {
      method: isArray ? "GET" : "HEAD",
      signal,
    });
    const { headers } = response;
    const next = Number(headers.get("stream-next-offset"));
    const first = "offset" in query ? from : Number(headers.get("stream-first-offset"));
    const content = isArray
      ? readBody(response.arrayBuffer(), signal).then((buffer) => new Uint8Array(buffer))
      : this.#readEach(first, next);
    content.catch(() => {});
    return { first, next, content };
  }

  #readEach(first: number, next: number): Promise<Part["content"]> {
    const { incarnation } = this.#facts;
    return readBetween(this.#name, first, next, { incarnation }, this.#abort.signal);
  }

  /** Returns the messages of a part that match. */
  async #matchesIn({ first, next, content }: PendingPart): Promise<readonly Message[]> {
    const filter = this.#filter;
    const { contentType } = this.#facts;
    const part = { filter, first, next, content: await content, isJson: isJson(contentType) };
    let found = await this.#ask(part);
    if (found.messages === undefined) {
      found = await this.#ask({ ...part, content: await this.#readEach(first, next) });
    }
    this.#isSound ||= found.problem === undefined;
    this.#problem = this.#isSound ? undefined : found.problem;
    if (found.isInvalid) this.stop();
    return found.messages ?? [];
  }

  #ask(part: Part): Promise<Found> {
    const { content } = part;
    return new Promise((resolve, reject) => {
      this.#worker.onmessage = ({ data }) => resolve(data);
      this.#worker.onerror = () => reject(new Error("the browser couldn't start the search"));
      const transfer = content instanceof Uint8Array ? [content.buffer] : [];
      this.#worker.postMessage(part, transfer);
    });
  }
}
