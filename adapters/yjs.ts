/**
 * A Yjs provider that syncs a document with a stream, and retries until every edit is stored.
 *
 * ```ts
 * const provider = new UrsulaProvider(ursula, "notes/minutes", doc, { awareness });
 * provider.on("saved", (saved) => status.textContent = saved ? "Saved" : "Saving…");
 * ```
 *
 * @module
 */

import { type Batch, hasCode, type Stream, type Ursula, type UrsulaError } from "@ursula/client";
import { Awareness } from "y-protocols/awareness";
import * as Y from "yjs";
import { asUrsulaError, isGone, isMissing } from "./errors.ts";
import { pause, untilAborted } from "./pause.ts";
import { retryDelayMs } from "./retry.ts";
import { shareCursors } from "./yjs_cursors.ts";
import { updatesIn } from "./yjs_frames.ts";
import { Outbox } from "./yjs_outbox.ts";
import { SaveState } from "./yjs_save_state.ts";

/** Options of {@linkcode UrsulaProvider}. */
export interface ProviderOptions {
  /**
   * The awareness instance that shares cursors and names. Publishing your own state requires the
   * `signal` permission.
   */
  readonly awareness?: Awareness | undefined;
  /** Whether to connect at once. @default true */
  readonly connect?: boolean | undefined;
  /** Whether to keep edits local, for tokens without append permission. @default false */
  readonly readOnly?: boolean | undefined;
}

/** The events of {@linkcode UrsulaProvider}, with their values. */
export interface ProviderEvents {
  /** {@linkcode UrsulaProvider.synced} has changed. */
  readonly synced: boolean;
  /** {@linkcode UrsulaProvider.saved} has changed. */
  readonly saved: boolean;
  /**
   * A request failed and will be retried. If the document was deleted, the provider disconnects
   * instead.
   */
  readonly error: Error;
  /** The same as `synced`. This and the following events are those of `y-websocket`. */
  readonly sync: boolean;
  /** The connection has changed. It is `connecting` while the network is down. */
  readonly status: { readonly status: "connecting" | "connected" | "disconnected" };
  /** The document can't be read. This is also reported as `error`. */
  readonly "connection-error": Error;
  /** The status is no longer `connected`. */
  readonly "connection-close": null;
  /** Never emitted, but Lexical listens to it. */
  readonly reload: Y.Doc;
  /** Never emitted, but Lexical's type of a provider has it. */
  readonly update: unknown;
}

const CONTENT_TYPE = "application/octet-stream";

