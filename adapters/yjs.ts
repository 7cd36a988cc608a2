/**
 * Connects a Yjs document with a stream, and keeps trying until every edit is stored.
 *
 * ```ts
 * const provider = new UrsulaProvider(ursula, "notes/minutes", doc, { awareness });
 * provider.on("saved", (saved) => status.textContent = saved ? "Saved" : "Saving…");
 * ```
 *
 * @module
 */

import { type Batch, hasCode, type Stream, type Ursula, type UrsulaError } from "@ursula/client";
import type { Awareness } from "y-protocols/awareness";
import * as Y from "yjs";
import { asUrsulaError, isGone, isMissing } from "./errors.ts";
import { pause, untilAborted } from "./pause.ts";
import { retryDelayMs } from "./retry.ts";
import { shareCursors } from "./yjs_cursors.ts";
import { updatesIn } from "./yjs_frames.ts";
import { Outbox } from "./yjs_outbox.ts";

/** Options of {@linkcode UrsulaProvider}. */
export interface ProviderOptions {
  /** Shares cursors and names with the others. Showing your own needs the right `signal`. */
  readonly awareness?: Awareness | undefined;
  /** Whether to connect at once. @default true */
  readonly connect?: boolean | undefined;
  /** For tokens that can't append: sends no changes of the document. @default false */
  readonly readOnly?: boolean | undefined;
}

/** The events of {@linkcode UrsulaProvider}, with their values. */
export interface ProviderEvents {
  /** {@linkcode UrsulaProvider.synced} has changed. */
  readonly synced: boolean;
  /** {@linkcode UrsulaProvider.saved} has changed. */
  readonly saved: boolean;
  /**
   * A request has failed, and will be repeated. Only if the document was deleted, the provider
   * disconnects instead.
   */
  readonly error: Error;
}

const CONTENT_TYPE = "application/octet-stream";

