/**
 * Gives queued messages their turn, with or without an open page.
 *
 * The process that has queued a question waits for its turn, because only it has the request's headers. If
 * it is gone, another process takes over with a request that it has for the same chat: the one that has
 * written the previous answer, or one that a page asks to check.
 *
 * @module
 */

import { hasCode, type Ursula } from "@ursula/client";
import { isGone } from "../errors.ts";
import { pause } from "../pause.ts";
import { appendStep, dueIn } from "./changes.ts";
import { INTERRUPTED } from "./chunks.ts";
import type { Lifecycle } from "./lifecycle.ts";
import {
  appendAt,
  type Attempt,
  type ChatEvent,
  type Queued,
  readChat,
  type StoredConversation,
} from "./log.ts";
import type { Asker, Writers } from "./writers.ts";

/** How long the process with a question's request gets to be first, and `setMessages()` after a stop. */
const HEAD_START_MS = 500;
/** How long a closing process lets a page take a question to another one. */
const HANDOVER_MS = 2_000;
const STALLED_MS = 5_000;
/** For how many chats a process keeps the requests of questions that wait for an approval or for space. */
const HELD_MAX = 1_000;

/** The queue of one chat, while this process attends to it. */
interface Run {
  readonly stream: string;
  /** The requests of the questions that this process has queued, by the ids of their changes. */
  readonly own: Map<string, Asker>;
  /** The newest request for this chat. */
  latest?: Asker | undefined;
  /** Whether the log has to be read once more. */
  isStale: boolean;
  /** The change that others have had their time for. */
  yieldedFor?: string;
  /** Ends the current wait. */
  waiting?: AbortController;
  done?: Promise<void>;
  /** When it last read the log. */
  readAtMs?: number;
}

/** The queues that one process attends to. */
export class Queues {
  readonly #ursula: Ursula;
  readonly #life: Lifecycle;
  readonly #writers: Writers;
  readonly #runs = new Map<string, Run>();
  /** `Run.own` of the queues that wait for a user, by their streams. */
  readonly #held = new Map<string, Run["own"]>();
  /** By stream: the end of the log at which a quota has refused the next message. */
  readonly #full = new Map<string, string | undefined>();

  constructor(ursula: Ursula, life: Lifecycle, writers: Writers) {
    this.#ursula = ursula;
    this.#life = life;
    this.#writers = writers;
    life.lastCall.addEventListener(
      "abort",
      () => this.#runs.forEach((run) => run.waiting?.abort()),
    );
  }

  /**
   * Attends to a chat's queue in the background, until it is empty or waits for a user.
   *
   * @param asker without any, this process leaves questions to others
   * @param ownId the change that this request has queued
   */
  attend(stream: string, asker?: Asker, ownId?: string): void {
    if (this.#life.lastCall.aborted) return;
    const own = this.#held.get(stream) ?? new Map();
    this.#held.delete(stream);
    const run: Run = this.#runs.get(stream) ?? { stream, own, isStale: true };
    this.#runs.set(stream, run);
    run.isStale = true;
    run.latest = asker ?? run.latest;
    // The log has the body.
    if (asker && ownId) run.own.set(ownId, { ...asker, body: {} });
    this.#life.keep(run.done ??= this.#drain(run));
  }

  /** A message is overdue. A serverless platform may have ended the invocation that was waiting for it. */
  dropIfStalled(stream: string): void {
    const { readAtMs = Infinity } = this.#runs.get(stream) ?? {};
    if (performance.now() - readAtMs > STALLED_MS) this.#runs.delete(stream);
  }

  /** Whether the message that is due didn't fit at the last try. */
  lacksSpace(stream: string, { offset }: StoredConversation): boolean {
    return this.#full.get(stream) === offset;
  }

  async #drain(run: Run): Promise<void> {
    const isCurrent = () => this.#runs.get(run.stream) === run;
    try {
      while (run.isStale && isCurrent() && !this.#life.lastCall.aborted) {
        run.isStale = false;
        run.readAtMs = performance.now();
        const waiting = run.waiting = new AbortController();
        const advanced = this.#life.persist(() => this.#advance(run, waiting.signal));
        if (await advanced.finally(() => waiting.abort())) run.isStale = true;
      }
    } finally {
      if (isCurrent()) this.#runs.delete(run.stream);
    }
  }

  /** Waits for the log to change, or changes it. Returns false if there is nothing to do. */
  async #advance(run: Run, signal: AbortSignal): Promise<boolean> {
    const { stream } = run;
    const chat = await readChat(this.#ursula, stream);
    if (!chat.queue?.length || signal.aborted) return false;
    if (chat.isRunning && chat.attempt) {
      const { attempt } = chat;
      const changed = this.#nextEvent(stream, chat, signal);
      const isDead = await Promise.race([
        changed,
        this.#waitForDeadWriter(stream, attempt, signal),
      ]);
      if (isDead) await this.#writers.end(stream, attempt, INTERRUPTED);
      return true;
    }
    const due = dueIn(chat);
    if (!due) this.#hold(run);
    const asker = due && (run.own.get(due.id) ?? run.latest);
    if (!due || (due.asks && !asker)) return false;
    const delayMs = run.yieldedFor === due.id ? 0 : this.#delayMs(run, chat, due);
    run.yieldedFor = due.id;
    const step = appendStep(due);
    try {
      if (delayMs > 0) await pause(delayMs, signal);
      else if (!asker) {
        await appendAt(this.#ursula.stream<ChatEvent>(stream), chat.offset, step.event);
      } else if (await this.#writers.commit(chat, step, { ...asker, body: due.body ?? {} })) {
        run.own.delete(due.id);
      }
    } catch (error) {
      if (!hasCode(error, "bucket_full")) throw error;
      // The next check of a page tries again.
      this.#hold(run);
      remember(this.#full, stream, chat.offset);
      return false;
    }
    return true;
  }

  #hold({ stream, own }: Run): void {
    if (own.size > 0) remember(this.#held, stream, own);
  }

  #delayMs({ own }: Run, { messages, endings }: StoredConversation, due: Queued): number {
    if (due.asks && this.#life.closing.aborted) {
      return Math.min(HANDOVER_MS, this.#life.msToLastCall / 2);
    }
    const isStopped = endings.get(messages.at(-1)?.id ?? "")?.reason === "stopped";
    return HEAD_START_MS * (Number(isStopped) + Number(due.asks && !own.has(due.id)));
  }

  async #nextEvent(
    stream: string,
    { offset: from, incarnation }: StoredConversation,
    signal: AbortSignal,
  ): Promise<void> {
    try {
      for await (
        const batch of this.#ursula.stream(stream).open({ from, incarnation, signal }).batches()
      ) {
        if (batch.offset !== from) return;
      }
    } catch (error) {
      if (signal.aborted || isGone(error)) return;
      throw error;
    }
    throw new Error(`the chat ${stream} is closed`);
  }

  /** Resolves with true if the attempt's writer dies, and with false after an abort. */
  async #waitForDeadWriter(
    stream: string,
    attempt: Attempt,
    signal: AbortSignal,
  ): Promise<boolean> {
    while (true) {
      await pause(attempt.beatMs, signal);
      if (signal.aborted) return false;
      if (await this.#writers.isDead(stream, attempt, signal)) return true;
    }
  }
}

/** Adds an entry, and drops the oldest if there are too many. */
function remember<T>(byStream: Map<string, T>, stream: string, value: T): void {
  const [oldest = ""] = byStream.set(stream, value).keys();
  if (byStream.size > HELD_MAX) byStream.delete(oldest);
}
