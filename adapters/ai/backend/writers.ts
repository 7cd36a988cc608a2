/**
 * Begins, writes and ends the attempts of one process.
 *
 * @module
 */

import { hasCode, isRetryable } from "@ursula/client";
import { generateId } from "ai";
import { AttemptStream, BEATS_MISSED_MAX } from "./attempts.ts";
import type { Step } from "../changes.ts";
import type { Lifecycle } from "./lifecycle.ts";
import {
  apply,
  type Attempt,
  type ChatEvent,
  type Conversation,
  type Ending,
  type Queued,
  type StoredConversation,
} from "../log.ts";
import { ModelCall } from "./model_call.ts";
import type { ChatHandlerOptions, Question } from "./options.ts";
import { promptOf, resentBy } from "../prompt.ts";
import { remember } from "./remember.ts";
import type { RequestContext } from "./request_context.ts";
import { Running } from "./running.ts";
import { appendTo, readChat } from "./store.ts";
import { withUserTurns } from "./user_turns.ts";

/** Far more than a process writes at once. Only attempts whose end it has failed to store pile up. */
const CONTEXTS_MAX = 10_000;

/** The request on whose behalf the model is asked. */
export interface Asker extends Omit<Question, "messages"> {
  /** A request to stop names none. */
  readonly sender: string | undefined;
  /** Runs the app's code in the async context of this request. */
  readonly inContext: RequestContext;
}

/** Returns what the app gets for a request. The sender isn't verified, so the app doesn't get it. */
export function questionOf({ request, id, body, stream }: Asker, chat: Conversation): Question {
  return { request, id, body, stream, messages: promptOf(chat) };
}

type OnQueue = (asker: Asker, queue: readonly Queued[]) => Promise<void>;

/** Only the process that has appended an attempt to the log asks the model. */
export class Writers {
  readonly #options: ChatHandlerOptions;
  readonly #life: Lifecycle;
  readonly #onQueue: OnQueue;
  readonly #beatMs: number;
  /** By the keys of the attempts. */
  readonly #stops = new Running<string, AbortController>();
  /** The contexts for `onEnd`, by the same keys. One outlasts a writer that a quota or an outage ends. */
  readonly #contexts = new Map<string, RequestContext>();

  /** @param onQueue called with the messages behind an attempt of this process that has ended */
  constructor(options: ChatHandlerOptions, life: Lifecycle, onQueue: OnQueue) {
    const { silenceMs = 10_000 } = options;
    if (!(silenceMs > 0 && silenceMs < 2 ** 31)) throw new RangeError("silenceMs must be positive");
    this.#options = options;
    this.#life = life;
    this.#onQueue = onQueue;
    this.#beatMs = silenceMs / BEATS_MISSED_MAX;
    life.deadline.addEventListener("abort", () => this.#stops.values().forEach(interrupt));
  }

  /** Appends a step, and asks the model if it says so. Returns false if the log has changed. */
  async commit(chat: StoredConversation, { event, asks }: Step, asker: Asker): Promise<boolean> {
    const { ursula } = this.#options, { stream, sender } = asker;
    const log = ursula.stream<ChatEvent>(stream);
    if (!asks || event.type !== "change") return await appendTo(log, chat, event);

    const { id } = event, key = generateId(), beatMs = this.#beatMs;
    const resent = resentBy(chat, { ...event, attempt: { id, key, beatMs } });
    const attempt = { id, key, beatMs, sender, resent };
    const begun = { ...event, attempt };
    const answer = new AttemptStream(ursula, stream, attempt);
    const begin = () => {
      this.#life.keep(this.#write({ ...chat, ...apply(chat, begun) }, attempt, asker));
      if (!chat.isRunning || !chat.attempt) return;
      interrupt(this.#stops.get(chat.attempt.key));
      this.#life.keep(new AttemptStream(ursula, stream, chat.attempt).delete());
    };
    await answer.create();
    // A page can stop the attempt before this append has returned.
    remember(this.#contexts, key, asker.inContext, CONTEXTS_MAX);
    const isStored = await appendTo(log, chat, begun).catch(async (error) => {
      if (isRetryable(error)) this.#life.keep(this.#ifStored(stream, attempt, begin));
      else this.#contexts.delete(key);
      // Each try would leave a stream, which counts for the quota, too.
      if (hasCode(error, "bucket_full")) await answer.delete();
      throw error;
    });
    if (isStored) begin();
    else {
      this.#contexts.delete(key);
      await answer.delete();
    }
    return isStored;
  }

  /** Whether the writer of an attempt is gone. Watches it for a while, unless it runs in this process. */
  async isDead(stream: string, attempt: Attempt, signal: AbortSignal): Promise<boolean> {
    if (this.#stops.isAlive(attempt.key)) return false;
    const isSilent = await new AttemptStream(this.#options.ursula, stream, attempt).isDead(signal);
    // The whole process may only have been paused.
    return isSilent && !this.#stops.isAlive(attempt.key);
  }

  /**
   * Ends an attempt of any process, and stores its message. The first ending counts.
   *
   * @returns the messages that are queued behind it, if this has stored it
   */
  async end(
    stream: string,
    attempt: Attempt,
    ending: Ending | undefined,
  ): Promise<readonly Queued[]> {
    const answer = new AttemptStream(this.#options.ursula, stream, attempt);
    const inContext = this.#contexts.get(attempt.key);
    await answer.close(ending);
    if (ending) interrupt(this.#stops.get(attempt.key));
    const ended = await answer.store();
    this.#contexts.delete(attempt.key);
    if (!ended) return [];
    const stored = { stream, message: ended.message, ending: ended.ending };
    const report = () => Promise.resolve(stored).then(this.#options.onEnd);
    this.#life.keep(inContext ? inContext(report) : report());
    return ended.queue;
  }

  /** An outage has hidden whether the log has an attempt. If so, nobody else would write it. */
  async #ifStored(stream: string, { key }: Attempt, begin: () => void): Promise<void> {
    const { ursula } = this.#options;
    const chat = await this.#life.persist(ursula.access, () => readChat(ursula, stream));
    if (chat.isRunning && chat.attempt?.key === key) begin();
    else this.#contexts.delete(key);
  }

  async #write(chat: StoredConversation, attempt: Attempt, asker: Asker): Promise<void> {
    const stop = new AbortController();
    if (this.#life.deadline.aborted) stop.abort();
    const asked = questionOf(asker, chat);
    const question = {
      ...asked,
      messages: withUserTurns(asked.messages),
      abortSignal: stop.signal,
    };
    const call = new ModelCall(this.#options, question, asker.inContext);
    const release = this.#stops.set(attempt.key, stop);
    try {
      const { ursula } = this.#options;
      const answer = new AttemptStream(ursula, asker.stream, attempt);
      const ending = await answer.write(call, chat.incarnation, stop);
      const end = () => this.end(asker.stream, attempt, ending);
      const queue = await this.#life.persist(ursula.access, end);
      await this.#onQueue(asker, queue);
    } finally {
      release();
    }
  }
}

/** Stops a writer sooner than its closed stream would. */
function interrupt(stop: AbortController | undefined): void {
  try {
    stop?.abort();
  } catch {
    // On Cloudflare Workers, one invocation can't abort the signal of another.
  }
}
