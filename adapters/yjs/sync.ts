/**
 * Syncs a document with one incarnation of its stream, from a provider's `connect()` until the last
 * edits before its `disconnect()` are stored.
 *
 * A _session_ loads the server's state, sends what that lacks, and then follows the stream. After an
 * error, a new session starts.
 *
 * @module
 */

import {
  type Batch,
  hasCode,
  platform,
  type Stream,
  type StreamOptions,
  UrsulaError,
} from "@ursula/client";
import * as Y from "yjs";
import { asUrsulaError, isGone, isMissing, isRefusal } from "../errors.ts";
import { pause, untilAborted } from "../pause.ts";
import { retryDelayMs } from "../retry.ts";
import type { EditOwner } from "./edit_owner.ts";
import { updatesIn } from "./frames.ts";
import { Outbox } from "./outbox.ts";
import { raiseClocks } from "./versions.ts";

/** How long the last edits are tried. That outlasts a failover, and can delay a program's exit. */
const FINISH_MS_MAX = 10_000;
/** The origin of changes to a copy, which has to stay exactly as it was given. */
const COPY = "copy";

type DocumentStream = Stream<Uint8Array, Uint8Array>;
type DocumentBatch = Batch<Uint8Array, Uint8Array>;

/**
 * What a {@linkcode Sync} needs. After `finish()`, it only calls `onStored`, `onConfirmed` and
 * `onError`.
 */
export interface SyncOptions {
  readonly doc: Y.Doc;
  /** The origin of the server's changes to `doc`. */
  readonly origin: unknown;
  readonly stream: DocumentStream;
  /** Returns another object for that stream. */
  readonly openStream: (options: StreamOptions) => DocumentStream;
  readonly owner: EditOwner;
  readonly readOnly: boolean;
  /** Whether to create a missing stream. */
  readonly create: boolean;
  /** Returns the incarnation that the content of `doc` is from, if that is known. */
  readonly findIncarnation: () => Promise<string | undefined>;
  /** The server has responded to a read. */
  readonly onConnected: () => void;
  /** Called before `doc` gets content of this incarnation for the first time. */
  readonly onIncarnation: (incarnation: string) => void;
  /** A session has loaded the document. */
  readonly onSynced: () => void;
  /** Says whether the server has all edits. */
  readonly onStored: (isStored: boolean) => void;
  /** The server has this version of `doc`. Without this callback, no version is computed. */
  readonly onConfirmed: ((version: Y.Snapshot) => void) | undefined;
  readonly onReadError: (error: Error) => void;
  readonly onError: (error: Error) => void;
  /** It has stopped, because the stream is gone or the user has changed. */
  readonly onStop: (error: Error) => void;
}

/** Reads a document and sends its edits. It starts when it is created. */
export class Sync {
  readonly #options: SyncOptions;
  readonly #stream: DocumentStream;
  #state: "running" | "finishing" | "stopped" = "running";
  #reading = new AbortController();
  #deadline: ReturnType<typeof setTimeout> | undefined;
  /** Another stream with the same name is another document. */
  #incarnation: string | undefined;
  /** Has all unsent edits. Without it, they are found by the next comparison with the server. */
  #outbox: Outbox | undefined;
  #hasOtherUser = false;
  /** Whether there are edits from after `finish()`, which it doesn't send. */
  #hasLaterEdits = false;
  /** With `readOnly`, the state vector of what the server has sent, since `doc` can have more. */
  readonly #receivedClocks = new Map<number, number>();

  constructor(options: SyncOptions) {
    this.#options = options;
    this.#stream = options.stream;
    if (!options.readOnly) void options.owner.identify();
    void this.#run(options.doc, this.#reading.signal);
  }

