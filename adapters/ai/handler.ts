/**
 * The backend of a chat: it stores the changes of pages, and asks the model.
 *
 * @module
 */

import { hasCode, isRetryable, type Ursula } from "@ursula/client";
import { generateId, type UIMessage } from "ai";
import { type Answer, chunksIn } from "./answers.ts";
import { AttemptStream, BEATS_MISSED_MAX } from "./attempts.ts";
import { effectOf, hasToWait, type Receipt, spliceBetween } from "./changes.ts";
import { hasContent, INTERRUPTED, STOPPED } from "./chunks.ts";
import { appendAt, apply, type Attempt, type ChatEvent, type Ending, readChat } from "./log.ts";
import { type ChangeRequest, idOf, readRequest, refusal } from "./requests.ts";

/** A request of a page. */
export interface ChatRequest {
  /** Has the URL and the headers, such as cookies. */
  readonly request: Request;
  /** The last part of the stream's name, as the page has sent it: letters, digits, `-` and `_`. */
  readonly id: string;
  /** The `body` that the page has passed to `useDurableChat()` or `sendMessage()`. */
  readonly body: Record<string, unknown>;
}

/** A request that asks the model. */
export interface Question<M extends UIMessage = UIMessage> extends ChatRequest {
  /** The name of the chat's stream. */
  readonly stream: string;
  /** The conversation. After a tool has run, its last message is the unfinished answer. */
  readonly messages: M[];
}

/** An answer that has been stored. */
export interface StoredAnswer<M extends UIMessage = UIMessage> {
  /** The name of the chat's stream. */
  readonly stream: string;
  /** It has the same id again when it is continued after a tool. */
  readonly message: M;
  /** Why it is incomplete. */
  readonly ending: Ending | undefined;
}

type Awaitable<T> = T | PromiseLike<T>;

/** Options of {@linkcode createChatHandler}. */
export interface ChatHandlerOptions<M extends UIMessage = UIMessage> {
  /** Its token needs `create`, `read`, `append`, `close` and `delete`, also below each chat. */
  readonly ursula: Ursula;
  /**
   * Checks who is asking, and returns the name of the chat's stream, such as `chats/USER/ID`. To
   * refuse the request, return a response, or undefined for 403.
   */
  readonly streamOf: (request: ChatRequest) => Awaitable<string | Response | undefined>;
  /** Asks the model. The signal is aborted by _Stop_, but not when a page leaves. */
  readonly answer: (
    question: Question<M> & { readonly abortSignal: AbortSignal },
  ) => Awaitable<Answer>;
  /** Called before a change that asks the model is stored. Return a response to refuse it. */
  readonly admit?: ((question: Question<M>) => Awaitable<Response | void>) | undefined;
  /** Called after an answer was stored, at most once each time that the model was asked. */
  readonly onEnd?: ((answer: StoredAnswer<M>) => unknown) | undefined;
  /** Returns what users see of an error of the model or a tool. By default, they see no details. */
  readonly errorText?: ((error: unknown) => string) | undefined;
  /** Keeps a serverless function running after its response, such as `after` of Next.js. */
  readonly waitUntil?: ((promise: Promise<unknown>) => void) | undefined;
  /**
   * An answer counts as interrupted if its process shows no sign of life for this long. The model
   * itself may be silent for any time. A page first waits for up to three quarters of this time, and
   * then has a running process watch the answer for all of it.
   *
   * @default 10_000
   */
  readonly silenceMs?: number | undefined;
  /** The largest request of a page, with its files. @default 4 MiB */
  readonly maxBytes?: number | undefined;
}

/** Responds to the requests of `useDurableChat()`. */
export interface ChatHandler {
  (request: Request): Promise<Response>;
  /**
   * Changes the messages of a chat in all pages, without asking the model. If that changes
   * anything, a running answer is stopped first.
   *
   * @param stream the name of the chat's stream, which is created if necessary
   * @param messages a function is called again if the chat has changed in the meantime
   * @throws {TypeError} if a message has no `parts`, or no id of its own
   */
  setMessages<M extends UIMessage = UIMessage>(
    stream: string,
    messages: readonly M[] | ((messages: M[]) => readonly M[]),
  ): Promise<void>;
  /** Before the process exits: stores its running answers as interrupted. */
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
  const { ursula, silenceMs = 10_000, maxBytes = 4 * 1024 * 1024 } = options;
  const { errorText = () => "Something has gone wrong." } = options;
  if (!(silenceMs > 0 && silenceMs < 2 ** 31)) throw new RangeError("silenceMs must be positive");
  /** Stops the attempts of this process, by their keys. */
  const writers = new Map<string, AbortController>();
  const tasks = new Set<Promise<unknown>>();
  const closing = new AbortController();

  /** Lets work go on without its request. */
  function keep(work: Promise<unknown>): void {
    const task = work.catch(console.error).finally(() => tasks.delete(task));
    tasks.add(task);
    options.waitUntil?.(task);
  }

  async function respond(original: Request): Promise<Response> {
    // An answer outlives the request, whose headers some runtimes release with the response.
    const request = new Request(original.url, { method: "POST", headers: original.headers });
    const content = await readRequest(original, maxBytes);
    if (content instanceof Response) return content;
    if (closing.signal.aborted) return refusal(503, "The server is restarting.");
    const from = { request, id: idOf(content.stream), body: content.body };
    const stream = await options.streamOf(from);
    if (typeof stream !== "string") return stream ?? refusal(403, "You can't use this chat.");
    // For example, somebody else has logged in in another tab.
    if (stream !== content.stream) {
      return refusal(403, `This page shows ${content.stream}, which is not your chat.`);
    }
    const { change } = content;
    const result = change.type === "stop" || change.type === "check"
      ? await end(stream, change.type, change.seen)
      : await store(content, from);
    return typeof result === "string" ? Response.json({ result } satisfies Receipt) : result;
  }

