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

import type { Stream, StreamOptions, Ursula } from "@ursula/client";
import { Awareness } from "y-protocols/awareness";
import type * as Y from "yjs";
import { isGone, isProgramError } from "./errors.ts";
import { EditOwner } from "./yjs/edit_owner.ts";
import { cacheOf, type DocumentCache, type KeptCopy, type OpenCacheStore } from "./yjs/cache.ts";
import { shareCursors } from "./yjs/cursors.ts";
import { SaveState } from "./yjs/save_state.ts";
import { Sync } from "./yjs/sync.ts";

export type { CacheStore, KeptCopy, OpenCacheStore } from "./yjs/cache.ts";

/** Options of {@linkcode UrsulaProvider}. */
export interface ProviderOptions {
  /**
   * The awareness instance that shares cursors and names. Publishing your own state requires the
   * `signal` permission.
   */
  readonly awareness?: Awareness | undefined;
  /**
   * Keeps the document and its unsent edits on the device, from its first load until `doc` is
   * destroyed. Each incarnation has its own key, so a cache never undoes a deletion or a restore.
   *
   * ```ts
   * const cache = (key, doc) => new IndexeddbPersistence(`${user.id}/${key}`, doc);
   * ```
   */
  readonly cache?: OpenCacheStore | undefined;
  /**
   * Whether to create a missing document. Otherwise, the provider reports the error, and waits for
   * the document.
   *
   * @default true, unless `readOnly` is set
   */
  readonly create?: boolean | undefined;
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
  /** {@linkcode UrsulaProvider.loaded} has become true. */
  readonly loaded: true;
  /**
   * The document was deleted or replaced. The provider has disconnected, and cleared its cache
   * unless that has unsent edits. To open the current document, use a new `Y.Doc`.
   */
  readonly outdated: Error;
  /** {@linkcode UrsulaProvider.kept} has changed. */
  readonly kept: readonly KeptCopy[];
  /**
   * A request failed and will be retried, or the cache has failed. If the document was deleted, or
   * unsent edits would be saved for another user, the provider disconnects instead. After
   * `disconnect()`, this also reports that it has given up on the last edits.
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

/** For each document and name: the incarnation that any provider has first loaded it from. */
const sources = new WeakMap<Y.Doc, Map<string, string>>();

/** Keeps a `Y.Doc` in sync with a document on the server. */
export class UrsulaProvider {
  /** The local document. */
  readonly doc: Y.Doc;
  readonly #name: string;
  readonly #openStream: (options?: StreamOptions) => Stream<Uint8Array, Uint8Array>;
  readonly #stream: Stream<Uint8Array, Uint8Array>;
  readonly #readOnly: boolean;
  readonly #create: boolean;
  readonly #owner: EditOwner;
  readonly #cache: DocumentCache | undefined;
  /** Resolves when the cache has loaded or failed. */
  readonly #cacheRead: Promise<void> | undefined;
  /** The listeners of each event, and how often they are called. Bindings can use any name. */
  readonly #listeners = new Map<string, Map<(value: never) => void, "always" | "once">>();
  readonly #saveState: SaveState;
  readonly #ownsAwareness: boolean;
  #awareness: Awareness | undefined;
  #kept: readonly KeptCopy[] = [];
  #loaded = false;
  #synced = false;
  #isDestroyed = false;
  /** Whether a connection has outlasted the synchronous code that began it. */
  #hasRun = false;
  #status: ProviderEvents["status"]["status"] = "disconnected";
  /** Exists from `connect()` to `disconnect()`. */
  #connection: AbortController | undefined;
  /** That of the latest connection, which it can outlast. */
  #sync: Sync | undefined;

