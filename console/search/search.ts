/**
 * Looks for messages of a stream. The page reads them, and passes them to a worker.
 *
 * ```text
 * newest first: ◄──── older parts ──── end ── new messages ──►
 * oldest first: start ── later parts ────────────────────────►
 * ```
 *
 * @module
 */

import { bytesBetween } from "../api/offsets.ts";
import { isJson } from "../../client/encoding/content.ts";
import { measureRead, withCause } from "../api/causes.ts";
import { readBody, send } from "../api/server.ts";
import { readBetween, type StreamFacts, type StreamName, streamPath } from "../api/streams.ts";
import { EMPTY_FEED, type FeedState } from "../messages/feed.ts";
import type { Message } from "../messages/message.ts";
import type { Store } from "../ui/store.ts";
import { ExpressionError, type Matcher } from "./matcher.ts";
import type { Match, Part } from "./worker.ts";

/** What was found until now. */
export interface SearchState extends FeedState {
  readonly messages: readonly Match[];
  /** How many messages match, including those that aren't kept. */
  readonly count: number;
  /** How much was looked through, and how much there is. */
  readonly bytes: number;
  readonly allBytes: number;
  readonly isRunning: boolean;
  /** Why the expression has failed for every message until now. */
  readonly problem: string | undefined;
  /** Why the expression can't be used at all. */
  readonly mistake: ExpressionError | undefined;
}

/** The state before the first part. */
export const NOTHING_FOUND: SearchState = {
  ...EMPTY_FEED,
  count: 0,
  bytes: 0,
  allBytes: 0,
  isRunning: true,
  problem: undefined,
  mistake: undefined,
};

/** The most that the server returns at once. */
const JSON_BYTES = 4 * 1024 * 1024;
/** Other messages come one by one, which takes the page longer. */
const OTHER_BYTES = 512 * 1024;
/** The search ends with this number of messages, or this size. */
const FOUND_MAX = 5_000;
const FOUND_BYTES_MAX = 48 * 1024 * 1024;
/** The most bytes that a typed character can have in a stream: those of an escape. */
const CHARACTER_BYTES_MAX = 6;
const SHOW_MS = 100;

/** A part whose messages may still be on their way. */
interface PendingPart extends Pick<Part, "first" | "next"> {
  readonly content: Promise<Part["content"]>;
}

/** Looks through a whole stream, and then through its new messages, until it is stopped. */
export class Search {
  readonly #name: StreamName;
  readonly #facts: StreamFacts;
  readonly #state: Store<SearchState>;
  readonly #abort = new AbortController();
  readonly #matcher: Matcher;
  /** In the order of the stream. */
  #found: readonly Match[] = [];
  #firstNumber = 0;
  #count = 0;
  /** What was looked through. */
  #first: number;
  #next: number;
  /** The messages at its two ends, since a text can continue in the next part. */
  #oldest: readonly Message[] = [];
  #newest: readonly Message[] = [];
  #tail: number;
  #problem: string | undefined;
  /** Whether the expression has worked for any message. */
  #isSound = false;
  #shownMs = 0;
  #wake = () => {};

