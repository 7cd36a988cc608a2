/**
 * Reads a chat for a page: its log, and the answer that is being written.
 *
 * @module
 */

import { hasCode, platform, type Ursula, type UrsulaError } from "@ursula/client";
import type { UIMessage, UIMessageChunk } from "ai";
import { withUniqueId } from "../changes.ts";
import { chunksOf, isData, type Item, streamOfAttempt } from "../chunks.ts";
import { batchesUntilRefused } from "../../batches.ts";
import { asUrsulaError, isGone, isProgramError, isTemporary } from "../../errors.ts";
import { LiveAnswer } from "./live_answer.ts";
import {
  applyAll,
  type Attempt,
  type ChatEvent,
  type Conversation,
  EMPTY,
  type Ended,
} from "../log.ts";
import { pause, untilAborted } from "../../pause.ts";
import { retryDelayMs } from "../../retry.ts";

/** What a {@linkcode ChatTracker} reports. */
export interface FollowerListener {
  /** One of its fields has changed. */
  onChange(): void;
  /**
   * An answer has ended since the chat was loaded, and all its data parts were reported.
   *
   * @param chat as it was right after that
   */
  onEnd(ended: Ended, chat: Conversation): void;
  onData(chunk: UIMessageChunk): void;
  /** The attempt has missed some beats. Called again after it has returned, until that changes. */
  onSilence(attempt: Attempt): Promise<void>;
}

const BEATS_MISSED_MAX = 2;

/** The newest state of a chat that a page knows. */
export class ChatTracker {
  /** The log so far. */
  chat: Conversation = EMPTY;
  /** The message of the running attempt so far. */
  answer: UIMessage | undefined;
  /** Whether the end of the log was reached once. */
  isLoaded = false;
  /** Why the log or the running answer can't be read at the moment. */
  error: unknown;
  /** The temporary failure for whose end the reader of the log waits. */
  waiting: UrsulaError | undefined;
  /** Counts how often the log was deleted, replaced or cut off. */
  losses = 0;

  readonly #ursula: () => Ursula;
  readonly #name: string;
  readonly #listener: FollowerListener;
  /** Ends all readers of the current server and user. */
  #scope = new AbortController();
  #hurry = new AbortController();
  /** Ends the current reader of the log. */
  #restart = new AbortController();
  /** Called when the next reader has reached the end of the log. */
  #onRead: (() => void)[] = [];
  /** The attempt whose stream is being read. */
  #key: string | undefined;
  /** Resolves when that stream has been read. */
  #reading: Promise<unknown> | undefined;
  /** The ends that this page knows, so that a restore doesn't report them again. */
  readonly #ends = new Set<string>();
  /** Resolves when all ends have been reported. */
  #reported: Promise<unknown> = Promise.resolve();

  /**
   * @param ursula returns the newest client, whose token may be newer
   * @param name of the chat's stream
   */
  constructor(ursula: () => Ursula, name: string, listener: FollowerListener) {
    this.#ursula = ursula;
    this.#name = name;
    this.#listener = listener;
  }

  /** Tries a missing or refused log again now, because it was written or the token is new. */
  expect(): void {
    this.#hurry.abort();
  }

  /** Reads the log from its beginning. Resolves when `chat` has all that was stored before. */
  readAgain(): Promise<void> {
    this.#restart.abort();
    return new Promise((resolve) => this.#onRead.push(resolve));
  }

  /** Drops all that was read, and starts anew with the newest client. */
  reset(): void {
    this.#scope.abort();
    this.chat = EMPTY;
    this.answer = this.error = this.waiting = undefined;
    this.isLoaded = false;
    this.losses++;
    this.#listener.onChange();
  }

  /** Reads until the signal is aborted, whatever fails. */
  async run(signal: AbortSignal): Promise<void> {
    signal.addEventListener("abort", () => this.#scope.abort());
    while (!signal.aborted) {
      this.#scope = new AbortController();
      await this.#follow(this.#scope.signal);
    }
  }

  async #follow(signal: AbortSignal): Promise<void> {
    this.#key = this.answer = undefined;
    signal.addEventListener("abort", () => this.#restart.abort());
    for (let retries = 0; !signal.aborted;) {
      const hurry = (this.#hurry = new AbortController()).signal;
      const restart = (this.#restart = new AbortController()).signal;
      const waiting = [...this.#onRead];
      const onRead = () => {
        this.#onRead = this.#onRead.filter((resolve) => !waiting.includes(resolve));
        for (const resolve of waiting.splice(0)) resolve();
      };
      const ursula = this.#ursula();
      try {
        await this.#readLog(ursula, signal, restart, () => {
          retries = 0;
          onRead();
        });
      } catch (error) {
        if (restart.aborted) continue;
        // A client from each render is always outdated, so this only excuses the first failure.
        const hasNewerClient = retries === 0 && ursula !== this.#ursula();
        if (hasCode(error, "incarnation_mismatch")) this.losses++;
        else if (isGone(error)) {
          this.#showMissing(signal);
          onRead();
        } else if (!hasNewerClient) this.#showFailure(error, ursula);
        const delayMs = retryDelayMs(error, ursula.access, retries++);
        if (!hasNewerClient) await pause(delayMs, hurry, restart);
      }
    }
  }

  /** A chat has no stream before its first question, and after it was deleted. */
  #showMissing(signal: AbortSignal): void {
    const isLost = this.chat.changes.length > 0;
    if (isLost) this.losses++;
    if (isLost || this.waiting || this.error || !this.isLoaded) this.#show(EMPTY, signal);
  }

  #showFailure(error: unknown, { access }: Ursula): void {
    this.error = error;
    this.waiting = isTemporary(error, access) ? asUrsulaError(error) : undefined;
    this.#listener.onChange();
  }

  /** The error stays until the log has the whole answer. */
  #showAnswerFailure(error: unknown): void {
    this.error = error;
    this.#listener.onChange();
  }