  /** Appends a change to the log. Only the request that succeeds with this asks the model. */
  async function store(
    { stream, change }: ChangeRequest,
    from: ChatRequest,
  ): Promise<Receipt["result"] | Response> {
    const log = ursula.stream<ChatEvent>(stream);
    for (let isAdmitted = false, existed = false;;) {
      const chat = await readChat(ursula, stream);
      // The app may not want a chat that was just deleted to begin again.
      if (existed && chat.offset === undefined) isAdmitted = false;
      existed = chat.offset !== undefined;
      if (chat.changes.includes(change.id)) return "stored";
      if (hasToWait(chat, change)) return "busy";
      const effect = effectOf(chat, change);
      if (!effect) return "outdated";
      const { asks, ...splice } = effect;
      const event: ChatEvent = { type: "change", id: change.id, ...splice };
      const messages = apply(chat, event).messages
        .filter((message) => message.role === "user" || hasContent(message)) as M[];
      const question = { ...from, stream, messages };
      if (asks && !isAdmitted) {
        const refused = await options.admit?.(question);
        if (refused) return refused;
        isAdmitted = true;
      }
      if (chat.offset === undefined) {
        await log.create();
        continue;
      }

      const attempt = { id: change.id, key: generateId(), beatMs: silenceMs / BEATS_MISSED_MAX };
      const answer = asks ? new AttemptStream(ursula, stream, attempt) : undefined;
      await answer?.create();
      if (!await appendAt(log, chat.offset, asks ? { ...event, attempt } : event)) {
        await answer?.delete();
        continue;
      }
      if (asks) keep(write(question, attempt, chat.incarnation));
      if (chat.isRunning && chat.attempt) {
        writers.get(chat.attempt.key)?.abort();
        keep(new AttemptStream(ursula, stream, chat.attempt).delete());
      }
      return "stored";
    }
  }

  async function write(question: Question<M>, attempt: Attempt, incarnation?: string) {
    const stop = new AbortController();
    if (closing.signal.aborted) stop.abort();
    const ask = async () =>
      chunksIn(await options.answer({ ...question, abortSignal: stop.signal }), errorText);
    writers.set(attempt.key, stop);
    try {
      const answer = new AttemptStream(ursula, question.stream, attempt);
      await answer.close(await answer.write(ask, errorText, incarnation, stop));
      await finish(question.stream, answer);
    } finally {
      writers.delete(attempt.key);
    }
  }

  /** Ends an attempt for _Stop_, or if its writer has died. */
  async function end(stream: string, type: "stop" | "check", id: string) {
    const { attempt, isRunning } = await readChat(ursula, stream);
    if (!isRunning || attempt?.id !== id) return "outdated";
    const answer = new AttemptStream(ursula, stream, attempt);
    if (type === "check" && (writers.has(attempt.key) || !await answer.isDead(closing.signal))) {
      return "outdated";
    }
    await answer.close(type === "stop" ? STOPPED : INTERRUPTED);
    writers.get(attempt.key)?.abort();
    await finish(stream, answer);
    return "stored";
  }

  async function finish(stream: string, answer: AttemptStream): Promise<void> {
    const ended = await answer.store();
    if (!ended) return;
    const stored = { stream, message: ended.message as M, ending: ended.ending };
    keep(Promise.resolve(stored).then(options.onEnd));
  }

  async function setMessages<Message extends UIMessage>(
    stream: string,
    messages: readonly Message[] | ((messages: Message[]) => readonly Message[]),
  ): Promise<void> {
    const log = ursula.stream<ChatEvent>(stream);
    for (;;) {
      const chat = await readChat<Message>(ursula, stream);
      const wanted = typeof messages === "function"
        ? messages(structuredClone([...chat.messages]))
        : messages;
      const splice = spliceBetween(chat.messages, wanted);
      if (!splice) return;
      if (chat.offset === undefined) await log.create();
      else if (chat.isRunning && chat.attempt) await end(stream, "stop", chat.attempt.id);
      else if (await appendAt(log, chat.offset, { type: "change", id: generateId(), ...splice })) {
        return;
      }
    }
  }

  function handle(request: Request): Promise<Response> {
    const response = respond(request).catch(responseFor);
    // Some platforms end a function whose client has left.
    keep(response.catch(() => {}));
    return response;
  }

  async function close(): Promise<void> {
    closing.abort();
    for (const stop of writers.values()) stop.abort();
    while (tasks.size > 0) await Promise.all(tasks);
  }

  return Object.assign(handle, { setMessages, close });
}

/** Pages send a change again after 503. Errors of the app itself are left to its framework. */
function responseFor(error: unknown): Response {
  if (hasCode(error, "bucket_full")) {
    return refusal(507, "There is no space left. Delete some chats.");
  }
  if (hasCode(error, "payload_too_large")) return refusal(413, "This message is too large.");
  if (!isRetryable(error)) throw error;
  console.error(error);
  return refusal(503, "The chat can't be stored at the moment.");
}