/** Keeps a `Y.Doc` in sync with a document on the server. */
export class UrsulaProvider {
  /** The local document. */
  readonly doc: Y.Doc;
  readonly #stream: Stream<Uint8Array, Uint8Array>;
  readonly #readOnly: boolean;
  /** The listeners of each event, and how often they are called. Bindings can use any name. */
  readonly #listeners = new Map<string, Map<(value: never) => void, "always" | "once">>();
  readonly #saveState: SaveState;
  readonly #ownsAwareness: boolean;
  #awareness: Awareness | undefined;
  #synced = false;
  #status: ProviderEvents["status"]["status"] = "disconnected";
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
    this.#awareness = options.awareness;
    this.#ownsAwareness = options.awareness === undefined;
    this.#readOnly = options.readOnly ?? false;
    // Nobody could read the parts of an update.
    this.#stream = ursula.stream(name, { contentType: CONTENT_TYPE, whole: true });
    this.#saveState = new SaveState(doc, {
      readOnly: this.#readOnly,
      onChange: (saved) => this.#emit("saved", saved),
      onError: (error) => this.#emit("error", error),
    });
    doc.on("update", this.#onUpdate);
    doc.on("destroy", this.#onDestroy);
    if (options.connect !== false) this.connect();
  }

  /** The awareness of the options. Without one, it is created and shared on first use. */
  get awareness(): Awareness {
    if (this.#awareness === undefined) {
      this.#awareness = new Awareness(this.doc);
      if (this.#synced) this.#shareCursors();
    }
    return this.#awareness;
  }

  /** Whether the status is `connected`, as in `y-websocket`. */
  get wsconnected(): boolean {
    return this.#status === "connected";
  }

  /** Whether the status is `connecting`, as in `y-websocket`. */
  get wsconnecting(): boolean {
    return this.#status === "connecting";
  }

  /** True from `connect()` to `disconnect()`, as in `y-websocket`. */
  get shouldConnect(): boolean {
    return this.#connection !== undefined;
  }

  /**
   * Whether the document has been loaded since `connect()`. It stays true while the network is
   * down.
   */
  get synced(): boolean {
    return this.#synced;
  }

  /**
   * Whether the server has stored every edit. If not, warn users before they close the tab. This
   * includes subdocuments, each of which needs its own provider.
   */
  get saved(): boolean {
    return this.#saveState.saved;
  }

  /** Calls the listener for each event with this name. */
  on<Name extends keyof ProviderEvents>(
    name: Name,
    listener: (value: ProviderEvents[Name]) => void,
  ): void {
    this.#listeners.set(name, (this.#listeners.get(name) ?? new Map()).set(listener, "always"));
  }

  /** Calls the listener for the next event with this name. */
  once<Name extends keyof ProviderEvents>(
    name: Name,
    listener: (value: ProviderEvents[Name]) => void,
  ): void {
    this.#listeners.set(name, (this.#listeners.get(name) ?? new Map()).set(listener, "once"));
  }

  /** Removes a listener. */
  off<Name extends keyof ProviderEvents>(
    name: Name,
    listener: (value: ProviderEvents[Name]) => void,
  ): void {
    this.#listeners.get(name)?.delete(listener);
  }

  /** Loads the document, and sends what the server lacks. If it was deleted, this creates it again. */
  connect(): void {
    if (this.#connection !== undefined) return;
    this.#connection = new AbortController();
    this.#incarnation = undefined;
    void this.#run(this.#connection.signal);
    this.#setStatus("connecting");
  }

  /** Ends all requests. Edits that aren't saved stay in `doc`, and are sent after `connect()`. */
  disconnect(): void {
    this.#connection?.abort();
    this.#connection = this.#outbox = undefined;
    this.#setSynced(false);
    // A listener may have connected again.
    if (!this.shouldConnect) this.#setStatus("disconnected");
  }

  /** Disconnects permanently. Wait for {@linkcode saved} first. */
  destroy(): void {
    this.disconnect();
    this.#saveState.destroy();
    if (this.#ownsAwareness) this.#awareness?.destroy();
    this.doc.off("update", this.#onUpdate);
    this.doc.off("destroy", this.#onDestroy);
  }

  readonly #onDestroy = (): void => this.destroy();

  readonly #onUpdate = (update: Uint8Array, origin: unknown): void => {
    if (origin === this || this.#readOnly) return;
    this.#outbox?.add(update);
    this.#saveState.set(false);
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
          this.#shareCursors();
          this.#setSynced(true);
        });
      } catch (error) {
        if (signal.aborted) return;
        this.#outbox = undefined;
        const isDeleted = this.#incarnation !== undefined && isGone(error);
        if (isDeleted) this.disconnect();
        if (isDeleted || hasCode(error, "stream_truncated")) {
          this.#saveState.set(!this.#mayHaveEdits);
        }
        this.#onReadError(error as Error);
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
        if (this.#outbox === outbox) this.#saveState.set(true);
      },
      onError: (error) => this.#emit("error", error),
    });
    /** What the server has, from its state until the end of the stream. */
    let copy: Y.Doc | undefined;
    let isFirst = true, isLoading = true;
    for await (const batch of this.#batches(session.signal)) {
      if (!session.signal.aborted) this.#setStatus("connected");
      session.signal.throwIfAborted();
      if (batch.truncatedOffset !== undefined) {
        this.#saveState.set(!this.#mayHaveEdits);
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
      this.#saveState.set(outbox.isEmpty);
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
      if (signal.aborted) return;
      if (reason) this.#onReadError(reason);
      else this.#setStatus("connected");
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

  #shareCursors(): void {
    const signal = this.#connection?.signal;
    if (this.#awareness && signal) shareCursors(this.#awareness, this.#stream, signal);
  }

  #onReadError(error: Error): void {
    if (this.shouldConnect) this.#setStatus("connecting");
    this.#emit("connection-error", error);
    this.#emit("error", error);
  }

  #setSynced(synced: boolean): void {
    if (this.#synced === synced) return;
    this.#synced = synced;
    this.#emit("synced", synced);
    if (this.#synced === synced) this.#emit("sync", synced);
  }

  #setStatus(status: ProviderEvents["status"]["status"]): void {
    if (this.#status === status) return;
    const wasConnected = this.wsconnected;
    this.#status = status;
    if (wasConnected) this.#emit("connection-close", null);
    if (this.#status === status) this.#emit("status", { status });
  }

  /** An error of a listener is the page's, and must not keep edits from being sent. */
  #emit<Name extends keyof ProviderEvents>(name: Name, value: ProviderEvents[Name]): void {
    const listeners = this.#listeners.get(name);
    for (const [listener, calls] of [...listeners ?? []]) {
      if (calls === "once") listeners?.delete(listener);
      try {
        listener(value as never);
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
