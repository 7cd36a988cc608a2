/**
 * The changes of a page that the log doesn't have yet. They are sent in order until the backend
 * responds.
 *
 * @module
 */

import { backoffMs, platform } from "@ursula/client";
import { generateId } from "ai";
import { pause } from "../../pause.ts";
import { type Change, hasToWait, type Intent, type Receipt } from "../changes.ts";
import type { Conversation } from "../log.ts";
import { resolve } from "./backend_options.ts";
import type { ChatTracker } from "./chat_tracker.ts";
import { post } from "./post.ts";
import { SavedChanges } from "./saved.ts";
import { currentToken, isOthers, senderOf, senderWith } from "./sender.ts";
import { SentBodies } from "./sent_bodies.ts";
import type { ChatSessionOptions } from "./session.ts";

/** A change on its way. */
export interface Entry {
  readonly change: Change;
  readonly body?: object | undefined;
  /** Not kept for a reload, because they may be secret. */
  readonly headers?: HeadersInit | undefined;
  /** The backend has stored it, but this page hasn't read it yet. */
  isStored?: boolean;
  /** It is from an earlier run or another tab, and waits for `retry()`. It may have arrived. */
  readonly isLeftOver?: boolean;
  /** The backend has refused it, or it is left over. */
  error?: Error | undefined;
}

type Options = Omit<ChatSessionOptions, `on${string}`>;

/** What an outbox needs from its session. */
export interface OutboxHost {
  onChange(): void;
  /** A change was refused or lost. */
  onError(error: Error): void;
  /** The output of a tool was lost, so the tool has to run again. */
  onLostOutput(): void;
  /** Resolves when anything happens in the session. */
  nextChange(): Promise<unknown>;
}

/** A change that the backend has stored may be lost if the page hasn't read it after this time. */
const ARRIVAL_MS = 5_000;
/** A request without a response after this time counts as a connection problem. */
const SLOW_MS = 5_000;
/** How long a response can follow its change in the log. Later changes wait for it. */
const RECEIPT_MS = 1_000;
const LOST = "Your message was not saved. The chat may have been deleted or restored.";
const OTHER_USER = "This was not sent, because another user has logged in since.";
const OUTDATED = "The chat has changed in the meantime, so your edit was not saved.";

/** Keeps a page's changes, also across a reload, and sends them. */
export class Outbox {
  readonly bodies: SentBodies;
  readonly #options: () => Options;
  readonly #follower: ChatTracker;
  readonly #host: OutboxHost;
  readonly #stream: string;
  readonly #saved: SavedChanges;
  readonly #id = generateId();
  readonly #own = new Map<string, Entry>();
  #entries: Entry[] = [];
  /** Aborts the request of the change that is being sent. */
  #request: AbortController | undefined;
  #isUnreachable = false;
  /** Whether nothing is sent until a token says whose changes the tab has kept. */
  #waitsForUser = false;

  constructor(options: () => Options, follower: ChatTracker, host: OutboxHost) {
    const { stream, storage } = options();
    this.#options = options;
    this.#follower = follower;
    this.#host = host;
    this.#stream = stream;
    this.#saved = new SavedChanges(stream, storage);
    this.bodies = new SentBodies(this.#saved);
  }

  /** In the order in which they were made. */
  get entries(): readonly Entry[] {
    return this.#entries;
  }

  /** All changes from this page by their ids, also those that the log has. */
  get own(): ReadonlyMap<string, Entry> {
    return this.#own;
  }

  get refused(): Entry[] {
    return this.#entries.filter(({ error }) => error);
  }

  get isSending(): boolean {
    return this.#entries.some(({ isStored, error }) => !isStored && !error);
  }

  /** Whether a change waits for a backend that can't be reached. */
  get isReconnecting(): boolean {
    return this.#isUnreachable && this.#nextEntry() !== undefined;
  }

  isRefusedQuestion(messageId: string): boolean {
    return this.#entries.some(({ change, error }) =>
      error && change.type === "question" && change.message.id === messageId
    );
  }

