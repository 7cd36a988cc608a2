/**
 * Keeps a document on the device, with one store for each incarnation.
 *
 * Yjs merges whatever it gets, so a store that two incarnations shared would bring erased text back.
 * With separate stores, no crash and no other tab can mix them. A further store, the _index_, only
 * names incarnations: the latest, so that the document also opens without a network, and the outdated
 * ones that are kept.
 *
 * An outdated store is kept if it has an edit that the server hasn't confirmed, because a failover to
 * a standby looks like an erasure. Each store records the confirmed version, and any edit beyond that
 * marks it. So an edit is its own mark: no crash can separate the two, and no tab can clear the mark
 * of another. A store without that record, as from 0.9.0, is marked until its first sync.
 *
 * @module
 */

import * as Y from "yjs";
import { decodeVersion, encodeVersion, hasEditsBeyond, unionOf } from "./versions.ts";

/** A store for a document, such as the `IndexeddbPersistence` of `y-indexeddb`. */
export interface CacheStore {
  /** Resolves when the document has the store's content. */
  readonly whenSynced: Promise<unknown>;
  /** Returns a value that is kept beside the document. */
  get(key: string): Promise<unknown>;
  /** Keeps a value beside the document. */
  set(key: string, value: string): Promise<unknown>;
  /** Closes the store, and deletes its data. */
  clearData(): Promise<unknown>;
}

/** Opens the store with this key. It loads `doc`, and saves its changes until `doc` is destroyed. */
export type OpenCacheStore = (key: string, doc: Y.Doc) => CacheStore;

/** A deleted or replaced document that stays on the device, because it may have unsent edits. */
export interface KeptCopy {
  /**
   * The whole old document, to show or export. Don't merge it into the current one, which would
   * bring erased text back.
   */
  readonly doc: Y.Doc;
  /** Deletes it from the device. If another tab has added edits since, it is offered again. */
  discard(): Promise<void>;
}

/** In the index: the latest incarnation, or an empty string. */
const INCARNATION = "incarnation";
/** In the index: the outdated incarnations that still have a store, separated by spaces. */
const KEPT = "kept";
/** In the store of an incarnation: the version that the server has confirmed. */
const CONFIRMED = "confirmed";

/** A `Y.Doc` keeps its content when its provider is replaced, so it has to keep its incarnation. */
const caches = new WeakMap<Y.Doc, Map<string, DocumentCache>>();

/** Returns the cache of a document, and starts to load it if it is new. */
export function cacheOf(doc: Y.Doc, name: string, open: OpenCacheStore): DocumentCache {
  const byName = caches.get(doc) ?? new Map<string, DocumentCache>();
  const cache = byName.get(name) ?? new DocumentCache(doc, name, open);
  caches.set(doc, byName.set(name, cache));
  return cache;
}

/** The stores of one document. Its promises reject with their errors. */
export class DocumentCache {
  /** Resolves when the document has what was cached, to whether there was anything. */
  readonly loaded: Promise<boolean>;
  readonly #doc: Y.Doc;
  readonly #name: string;
  readonly #open: OpenCacheStore;
  /** A store that is closed early never finishes loading. */
  readonly #destroyed: Promise<unknown>;
  #incarnation: string | undefined;
  #store: CacheStore | undefined;
  #isCleared = false;
  #confirmed = Y.emptySnapshot;
  #isConfirmationQueued = false;
  /** The end of the last operation on the stores. They run one at a time. */
  #queue: Promise<unknown> = Promise.resolve();

  constructor(doc: Y.Doc, name: string, open: OpenCacheStore) {
    this.#doc = doc;
    this.#name = name;
    this.#open = open;
    this.#destroyed = new Promise((resolve) => doc.once("destroy", resolve));
    this.loaded = this.#load();
  }

  /** The incarnation that the document's content is from. Once set, it never changes. */
  get incarnation(): string | undefined {
    return this.#incarnation;
  }

