/**
 * A chat in a page, without a framework.
 *
 * @module
 */

import { backoffMs, isRetryable, platform, type Ursula } from "@ursula/client";
import {
  type AbstractChat,
  type ChatInit,
  type ChatRequestOptions,
  convertFileListToFileUIParts,
  generateId,
  type UIMessage,
} from "ai";
import { type BackendOptions, resolve } from "./backend_options.ts";
import {
  activeQueue,
  dueIn,
  hasMessage,
  hasToWait,
  type Intent,
  lastTurnIndex,
  type Receipt,
} from "../changes.ts";
import { isVisible } from "../chunks.ts";
import { identityOf } from "../../identity.ts";
import { ChatTracker } from "./chat_tracker.ts";
import type { Conversation, Ended } from "../log.ts";
import { type Entry, nextEntry, post, replacedBy } from "./outbox.ts";
import { PageTools, type ToolCall } from "./page_tools.ts";
import { pause } from "../../pause.ts";
import { SavedChanges } from "./saved.ts";
import type { ChatStorage } from "./saved_stores.ts";
import { currentToken, isOthers, isUser, senderOf, senderWith } from "./sender.ts";
import { SentBodies } from "./sent_bodies.ts";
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

/** A change that the backend has stored may be lost if the page hasn't read it after this time. */
const ARRIVAL_MS = 5_000;
/** A request without a response after this time counts as a connection problem. */
const SLOW_MS = 5_000;
/** How long a response can follow its change in the log. Later changes wait for it. */
const RECEIPT_MS = 1_000;
/** How long a queued message can be due before the page asks a backend to look at it. */
const STALLED_MS = 700;
const LOST = "Your message was not saved. The chat may have been deleted or restored.";
const EXPIRED =
  "Queued messages were deleted before their turn, because this chat only keeps its newest ones.";
const OTHER_USER = "This was not sent, because another user has logged in since.";
const OUTDATED = "The chat has changed in the meantime, so your edit was not saved.";

/**
 * The frontend state of a chat, independent of any framework. Methods that `useChat()` also has
 * take the same arguments.
 */
export class ChatSession<M extends UIMessage = UIMessage> {
  #options: ChatSessionOptions<M>;
  #view: ChatView<M>;
  readonly #stream: string;
  readonly #follower: ChatTracker;
  readonly #saved: SavedChanges;
  readonly #bodies: SentBodies;
  readonly #listeners = new Set<() => void>();
  #entries: Entry[] = [];
  readonly #id = generateId();
  /** The changes from this page, by their ids. */
  readonly #own = new Map<string, Entry>();
  readonly #tools = new PageTools(() => this.#predict().chat, (...call) => this.#runTool(...call));
  /** Exists while somebody listens, or a change has to be sent. */
  #running: AbortController | undefined;
  /** Aborted and replaced whenever something happens. */
  #changed = new AbortController();
  /** Aborts the request of the change that is being sent. */
  #request: AbortController | undefined;
  #isUnreachable = false;
  /** Whether nothing is sent until a token says whose changes the tab has kept. */
  #waitsForUser = false;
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
    this.#stream = options.stream;
    this.#saved = new SavedChanges(options.stream, options.storage);
    this.#bodies = new SentBodies(this.#saved);
    this.#follower = new ChatTracker(() => this.options.ursula, options.stream, {
      onChange: () => this.#update(),
      onEnd: (ended, chat) => this.#onEnd(ended, chat),
      onData: (chunk) => this.#call(this.options.onData, chunk),
      onSilence: (attempt) => this.#check(attempt.id),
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
    const isEdit = messageId !== undefined && !this.#refusedQuestion(messageId);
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
    if (this.#refusedQuestion(shownId)) return await this.retry(options);
    const orphan = this.#follower.chat.queue?.find((one) =>
      one.isOrphaned && one.message.id === shownId
    );
    if (orphan) {
      const { id: resends, message } = orphan;
      const { body = this.#bodies.get(resends), headers } = options;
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
    const refused = this.#entries.filter(({ error }) => error);
    if (refused.length === 0) {
      return await this.#ask({ type: "retry", seen: this.#seen() }, options);
    }
    this.#remove(refused);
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
      options ?? this.#own.get(seen),
    );
  };

