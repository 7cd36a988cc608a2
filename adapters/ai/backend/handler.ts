/**
 * The backend of a chat: it stores the changes of pages, and asks the model.
 *
 * @module
 */

import { hasCode, platform } from "@ursula/client";
import type { UIMessage } from "ai";
import { matchingBodies, queueEventOf } from "./body_hashes.ts";
import { appendStep, type Change, dueIn, hasToWait, type Receipt, stepsOf } from "../changes.ts";
import { INTERRUPTED, NO_SPACE, STOPPED } from "../chunks.ts";
import { Lifecycle } from "./lifecycle.ts";
import { applyAll, type Conversation } from "../log.ts";
import type { ChatHandlerOptions } from "./options.ts";
import { addMessage, setMessages } from "./own_messages.ts";
import { Queues } from "./queues.ts";
import { captureRequestContext } from "./request_context.ts";
import { readRequest, refusal } from "./requests.ts";
import { readChat } from "./store.ts";
import { type ChangeRequest, idOf } from "../wire.ts";
import { type Asker, questionOf, Writers } from "./writers.ts";

/** How many questions can wait in a chat. */
const QUEUE_LENGTH_MAX = 20;

/** Responds to the requests of `useDurableChat()`. */
export interface ChatHandler {
  /** Handles a request from the frontend. */
  (request: Request): Promise<Response>;
  /**
   * Changes the messages of a chat in all tabs, without calling the LLM. If that changes anything,
   * a running answer is stopped first.
   *
   * @param stream the name of the chat's stream, which is created if necessary
   * @param messages the new messages, or a function that returns them. The function is called again
   * if the chat has changed in the meantime
   * @throws {TypeError} if a message has no `parts`, or no id of its own
   */
  setMessages<M extends UIMessage = UIMessage>(
    stream: string,
    messages: readonly M[] | ((messages: M[]) => readonly M[]),
  ): Promise<void>;
  /**
   * Adds a message, such as a reminder, without calling the LLM. A running answer or an open
   * approval continues above it. A second call with the same message id does nothing.
   *
   * @param stream the name of the chat's stream, which is created if necessary
   * @throws {TypeError} if the message has no `parts` or no id
   */
  addMessage(stream: string, message: UIMessage): Promise<void>;
  /**
   * Shuts down gracefully. Call this before the process exits. New questions get 503, so frontends
   * retry them on other instances. Running answers can finish within `graceMs`, which is 0 by
   * default, or are otherwise stored as interrupted.
   */
  close(options?: { readonly graceMs?: number | undefined }): Promise<void>;
  /** Shuts down without a grace period. This overload can be used as an event listener. */
  close(): Promise<void>;
}

/**
 * Creates the route for all chats of an app. Any number of processes can run it.
 *
 * ```ts
 * export const POST = createChatHandler({
 *   ursula,
 *   streamOf: async ({ request, id }) => `chats/${await userOf(request)}/${id}`,
 *   answer: async ({ messages, abortSignal }) =>
 *     streamText({ model, messages: await convertToModelMessages(messages), abortSignal }),
 * });
 * ```
 */
export function createChatHandler<M extends UIMessage = UIMessage>(
  options: ChatHandlerOptions<M>,
): ChatHandler {
  // Stored messages aren't checked against the app's type.
  const backend = new Backend(options as unknown as ChatHandlerOptions);
  const { life, writers, queues } = backend, { ursula } = options;
  const methods: Pick<ChatHandler, keyof ChatHandler> = {
    async setMessages(stream, messages) {
      if (await setMessages(ursula, writers, stream, messages)) queues.attend(stream);
    },
    async addMessage(stream, message) {
      if (await addMessage(ursula, stream, message)) queues.attend(stream);
    },
    close: (given?: { readonly graceMs?: number | undefined }) => life.close(given?.graceMs ?? 0),
  };
  return Object.assign((request: Request) => {
    const response = backend.respond(request).catch(responseFor);
    // Some platforms end a function whose client has left.
    life.keep(response.catch(() => {}));
    return response;
  }, methods);
}

type Result = Receipt["result"] | Response;

interface Progress {
  requests: number;
  isStored: boolean;
}

/** Responds to pages. */
class Backend {
  readonly life: Lifecycle;
  readonly writers: Writers;
  readonly queues: Queues;
  readonly #options: ChatHandlerOptions;
  /**
   * The changes that have requests in progress. After a restore or a deletion, the log can't tell a slow
   * duplicate that another request has stored its change.
   */
  readonly #inProgress = new Map<string, Progress>();

  constructor(options: ChatHandlerOptions) {
    this.#options = options;
    this.life = new Lifecycle((task) => options.waitUntil?.(task));
    this.writers = new Writers(
      options,
      this.life,
      (asker, queue) => this.queues.offer(asker, queue),
    );
    this.queues = new Queues(options.ursula, this.life, this.writers);
  }