  constructor(
    name: StreamName,
    facts: StreamFacts,
    isNewestFirst: boolean,
    state: Store<SearchState>,
    matcher: Matcher,
  ) {
    this.#matcher = matcher;
    this.#name = name;
    this.#facts = facts;
    this.#state = state;
    this.#tail = facts.tail;
    this.#first = this.#next = isNewestFirst ? facts.tail : facts.earliest;
    state.value = NOTHING_FOUND;
    this.#run().catch((reason) => {
      if (reason instanceof ExpressionError) this.#show({ mistake: reason });
      else this.#show({ error: reason instanceof Error ? reason : new Error(String(reason)) });
      this.stop();
    });
  }

  /** Ends the search. What was found stays. */
  stop(): void {
    this.#show({ isRunning: false });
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
    await this.#matcher.ready;
    let older = this.#first > earliest ? this.#readBefore(this.#first) : undefined;
    while (!signal.aborted) {
      if (older !== undefined) {
        const part = await older;
        // The next one comes while the worker looks through this one. Meanwhile, a snapshot may have
        // replaced the oldest messages.
        const hasMore = part.first > earliest && part.first < this.#first;
        older = hasMore ? this.#readBefore(part.first) : undefined;
        older?.catch(() => {});
        await this.#addOlder(part);
      }
      if (this.#next < this.#tail) await this.#addNewer(await this.#readAfter(this.#next));
      const isDone = this.#next >= this.#tail && older === undefined;
      if (isDone || Date.now() - this.#shownMs > SHOW_MS) {
        this.#show({ isRunning: !isDone, isUpToDate: isDone && this.#problem === undefined });
      }
      const foundBytes = this.#found.reduce((sum, { bytes }) => sum + bytes.length, 0);
      if (this.#count >= FOUND_MAX || foundBytes >= FOUND_BYTES_MAX) return this.stop();
      if (isDone && !signal.aborted) await new Promise<void>((resolve) => this.#wake = resolve);
    }
  }

  async #addOlder(part: PendingPart): Promise<void> {
    const matches = await this.#matchesIn(part, [], this.#oldest);
    const first = this.#found[0]?.offset ?? Infinity;
    const added = matches.filter(({ offset }) => offset < first);
    const kept = added.slice(Math.max(0, added.length + this.#found.length - FOUND_MAX));
    this.#found = kept.concat(this.#found);
    this.#firstNumber -= kept.length;
    this.#count += added.length;
    this.#first = part.first;
  }

  async #addNewer(part: PendingPart): Promise<void> {
    const matches = await this.#matchesIn(part, this.#newest, []);
    const last = this.#found.at(-1)?.offset ?? -1;
    const added = matches.filter(({ offset }) => offset > last);
    this.#found = this.#found.concat(added.slice(0, FOUND_MAX - this.#found.length));
    this.#count += added.length;
    // A recovery may have removed the last messages.
    if (part.next === this.#next) this.#tail = part.next;
    this.#next = part.next;
  }

  #show(changes: Partial<SearchState>): void {
    if (this.#abort.signal.aborted) return;
    this.#shownMs = Date.now();
    const { earliest, tail, bytes } = this.#facts;
    const size = bytes + bytesBetween(tail, this.#tail);
    this.#state.value = {
      ...this.#state.value,
      messages: this.#found,
      firstNumber: this.#firstNumber,
      count: this.#count,
      problem: this.#problem,
      bytes: bytesBetween(this.#first, this.#next, size),
      allBytes: bytesBetween(earliest, this.#tail, size),
      isLoading: changes.isRunning ?? true,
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
    const path = `${streamPath(this.#name)}?${fields}`;
    const response = isArray ? await withCause(send(path, { signal })) : undefined;
    const headers = response?.headers ?? await measureRead(path, signal);
    const next = Number(headers.get("stream-next-offset"));
    const first = "offset" in query ? from : Number(headers.get("stream-first-offset"));
    const content = response
      ? readBody(response.arrayBuffer(), signal).then((buffer) => new Uint8Array(buffer))
      : this.#readEach(first, next);
    content.catch(() => {});
    return { first, next, content };
  }

  #readEach(first: number, next: number): Promise<Part["content"]> {
    const { incarnation } = this.#facts;
    return readBetween(this.#name, first, next, { incarnation }, this.#abort.signal);
  }

  /** Returns the messages that match, of a part and of its neighbors. */
  async #matchesIn(
    { first, next, content: pending }: PendingPart,
    before: readonly Message[],
    after: readonly Message[],
  ): Promise<readonly Match[]> {
    const { contentType } = this.#facts;
    const own = await pending;
    const content = own instanceof Uint8Array ? own : [...before, ...own, ...after];
    if (!(content instanceof Uint8Array)) this.#keepEnds(content);
    const part = { first, next, content, contentType };
    let found = await this.#matcher.match(part);
    if (found.messages === undefined) {
      found = await this.#matcher.match({ ...part, content: await this.#readEach(first, next) });
    }
    if (first < next) {
      this.#isSound ||= found.problem === undefined;
      this.#problem = this.#isSound ? undefined : found.problem;
    }
    return found.messages ?? [];
  }

  /** Remembers as much of the oldest and the newest messages as the text can be long. */
  #keepEnds(messages: readonly Message[]): void {
    const { filter } = this.#matcher;
    if (!("text" in filter)) return;
    const reach = filter.text.length * CHARACTER_BYTES_MAX;
    const [first, last] = [messages[0], messages.at(-1)];
    if (first === undefined || last === undefined) return;
    if (first.offset <= this.#first) {
      this.#oldest = messages.filter(({ offset }) => offset < first.offset + reach);
    }
    const end = last.offset + last.bytes.length;
    if (end >= this.#next) {
      this.#newest = messages.filter(({ offset, bytes }) => offset + bytes.length > end - reach);
    }
  }
}