  /** Clears the error in this tab, and discards rejected changes. */
  readonly clearError = (): void => {
    if (this.#failure) this.#failure.isCleared = true;
    this.#expiryError = undefined;
    this.#remove(this.#entries.filter(({ error }) => error));
    this.#update();
  };

  #predict(): Prediction {
    return predict(this.#follower.chat, this.#follower.answer, this.#entries);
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

  #refusedQuestion(messageId: string): boolean {
    return this.#entries.some(({ change, error }) =>
      error && change.type === "question" && change.message.id === messageId
    );
  }

  #ask(intent: Intent, { body, headers }: RequestOptions = {}): Promise<void> {
    this.#remove(replacedBy(intent, this.#entries));
    return this.#send({ change: { ...intent, id: generateId() }, body, headers });
  }

  /** Returns when the change is refused, its answer has ended or waits for the user, or the chat is left. */
  async #send(entry: Entry): Promise<void> {
    const { id } = entry.change;
    const { signal } = this.#start();
    this.#entries.push(entry);
    this.#own.set(id, entry);
    this.#saved.save(entry);
    this.#noteDelay(entry);
    if ("message" in entry.change) this.#expiryError = undefined;
    this.#update();
    while (!signal.aborted && !entry.error) {
      const { chat, active } = predict(this.#follower.chat, undefined, []);
      // This page is about to take its orphaned question back.
      const isOpen = active.includes(id) ||
        chat.queue?.some((one) => one.id === id && one.isOrphaned);
      if (!this.#entries.includes(entry) && (!isOpen || this.#lacksSpace())) return;
      await this.#nextChange();
    }
  }

  /** If a change has to wait behind others, the token with which it is sent can't name its author. */
  async #noteDelay(entry: Entry): Promise<void> {
    const isStuck = this.#waitsForUser
      ? !await currentToken(this.options.ursula.access.token)
      : this.#isUnreachable && this.#nextEntry() !== entry;
    if (isStuck) this.#saved.noteOutage();
  }

  #nextChange(): Promise<unknown> {
    return new Promise((resolve) => this.#changed.signal.addEventListener("abort", resolve));
  }

  #remove(entries: readonly Entry[]): void {
    for (const entry of entries) this.#saved.forget(entry);
    this.#entries = this.#entries.filter((entry) => !entries.includes(entry));
  }

  #start(): AbortController {
    if (this.#running) return this.#running;
    const running = this.#running = new AbortController();
    this.#tools.reset();
    this.#saved.watchLogouts(() => this.#dropUnsent(), running.signal);
    this.#follower.run(running.signal);
    for (const entry of this.#entries) if (entry.isStored) this.#expect(entry, running.signal);
    // Changes from before a reload are sent first.
    const hasSaved = !this.#saved.isEmpty, restored = this.#restore(running.signal);
    this.#waitsForUser = hasSaved;
    if (hasSaved) restored.then(() => this.#sendAll(running.signal));
    else this.#sendAll(running.signal);
    this.#watchQueue(running.signal);
    return running;
  }

  /** After a logout, a retry would have the next user's token. */
  #dropUnsent(): void {
    this.#bodies.keepOnly([], []);
    if (this.#entries.length === 0) return;
    this.#remove(this.#entries);
    this.#own.clear();
    this.#request?.abort();
    // Not at once: this may be part of a start, which an update would end while the chat is idle.
    queueMicrotask(() => this.#update());
  }

  async #restore(signal: AbortSignal): Promise<void> {
    for (let retries = 0; !signal.aborted; await pause(backoffMs(retries++), signal)) {
      // The follower calls the same token function, and reports its error.
      const saved = await this.#saved.restore(this.options.ursula.access).catch(() => undefined);
      if (!saved) continue;
      this.#waitsForUser = false;
      const entries = saved.filter(({ change }) => !this.#own.has(change.id));
      for (const entry of entries) this.#own.set(entry.change.id, entry);
      this.#entries.unshift(...entries);
      if (this.#bodies.restore() || entries.length > 0) this.#update();
      return;
    }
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
    const sender = await this.#sender();
    return orphans.find((orphan) => orphan.sender === sender && this.#bodies.mayRevive(orphan))?.id;
  }

  #sender(): Promise<string> {
    return senderOf(this.options.ursula.access, this.#id);
  }

  /** Returns who sends a change now. @throws {Error} if another user has made it */
  async #senderFor(entry: Entry): Promise<string> {
    const token = await currentToken(this.options.ursula.access.token);
    if (token === undefined) this.#saved.noteOutage();
    else this.#saved.noteToken(token);
    if (this.#saved.isOthers(entry, token)) throw new Error(OTHER_USER);
    return senderWith(token, this.#id);
  }

  async #post(entry: Entry, signal: AbortSignal): Promise<Receipt | undefined> {
    // A stop asks no model, and must not wait for the token function.
    const sender = entry.change.type === "stop" ? undefined : await this.#senderFor(entry);
    const seen = "message" in entry.change ? this.#follower.chat.lost : undefined;
    const lost = seen?.filter((one) => !isOthers(one.sender, sender)).map(({ id }) => id);
    const { change } = entry, body = { ...await resolve(this.options.body), ...entry.body };
    if ("message" in change && this.#entries.includes(entry)) this.#bodies.add(change.id, body);
    const bodies = change.type === "check"
      ? this.#bodies.forCheck(this.#follower.chat, sender)
      : undefined;
    const envelope = { stream: this.#stream, sender, lost, body, bodies };
    return await post(envelope, entry, this.options, signal);
  }

  /** Posts a change, and shows it if the backend is silent. */
  async #postWatched(entry: Entry, signal: AbortSignal): Promise<Receipt | undefined> {
    const request = this.#request = new AbortController();
    const unlink = platform.linkAbort(signal, request);
    const slow = setTimeout(() => {
      this.#isUnreachable = true;
      this.#update();
    }, SLOW_MS);
    this.#abortAfterArrival(entry, request);
    try {
      return await this.#post(entry, request.signal);
    } finally {
      clearTimeout(slow);
      unlink();
      request.abort();
    }
  }

  /** A connection can die between a request and its response. */
  async #abortAfterArrival(entry: Entry, request: AbortController): Promise<void> {
    while (!request.signal.aborted && this.#entries.includes(entry)) await this.#nextChange();
    await pause(RECEIPT_MS, request.signal);
    request.abort();
  }

  #endIfIdle(): void {
    const isSending = this.#entries.some(({ isStored, error }) => !isStored && !error);
    if (this.#listeners.size > 0 || isSending) return;
    this.#running?.abort();
    this.#running = undefined;
    this.#wake();
  }

  #wake(): void {
    const changed = this.#changed;
    this.#changed = new AbortController();
    changed.abort();
  }

  #nextEntry(): Entry | undefined {
    return nextEntry(this.#follower.chat, this.#entries);
  }

  async #sendAll(signal: AbortSignal): Promise<void> {
    for (let failures = 0; !signal.aborted;) {
      const entry = this.#nextEntry();
      if (!entry) {
        await this.#nextChange();
        continue;
      }
      const isDone = await this.#sendOnce(entry, signal);
      if (entry.isStored) this.#expect(entry, signal);
      this.#update();
      failures = isDone ? 0 : failures + 1;
      if (!isDone) await pause(backoffMs(failures - 1), signal);
    }
  }

  /** Returns false if it has to be sent again. */
  async #sendOnce(entry: Entry, signal: AbortSignal): Promise<boolean> {
    const { change } = entry, { type } = change;
    try {
      const receipt = await this.#postWatched(entry, signal);
      const hasArrived = !this.#entries.includes(entry);
      this.#isUnreachable = !receipt && !hasArrived;
      if (this.#isUnreachable) this.#saved.noteOutage();
      if (!receipt && hasArrived) return true;
      if (!receipt || receipt.result === "busy") return false;
      this.#saved.forget(entry);
      // Retention may have deleted what this page still shows.
      if (receipt.result === "outdated" && type !== "stop") this.#follower.readAgain();
      if (receipt.result === "stored") entry.isStored = true;
      else if (change.type === "edit" && !change.resends) throw new Error(OUTDATED);
      else this.#remove([entry]);
    } catch (error) {
      this.#isUnreachable = false;
      // The log shows that another request with this change was accepted.
      if (!this.#entries.includes(entry)) return true;
      entry.error = errorOf(error);
      this.#saved.noteRefusal(entry);
      // The user may have to log in again, and shouldn't have to type the message again.
      if (!("message" in entry.change)) this.#saved.forget(entry);
      this.#call(this.options.onError, entry.error);
    }
    return true;
  }

  /**
   * Ends the wait for a stored change that the log doesn't have: a restore has lost it, or the page
   * reads a standby that never got it. It isn't sent again by itself, which would undo a deletion.
   */
  async #expect(entry: Entry, signal: AbortSignal): Promise<void> {
    const isMissing = () => !signal.aborted && this.#entries.includes(entry);
    this.#follower.expect();
    await pause(ARRIVAL_MS, signal);
    if (isMissing()) await this.#follower.readAgain();
    if (!isMissing()) return;
    const { type } = entry.change;
    if (type === "question" || type === "edit") {
      entry.isStored = false;
      entry.error = new Error(LOST);
      this.#call(this.options.onError, entry.error);
    } else this.#remove([entry]);
    if (type === "output") this.#tools.reset();
    this.#update();
  }

  async #check(seen: string): Promise<void> {
    if (!this.#running) return;
    const change = { type: "check", seen, id: generateId() } as const;
    const { chat } = this.#follower, awaited = awaitedIn(chat);
    const error = await this.#post({ change }, this.#running.signal)
      .then((receipt) => {
        if (receipt) this.#bodies.noteCheck(chat);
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
    return this.#own.has(awaited.id) || awaited.sender === await this.#sender();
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
    this.#remove(this.#entries.filter(({ change }) => {
      if (change.type !== "stop") return chat.changes.includes(change.id);
      return chat.changes.includes(change.seen) && !hasToWait(chat, change) &&
        !(chat.isRunning && chat.attempt?.id === change.seen);
    }));
    this.#reportExpired(chat);
    if (isLoaded) this.#bodies.keepOnly(chat.queue ?? [], this.#entries);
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
    for (const { id } of added) {
      const entry = this.#own.get(id);
      if (!entry || !("message" in entry.change)) continue;
      const change = {
        type: "question",
        id,
        message: entry.change.message,
        follows: null,
      } as const;
      this.#remove([entry]);
      this.#entries.push({ change, body: entry.body, headers: entry.headers, error });
    }
    const show = () => {
      this.#expiryError = error;
      return this.#call(this.options.onError, error);
    };
    if (!this.#view.isLoading || !added.every(({ sender }) => isUser(sender))) return show();
    // A page that opens later only shows the losses of its own user.
    this.#sender().then((own) => {
      if (added.every(({ sender }) => isOthers(sender, own))) return;
      show();
      this.#update();
    });
  }

  #viewOf({ chat, active }: Prediction): ChatView<M> {
    const { answer, chat: stored, error: readError, isLoaded, waiting } = this.#follower;
    // The log may be about to show that a message from an earlier run has arrived.
    const isReading = !isLoaded && !readError && !waiting;
    const failed = this.#entries.find(({ error, isLeftOver }) =>
      error && !(isLeftOver && isReading)
    );
    const error = failed?.error ?? this.#checkError ??
      this.#expiryError ??
      (readError && !isRetryable(readError) ? errorOf(readError) : this.#failureOf(chat));
    const isStreaming = active[0] === stored.attempt?.id && answer && isVisible(answer);
    const idle = error ? "error" : "ready";
    return {
      ...messagesInView<M>(chat, this.#entries),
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
      isReconnecting: waiting !== undefined ||
        (this.#isUnreachable && this.#nextEntry() !== undefined),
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
    this.#tools.schedule(chat, this.#own.has(chat.attempt?.id ?? ""), signal);
  }

  async #runTool(toolCall: ToolCall, seen: string): Promise<void> {
    // The output would continue another user's answer with this user's request.
    const { sender } = this.#follower.chat.attempt ?? {};
    if (!this.#own.has(seen) && isUser(sender) && sender !== await this.#sender()) return;
    if (this.#listeners.size === 0) return;
    try {
      await this.options.onToolCall?.({ toolCall } as never);
    } catch (error) {
      const { toolCallId } = toolCall, errorText = errorOf(error).message;
      this.#ask({ type: "output", toolCallId, errorText, seen }, this.#own.get(seen));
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

function errorOf(error: unknown): Error {
  return error instanceof Error ? error : new Error(String(error));
}
