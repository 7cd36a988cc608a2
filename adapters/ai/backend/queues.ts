/**
 * Gives queued messages their turn, with or without an open page.
 *
 * The process that has queued a question waits for its turn, because only it has the request's
 * headers and body. If that process is gone, another takes over with a request of the same sender, and
 * a body that matches the log's hash. If none has both, the question is orphaned: it lets others pass
 * until its sender is back with that body.
 *
 * @module
 */

import { hasCode, type Ursula } from "@ursula/client";
import { isGone } from "../../errors.ts";
import { pause } from "../../pause.ts";
import { matchingBodies } from "./body_hashes.ts";
import { appendStep, dueIn } from "../changes.ts";
import { INTERRUPTED } from "../chunks.ts";
import type { Lifecycle } from "./lifecycle.ts";
import type { Attempt, Conversation, Queued, StoredConversation } from "../log.ts";
import { remember } from "./remember.ts";
import { Running } from "./running.ts";
import { appendTo, readChat } from "./store.ts";
import { storedSenderOf } from "../stored_sender.ts";
import type { ChangeRequest } from "../wire.ts";
import type { Asker, Writers } from "./writers.ts";

/** How long the process with a question's request gets to be first, and `setMessages()` after a stop. */
const HEAD_START_MS = 500;
/** How long a closing process lets a page take a question to another one. */
const HANDOVER_MS = 2_000;
/** How long a due question blocks the queue before it is orphaned. Longer than a handover. */
const ORPHAN_MS = 3_000;
/** The same for that sender's next question. Its page has had its time, but a process may have it. */
const NEXT_ORPHAN_MS = 2 * HEAD_START_MS;
/** For how many senders, and chats that wait for an approval or for space, a process keeps requests. */
const KEPT_MAX = 1_000;

/** The requests with which this process can run the questions of one chat. */
interface Requests {
  /** Those that have queued a question, by the ids of their changes. */
  readonly own: Map<string, Asker>;
  /** The newest request of each sender. */
  readonly bySender: Map<string, Asker>;
  /** The bodies that later requests have brought, by the ids of the changes whose hashes they match. */
  readonly bodies: Map<string, Asker["body"]>;
}

/** What a request brings besides itself. */
interface Brought extends Pick<ChangeRequest, "bodies"> {
  /** The change that it has queued. */
  readonly ownId?: string;
}

/** The queue of one chat, while this process attends to it. */
interface Run extends Requests {
  readonly stream: string;
  /** The newest request for this chat, for questions without a sender. */
  latest?: Asker | undefined;
  /** Whether the log has to be read once more. */
  isStale: boolean;
  /** The message that was last due, with the attempt before it, and when this process first saw that. */
  due?: { readonly turn: string; readonly sinceMs: number } | undefined;
  /** The sender whose question this process has orphaned, with the attempt before it. */
  absent?: string;
  /** Ends the current wait. */
  waiting?: AbortController;
  done?: Promise<void>;
}

/** The queues that one process attends to. */
export class Queues {
  readonly #ursula: Ursula;
  readonly #life: Lifecycle;
  readonly #writers: Writers;
  readonly #runs = new Running<string, Run>();
  /** The requests of the queues that wait for a user, by their streams. */
  readonly #pendingRequests = new Map<string, Requests>();
  /** By stream: the end of the log at which a quota has refused the next message. */
  readonly #full = new Map<string, string | undefined>();

  constructor(ursula: Ursula, life: Lifecycle, writers: Writers) {
    this.#ursula = ursula;
    this.#life = life;
    this.#writers = writers;
    life.lastCall.addEventListener(
      "abort",
      () => this.#runs.values().forEach((run) => run.waiting?.abort()),
    );
  }

  /**
   * Gives this process a request with which it can run queued questions, and attends to them.
   *
   * @param queue the messages that were queued when the request read the chat
   */
  async offer(
    asker: Asker,
    queue: readonly Queued[] = [],
    { ownId, bodies }: Brought = {},
  ): Promise<void> {
    if (queue.length === 0 && !ownId) return;
    const matches = await matchingBodies(queue, { ...asker, bodies });
    this.attend(asker.stream, (run) => {
      const request = run.latest = { ...asker, body: {} };
      if (asker.sender) remember(run.bySender, asker.sender, request, KEPT_MAX);
      if (ownId) run.own.set(ownId, asker);
      for (const [id, body] of matches) run.bodies.set(id, body);
    });
  }

