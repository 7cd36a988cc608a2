/**
 * Writes the stream of an attempt, and moves its result to the chat's log. Any process can end an
 * attempt, and several can do so at once.
 *
 * @module
 */

import { hasCode, platform, type Stream, type Ursula } from "@ursula/client";
import { withUniqueId } from "../changes.ts";
import { INTERRUPTED, isData, type Item, NO_SPACE, streamOfAttempt } from "../chunks.ts";
import { endedOf, endingInChat } from "./endings.ts";
import { isGone } from "../../errors.ts";
import { OUTAGE_MS_MAX } from "./lifecycle.ts";
import type { Attempt, ChatEvent, Ended, Ending, Queued } from "../log.ts";
import type { ModelCall } from "./model_call.ts";
import { pause } from "../../pause.ts";
import { appendTo, readChat } from "./store.ts";
import { settle } from "../tools.ts";

/** An attempt counts as dead if it misses this many beats. */
export const BEATS_MISSED_MAX = 4;
/** Removes the stream of an attempt that nobody ends. */
const TTL_SECONDS = 3_600;
/** Replaces a bucket's size limit, which would delete the first chunks of a running answer. */
const BYTES_MAX = 2 ** 30;
const TOO_LARGE: Ending = { reason: "failed", text: "The answer is too large to be stored." };

/** The end of an attempt in the log, and the messages that wait for it. */
export type StoredEnd = Ended & { readonly queue: readonly Queued[] };

/** The stream of one attempt. */
export class AttemptStream {
  readonly #ursula: Ursula;
  readonly #chat: string;
  readonly #attempt: Attempt;
  readonly #stream: Stream<Item>;

  /** @param chat the name of the chat's stream */
  constructor(ursula: Ursula, chat: string, attempt: Attempt) {
    this.#ursula = ursula;
    this.#chat = chat;
    this.#attempt = attempt;
    this.#stream = ursula.stream(streamOfAttempt(chat, attempt));
  }

  /** Comes before the event that names it, so that pages never wait for a stream. */
  async create(): Promise<void> {
    await this.#stream.create({ ttlSeconds: TTL_SECONDS, maxBytes: BYTES_MAX });
  }

  /** Also stops its writer. */
  async delete(): Promise<void> {
    await this.#stream.delete();
  }

  /**
   * Appends an answer until it ends, the stream is closed, or the chat is deleted.
   *
   * @param incarnation of the chat
   * @param stop aborted when the answer ends early, and can be aborted to end it
   * @returns why the answer is incomplete
   */
  async write(
    call: ModelCall,
    incarnation: string | undefined,
    stop: AbortController,
  ): Promise<Ending | undefined> {
    let ending: Ending | undefined;
    async function* texts(): AsyncGenerator<string> {
      for await (const chunk of call.chunks()) yield JSON.stringify(chunk);
    }

    const written = new AbortController();
    const beating = this.#beat(incarnation, written.signal).then(() => {
      if (!written.signal.aborted) stop.abort();
    });
    try {
      const stream = this.#ursula.stream<string>(this.#stream.name, {
        json: "text",
        retryMs: OUTAGE_MS_MAX,
      });
      await stream.append(texts(), { signal: stop.signal });
      ending = stop.signal.aborted ? INTERRUPTED : call.ending;
    } catch (error) {
      if (!stop.signal.aborted && !isOver(error)) console.error(error);
      ending = hasCode(error, "payload_too_large") ? TOO_LARGE : INTERRUPTED;
      if (hasCode(error, "bucket_full")) ending = NO_SPACE;
    }
    if (ending) stop.abort();
    written.abort();
    await beating;
    return ending;
  }

  /** Watches the stream for some beats, and returns whether nothing was appended. Needs no clock. */
  async isDead(signal: AbortSignal): Promise<boolean> {
    const { beatMs } = this.#attempt;
    const first = await this.#stream.info();
    if (!first || first.closed) return true;
    for (let missed = 0; missed < BEATS_MISSED_MAX;) {
      await pause(beatMs, signal);
      const askedAt = performance.now();
      if (signal.aborted || (await this.#stream.info())?.offset !== first.offset) return false;
      // If the server was away, the writer couldn't reach it either.
      missed = performance.now() - askedAt > beatMs ? 0 : missed + 1;
    }
    return true;
  }

  /** Ends the stream, unless it has an end. Its writer notices that, and stops the model. */
  async close(ending: Ending | undefined): Promise<void> {
    try {
      // A full bucket refuses the end, but lets a stream be closed.
      await this.#stream.append({ type: "end", ending }).finally(() => this.#stream.close());
    } catch (error) {
      if (!isOver(error)) throw error;
    }
  }

  /** Appends the message of the closed stream to the log. Returns nothing if another was faster. */
  async store(): Promise<StoredEnd | undefined> {
    // In this order: the stream is only deleted when the log doesn't need it any more.
    const items = await this.#items();
    const ended = await this.#append(items);
    if (!items.some(isData)) await this.delete();
    return ended;
  }

  async #items(): Promise<Item[]> {
    const items: Item[] = [];
    try {
      for await (const batch of this.#stream.open({ live: false }).batches()) {
        // Without its end, the answer counts as interrupted.
        if (batch.skipped || batch.snapshot || batch.truncatedOffset !== undefined) break;
        for (const item of batch.messages) items.push(item);
      }
    } catch (error) {
      if (!isGone(error)) throw error;
    }
    return items;
  }

  async #append(items: readonly Item[]): Promise<StoredEnd | undefined> {
    for (let isTooLarge = false;;) {
      const chat = await readChat(this.#ursula, this.#chat);
      const { messages, attempt, isRunning } = chat;
      const start = messages.at(-1);
      if (!start || !isRunning || attempt?.key !== this.#attempt.key) return;
      const result: Ended = isTooLarge
        ? { message: settle(start), ending: TOO_LARGE }
        : await endedOf(start, items);
      const message = withUniqueId(chat, result.message);
      const ending = result.ending && endingInChat(chat, message, result.ending);
      const ended = { ...result, ending, message };
      const event: ChatEvent = { type: "end", ...ended, attempt };
      try {
        const isStored = await appendTo(this.#ursula.stream(this.#chat), chat, event);
        if (isStored) return { ...ended, queue: chat.queue ?? [] };
      } catch (error) {
        if (!hasCode(error, "payload_too_large") || isTooLarge) throw error;
        isTooLarge = true;
      }
    }
  }

  /** Shows that the writer is alive, until the signal is aborted or the answer isn't wanted. */
  async #beat(incarnation: string | undefined, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await pause(this.#attempt.beatMs, signal);
      try {
        await this.#stream.append({ type: "beat" }, { signal });
        const chat = await this.#ursula.stream(this.#chat).info({ signal });
        if (chat?.incarnation !== incarnation) return;
      } catch (error) {
        if (isOver(error)) return;
        if (platform.isPlatformLimit(error)) return console.error(error);
      }
    }
  }
}

function isOver(error: unknown): boolean {
  return hasCode(error, "stream_closed") || isGone(error);
}
