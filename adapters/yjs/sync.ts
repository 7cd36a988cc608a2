/**
 * Syncs a document with one incarnation of its stream, from a provider's `connect()` until the last
 * edits before its `disconnect()` are stored.
 *
 * This file decides when to start a session, and when to stop or give up. `session.ts` reads the
 * document, and `local_edits.ts` tracks whether the server has its edits.
 *
 * @module
 */

import { hasCode, UrsulaError } from "@ursula/client";
import type * as Y from "yjs";
import { isGone, isRefusal } from "../errors.ts";
import { pause } from "../pause.ts";
import { retryDelayMs } from "../retry.ts";
import { copyOf } from "./apply.ts";
import { LocalEdits } from "./local_edits.ts";
import type { Outbox } from "./outbox.ts";
import { Session } from "./session.ts";
import type { SyncOptions } from "./sync_options.ts";

/** How long the last edits are tried. That outlasts a failover, and can delay a program's exit. */
const FINISH_MS_MAX = 10_000;

/** Reads a document and sends its edits. It starts when it is created. */
export class Sync {
  readonly #options: SyncOptions;
  readonly #edits: LocalEdits;
  /** It never goes back. While `finishing`, only the edits from before `finish()` are sent. */
  #state: "running" | "finishing" | "stopped" = "running";
  /** Ends the current session and its retries, but not the outbox. */
  #reading = new AbortController();
  #deadline: ReturnType<typeof setTimeout> | undefined;
  /** Another stream with the same name is another document. */
  #incarnation: string | undefined;
  #hasRead = false;

  constructor(options: SyncOptions) {
    this.#options = options;
    this.#edits = new LocalEdits(options, this.#isRunning);
    if (!options.readOnly) void options.owner.identify();
    void this.#runSessions(options.doc, this.#reading.signal);
  }

  /** Takes the update of a local edit. */
  add(update: Uint8Array): void {
    this.#edits.add(update);
  }

  /** Leaves the document alone from now on, and stops once its present edits are stored. */
  finish(): void {
    if (!this.#isRunning()) return;
    if (this.#edits.outbox?.isEmpty) return this.stop();
    this.#state = "finishing";
    this.#edits.flushConfirmations();
    this.#options.owner.bind();
    this.#reading.abort();
    this.#deadline = setTimeout(() => {
      const message = `the last edits weren't saved within ${FINISH_MS_MAX / 1000} seconds`;
      this.#giveUp(new UrsulaError("unreachable", message, { maybeApplied: true }));
    }, FINISH_MS_MAX);
    if (this.#edits.outbox) return;
    // Only a load can tell what the server lacks. It uses a copy, so that `doc` doesn't change.
    this.#reading = new AbortController();
    void this.#runSessions(copyOf(this.#options.doc), this.#reading.signal);
  }

  /** Ends all requests. */
  stop(): void {
    this.#state = "stopped";
    clearTimeout(this.#deadline);
    this.#reading.abort();
    this.#edits.stop();
  }

  readonly #isRunning = (): boolean => this.#state === "running";

  /** Runs a session, and a new one after each failure, until the signal is aborted. */
  async #runSessions(doc: Y.Doc, signal: AbortSignal): Promise<void> {
    this.#incarnation ??= await this.#options.findIncarnation();
    for (let failures = 0; !signal.aborted;) {
      const session = this.#createSession(doc);
      const abortSession = (): void => session.abort();
      signal.addEventListener("abort", abortSession);
      try {
        await session.run();
      } catch (error) {
        if (signal.aborted) return;
        session.abort();
        this.#onSessionError(error as Error);
        if (session.hasSynced) failures = 0;
        await pause(retryDelayMs(error, this.#options.stream.access, failures++), signal);
      } finally {
        signal.removeEventListener("abort", abortSession);
      }
    }
  }

  #createSession(doc: Y.Doc): Session {
    const session: Session = new Session(doc, {
      options: this.#options,
      edits: this.#edits,
      isRunning: this.#isRunning,
      incarnation: () => this.#incarnation,
      noteIncarnation: (incarnation) => this.#noteIncarnation(incarnation),
      openOutbox: () => this.#openOutbox(doc, session),
      onLoaded: (outbox) => this.#onLoaded(outbox),
    });
    return session;
  }

  #noteIncarnation(incarnation: string | undefined): void {
    if (this.#hasRead || incarnation === undefined) return;
    this.#hasRead = true;
    this.#incarnation = incarnation;
    this.#options.onIncarnation(incarnation, this.#isRunning());
  }

  #openOutbox(doc: Y.Doc, session: Session): Outbox {
    return this.#edits.openOutbox({
      doc,
      incarnation: this.#incarnation,
      onEmpty: () => this.#onAllStored(),
      onError: (error) => this.#onWriteError(error, session),
    });
  }

  #onLoaded(outbox: Outbox): void {
    // The last edits are in the outbox now, so there is no reason to read on.
    if (this.#state === "finishing") this.#reading.abort();
    if (outbox.isEmpty) this.#onAllStored();
    else this.#options.onStored(false);
  }

  #onAllStored(): void {
    if (this.#state === "finishing") this.stop();
    this.#edits.noteAllStored();
  }

  #onWriteError(error: Error, session: Session): void {
    if (this.#edits.hasOtherUser || this.#isFinalRefusal(error)) this.#giveUp(error);
    else if (hasCode(error, "stream_truncated") || isGone(error)) session.fail(error);
    else this.#options.onError(error);
  }

  #onSessionError(error: Error): void {
    this.#edits.dropOutbox();
    const isDeleted = this.#incarnation !== undefined && isGone(error);
    if (isDeleted || this.#isFinalRefusal(error)) return this.#giveUp(error);
    if (hasCode(error, "stream_truncated")) this.#edits.doubtStored();
    if (this.#isRunning()) this.#options.onReadError(error);
  }

  /** Whether the last edits have met an error that won't pass before their deadline. */
  #isFinalRefusal(error: Error): boolean {
    return this.#state === "finishing" && isRefusal(error, this.#options.stream.access);
  }

  #giveUp(error: Error): void {
    const wasRunning = this.#isRunning();
    this.stop();
    this.#edits.doubtStored();
    if (wasRunning) this.#options.onStop(error);
    else this.#options.onError(error);
  }
}