/** Keeps a `Y.Doc` and a document on the server the same. */
export class UrsulaProvider {
  readonly doc: Y.Doc;
  readonly awareness: Awareness | undefined;
  readonly #stream: Stream<Uint8Array, Uint8Array>;
  readonly #readOnly: boolean;
  readonly #listeners = { synced: new Set(), saved: new Set(), error: new Set() } as {
    [Name in keyof ProviderEvents]: Set<(value: ProviderEvents[Name]) => void>;
  };
  readonly #flags = { synced: false, saved: true };
  /** Exists from `connect()` to `disconnect()`. */
  #connection: AbortController | undefined;
  /** The stream that this connection has loaded. Another one with the same name is another document. */
  #incarnation: string | undefined;
  /** Takes new edits. Without it, they are found by the next comparison with the server. */
  #outbox: Outbox | undefined;

  /**
   * Opens a document, and creates it if necessary. What `doc` contains already is sent, too.
   *
   * @param ursula a client, whose `token` can be a function that renews it
   * @param name name of the bucket and the document, such as `notes/minutes`
   */
  constructor(ursula: Ursula, name: string, doc: Y.Doc, options: ProviderOptions = {}) {
    this.doc = doc;
    this.awareness = options.awareness;
    this.#readOnly = options.readOnly ?? false;
    // Nobody could read the parts of an update.
    this.#stream = ursula.stream(name, { contentType: CONTENT_TYPE, whole: true });
    this.#flags.saved = !this.#mayHaveEdits;
    doc.on("update", this.#onUpdate);
    doc.on("destroy", this.#onDestroy);
    if (options.connect !== false) this.connect();
  }

  /** Whether the document has been loaded since `connect()`. It stays true while the network is away. */
  get synced(): boolean {
    return this.#flags.synced;
  }

  /** Whether the server has stored every edit. If not, warn people before they close the page. */
  get saved(): boolean {
    return this.#flags.saved;
  }

  /** Calls the listener for each event with this name. */
  on<Name extends keyof ProviderEvents>(
    name: Name,
    listener: (value: ProviderEvents[Name]) => void,
  ): void {
    this.#listeners[name].add(listener);
  }

  /** Removes a listener. */
  off<Name extends keyof ProviderEvents>(
    name: Name,
    listener: (value: ProviderEvents[Name]) => void,
  ): void {
    this.#listeners[name].delete(listener);
  }

  /** Loads the document, and sends what the server lacks. If it was deleted, this creates it again. */
  connect(): void {
    if (this.#connection !== undefined) return;
    this.#connection = new AbortController();
    this.#incarnation = undefined;
    void this.#run(this.#connection.signal);
  }

  /** Ends all requests. Edits that aren't saved stay in `doc`, and are sent after `connect()`. */
  disconnect(): void {
    this.#connection?.abort();
    this.#connection = this.#outbox = undefined;
    this.#set("synced", false);
  }

  /** Disconnects for good. Wait for {@linkcode saved} first. */
  destroy(): void {
    this.disconnect();
    this.doc.off("update", this.#onUpdate);
    this.doc.off("destroy", this.#onDestroy);
  }

  readonly #onDestroy = (): void => this.destroy();

  readonly #onUpdate = (update: Uint8Array, origin: unknown): void => {
    if (origin === this || this.#readOnly) return;
    this.#outbox?.add(update);
    this.#set("saved", false);
  };

  get #mayHaveEdits(): boolean {
    return !this.#readOnly && this.doc.store.clients.size > 0;
  }

  /** Starts again after each error, with the server's state. */
  async #run(signal: AbortSignal): Promise<void> {
    for (let failures = 0; !signal.aborted;) {
      const session = new AbortController(), end = () => session.abort();
      signal.addEventListener("abort", end);
      try {
        await this.#follow(session, () => {
          failures = 0;
          if (this.synced) return;
          if (this.awareness) shareCursors(this.awareness, this.#stream, signal);
          this.#set("synced", true);
        });
      } catch (error) {
        if (signal.aborted) return;
        this.#outbox = undefined;
        if (this.#incarnation !== undefined && isGone(error)) this.disconnect();
        this.#emit("error", error as Error);
        end();
        await pause(retryDelayMs(error, this.#stream.access, failures++), signal);
      } finally {
        signal.removeEventListener("abort", end);
        end();
      }
    }
  }

  /** Reads the document and sends edits, until the session is aborted or fails. */
  async #follow(session: AbortController, onSynced: () => void): Promise<void> {
    const outbox: Outbox = new Outbox({
      doc: this.doc,
      stream: this.#stream,
      session,
      onEmpty: () => {
        if (this.#outbox === outbox) this.#set("saved", true);
      },
      onError: (error) => this.#emit("error", error),
    });
    /** What the server has, from its state until the end of the stream. */
    let copy: Y.Doc | undefined;
    let isFirst = true, isLoading = true;
    for await (const batch of this.#batches(session.signal)) {
      session.signal.throwIfAborted();
      if (batch.truncatedOffset !== undefined) {
        throw new Error("the server has lost edits in a recovery, so they are sent again");
      }
      if (batch.skipped && !batch.snapshot && !isFirst) {
        throw new Error("retention has deleted unread edits, so the document is loaded again");
      }
      this.#incarnation = batch.incarnation;
      if (isFirst || batch.snapshot !== undefined) {
        isFirst = false;
        isLoading = true;
        copy = this.#mayHaveEdits ? new Y.Doc() : undefined;
        this.#outbox = copy === undefined ? outbox : undefined;
      }
      if (copy !== undefined) apply(copy, batch, "copy");
      apply(this.doc, batch, this);
      // A listener of the document may have disconnected.
      session.signal.throwIfAborted();
      if (!batch.upToDate || !isLoading) continue;
      if (copy !== undefined && !Y.equalSnapshots(Y.snapshot(copy), Y.snapshot(this.doc))) {
        outbox.addDifference(Y.encodeStateAsUpdate(this.doc, Y.encodeStateVector(copy)));
      }
      copy = undefined;
      isLoading = false;
      this.#outbox = outbox;
      this.#set("saved", outbox.isEmpty);
      session.signal.throwIfAborted();
      onSynced();
    }
    // The stream is closed. Edits are still tried, so that their errors are reported.
    await untilAborted(session.signal);
    throw session.signal.reason;
  }

  /** Returns the state and all later messages. Creates the document if there never was one. */
  async *#batches(signal: AbortSignal): AsyncGenerator<Batch<Uint8Array, Uint8Array>, void, void> {
    const onWait = (reason: UrsulaError | undefined): void => {
      if (reason && !signal.aborted) this.#emit("error", reason);
    };
    const open = (from: string) =>
      this.#stream.open({ from, incarnation: this.#incarnation, signal, onWait }).batches();
    for (let isCreated = false;; isCreated = true) {
      try {
        return yield* open("state");
      } catch (error) {
        const hasNoFold = hasCode(error, "fold_not_found");
        const isNew = (hasNoFold || isMissing(error)) && this.#incarnation === undefined &&
          !isCreated;
        if (!isNew && hasNoFold) return yield* open("-1");
        if (!isNew) throw error;
      }
      await this.#stream.create({ yjs: true, signal }).catch((error) => {
        // After any conflict, such as other settings or another fold, the stream may be readable.
        if (asUrsulaError(error).status !== 409) throw error;
      });
    }
  }

  #set(name: "synced" | "saved", value: boolean): void {
    if (this.#flags[name] === value) return;
    this.#flags[name] = value;
    this.#emit(name, value);
  }

  /** An error of a listener is the page's, and must not keep edits from being sent. */
  #emit<Name extends keyof ProviderEvents>(name: Name, value: ProviderEvents[Name]): void {
    for (const listener of [...this.#listeners[name]]) {
      try {
        listener(value);
      } catch (error) {
        void Promise.reject(error);
      }
    }
  }
}

/** Applies a batch as one change. */
function apply(doc: Y.Doc, batch: Batch<Uint8Array, Uint8Array>, origin: unknown): void {
  const { snapshot, messages } = batch;
  doc.transact((transaction) => {
    if (snapshot?.state.length) Y.applyUpdate(doc, snapshot.state);
    for (const message of messages) {
      for (const update of updatesIn(message)) Y.applyUpdate(doc, update);
    }
    // After a remote change, Yjs deletes needless marks of formats, which the server still has.
    transaction.local = origin === "copy";
  }, origin);
}
