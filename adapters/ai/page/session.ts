/**
 * A chat in a page, without a framework.
 *
 * @module
 */

import { backoffMs, isRetryable, type Ursula } from "@ursula/client";
import {
  type AbstractChat,
  type ChatInit,
  type ChatRequestOptions,
  convertFileListToFileUIParts,
  generateId,
  type UIMessage,
} from "ai";
import type { BackendOptions } from "./backend_options.ts";
import { activeQueue, dueIn, hasMessage, type Intent, lastTurnIndex } from "../changes.ts";
import { isVisible } from "../chunks.ts";
import { identityOf } from "../../identity.ts";
import { ChatTracker } from "./chat_tracker.ts";
import type { Conversation, Ended } from "../log.ts";
import { type Entry, errorOf, Outbox } from "./outbox.ts";
import { PageTools, type ToolCall } from "./page_tools.ts";
import { pause } from "../../pause.ts";
import type { ChatStorage } from "./saved_stores.ts";
import { isOthers, isUser } from "./sender.ts";
import { type ChatView, messagesInView, predict, type Prediction, shownMessages } from "./view.ts";

/** Options of a {@linkcode ChatSession}. The callbacks are those of `useChat()`. */
export interface ChatSessionOptions<M extends UIMessage = UIMessage>
  extends
    BackendOptions,
    Partial<Pick<ChatInit<M>, "onToolCall" | "onData" | "onFinish" | "onError">> {
  /**
   * The client. It needs the `read` permission for the chat's stream and the streams below it.
   */
  readonly ursula: Ursula;
  /** The name that the backend's `streamOf()` returns. Its last part is the id of the chat. */
  readonly stream: string;
  /**
   * Keeps unsent questions and edits when the app is killed or the tab is closed, such as
   * `localStorage`. A message from an earlier run or another tab is shown in `pending`, with an
   * `error`, until `retry()` sends it. By default, a tab keeps its messages in `sessionStorage`, and
   * sends them after a reload.
   */
  readonly storage?: ChatStorage | undefined;
}

type RequestOptions = Pick<Entry, "body" | "headers">;

interface ToolOutput {
  readonly toolCallId: string;
  readonly output?: unknown;
  readonly errorText?: string | undefined;
  readonly options?: ChatRequestOptions | undefined;
}

/** How long a queued message can be due before the page asks a backend to look at it. */
const STALLED_MS = 700;
const EXPIRED =
  "Queued messages were deleted before their turn, because this chat only keeps its newest ones.";

/**
 * The frontend state of a chat, independent of any framework. Methods that `useChat()` also has
 * take the same arguments.
 */
export class ChatSession<M extends UIMessage = UIMessage> {
  #options: ChatSessionOptions<M>;
  #view: ChatView<M>;
  readonly #follower: ChatTracker;
  readonly #outbox: Outbox;
  readonly #listeners = new Set<() => void>();
  readonly #tools = new PageTools(() => this.#predict().chat, (...call) => this.#runTool(...call));
  /** Exists while somebody listens, or a change has to be sent. */
  #running: AbortController | undefined;
  /** Aborted and replaced whenever something happens. */
  #changed = new AbortController();
  #losses = 0;
  /** Why the backend can't end a silent answer, or go on with the queue. */
  #checkError: Error | undefined;
  /** What the chat was waiting for at that check. */
  #checked: string | undefined;
  /** The failure of the newest attempt, and whether `clearError()` has hidden it. */
  #failure: { key: string | undefined; error: Error; isCleared?: boolean } | undefined;

  /** The ids of `Conversation.lost` that this page has reported. */
  #expired = new Set<string>();
  #expiryError: Error | undefined;