  /**
   * Reads the log from its beginning. Returns if a recovery has cut it off.
   *
   * @param restart ends the reader of the log, but not that of the answer
   * @param onRead called whenever it has reached the end
   */
  async #readLog(
    ursula: Ursula,
    signal: AbortSignal,
    restart: AbortSignal,
    onRead: () => void,
  ): Promise<void> {
    let chat = EMPTY;
    const ends: [Ended, Conversation][] = [];
    let isLive = false;
    const onWait = (reason: UrsulaError | undefined) => {
      if (restart.aborted) return;
      this.waiting = reason;
      this.#listener.onChange();
    };
    const log = ursula.stream<ChatEvent>(this.#name);
    for await (const batch of batchesUntilRefused(log, { signal: restart, onWait })) {
      platform.throwIfAborted(restart);
      const { messages, upToDate, truncatedOffset, skipped } = batch;
      if (truncatedOffset !== undefined) return void this.losses++;
      // The events before a gap are deleted, too, so the backend and new pages don't have them.
      if (skipped) chat = EMPTY;
      chat = this.#applyBatch(chat, messages, ends);
      if (!isLive && !upToDate) continue;
      isLive = true;
      for (const [ended, then] of ends.splice(0)) this.#report(ended, then, signal);
      this.#show(chat, signal);
      onRead();
    }
    // Somebody has closed the stream, so the chat stays as it is.
    await untilAborted(restart);
  }

  /** Adds the ends that are new to `ends`, each with the chat right after it. */
  #applyBatch(
    chat: Conversation,
    events: readonly ChatEvent[],
    ends: [Ended, Conversation][],
  ): Conversation {
    let applied = 0, { attempt } = chat;
    for (const [at, event] of events.entries()) {
      if (event?.type === "change" || event?.type === "end") attempt = event.attempt ?? attempt;
      if (event?.type !== "end") continue;
      const id = idOfEnd(event, attempt);
      if (!this.isLoaded) this.#ends.add(id);
      if (this.#ends.has(id)) continue;
      chat = applyAll(chat, events.slice(applied, at + 1));
      applied = at + 1;
      ends.push([event, chat]);
    }
    return applyAll(chat, events.slice(applied));
  }

  /** Reports a new end. An answer can have begun and ended between two batches of the log. */
  #report(ended: Ended, chat: Conversation, signal: AbortSignal): void {
    const { attempt } = chat;
    this.#ends.add(idOfEnd(ended, attempt));
    const reading = attempt?.key === this.#key ? this.#reading : undefined;
    this.#reported = this.#reported.then(async () => {
      if (ended.hasData && attempt) {
        await (reading ?? this.#readChunks(attempt, signal, () => false, () => {}));
      }
      this.#listener.onEnd(ended, chat);
    });
  }

  #show(chat: Conversation, signal: AbortSignal): void {
    const attempt = chat.isRunning ? chat.attempt : undefined;
    const start = chat.messages.at(-1);
    this.chat = chat;
    this.isLoaded = true;
    this.error = this.waiting = undefined;
    if (attempt?.key !== this.#key) {
      this.#key = attempt?.key;
      this.answer = undefined;
      this.#reading = attempt && start &&
        this.#readAnswer(attempt, start, signal).catch((error) => this.#showAnswerFailure(error));
    }
    this.#listener.onChange();
  }

  async #readAnswer(attempt: Attempt, start: UIMessage, signal: AbortSignal): Promise<void> {
    const isCurrent = () => this.#key === attempt.key && !signal.aborted;
    let heardAt = performance.now();
    const watch = async () => {
      while (isCurrent()) {
        await pause(attempt.beatMs, signal);
        const isSilent = performance.now() - heardAt > BEATS_MISSED_MAX * attempt.beatMs;
        if (isSilent && isCurrent()) await this.#listener.onSilence(attempt);
      }
    };
    watch();
    const answer = new LiveAnswer(start, (message, error) => {
      if (!isCurrent()) return;
      if (error) this.error = error;
      this.answer = withUniqueId(this.chat, message);
      this.#listener.onChange();
    }, signal);
    await this.#readChunks(attempt, signal, isCurrent, (chunks) => {
      heardAt = performance.now();
      if (isCurrent()) answer.add(chunks);
    });
  }

  /** Reads an attempt to its end, and reports its data parts. */
  async #readChunks(
    attempt: Attempt,
    signal: AbortSignal,
    isCurrent: () => boolean,
    onBatch: (chunks: readonly UIMessageChunk[]) => void,
  ): Promise<void> {
    let from: string | undefined;
    for (let retries = 0;;) {
      const stream = this.#ursula().stream<Item>(streamOfAttempt(this.#name, attempt));
      try {
        for await (
          const { messages, offset, skipped } of batchesUntilRefused(stream, { from, signal })
        ) {
          // The answer stays as it is until the log has its end.
          if (skipped) return;
          retries = 0;
          from = offset;
          const chunks = chunksOf(messages);
          for (const chunk of chunks.filter(isData)) this.#listener.onData(chunk);
          onBatch(chunks);
          if (messages.some(({ type }) => type === "end")) break;
        }
        return;
      } catch (error) {
        // The log gets the whole message in any case.
        if (isGone(error) || !isCurrent()) return;
        if (isProgramError(error)) this.#showAnswerFailure(error);
        await pause(retryDelayMs(error, stream.access, retries++), signal);
      }
    }
  }
}

function idOfEnd({ ending }: Ended, attempt: Attempt | undefined): string {
  return `${attempt?.key} ${ending?.reason}`;
}
