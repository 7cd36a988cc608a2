/**
 * Remembers the unfinished responses of the durable `fetch`.
 *
 * @module
 */

import { MemoryStorage } from "../memory_storage.ts";
import type { Ursula } from "../mod.ts";
import { isContentScript } from "../runtime.ts";
import { Turns } from "../turns.ts";

/** A store, such as `sessionStorage`, that tracks unfinished responses. */
export interface ResponseStorage {
  /** Returns the value for a name, or null if there is none. */
  getItem(name: string): string | null | Promise<string | null>;
  /** Stores a value, replacing any earlier value. */
  setItem(name: string, value: string): unknown;
  /** Removes the value for a name. */
  removeItem(name: string): unknown;
}

/** Signed URLs are valid for as long. */
const DAY_SECONDS = 86_400;
const PREFIX = "ursula:";

/**
 * Returns a store that tracks unfinished responses in streams, so that every device with read
 * permission can resume them. Outside of browsers, it also needs the same credentials.
 *
 * @param path the prefix of the stream names, such as `answers`
 */
export function storageIn(ursula: Pick<Ursula, "stream">, path: string): ResponseStorage {
  const streamOf = (name: string) => ursula.stream<string>(`${path}/${name}`);
  const setItem = async (name: string, value: string) => {
    await streamOf(name).create({ ttlSeconds: DAY_SECONDS });
    await streamOf(name).append(value);
  };
  return {
    async getItem(name) {
      if (!await streamOf(name).info()) return null;
      return (await streamOf(name).last(1)).messages[0] || null;
    },
    setItem,
    removeItem: (name) => setItem(name, ""),
  };
}

/** An unfinished response. This is a stored format. */
export interface Known {
  /** Identifies the request. */
  readonly request: string;
  /** The name of its attempt. Responses that early releases have saved have none. */
  readonly attempt?: string | undefined;
  /** Path of its signed URL, and what signs it. Until it has begun, there is no signature. */
  readonly path: string;
  readonly signed: Readonly<Record<string, string>>;
  readonly type: string;
  /** Its status and headers, as in `Upstream-Response`. */
  readonly head?: string | undefined;
}

/** Changes a storage in the order of the calls. If that fails, only a reload loses the response. */
export class Unfinished {
  readonly #storage: ResponseStorage;
  readonly #changes = new Turns();
  /** What the storage has failed to forget. */
  readonly #ended = new Set<string>();

  constructor(storage: ResponseStorage = ownStorage()) {
    this.#storage = storage;
  }

  async get(name: string): Promise<Known | undefined> {
    await this.#changes.settled(name);
    const stored = await this.#stored(name);
    return stored && this.#ended.has(idOf(stored)) ? undefined : stored;
  }

  /** Remembers a new request instead of any other. */
  set(name: string, known: Known): Promise<void> {
    return this.#change(name, () => this.#storage.setItem(PREFIX + name, JSON.stringify(known)));
  }

  /** Replaces or forgets what is known, unless another request has taken its place. */
  update(name: string, before: Known, after?: Known): void {
    void this.#change(name, async () => {
      const id = idOf(before);
      if (!after) this.#ended.add(id);
      const stored = await this.#stored(name);
      if (stored && idOf(stored) === id) {
        if (after) await this.#storage.setItem(PREFIX + name, JSON.stringify(after));
        else await this.#storage.removeItem(PREFIX + name);
      }
      this.#ended.delete(id);
    });
  }

  async #stored(name: string): Promise<Known | undefined> {
    const text = await this.#storage.getItem(PREFIX + name);
    return text ? JSON.parse(text) : undefined;
  }

  async #change(name: string, change: () => unknown): Promise<void> {
    await this.#changes.run(name, change).catch(() => {});
  }
}

function idOf({ attempt, path }: Known): string {
  return attempt ?? path;
}

function ownStorage(): ResponseStorage {
  try {
    if (!isContentScript() && globalThis.sessionStorage) return sessionStorage;
  } catch {
    // The page must not use it.
  }
  return new MemoryStorage();
}
