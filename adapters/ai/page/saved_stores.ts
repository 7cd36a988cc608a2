/**
 * Where unsent changes are kept: in a tab's `sessionStorage`, or in a storage that the app provides.
 * Nothing here throws if a storage is missing, forbidden, full or damaged.
 *
 * @module
 */

import { platform } from "@ursula/client";
import { generateId } from "ai";
import type { Entry } from "./outbox.ts";

/** A synchronous storage with the interface of `localStorage`. */
export interface ChatStorage {
  /** The number of keys. */
  readonly length: number;
  /** Returns the key at this position. */
  key(index: number): string | null;
  /** Returns the value of a key, or null if there is none. */
  getItem(key: string): string | null;
  /** Stores a value. It can throw if the storage is full. */
  setItem(key: string, value: string): void;
  /** Removes a key. */
  removeItem(key: string): void;
}

/** A change as it is stored. */
export interface Saved extends Pick<Entry, "change" | "body"> {
  /**
   * Missing from what early releases have saved. Until the token function has returned, it is missing
   * in a tab, and provisional in a {@linkcode LastingStore}.
   */
  readonly owner?: string | undefined;
  /** In a tab, instead of an `owner`: the only user in whose name it may be sent after a reload. */
  readonly lastUser?: string | undefined;
  /** Its owner may not be its author, so only `retry()` sends it. */
  readonly isHeld?: boolean | undefined;
  readonly isIncomplete?: boolean | undefined;
  /** The bodies, as JSON, with which the question of this id was sent. */
  readonly bodies?: readonly string[] | undefined;
  /** Orders the changes of a {@linkcode LastingStore}. */
  readonly savedAt?: number | undefined;
}

/** The saved changes of all chats. */
export interface Store {
  /** Returns the changes of a chat, the oldest first. */
  read(stream: string): Saved[];
  /** Adds or replaces one change. Returns false if that has failed. */
  put(stream: string, saved: Saved): boolean;
  /** Removes one change only, because a view that was left can still be sending others. */
  remove(stream: string, id: string): void;
  /** Returns the owner that {@linkcode setUser} has stored since the last `clear()`. */
  user(): string | undefined;
  setUser(owner: string): void;
  clear(): void;
}

const TAB_PREFIX = "ursula-chat:";
const TAB_KEY = "ursula-tab";
const TAB_USER_KEY = "ursula-user";
const LASTING_PREFIX = "ursula-unsent:";
const LASTING_USER_KEY = `${LASTING_PREFIX}user`;
const METHODS = ["key", "getItem", "setItem", "removeItem"] as const;

const memory = new platform.MemoryStorage();

/** A content script's `sessionStorage` is the site's. @throws if the page must not use storage */
function tabStorage(): ChatStorage {
  return platform.isContentScript() ? memory : sessionStorage;
}

/** Has one key for each chat, with a list of changes. */
export class TabStore implements Store {
  /** Returns the store of this tab. Servers have a `sessionStorage` too, which all users would share. */
  static current(): TabStore | undefined {
    return "document" in globalThis ? new TabStore() : undefined;
  }

  /** Returns an id that lasts until the tab is closed or its user logs out. */
  id(): string | undefined {
    return orUndefined(() => {
      const id = tabStorage().getItem(TAB_KEY) ?? generateId();
      tabStorage().setItem(TAB_KEY, id);
      return id;
    });
  }

  /** Returns the chats that have changes. */
  streams(): string[] {
    const keys = orUndefined(() => keysOf(tabStorage(), TAB_PREFIX)) ?? [];
    return keys.map((key) => key.slice(TAB_PREFIX.length));
  }

  read(stream: string): Saved[] {
    const parse = (): Saved[] => JSON.parse(tabStorage().getItem(TAB_PREFIX + stream) ?? "[]");
    return orUndefined(() => parse().filter(({ change }) => change.id)) ?? [];
  }

  put(stream: string, saved: Saved): boolean {
    const all = this.read(stream);
    const at = all.findIndex(({ change }) => change.id === saved.change.id);
    all[at < 0 ? all.length : at] = saved;
    return this.#write(stream, all);
  }