  async respond(original: Request): Promise<Response> {
    // An answer outlives the request, whose headers some runtimes release with the response.
    const request = new Request(original.url, { method: "POST", headers: original.headers });
    const content = await readRequest(original, this.#options.maxBytes ?? 4 * 1024 * 1024);
    if (content instanceof Response) return content;
    const key = `${content.stream} ${content.change.id}`;
    const progress = this.#inProgress.get(key) ?? { requests: 0, isStored: false };
    this.#inProgress.set(key, progress);
    progress.requests++;
    try {
      const result = await this.#process(request, content, progress);
      progress.isStored ||= result === "stored";
      return typeof result === "string" ? Response.json({ result } satisfies Receipt) : result;
    } finally {
      // A later request may be a user's retry of a question that a restore has lost.
      const isOver = --progress.requests === 0 || progress.isStored;
      if (isOver && this.#inProgress.get(key) === progress) this.#inProgress.delete(key);
    }
  }

  async #process(request: Request, content: ChangeRequest, progress: Progress): Promise<Result> {
    const { change, body, sender } = content;
    const { aborted: isTooLate } = change.type === "stop" ? this.life.deadline : this.life.closing;
    if (isTooLate) return refusal(503, "The server is restarting.");
    const from = { request, id: idOf(content.stream), body };
    const stream = await this.#options.streamOf(from);
    if (typeof stream !== "string") return stream ?? refusal(403, "You can't use this chat.");
    // For example, somebody else has logged in in another tab.
    if (stream !== content.stream) {
      return refusal(403, `This page shows ${content.stream}, which is not your chat.`);
    }
    const asker = { ...from, stream, sender, inContext: captureRequestContext() };
    return change.type === "stop" || change.type === "check"
      ? await this.#end(change, asker, content.bodies)
      : await this.#store(content, asker, progress);
  }

  /** Appends a change to the log. */
  async #store(content: ChangeRequest, asker: Asker, progress: Progress): Promise<Result> {
    const { ursula } = this.#options, { change } = content, { stream } = asker;
    for (let isAdmitted = false, existed = false;;) {
      const stored = await readChat(ursula, stream);
      const chat = {
        ...stored,
        lost: stored.lost?.filter(({ id }) => !content.lost?.includes(id)),
      };
      // The app may not want a chat that was just deleted to begin again.
      if (existed && chat.offset === undefined) isAdmitted = false;
      existed = chat.offset !== undefined;
      if (progress.isStored || chat.changes.includes(change.id)) {
        await this.queues.offer(asker, chat.queue);
        return "stored";
      }
      if (hasToWait(chat, change)) return "busy";
      const steps = stepsOf(chat, change), [step] = steps;
      if (!step) return "outdated";
      if (!isAdmitted && steps.some(({ asks, event }) => asks || event.type === "queue")) {
        const then = applyAll(chat, steps.map(({ event }) => event));
        const refused = await this.#admit(then, change, asker);
        if (progress.isStored) return "stored";
        if (refused) return refused;
        isAdmitted = true;
      }
      const event = step.event.type === "queue"
        ? await queueEventOf(step.event, asker)
        : step.event;
      if (chat.offset === undefined) await ursula.stream(stream).create();
      else if (await this.writers.commit(chat, { ...step, event }, asker) && steps.length === 1) {
        if (event.type === "queue") {
          await this.queues.offer(asker, chat.queue, { ownId: change.id });
        }
        return "stored";
      }
    }
  }

  /** Returns the refusal of a change, if any. @param chat as it would be with that change */
  async #admit(chat: Conversation, { id }: Change, asker: Asker): Promise<Response | void> {
    // The orphaned questions that this request can run are about to return to the queue.
    const matches = await matchingBodies(chat.queue?.filter((one) => one.isOrphaned) ?? [], asker);
    const queue =
      chat.queue?.filter((one) =>
        !one.isOrphaned || (one.bodyHash ? matches.has(one.id) : one.sender === asker.sender)
      ) ?? [];
    const ahead = queue.slice(0, queue.findIndex((queued) => queued.id === id) + 1);
    if (ahead.filter(({ asks }) => asks).length > QUEUE_LENGTH_MAX) {
      return refusal(429, "Too many questions are waiting for an answer.");
    }
    const then = applyAll(chat, ahead.map((queued) => appendStep(queued).event));
    const endings = new Map(then.endings);
    // A retry continues the answer that has failed.
    endings.delete(then.messages.at(-1)?.id ?? "");
    const question = questionOf(asker, { ...then, endings });
    return await this.#options.admit?.({ ...question, changeId: id });
  }

  /** Ends an attempt for _Stop_, or if its writer has died. The queue then needs a process, too. */
  async #end(
    change: Change & { readonly seen: string },
    asker: Asker,
    bodies: ChangeRequest["bodies"],
  ): Promise<Result> {
    const { stream } = asker;
    const chat = await readChat(this.#options.ursula, stream);
    const { attempt, isRunning } = chat;
    const isOverdue = change.type === "check" && dueIn(chat) !== undefined;
    await this.queues.offer(asker, chat.queue, { bodies });
    if (isOverdue && this.queues.lacksSpace(stream, chat)) return refusal(507, NO_SPACE.text);
    if (hasToWait(chat, change) || isOverdue) return "busy";
    if (!isRunning || attempt?.id !== change.seen) return "outdated";
    if (change.type === "check" && !await this.writers.isDead(stream, attempt, this.life.closing)) {
      return "outdated";
    }
    await this.writers.end(stream, attempt, change.type === "stop" ? STOPPED : INTERRUPTED);
    return "stored";
  }
}

/** Pages send a change again after 503. Errors of the app itself are left to its framework. */
function responseFor(error: unknown): Response {
  if (hasCode(error, "bucket_full")) return refusal(507, NO_SPACE.text);
  if (hasCode(error, "payload_too_large")) return refusal(413, "This message is too large.");
  if (!platform.isOutage(error)) throw error;
  console.error(error);
  return refusal(503, "The chat can't be stored at the moment.");
}