  /**
   * Creates a session. It sends no request before the first listener or change.
   *
   * @throws {TypeError} if `storage` isn't like `localStorage`
   */
  constructor(options: ChatSessionOptions<M>) {
    this.#options = options;
    this.#follower = new ChatTracker(() => this.options.ursula, options.stream, {
      onChange: () => this.#update(),
      onEnd: (ended, chat) => this.#onEnd(ended, chat),
      onData: (chunk) => this.#call(this.options.onData, chunk),
      onSilence: (attempt) => this.#check(attempt.id),
    });
    this.#outbox = new Outbox(() => this.options, this.#follower, {
      onChange: () => this.#update(),
      onError: (error) => this.#call(this.options.onError, error),
      onLostOutput: () => this.#tools.reset(),
      nextChange: () => this.#nextChange(),
    });
    this.#view = this.#viewOf(this.#predict());
  }

  /**
   * The session's options. You can replace them, except for `stream` and `storage`. With another
   * server or another user's fixed token, the chat is reloaded. Any other `ursula` is used from the
   * next request on. Unsent changes stay in the view, so give each user a session of their own.
   */
  get options(): ChatSessionOptions<M> {
    return this.#options;
  }

  set options(options: ChatSessionOptions<M>) {
    const before = this.#options.ursula.access, after = options.ursula.access;
    this.#options = options;
    if (identityOf(before) !== identityOf(after)) this.#follower.reset();
    else if (typeof after.token === "string" && after.token !== before.token) {
      this.#follower.expect();
    }
  }

  /** The state to render. Each change produces a new object. */
  get view(): ChatView<M> {
    return this.#view;
  }

  /**
   * Follows the chat until the returned function is called. Unsubscribing doesn't stop an answer.
   */
  readonly subscribe = (listener: () => void): () => void => {
    this.#listeners.add(listener);
    this.#start();
    return () => {
      this.#listeners.delete(listener);
      // React's strict mode subscribes again at once.
      queueMicrotask(() => this.#endIfIdle());
    };
  };

  /**
   * Asks a question. It is stored at once, and queued if an answer is running. With `messageId`, it
   * replaces that question and all that follows, except queued messages. Without a message, it
   * behaves like {@linkcode retry}.
   */
  readonly sendMessage = async (
    given?: Parameters<AbstractChat<M>["sendMessage"]>[0],
    options?: ChatRequestOptions,
  ): Promise<void> => {
    if (!given) return await this.retry(options);
    const { text, files, parts, id, messageId, metadata, role = "user" } = Object(given);
    const fileParts = files && !Array.isArray(files)
      ? await convertFileListToFileUIParts(files)
      : files ?? [];
    const message = {
      id: messageId ?? id ?? generateId(),
      role,
      metadata,
      parts: parts ?? [...fileParts, ...text === undefined ? [] : [{ type: "text", text }]],
    };
    const isEdit = messageId !== undefined && !this.#outbox.isRefusedQuestion(messageId);
    await this.#ask(
      isEdit
        ? { type: "edit", message, seen: this.#seen() }
        : { type: "question", message, follows: this.#follows() },
      options,
    );
  };

  /** Replaces an answer and all that follows. With the id of an orphaned question, it sends that again. */
  readonly regenerate = async (
    options: ChatRequestOptions & { readonly messageId?: string | undefined } = {},
  ): Promise<void> => {
    const { messages, queued } = this.#view;
    const shown = messages.filter(({ id }) => !queued.has(id));
    const last = shown[lastTurnIndex({ ...this.#follower.chat, messages: shown })];
    const { messageId: shownId = last?.id } = options;
    if (shownId === undefined) return;
    if (this.#outbox.isRefusedQuestion(shownId)) return await this.retry(options);
    const orphan = this.#follower.chat.queue?.find((one) =>
      one.isOrphaned && one.message.id === shownId
    );
    if (orphan) {
      const { id: resends, message } = orphan;
      const { body = this.#outbox.bodies.get(resends), headers } = options;
      const intent = { type: "edit", message, seen: this.#seen(), resends } as const;
      return await this.#ask(intent, { body, headers });
    }
    // The model can give its answer another id than the log has, but its question's is certain.
    const { answer, chat } = this.#follower;
    const [question, start] = chat.messages.slice(-2);
    const isRenamed = answer?.id === shownId && !hasMessage(chat, shownId);
    const messageId = isRenamed
      ? (question?.role === "user" ? question : start)?.id ?? shownId
      : shownId;
    await this.#ask({ type: "regenerate", messageId, seen: this.#seen() }, options);
  };

  /**
   * Sends rejected and unsent changes again, or else retries the last answer if it is incomplete.
   * Unlike `regenerate()`, this keeps the tools that have run, with their results.
   */
  readonly retry = async (options?: ChatRequestOptions): Promise<void> => {
    const refused = this.#outbox.refused;
    if (refused.length === 0) {
      return await this.#ask({ type: "retry", seen: this.#seen() }, options);
    }
    this.#outbox.remove(refused);
    await Promise.all(refused.map((entry) => this.#send(this.#retryOf(entry, options))));
  };

  /** Stops the running answer, whichever tab started it. */
  readonly stop = async (): Promise<void> => {
    const [seen] = this.#predict().active;
    if (seen) await this.#send({ change: { type: "stop", seen, id: generateId() } });
  };

  /**
   * Approves or denies a tool call. The first response from any tab wins. The answer continues when
   * no tool calls are pending.
   */
  readonly addToolApprovalResponse: AbstractChat<M>["addToolApprovalResponse"] = (response) => {
    const { id: approvalId, approved, reason, options } = response;
    this.#ask({ type: "approval", approvalId, approved, reason, seen: this.#seen() }, options);
  };

  /**
   * Supplies the output of a tool call. The first output from any tab wins. The answer continues
   * when no tool calls are pending.
   */
  readonly addToolOutput: AbstractChat<M>["addToolOutput"] = (result: ToolOutput) => {
    const { toolCallId, output, errorText, options } = result;
    const seen = this.#seen();
    // As in the SDK, the answer continues with the body and headers that it began with.
    this.#ask(
      { type: "output", toolCallId, output, errorText, seen },
      options ?? this.#outbox.own.get(seen),
    );
  };

  /** Clears the error in this tab, and discards rejected changes. */
  readonly clearError = (): void => {
    if (this.#failure) this.#failure.isCleared = true;
    this.#expiryError = undefined;
    this.#outbox.remove(this.#outbox.refused);
    this.#update();
  };

  #predict(): Prediction {
    return predict(this.#follower.chat, this.#follower.answer, this.#outbox.entries);
  }

  #retryOf(entry: Entry, options: RequestOptions | undefined): Entry {
    const { change, isLeftOver } = entry;
    if (isLeftOver) {
      // Headers aren't saved. An old edit keeps its `seen`, or it would remove all later messages.
      return { change, body: entry.body, headers: options?.headers };
    }
    // By now, the user has seen what the edit removes.
    const seen = change.type === "edit" && !change.resends && { seen: this.#seen() };
    return { ...entry, change: { ...change, ...seen }, error: undefined };
  }

  #seen(): string {
    return this.#predict().chat.attempt?.id ?? "";
  }

  /** The attempt whose end the user sees. */
  #follows(): string | null {
    const { isRunning, attempt } = this.#predict().chat;
    return isRunning || !this.#follower.isLoaded ? null : attempt?.id ?? "";
  }

  #ask(intent: Intent, { body, headers }: RequestOptions = {}): Promise<void> {
    this.#outbox.removeReplacedBy(intent);
    return this.#send({ change: { ...intent, id: generateId() }, body, headers });
  }

  /** Returns when the change is refused, its answer has ended or waits for the user, or the chat is left. */
  async #send(entry: Entry): Promise<void> {
    const { id } = entry.change;
    const { signal } = this.#start();
    this.#outbox.add(entry);
    if ("message" in entry.change) this.#expiryError = undefined;
    this.#update();
    while (!signal.aborted && !entry.error) {
      const { chat, active } = predict(this.#follower.chat, undefined, []);
      // This page is about to take its orphaned question back.
      const isOpen = active.includes(id) ||
        chat.queue?.some((one) => one.id === id && one.isOrphaned);
      if (!this.#outbox.entries.includes(entry) && (!isOpen || this.#lacksSpace())) return;
      await this.#nextChange();
    }
  }

  #nextChange(): Promise<unknown> {
    return new Promise((resolve) => this.#changed.signal.addEventListener("abort", resolve));
  }

  #start(): AbortController {
    if (this.#running) return this.#running;
    const running = this.#running = new AbortController();
    this.#tools.reset();
    this.#outbox.watchLogouts(running.signal);
    this.#follower.run(running.signal);
    this.#outbox.run(running.signal);
    this.#watchQueue(running.signal);
    return running;
  }

  /** The process that has queued a message may be gone when it is due. */
  async #watchQueue(signal: AbortSignal): Promise<void> {
    for (let retries = 0; !signal.aborted;) {
      const changed = this.#nextChange(), id = await this.#overdueId();
      await (id ? pause(STALLED_MS + backoffMs(retries++), signal) : changed);
      if (id && id === await this.#overdueId()) await this.#check("");
      else retries = 0;
    }
  }

  /** Returns the id of the queued message that is due, or else of an orphaned one of this sender. */
  async #overdueId(): Promise<string | undefined> {
    const { chat } = this.#follower, due = dueIn(chat);
    const orphans = chat.queue?.filter(({ isOrphaned }) => isOrphaned) ?? [];
    if (due || chat.isRunning || orphans.length === 0) return due?.id;
    const sender = await this.#outbox.sender();
    return orphans.find((orphan) =>
      orphan.sender === sender && this.#outbox.bodies.mayRevive(orphan)
    )?.id;
  }

  #endIfIdle(): void {
    if (this.#listeners.size > 0 || this.#outbox.isSending) return;
    this.#running?.abort();
    this.#running = undefined;
    this.#wake();
  }

  #wake(): void {
    const changed = this.#changed;
    this.#changed = new AbortController();
    changed.abort();
  }

  async #check(seen: string): Promise<void> {
    if (!this.#running) return;
    const change = { type: "check", seen, id: generateId() } as const;
    const { chat } = this.#follower, awaited = awaitedIn(chat);
    const error = await this.#outbox.post({ change }, this.#running.signal)
      .then((receipt) => {
        if (receipt) this.#outbox.bodies.noteCheck(chat);
        // Retention may have deleted what this page waits for.
        if (receipt?.result === "outdated") this.#follower.readAgain();
        return undefined;
      }, errorOf);
    // A user who may only read a shared chat has asked for nothing, so nothing of theirs has failed.
    const isReader = Object(error).status === 403 && !await this.#awaitsOwn(chat);
    if (awaited !== awaitedIn(this.#follower.chat)) return;
    const lackedSpace = this.#lacksSpace();
    this.#checked = awaited;
    this.#checkError = isReader ? undefined : error;
    if (this.#lacksSpace() && !lackedSpace) this.#call(this.options.onError, error);
    this.#update();
  }

  /** Whether the running attempt, or the queued message that is due, is from this page's sender. */
  async #awaitsOwn(chat: Conversation): Promise<boolean> {
    const awaited = chat.isRunning ? chat.attempt : dueIn(chat);
    if (!awaited) return false;
    return this.#outbox.own.has(awaited.id) || awaited.sender === await this.#outbox.sender();
  }

  /** Whether the chat can't go on until its user deletes something. The log can't say so. */
  #lacksSpace(): boolean {
    return Object(this.#checkError).status === 507;
  }

  #update(): void {
    const { chat, losses, isLoaded } = this.#follower;
    // An older copy of the log can wait for an output again.
    if (losses !== this.#losses) this.#tools.reset();
    this.#losses = losses;
    this.#outbox.removeArrived(chat);
    this.#reportExpired(chat);
    if (isLoaded) this.#outbox.bodies.keepOnly(chat.queue ?? [], this.#outbox.entries);
    if (!this.#checked || this.#checked !== awaitedIn(chat)) this.#checkError = undefined;
    const prediction = this.#predict();
    this.#view = this.#viewOf(prediction);
    for (const listener of this.#listeners) listener();
    this.#runTools(prediction);
    this.#wake();
    this.#endIfIdle();
  }

  /** Shows an error for messages that retention has deleted, and keeps this page's own for a retry. */
  #reportExpired({ lost = [] }: Conversation): void {
    if (lost.length === 0) this.#expiryError = undefined;
    const added = lost.filter(({ id }) => !this.#expired.has(id));
    this.#expired = new Set(lost.map(({ id }) => id));
    if (added.length === 0) return;
    const error = new Error(EXPIRED);
    for (const { id } of added) this.#outbox.keepForRetry(id, error);
    const show = () => {
      this.#expiryError = error;
      return this.#call(this.options.onError, error);
    };
    if (!this.#view.isLoading || !added.every(({ sender }) => isUser(sender))) return show();
    // A page that opens later only shows the losses of its own user.
    this.#outbox.sender().then((own) => {
      if (added.every(({ sender }) => isOthers(sender, own))) return;
      show();
      this.#update();
    });
  }

  #viewOf({ chat, active }: Prediction): ChatView<M> {
    const { answer, chat: stored, error: readError, isLoaded, waiting } = this.#follower;
    // The log may be about to show that a message from an earlier run has arrived.
    const isReading = !isLoaded && !readError && !waiting;
    const failed = this.#outbox.entries.find(({ error, isLeftOver }) =>
      error && !(isLeftOver && isReading)
    );
    const error = failed?.error ?? this.#checkError ??
      this.#expiryError ??
      (readError && !isRetryable(readError) ? errorOf(readError) : this.#failureOf(chat));
    const isStreaming = active[0] === stored.attempt?.id && answer && isVisible(answer);
    const idle = error ? "error" : "ready";
    return {
      ...messagesInView<M>(chat, this.#outbox.entries),
      status: active.length === 0 || this.#lacksSpace()
        ? idle
        : isStreaming
        ? "streaming"
        : "submitted",
      error,
      endings: chat.endings,
      truncated: chat.truncated,
      isLoading: !isLoaded && !readError,
      waiting,
      isReconnecting: waiting !== undefined || this.#outbox.isReconnecting,
    };
  }

  /** Returns the same error for as long as the same answer is the last one. */
  #failureOf(chat: Conversation): Error | undefined {
    const { messages, endings, attempt } = chat;
    const ending = endings.get(messages[lastTurnIndex(chat)]?.id ?? "");
    if (!ending || ending.reason === "stopped" || activeQueue(chat).some(({ asks }) => asks)) {
      return;
    }
    if (!this.#failure || this.#failure.key !== attempt?.key) {
      this.#failure = { key: attempt?.key, error: new Error(ending.text) };
    }
    return this.#failure.isCleared ? undefined : this.#failure.error;
  }

  #onEnd({ message, ending, finishReason }: Ended, chat: Conversation): void {
    const isAbort = ending?.reason === "stopped";
    const isError = ending !== undefined && !isAbort;
    const messages = shownMessages(chat);
    if (isError) this.#call(this.options.onError, new Error(ending.text));
    const finished = { message, messages, finishReason, isAbort, isError, isDisconnect: false };
    this.#call(this.options.onFinish, finished);
  }

  /** Calls `onToolCall` for the calls of a finished answer that have no output. */
  #runTools({ chat, active }: Prediction): void {
    const { signal } = this.#running ?? {};
    if (!signal || active.length > 0 || !this.options.onToolCall) return;
    this.#tools.schedule(chat, this.#outbox.own.has(chat.attempt?.id ?? ""), signal);
  }

  async #runTool(toolCall: ToolCall, seen: string): Promise<void> {
    // The output would continue another user's answer with this user's request.
    const { sender } = this.#follower.chat.attempt ?? {};
    if (!this.#outbox.own.has(seen) && isUser(sender) && sender !== await this.#outbox.sender()) {
      return;
    }
    if (this.#listeners.size === 0) return;
    try {
      await this.options.onToolCall?.({ toolCall } as never);
    } catch (error) {
      const { toolCallId } = toolCall, errorText = errorOf(error).message;
      this.#ask({ type: "output", toolCallId, errorText, seen }, this.#outbox.own.get(seen));
    }
  }

  /** Calls the app, unless the chat was left. What it throws doesn't disturb the chat. */
  #call(callback: ((value: never) => unknown) | undefined, value: unknown): void {
    if (callback && this.#listeners.size > 0) queueMicrotask(() => callback(value as never));
  }
}

/** Names the running attempt, or the queued message that is due. */
function awaitedIn(chat: Conversation): string | undefined {
  return chat.isRunning ? chat.attempt?.key : dueIn(chat)?.id;
}