  /**
   * Attends to a chat's queue in the background, until it is empty or waits for a user.
   *
   * @param addRequest without any request, this process leaves questions to others
   */
  attend(stream: string, addRequest?: (run: Run) => void): void {
    if (this.#life.lastCall.aborted) return;
    const known = this.#runs.get(stream);
    const requests = known ?? this.#pendingRequests.get(stream);
    const { own = new Map(), bySender = new Map(), bodies = new Map() } = requests ?? {};
    this.#pendingRequests.delete(stream);
    // This invocation takes over from one that was cut off.
    const run: Run = known && this.#runs.isAlive(stream)
      ? known
      : { stream, own, bySender, bodies, latest: known?.latest, isStale: true };
    run.isStale = true;
    addRequest?.(run);
    this.#life.keep(run.done ??= this.#drain(run));
  }

  /** Whether the message that is due didn't fit at the last try. */
  lacksSpace(stream: string, { offset }: StoredConversation): boolean {
    return this.#full.get(stream) === offset;
  }

  async #drain(run: Run): Promise<void> {
    const release = this.#runs.set(run.stream, run);
    const isCurrent = () => this.#runs.get(run.stream) === run;
    try {
      while (run.isStale && isCurrent() && !this.#life.lastCall.aborted) {
        run.isStale = false;
        const waiting = run.waiting = new AbortController();
        const advanced = this.#life.persist(
          this.#ursula.access,
          () => this.#advance(run, waiting.signal),
        );
        if (await advanced.finally(() => waiting.abort())) run.isStale = true;
      }
    } finally {
      release();
    }
  }

  /** Waits for the log to change, or changes it. Returns false if there is nothing to do. */
  async #advance(run: Run, signal: AbortSignal): Promise<boolean> {
    const { stream } = run;
    const chat = await readChat(this.#ursula, stream);
    if (!chat.queue?.length || signal.aborted) return false;
    dropFinished(run, chat);
    try {
      const orphan = chat.queue.find((queued) => queued.isOrphaned && askerFor(run, queued));
      const due = dueIn(chat), returned = orphan && storedSenderOf(orphan);
      if (returned) await this.#setOrphaned(stream, chat, returned, false);
      else if (chat.isRunning && chat.attempt) {
        await this.#watch(stream, chat, chat.attempt, signal);
      } else if (due) return await this.#dequeue(run, chat, due, signal);
      else return this.#keepRequests(run);
      return true;
    } catch (error) {
      if (!hasCode(error, "bucket_full")) throw error;
      // The next check of a page tries again.
      remember(this.#full, stream, chat.offset, KEPT_MAX);
      return this.#keepRequests(run);
    }
  }

  /** Starts the message that is due, orphans it, or gives other processes time for it. */
  async #dequeue(
    run: Run,
    chat: StoredConversation,
    due: Queued,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { stream } = run, turn = `${chat.attempt?.key} ${due.id}`, asker = askerFor(run, due);
    const sender = storedSenderOf(due);
    if (due.asks && !sender && !asker) return this.#keepRequests(run);
    if (run.due?.turn !== turn) run.due = { turn, sinceMs: performance.now() };
    const waitMs = run.due.sinceMs + this.#delayMs(run, chat, due) - performance.now();
    const step = appendStep(due);
    if (waitMs > 0) await pause(Math.min(waitMs, HEAD_START_MS), signal);
    else if (asker) await this.#writers.commit(chat, step, asker);
    else if (sender) {
      if (await this.#setOrphaned(stream, chat, sender, true)) run.due = undefined;
      run.absent = absenceOf(chat, due);
    } else await appendTo(this.#ursula.stream(stream), chat, step.event);
    return true;
  }

  #setOrphaned(
    stream: string,
    chat: StoredConversation,
    sender: string,
    isOrphaned: boolean,
  ): Promise<boolean> {
    return appendTo(this.#ursula.stream(stream), chat, { type: "orphan", sender, isOrphaned });
  }

  #keepRequests({ stream, own, bySender, bodies }: Run): false {
    if (own.size + bodies.size > 0) {
      remember(this.#pendingRequests, stream, { own, bySender, bodies }, KEPT_MAX);
    }
    return false;
  }

  #delayMs(run: Run, chat: StoredConversation, due: Queued): number {
    const { messages, endings } = chat;
    if (storedSenderOf(due) && !askerFor(run, due)) {
      return run.absent === absenceOf(chat, due) ? NEXT_ORPHAN_MS : ORPHAN_MS;
    }
    if (due.asks && this.#life.closing.aborted) {
      return Math.min(HANDOVER_MS, this.#life.msToLastCall / 2);
    }
    const isStopped = endings.get(messages.at(-1)?.id ?? "")?.reason === "stopped";
    const afterStopMs = isStopped ? HEAD_START_MS : 0;
    const forOwnerMs = due.asks && !run.own.has(due.id) ? HEAD_START_MS : 0;
    return afterStopMs + forOwnerMs;
  }

  /** Waits for the next event, and ends the running attempt if its writer dies before. */
  async #watch(
    stream: string,
    chat: StoredConversation,
    attempt: Attempt,
    signal: AbortSignal,
  ): Promise<void> {
    const changed = this.#nextEvent(stream, chat, signal);
    const isDead = await Promise.race([changed, this.#waitForDeadWriter(stream, attempt, signal)]);
    if (isDead) await this.#writers.end(stream, attempt, INTERRUPTED);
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

/** Returns the request with which this process may run a queued question, with that question's body. */
function askerFor(run: Run, { id, sender, body = {}, bodyHash }: Queued): Asker | undefined {
  const request = sender === undefined ? run.latest : run.bySender.get(sender);
  const known = bodyHash ? run.bodies.get(id) : body;
  return run.own.get(id) ?? (request && known && { ...request, body: known });
}

function absenceOf({ attempt }: Conversation, { sender }: Queued): string {
  return `${attempt?.key} ${sender}`;
}

/** Drops the bodies of the questions that have left the queue. One can be newer than `chat`. */
function dropFinished({ own, bodies }: Requests, { changes, queue = [] }: Conversation): void {
  for (const id of [...own.keys(), ...bodies.keys()]) {
    if (!changes.includes(id) || queue.some((queued) => queued.id === id)) continue;
    own.delete(id);
    bodies.delete(id);
  }
}
