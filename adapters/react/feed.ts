/**
 * Keeps the messages of one stream for `useStream()`, whatever fails.
 *
 * @module
 */

import {
  type Batch,
  hasCode,
  type Page,
  platform,
  type Stream,
  type UrsulaError,
} from "@ursula/client";
import { batchesUntilRefused } from "../batches.ts";
import { asUrsulaError, isGone, isTemporary } from "../errors.ts";
import { pause, untilAborted } from "../pause.ts";
import type { StreamView } from "../react.ts";
import { retryDelayMs } from "../retry.ts";

/** The data of a {@linkcode StreamView}. */
export type FeedView<T> = Omit<StreamView<T>, "loadEarlier">;

const EARLIER_COUNT = 50;

/** The messages of one stream, for one user. */
export class Feed<T> {
  /** Another object after each change. */
  view: FeedView<T> = viewOf<T>(undefined);
  readonly #last: number | undefined;
  /** The object from the latest render, whose client has the newest token. */
  #stream: Stream<T> | undefined;
  /** Where the messages begin, if they were loaded as pages. */
  #start: Pick<Page, "start" | "incarnation"> | undefined;
  /** Where reading resumes. Without it, the next messages replace those in the view. */
  #end: Pick<Page, "offset" | "incarnation"> | undefined;
  /** Ends the current reader, or the wait after its failure. */
  #attempt = new AbortController();
  #retries = 0;
  #onChange = (): void => {};

  /** Sends no request. The arguments are the options of `useStream()`. */
  constructor(last: number | undefined, initial: Page<T> | undefined) {
    this.#last = last;
    this.#reset(initial);
  }

  /** Takes the stream of a render. Another fixed token is tried at once. */
  setStream(stream: Stream<T> | undefined): void {
    const token = stream?.access.token;
    const isRenewed = typeof token === "string" && token !== this.#stream?.access.token;
    this.#stream = stream;
    if (isRenewed && this.view.status === "failed") this.#attempt.abort();
  }

  /** Continues from this page, unless messages have been loaded, which the reader keeps current. */
  offer(page: Page<T>): void {
    if (this.#end) return;
    this.#reset(page);
    this.#attempt.abort();
  }

  /** Reads until the stream is closed or the signal is aborted. A later call resumes there. */
  async run(signal: AbortSignal, onChange: () => void): Promise<void> {
    this.#onChange = onChange;
    signal.addEventListener("abort", () => this.#attempt.abort());
    while (this.#stream && !signal.aborted && this.view.status !== "closed") {
      const stream = this.#stream;
      this.#attempt = new AbortController();
      const attempt = this.#attempt.signal;
      try {
        await this.#read(stream, attempt);
      } catch (error) {
        if (!attempt.aborted) await this.#recover(error, stream, attempt);
      }
    }
  }

  /** See {@linkcode StreamView.loadEarlier}. */
  readonly loadEarlier = async (count: number = EARLIER_COUNT): Promise<void> => {
    const before = this.#start;
    if (!this.#stream || !before || !this.view.hasEarlier) return;
    const options = { before: before.start, incarnation: before.incarnation };
    const page = await this.#stream.last(count, options).catch((error) => {
      if (this.#start === before && !hasCode(error, "offset_trimmed")) throw error;
    });
    // Another call was faster, or the messages were loaded anew.
    if (this.#start !== before) return;
    if (!page) return this.#show({ hasEarlier: false, skipped: true });
    this.#start = page;
    this.#show({
      messages: [...page.messages, ...this.view.messages],
      hasEarlier: page.hasEarlier,
    });
  };

  /** Returns when the stream is closed, or a recovery has cut it off. */
  async #read(stream: Stream<T>, signal: AbortSignal): Promise<void> {
    if (!this.#end && this.#last !== undefined) {
      const page = await stream.last(this.#last, { signal });
      platform.throwIfAborted(signal);
      this.#reset(page);
    }
    const onWait = (waiting: UrsulaError | undefined): void => {
      if (!signal.aborted) this.#show({ waiting });
    };
    const { offset: from, incarnation } = this.#end ?? {};
    for await (const batch of batchesUntilRefused(stream, { from, incarnation, signal, onWait })) {
      platform.throwIfAborted(signal);
      if (batch.truncatedOffset !== undefined) return this.#forgetPosition();
      this.#add(batch);
    }
  }

  #add({ messages, offset, incarnation, skipped, snapshot, upToDate, closed }: Batch<T>): void {
    const hasGap = skipped === true || snapshot !== undefined;
    if (hasGap || !this.#end) {
      this.#start = undefined;
      this.view = { ...viewOf<T>(undefined), skipped: hasGap };
    }
    this.#end = { offset, incarnation };
    this.#retries = 0;
    const openStatus = upToDate || this.view.status === "live" ? "live" : "loading";
    this.#show({
      messages: messages.length > 0 ? [...this.view.messages, ...messages] : this.view.messages,
      status: closed ? "closed" : openStatus,
      error: undefined,
      waiting: undefined,
    });
  }

  /** Shows a failure, and waits until the next attempt is due. */
  async #recover(error: unknown, { access }: Stream<T>, signal: AbortSignal): Promise<void> {
    const isFixedToken = typeof access.token === "string";
    if (hasCode(error, "incarnation_mismatch")) this.#forgetPosition();
    else if (isGone(error)) {
      this.#forgetPosition();
      this.#show({ ...viewOf<T>(undefined), status: "failed", error });
    } else if (isTemporary(error, access)) this.#show({ waiting: asUrsulaError(error) });
    // The program has already renewed the token that was refused.
    else if (isFixedToken && access.token !== this.#stream?.access.token) return;
    else {
      this.#show({ status: "failed", error, waiting: undefined });
      if (isFixedToken) return await untilAborted(signal);
    }
    await pause(retryDelayMs(error, access, this.#retries++), signal);
  }

  #forgetPosition(): void {
    this.#start = this.#end = undefined;
  }

  #reset(page: Page<T> | undefined): void {
    this.#start = this.#end = page;
    this.#show(viewOf(page));
  }

  #show(change: Partial<FeedView<T>>): void {
    this.view = { ...this.view, ...change };
    this.#onChange();
  }
}

function viewOf<T>(page: Page<T> | undefined): FeedView<T> {
  const { messages = [], hasEarlier = false } = page ?? {};
  const status = page ? "live" : "loading";
  return { messages, status, error: undefined, waiting: undefined, hasEarlier, skipped: false };
}