  remove(stream: string, id: string): void {
    this.#write(stream, this.read(stream).filter(({ change }) => change.id !== id));
  }

  user(): string | undefined {
    return orUndefined(() => tabStorage().getItem(TAB_USER_KEY) ?? undefined);
  }

  setUser(owner: string): void {
    orUndefined(() => tabStorage().removeItem(TAB_USER_KEY));
    orUndefined(() => tabStorage().setItem(TAB_USER_KEY, owner));
  }

  clear(): void {
    for (const stream of this.streams()) this.#write(stream, []);
    for (const key of [TAB_KEY, TAB_USER_KEY]) orUndefined(() => tabStorage().removeItem(key));
  }

  #write(stream: string, all: readonly Saved[]): boolean {
    return orUndefined(() => {
      if (all.length > 0) tabStorage().setItem(TAB_PREFIX + stream, JSON.stringify(all));
      else tabStorage().removeItem(TAB_PREFIX + stream);
      return true;
    }) ?? false;
  }
}

/** The newest `savedAt`. Several messages can be sent within a millisecond. */
let lastSavedAt = 0;

/**
 * Has one key for each question or edit. Tabs share the storage without a lock, so they would
 * overwrite each other's lists.
 */
export class LastingStore implements Store {
  readonly #storage: ChatStorage;

  /** @throws {TypeError} if this isn't a synchronous storage */
  constructor(storage: ChatStorage) {
    const hasMethods = METHODS.every((name) => typeof storage[name] === "function");
    const isAsync = orUndefined(() => Object(storage.getItem(LASTING_PREFIX)).then) !== undefined;
    if (!hasMethods || isAsync || !("length" in storage)) {
      throw new TypeError(
        "The chat's `storage` must be synchronous, and have the interface of localStorage: " +
          "length, key(), getItem(), setItem() and removeItem().",
      );
    }
    this.#storage = storage;
  }

  read(stream: string): Saved[] {
    const keys = this.#keys(keyOf(stream, ""));
    const all = keys.flatMap((key) => orUndefined(() => this.#readKey(key)) ?? []);
    return all.sort((a, b) => (a.savedAt ?? 0) - (b.savedAt ?? 0));
  }

  put(stream: string, saved: Saved): boolean {
    lastSavedAt = Math.max(Date.now(), lastSavedAt + 1);
    return orUndefined(() => {
      const text = JSON.stringify({ savedAt: lastSavedAt, ...saved });
      this.#storage.setItem(keyOf(stream, saved.change.id), text);
      return true;
    }) ?? false;
  }

  remove(stream: string, id: string): void {
    orUndefined(() => this.#storage.removeItem(keyOf(stream, id)));
  }

  user(): string | undefined {
    return orUndefined(() => this.#storage.getItem(LASTING_USER_KEY) ?? undefined);
  }

  setUser(owner: string): void {
    // A full storage must not keep the previous user.
    orUndefined(() => this.#storage.removeItem(LASTING_USER_KEY));
    orUndefined(() => this.#storage.setItem(LASTING_USER_KEY, owner));
  }

  clear(): void {
    for (const key of this.#keys(LASTING_PREFIX)) orUndefined(() => this.#storage.removeItem(key));
  }

  #keys(prefix: string): string[] {
    return orUndefined(() => keysOf(this.#storage, prefix)) ?? [];
  }

  #readKey(key: string): Saved | undefined {
    const saved = JSON.parse(this.#storage.getItem(key) ?? "null");
    const isMessage = Array.isArray(saved?.change?.message?.parts);
    return isMessage && typeof saved.change.id === "string" ? saved : undefined;
  }
}

/** The quotes keep the name of one chat from being the beginning of another's. */
function keyOf(stream: string, id: string): string {
  return `${LASTING_PREFIX}${JSON.stringify(stream)}:${id}`;
}

function keysOf(storage: ChatStorage, prefix: string): string[] {
  const keys = Array.from({ length: storage.length }, (_, at) => storage.key(at) ?? "");
  return keys.filter((key) => key.startsWith(prefix));
}

function orUndefined<T>(use: () => T): T | undefined {
  try {
    return use();
  } catch {
    return undefined;
  }
}