  sender(): Promise<string> {
    return senderOf(this.#options().ursula.access, this.#id);
  }

  add(entry: Entry): void {
    this.#entries.push(entry);
    this.#own.set(entry.change.id, entry);
    this.#saved.save(entry);
    this.#noteDelay(entry);
  }

  remove(entries: readonly Entry[]): void {
    for (const entry of entries) this.#saved.forget(entry);
    this.#entries = this.#entries.filter((entry) => !entries.includes(entry));
  }

  /** Removes the changes that the log has, and the stops whose answers have ended. */
  removeArrived(chat: Conversation): void {
    this.remove(this.#entries.filter(({ change }) => {
      if (change.type !== "stop") return chat.changes.includes(change.id);
      return chat.changes.includes(change.seen) && !hasToWait(chat, change) &&
        !(chat.isRunning && chat.attempt?.id === change.seen);
    }));
  }

  /**
   * Removes the refused changes from which a user moves on. A question stays unless it is edited. An
   * edit doesn't outlast the next message, which its retry would remove.
   */
  removeReplacedBy(intent: Intent): void {
    this.remove(this.refused.filter(({ change }) => {
      if (change.type === "question") {
        return "message" in intent && intent.message.id === change.message.id;
      }
      return change.type === "edit" ? "message" in intent : intent.type !== "output";
    }));
  }

  /** Turns a message of this page that the log has lost into a refused question. */
  keepForRetry(id: string, error: Error): void {
    const entry = this.#own.get(id);
    if (!entry || !("message" in entry.change)) return;
    const change = { type: "question", id, message: entry.change.message, follows: null } as const;
    this.remove([entry]);
    this.#entries.push({ change, body: entry.body, headers: entry.headers, error });
  }

  /** Drops all changes after a logout, because a retry would have the next user's token. */
  watchLogouts(signal: AbortSignal): void {
    this.#saved.watchLogouts(() => this.#dropUnsent(), signal);
  }

  #dropUnsent(): void {
    this.bodies.keepOnly([], []);
    if (this.#entries.length === 0) return;
    this.remove(this.#entries);
    this.#own.clear();
    this.#request?.abort();
    // Not at once: this may be part of a start, which an update would end while the chat is idle.
    queueMicrotask(() => this.#host.onChange());
  }

  /** Sends changes until the signal is aborted. */
  run(signal: AbortSignal): void {
    for (const entry of this.#entries) if (entry.isStored) this.#expect(entry, signal);
    // Changes from before a reload are sent first.
    const hasSaved = !this.#saved.isEmpty, restored = this.#restore(signal);
    this.#waitsForUser = hasSaved;
    if (hasSaved) restored.then(() => this.#sendAll(signal));
    else this.#sendAll(signal);
  }

  async #restore(signal: AbortSignal): Promise<void> {
    for (let retries = 0; !signal.aborted; await pause(backoffMs(retries++), signal)) {
      // The follower calls the same token function, and reports its error.
      const saved = await this.#saved.restore(this.#options().ursula.access).catch(() => undefined);
      if (!saved) continue;
      this.#waitsForUser = false;
      const entries = saved.filter(({ change }) => !this.#own.has(change.id));
      for (const entry of entries) this.#own.set(entry.change.id, entry);
      this.#entries.unshift(...entries);
      if (this.bodies.restore() || entries.length > 0) this.#host.onChange();
      return;
    }
  }

  /** If a change has to wait behind others, the token with which it is sent can't name its author. */
  async #noteDelay(entry: Entry): Promise<void> {
    const isStuck = this.#waitsForUser
      ? !await currentToken(this.#options().ursula.access.token)
      : this.#isUnreachable && this.#nextEntry() !== entry;
    if (isStuck) this.#saved.noteOutage();
  }

  /** Returns the change to send now. A response to a tool or a _Stop_ can be what the others wait for. */
  #nextEntry(): Entry | undefined {
    const { chat } = this.#follower;
    let isBehindQuestion = false;
    for (const entry of this.#entries) {
      const { change, isStored, error } = entry;
      if (isStored || error) continue;
      const isUrgent = change.type === "approval" || change.type === "output" ||
        (change.type === "stop" && change.seen === chat.attempt?.id);
      if (!hasToWait(chat, change) && (isUrgent || !isBehindQuestion)) return entry;
      isBehindQuestion ||= change.type === "question";
    }
  }

  async #sendAll(signal: AbortSignal): Promise<void> {
    for (let failures = 0; !signal.aborted;) {
      const entry = this.#nextEntry();
      if (!entry) {
        await this.#host.nextChange();
        continue;
      }
      const isDone = await this.#sendOnce(entry, signal);
      if (entry.isStored) this.#expect(entry, signal);
      this.#host.onChange();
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
      else this.remove([entry]);
    } catch (error) {
      this.#isUnreachable = false;
      // The log shows that another request with this change was accepted.
      if (!this.#entries.includes(entry)) return true;
      entry.error = errorOf(error);
      this.#saved.noteRefusal(entry);
      // The user may have to log in again, and shouldn't have to type the message again.
      if (!("message" in entry.change)) this.#saved.forget(entry);
      this.#host.onError(entry.error);
    }
    return true;
  }

  /** Posts a change, and shows it if the backend is silent. */
  async #postWatched(entry: Entry, signal: AbortSignal): Promise<Receipt | undefined> {
    const request = this.#request = new AbortController();
    const unlink = platform.linkAbort(signal, request);
    const slow = setTimeout(() => {
      this.#isUnreachable = true;
      this.#host.onChange();
    }, SLOW_MS);
    this.#abortAfterArrival(entry, request);
    try {
      return await this.post(entry, request.signal);
    } finally {
      clearTimeout(slow);
      unlink();
      request.abort();
    }
  }

  /** A connection can die between a request and its response. */
  async #abortAfterArrival(entry: Entry, request: AbortController): Promise<void> {
    while (!request.signal.aborted && this.#entries.includes(entry)) await this.#host.nextChange();
    await pause(RECEIPT_MS, request.signal);
    request.abort();
  }

  /** Sends one change at once, outside the order. Returns undefined if the backend can't be reached. */
  async post(entry: Entry, signal: AbortSignal): Promise<Receipt | undefined> {
    // A stop asks no model, and must not wait for the token function.
    const sender = entry.change.type === "stop" ? undefined : await this.#senderFor(entry);
    const seen = "message" in entry.change ? this.#follower.chat.lost : undefined;
    const lost = seen?.filter((one) => !isOthers(one.sender, sender)).map(({ id }) => id);
    const { change } = entry, body = { ...await resolve(this.#options().body), ...entry.body };
    if ("message" in change && this.#entries.includes(entry)) this.bodies.add(change.id, body);
    const bodies = change.type === "check"
      ? this.bodies.forCheck(this.#follower.chat, sender)
      : undefined;
    const envelope = { stream: this.#stream, sender, lost, body, bodies };
    return await post(envelope, entry, this.#options(), signal);
  }

  /** Returns who sends a change now. @throws {Error} if another user has made it */
  async #senderFor(entry: Entry): Promise<string> {
    const token = await currentToken(this.#options().ursula.access.token);
    if (token === undefined) this.#saved.noteOutage();
    else this.#saved.noteToken(token);
    if (this.#saved.isOthers(entry, token)) throw new Error(OTHER_USER);
    return senderWith(token, this.#id);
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
      this.#host.onError(entry.error);
    } else this.remove([entry]);
    if (type === "output") this.#host.onLostOutput();
    this.#host.onChange();
  }
}

/** Wraps a thrown value that isn't an error. */
export function errorOf(error: unknown): Error {
  return error instanceof Error ? error : new Error(String(error));
}