  /** Starts to cache a document that has come from the server. */
  async keep(incarnation: string): Promise<void> {
    if (this.#incarnation !== undefined) return;
    this.#incarnation = incarnation;
    await this.#enqueue(async () => {
      // In this order, a closing tab leaves no store that the index doesn't name and nobody clears.
      await this.#withIndex(async (index) => {
        // Another tab may have cached an earlier incarnation since this one has read the index.
        const previous = await latestIn(index);
        if (previous !== undefined && previous !== incarnation) {
          await setKept(index, previous, true);
        }
        await index.set(INCARNATION, incarnation);
        // A server can come back with its data, and then the store is no longer outdated.
        await setKept(index, incarnation, false);
      });
      await this.#attach(incarnation);
    });
  }

  /** Records that the server has this version. */
  async confirm(version: Y.Snapshot): Promise<void> {
    const incarnation = this.#incarnation;
    if (incarnation === undefined) return;
    this.#confirmed = unionOf(this.#confirmed, version);
    if (this.#isConfirmationQueued) return;
    this.#isConfirmationQueued = true;
    await this.#enqueue(async () => {
      this.#isConfirmationQueued = false;
      if (this.#isCleared) return;
      // The last edits are confirmed after the document has closed its store.
      const record = (store: CacheStore) => this.#record(store);
      if (this.#doc.isDestroyed) return await this.#withStore(incarnation, record);
      if (this.#store === undefined) return;
      // The store can be closed at any time, also by another tab.
      await record(this.#store).catch(() => this.#withStore(incarnation, record));
    });
  }

  /** Ends this incarnation: deletes what is cached of it, unless that has unconfirmed edits. */
  retire(): Promise<void> {
    return this.#enqueue(async () => {
      const incarnation = this.#incarnation;
      if (incarnation === undefined) return;
      const wasKept = await this.#keepOrClear(incarnation);
      // The user can type while the store is being deleted.
      if (!wasKept && hasEditsBeyond(this.#doc, this.#confirmed)) {
        await this.#keepOrClear(incarnation);
      }
    });
  }

  /** Loads the outdated incarnations that have unconfirmed edits, and deletes the others. */
  keptCopies(): Promise<KeptCopy[]> {
    return this.#enqueue(async () => {
      const copies: KeptCopy[] = [];
      for (const incarnation of await this.#withIndex(keptIn)) {
        const doc = await this.#copyOrClear(incarnation);
        if (doc === undefined) continue;
        const shown = Y.snapshot(doc);
        const discard = async (): Promise<void> => {
          await this.#enqueue(() => this.#copyOrClear(incarnation, shown));
        };
        copies.push({ doc, discard });
      }
      return copies;
    });
  }

  async #load(): Promise<boolean> {
    const incarnation = await this.#withIndex(latestIn);
    if (incarnation === undefined) return false;
    this.#incarnation = incarnation;
    await this.#attach(incarnation);
    return !this.#doc.isDestroyed && this.#doc.store.clients.size > 0;
  }

  async #attach(incarnation: string): Promise<void> {
    if (this.#doc.isDestroyed || this.#isCleared) return;
    this.#store = this.#open(`${this.#name}//${incarnation}`, this.#doc);
    // Another tab may delete the store before this one learns that it is outdated.
    const reading = Promise.all([this.#readConfirmed(this.#store), this.#store.whenSynced]);
    await Promise.race([reading, this.#destroyed]);
  }

  async #readConfirmed(store: CacheStore): Promise<void> {
    const stored = decodeVersion(await store.get(CONFIRMED));
    this.#confirmed = unionOf(this.#confirmed, stored);
  }

  /** Adds to what other tabs have recorded. A lost update only keeps a store that could go. */
  async #record(store: CacheStore): Promise<void> {
    // The write doesn't wait for the read, because a page that is closing gets no results.
    const own = encodeVersion(this.#confirmed);
    await Promise.all([this.#readConfirmed(store), store.set(CONFIRMED, own)]);
    const all = encodeVersion(this.#confirmed);
    if (all !== own) await store.set(CONFIRMED, all);
  }

  /** Returns whether the document's own store is kept. */
  async #keepOrClear(incarnation: string): Promise<boolean> {
    // Only a new load has the edits of other tabs.
    const isKept = await this.#withStore(incarnation, async (store, stored) => {
      await this.#readConfirmed(store);
      if ([stored, this.#doc].some((doc) => hasEditsBeyond(doc, this.#confirmed))) {
        // Another tab may have deleted the store before this one's edits.
        Y.applyUpdate(stored, Y.encodeStateAsUpdate(this.#doc));
        await this.#record(store);
        return true;
      }
      const own = this.#store;
      this.#store = undefined;
      this.#isCleared = true;
      await Promise.all([own?.clearData(), store.clearData()]);
      return false;
    });
    await this.#withIndex(async (index) => {
      if (isKept) await setKept(index, incarnation, true);
      // Another tab may have opened the next incarnation.
      if (await latestIn(index) === incarnation) await index.set(INCARNATION, "");
    });
    return isKept;
  }

  /**
   * Returns the content of a kept store, or deletes it if none of its edits is needed.
   *
   * @param discarded the edits that aren't needed; by default, the confirmed ones
   */
  async #copyOrClear(incarnation: string, discarded?: Y.Snapshot): Promise<Y.Doc | undefined> {
    // Another tab may have discarded it, or found that it is current again.
    if (!(await this.#withIndex(keptIn)).includes(incarnation)) return undefined;
    const copy = await this.#withStore(incarnation, async (store, stored) => {
      const needless = discarded ?? decodeVersion(await store.get(CONFIRMED));
      if (hasEditsBeyond(stored, needless)) {
        const doc = new Y.Doc();
        Y.applyUpdate(doc, Y.encodeStateAsUpdate(stored));
        return doc;
      }
      const own = incarnation === this.#incarnation ? this.#store : undefined;
      if (own !== undefined) this.#store = undefined;
      await Promise.all([own?.clearData(), store.clearData()]);
      return undefined;
    });
    if (copy === undefined) await this.#withIndex((index) => setKept(index, incarnation, false));
    return copy;
  }

  #enqueue<T>(operation: () => Promise<T>): Promise<T> {
    const result = this.#queue.then(operation);
    this.#queue = result.catch(() => {});
    return result;
  }

  /** Loads the store of an incarnation into a temporary document. */
  #withStore<T>(incarnation: string, use: UseStore<T>): Promise<T> {
    return this.#withKey(incarnation, async (store, doc) => {
      // `whenSynced` doesn't reject if the store can't be opened, but `get()` does.
      await Promise.all([store.get(CONFIRMED), store.whenSynced]);
      return await use(store, doc);
    });
  }

  #withIndex<T>(use: UseStore<T>): Promise<T> {
    return this.#withKey("index", use);
  }

  async #withKey<T>(key: string, use: UseStore<T>): Promise<T> {
    const doc = new Y.Doc();
    try {
      return await use(this.#open(`${this.#name}//${key}`, doc), doc);
    } finally {
      doc.destroy();
    }
  }
}

type UseStore<T> = (store: CacheStore, doc: Y.Doc) => Promise<T>;

async function latestIn(index: CacheStore): Promise<string | undefined> {
  const incarnation = await index.get(INCARNATION);
  return typeof incarnation === "string" && incarnation !== "" ? incarnation : undefined;
}

async function keptIn(index: CacheStore): Promise<string[]> {
  const list = await index.get(KEPT);
  return typeof list === "string" && list !== "" ? list.split(" ") : [];
}

async function setKept(index: CacheStore, incarnation: string, isKept: boolean): Promise<void> {
  const list = await keptIn(index);
  if (list.includes(incarnation) === isKept) return;
  const next = isKept ? [...list, incarnation] : list.filter((one) => one !== incarnation);
  await index.set(KEPT, next.join(" "));
}