  /** Takes the update of a local edit. */
  add(update: Uint8Array): void {
    if (this.#state !== "running") this.#hasLaterEdits = true;
    else if (this.#outbox) this.#outbox.add(update);
    else this.#options.owner.bind();
  }

  /** Leaves the document alone from now on, and stops once its present edits are stored. */
  finish(): void {
    if (this.#state !== "running") return;
    if (this.#outbox?.isEmpty) return this.stop();
    this.#state = "finishing";
    this.#options.owner.bind();
    this.#reading.abort();
    this.#deadline = setTimeout(() => {
      const message = `the last edits weren't saved within ${FINISH_MS_MAX / 1000} seconds`;
      this.#giveUp(new UrsulaError("unreachable", message, { maybeApplied: true }));
    }, FINISH_MS_MAX);
    if (this.#outbox) return;
    this.#reading = new AbortController();
    void this.#run(copyOf(this.#options.doc), this.#reading.signal);
  }

  /** Ends all requests. */
  stop(): void {
    this.#state = "stopped";
    clearTimeout(this.#deadline);
    this.#reading.abort();
    this.#dropOutbox();
  }

  /** Runs sessions until the signal is aborted. */
  async #run(doc: Y.Doc, signal: AbortSignal): Promise<void> {
    this.#incarnation ??= await this.#options.findIncarnation();
    for (let failures = 0; !signal.aborted;) {
      const session = new AbortController();
      const end = (): void => session.abort();
      signal.addEventListener("abort", end);
      try {
        await this.#follow(doc, session, () => failures = 0);
      } catch (error) {
        if (signal.aborted) return;
        end();
        this.#onSessionError(error as Error);
        await pause(retryDelayMs(error, this.#stream.access, failures++), signal);
      } finally {
        signal.removeEventListener("abort", end);
      }
    }
  }

  /** Reads the document and sends edits, until the session is aborted or fails. */
  async #follow(doc: Y.Doc, session: AbortController, onLoaded: () => void): Promise<void> {
    const { signal } = session;
    /** What the server has, from its state until the end of the stream. */
    let copy: Y.Doc | undefined;
    let isFirst = true;
    let isLoading = true;
    for await (const batch of this.#batches(signal)) {
      if (!signal.aborted && this.#state === "running") this.#options.onConnected();
      platform.throwIfAborted(signal);
      this.#checkContinuity(batch, isFirst);
      this.#noteIncarnation(batch);
      if (isFirst || batch.snapshot !== undefined) {
        isFirst = false;
        isLoading = true;
        copy = this.#mayHaveEdits ? new Y.Doc() : undefined;
        this.#dropOutbox();
        if (copy === undefined) this.#openOutbox(doc, session);
      }
      if (copy !== undefined) apply(copy, batch, COPY);
      apply(doc, batch, this.#state === "running" ? this.#options.origin : COPY);
      // A listener of the document may have disconnected.
      platform.throwIfAborted(signal);
      this.#noteReceived(batch, copy);
      if (!batch.upToDate || !isLoading) continue;
      const outbox = this.#outbox ?? this.#openOutbox(doc, session);
      if (copy !== undefined && !Y.equalSnapshots(Y.snapshot(copy), Y.snapshot(doc))) {
        outbox.addDifference(Y.encodeStateAsUpdate(doc, Y.encodeStateVector(copy)));
      }
      copy = undefined;
      isLoading = false;
      if (this.#state === "finishing") this.#reading.abort();
      if (outbox.isEmpty) this.#onAllStored();
      else this.#options.onStored(false);
      platform.throwIfAborted(signal);
      onLoaded();
      this.#options.onSynced();
    }
    // The stream is closed. Edits are still tried, so that their errors are reported.
    await untilAborted(signal);
    throw platform.reasonOf(signal);
  }

  /** Returns the state and all later messages. Creates the document if there never was one. */
  async *#batches(signal: AbortSignal): AsyncGenerator<DocumentBatch, void, void> {
    const onWait = (reason: UrsulaError | undefined): void => {
      if (signal.aborted || this.#state !== "running") return;
      if (reason) this.#options.onReadError(reason);
      else this.#options.onConnected();
    };
    const open = (from: string) =>
      this.#stream.open({ from, incarnation: this.#incarnation, signal, onWait }).batches();
    for (let mayCreate = this.#options.create;; mayCreate = false) {
      try {
        return yield* open("state");
      } catch (error) {
        const hasNoFold = hasCode(error, "fold_not_found");
        const isNew = (hasNoFold || isMissing(error)) && this.#incarnation === undefined &&
          mayCreate;
        if (!isNew && hasNoFold) return yield* open("-1");
        if (!isNew) throw error;
      }
      await this.#stream.create({ yjs: true, signal }).catch((error) => {
        // After any conflict, such as other settings or another fold, the stream may be readable.
        if (asUrsulaError(error).status !== 409) throw error;
      });
    }
  }

  /** Throws if a batch doesn't continue what the session has read. */
  #checkContinuity(batch: DocumentBatch, isFirst: boolean): void {
    if (batch.truncatedOffset !== undefined) {
      this.#doubtStored();
      throw new Error("the server has lost edits in a recovery, so they are sent again");
    }
    if (batch.skipped && !batch.snapshot && !isFirst) {
      throw new Error("retention has deleted unread edits, so the document is loaded again");
    }
  }

  #noteIncarnation({ incarnation }: DocumentBatch): void {
    if (this.#incarnation !== undefined || incarnation === undefined) return;
    this.#incarnation = incarnation;
    if (this.#state === "running") this.#options.onIncarnation(incarnation);
  }

  /**
   * What comes from the server needs no confirmation, and must not count as a local edit.
   *
   * @param copy what the server has sent so far, while a document with content is loading
   */
  #noteReceived(batch: DocumentBatch, copy: Y.Doc | undefined): void {
    const { onConfirmed } = this.#options;
    if (onConfirmed === undefined) return;
    if (copy !== undefined) onConfirmed(Y.snapshot(copy));
    for (const update of this.#options.readOnly ? updatesOf(batch) : []) {
      raiseClocks(this.#receivedClocks, Y.parseUpdateMeta(update).to);
    }
    if (this.#outbox?.isEmpty) this.#confirm();
  }

  /** Reports the present version of `doc`. Call it only if nothing is left to send. */
  #confirm(): void {
    const { doc, onConfirmed, readOnly } = this.#options;
    if (onConfirmed === undefined || this.#hasLaterEdits) return;
    const { ds, sv } = Y.snapshot(doc);
    onConfirmed(Y.createSnapshot(ds, readOnly ? this.#receivedClocks : sv));
  }

  #openOutbox(doc: Y.Doc, session: AbortController): Outbox {
    const { owner, openStream, readOnly } = this.#options;
    // The user may have logged in since `connect()`.
    if (!readOnly && !owner.isKnown && this.#state === "running") void owner.identify();
    const incarnation = this.#incarnation;
    const acceptsToken = (token: string | undefined): boolean => {
      const isAccepted = owner.accepts(token, this.#state !== "running");
      this.#hasOtherUser ||= !isAccepted;
      return isAccepted;
    };
    return this.#outbox = new Outbox({
      doc,
      openStream: () => openStream({ incarnation, acceptsToken }),
      onEmpty: () => this.#onAllStored(),
      onError: (error) => this.#onWriteError(error, session),
    });
  }

  #dropOutbox(): void {
    this.#outbox?.stop();
    this.#outbox = undefined;
  }

  #onAllStored(): void {
    if (this.#state === "finishing") this.stop();
    this.#options.owner.release();
    this.#confirm();
    this.#options.onStored(!this.#hasLaterEdits);
  }

  #onWriteError(error: Error, session: AbortController): void {
    if (this.#hasOtherUser || this.#isLastError(error)) this.#giveUp(error);
    else if (hasCode(error, "stream_truncated") || isGone(error)) platform.abort(session, error);
    else this.#options.onError(error);
  }

  #onSessionError(error: Error): void {
    this.#dropOutbox();
    const isDeleted = this.#incarnation !== undefined && isGone(error);
    if (isDeleted || this.#isLastError(error)) return this.#giveUp(error);
    if (hasCode(error, "stream_truncated")) this.#doubtStored();
    if (this.#state === "running") this.#options.onReadError(error);
  }

  /** Whether the last edits have met an error that won't pass while they are tried. */
  #isLastError(error: Error): boolean {
    return this.#state === "finishing" && isRefusal(error, this.#stream.access);
  }

  #giveUp(error: Error): void {
    const wasRunning = this.#state === "running";
    this.stop();
    this.#doubtStored();
    if (wasRunning) this.#options.onStop(error);
    else this.#options.onError(error);
  }

  /** The server may lack edits, even those that it has acknowledged. */
  #doubtStored(): void {
    this.#dropOutbox();
    this.#options.onStored(!this.#mayHaveEdits);
  }

  get #mayHaveEdits(): boolean {
    return !this.#options.readOnly && this.#options.doc.store.clients.size > 0;
  }
}

function copyOf(doc: Y.Doc): Y.Doc {
  const copy = new Y.Doc({ gc: doc.gc });
  applyUpdates(copy, [Y.encodeStateAsUpdate(doc)], COPY);
  return copy;
}

function apply(doc: Y.Doc, batch: DocumentBatch, origin: unknown): void {
  applyUpdates(doc, updatesOf(batch), origin);
}

function* updatesOf({ snapshot, messages }: DocumentBatch): Generator<Uint8Array, void, void> {
  if (snapshot?.state.length) yield snapshot.state;
  for (const message of messages) yield* updatesIn(message);
}

/** Applies updates as one change. */
function applyUpdates(doc: Y.Doc, updates: Iterable<Uint8Array>, origin: unknown): void {
  doc.transact((transaction) => {
    for (const update of updates) Y.applyUpdate(doc, update);
    // After a remote change, Yjs deletes needless marks of formats, which the server still has.
    transaction.local = origin === COPY;
  }, origin);
}