  /**
   * Opens a document, and by default creates it if necessary. What `doc` contains already is sent, too.
   *
   * @param ursula a client, whose `token` can be a function that renews it
   * @param name name of the bucket and the document, such as `notes/minutes`
   */
  constructor(ursula: Ursula, name: string, doc: Y.Doc, options: ProviderOptions = {}) {
    this.doc = doc;
    this.#name = name;
    this.#awareness = options.awareness;
    this.#ownsAwareness = options.awareness === undefined;
    this.#readOnly = options.readOnly ?? false;
    this.#create = options.create ?? !this.#readOnly;
    // Nobody could read the parts of an update.
    this.#openStream = (more) =>
      ursula.stream(name, { contentType: CONTENT_TYPE, whole: true, ...more });
    this.#stream = this.#openStream();
    this.#owner = new EditOwner(ursula.access);
    this.#saveState = new SaveState(doc, {
      readOnly: this.#readOnly,
      onChange: (saved) => this.#emit("saved", saved),
      onError: (error) => this.#emit("error", error),
    });
    this.#observe();
    this.#cache = options.cache && cacheOf(doc, name, options.cache);
    this.#cacheRead = this.#cache?.loaded.then((hasContent) => {
      void this.#findKept();
      if (hasContent) this.#setLoaded();
    }, this.#onError);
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

  /** Whether `doc` has got its content, from the server or the `cache`, so that you can show it. */
  get loaded(): boolean {
    return this.#loaded;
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

  /**
   * The deleted or replaced documents of this name that the `cache` keeps, oldest first, because the
   * server hasn't confirmed all their edits. Show them to the user: each stays until it is discarded.
   */
  get kept(): readonly KeptCopy[] {
    return this.#kept;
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

  /**
   * Loads the document, and sends what the server lacks. This also works after `destroy()`. If
   * the document that `doc` came from was deleted or replaced, it sends nothing, and emits `outdated`.
   */
  connect(): void {
    if (this.#connection !== undefined) return;
    this.#connection = new AbortController();
    queueMicrotask(() => this.#hasRun ||= this.shouldConnect);
    // The next comparison with the server finds what it hasn't sent.
    this.#sync?.stop();
    this.#sync = this.#startSync();
    if (this.#isDestroyed) this.#revive();
    if (this.shouldConnect) this.#setStatus("connecting");
  }

  /**
   * Stops syncing. Unsent edits still go out for up to 10 seconds, and then {@linkcode saved} becomes
   * true or there is an `error`. Later edits stay in `doc`, and are sent after `connect()`.
   */
  disconnect(): void {
    const connection = this.#connection;
    this.#connection = undefined;
    // React's strict mode discards its first mount at once, and the second has the same content.
    if (this.#saveState.isStored || !this.#hasRun) this.#sync?.stop();
    else this.#sync?.finish();
    connection?.abort();
    this.#setSynced(false);
    // A listener may have connected again.
    if (!this.shouldConnect) this.#setStatus("disconnected");
  }

  /** Disconnects, and releases the document. Destroying the document also calls this. */
  destroy(): void {
    this.disconnect();
    // A listener may have connected again, and its edits have to go out.
    if (this.shouldConnect) return;
    this.#isDestroyed = true;
    this.#saveState.detach();
    if (this.#ownsAwareness) this.#awareness?.destroy();
    this.doc.off("destroy", this.#onDestroy);
  }

  #observe(): void {
    this.doc.on("update", this.#onUpdate);
    this.doc.on("destroy", this.#onDestroy);
  }

  #revive(): void {
    this.#isDestroyed = false;
    if (this.#ownsAwareness) this.#awareness = undefined;
    this.#observe();
    this.#saveState.attach();
  }

  readonly #onDestroy = (): void => this.destroy();

  readonly #onError = (error: Error): void => this.#emit("error", error);

  readonly #onUpdate = (update: Uint8Array, origin: unknown): void => {
    // After `destroy()`, only the first edit matters, which ends `saved`.
    if (this.#isDestroyed) this.doc.off("update", this.#onUpdate);
    if (origin === this) return;
    this.#sync?.add(update);
    if (!this.#readOnly) this.#saveState.set(false);
  };

  #startSync(): Sync {
    const cache = this.#cache;
    return new Sync({
      doc: this.doc,
      origin: this,
      stream: this.#stream,
      openStream: this.#openStream,
      owner: this.#owner,
      readOnly: this.#readOnly,
      create: this.#create,
      findIncarnation: () => this.#findIncarnation(),
      onConnected: () => this.#setStatus("connected"),
      onIncarnation: (incarnation, isRunning) => {
        this.#noteSource(incarnation);
        if (!isRunning || cache?.incarnation !== undefined) return;
        cache?.keep(incarnation).then(() => this.#findKept(), this.#onError);
      },
      onSynced: () => this.#onSynced(),
      onStored: (isStored) => this.#saveState.set(isStored),
      onConfirmed: cache && ((version) => void cache.confirm(version).catch(this.#onError)),
      onReadError: (error) => this.#onReadError(error),
      onError: this.#onError,
      onStop: (error) => void this.#onStop(error),
    });
  }

  async #findIncarnation(): Promise<string | undefined> {
    await this.#cacheRead;
    this.#noteSource(this.#cache?.incarnation);
    return sources.get(this.doc)?.get(this.#name);
  }

  /** Content that went to another incarnation would undo a deletion or a restore. */
  #noteSource(incarnation: string | undefined): void {
    const byName = sources.get(this.doc) ?? new Map<string, string>();
    if (incarnation === undefined || byName.has(this.#name)) return;
    sources.set(this.doc, byName.set(this.#name, incarnation));
  }

  #onSynced(): void {
    const connection = this.#connection;
    this.#setLoaded();
    // A listener may have disconnected.
    if (this.#synced || this.#connection !== connection) return;
    this.#shareCursors();
    this.#setSynced(true);
  }

  async #onStop(error: Error): Promise<void> {
    this.disconnect();
    if (!isGone(error)) return this.#onError(error);
    this.#onReadError(error);
    await this.#cache?.retire().then(() => this.#findKept(), this.#onError);
    if (!this.#isDestroyed) this.#emit("outdated", error);
  }

  async #findKept(): Promise<void> {
    const copies = await this.#cache?.keptCopies().catch(this.#onError);
    if (!copies || copies.length + this.#kept.length === 0) return;
    this.#kept = copies.map(({ doc, discard }) => ({
      doc,
      discard: () => discard().then(() => this.#findKept()),
    }));
    if (!this.#isDestroyed) this.#emit("kept", this.#kept);
  }

  #shareCursors(): void {
    const signal = this.#connection?.signal;
    if (!this.#awareness || !signal) return;
    shareCursors(this.#awareness, this.#stream, signal, (error) => {
      // Viewers often may not send anything.
      if (!this.#readOnly || isProgramError(error)) this.#onError(error);
    });
  }

  #onReadError(error: Error): void {
    if (this.shouldConnect) this.#setStatus("connecting");
    this.#emit("connection-error", error);
    this.#emit("error", error);
  }

  #setLoaded(): void {
    if (this.#loaded) return;
    this.#loaded = true;
    this.#emit("loaded", true);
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
