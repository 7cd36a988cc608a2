/**
 * Interface for stores of objects. `fs.ts`, `memory.ts` and `s3.ts` implement it, and
 * `contract_test.ts` tests all of them.
 *
 * Objects are immutable: a key always has the same data. So callers can retry a `put` whose outcome
 * is unknown, and must use a new key for new data. No operation hangs forever. If the store fails,
 * it rejects with a {@linkcode ColdError}, and if it is aborted, with the signal's reason.
 *
 * @module
 */

import type { Clock } from "../../io/mod.ts";

/** Bytes in several parts. */
export type ByteParts = Iterable<Uint8Array> | AsyncIterable<Uint8Array>;

/** Metadata of an object. */
export interface ObjectStat {
  /** Size in bytes. */
  readonly size: number;
  /**
   * When the object was stored, in ms since the Unix epoch, by the store's clock. For a multipart
   * upload, this is when the upload began. Undefined if each node has its own store.
   */
  readonly modifiedMs?: number | undefined;
}

/** A store for objects. `keys.ts` explains keys and prefixes. */
export interface ColdStore {
  /** Name for messages, such as `s3://bucket/root`, `/data/cold` or `memory`. */
  readonly name: string;
  /** Whether all nodes use the same objects. Otherwise, each node has its own copies. */
  readonly isShared: boolean;
  /** A message for the operator, once an upload has shown that the store ignores its encryption. */
  readonly warning?: string | undefined;
  /**
   * Stores an object of `size` bytes. When this resolves, it is complete and durable. When it
   * rejects, the object is complete or doesn't exist, and an older one with this key may still be
   * there. Each part is used before the next one is requested, and can be overwritten then.
   *
   * @throws ColdError `denied`, `no_bucket`, `unavailable`, `full`
   * @throws RangeError if `parts` have another size
   */
  put(key: string, size: number, parts: ByteParts, signal?: AbortSignal): Promise<void>;
  /**
   * Returns `length` bytes from `start` on, in new memory. Fails if any are missing.
   *
   * @throws ColdError `not_found`, `denied`, `no_bucket`, `unavailable`; `corrupt` if the object is
   * too short
   */
  get(key: string, start: number, length: number, signal?: AbortSignal): Promise<Uint8Array>;
  /**
   * Returns undefined if the object doesn't exist.
   *
   * @throws ColdError `denied`, `no_bucket`, `unavailable`
   */
  stat(key: string, signal?: AbortSignal): Promise<ObjectStat | undefined>;
  /**
   * Deletes an object. Does nothing if it doesn't exist. On a disk, it can exist again if the power
   * fails soon afterwards.
   *
   * @throws ColdError `denied`, `no_bucket`, `unavailable`
   */
  delete(key: string, signal?: AbortSignal): Promise<void>;
  /**
   * Returns all keys that begin with `prefix`, in any order. An object that exists throughout the
   * listing is returned exactly once. Not all stores keep this promise, so use `listing.ts` before
   * you act on a key not being listed.
   *
   * @throws ColdError `denied`, `no_bucket`, `unavailable`, `incomplete`
   */
  list(prefix: string, signal?: AbortSignal): AsyncIterable<string>;
  /**
   * Like {@linkcode ColdStore.list}, with the size of each object. Undefined unless that is cheaper
   * than a `stat` for each. Use {@linkcode sizesOf}.
   */
  listSizes?(prefix: string, signal?: AbortSignal): AsyncIterable<[string, number]> | undefined;
  /**
   * Like {@linkcode ColdStore.list}, without the keys in subfolders. Undefined unless that is cheaper.
   */
  listShallow?(prefix: string, signal?: AbortSignal): AsyncIterable<string> | undefined;
  /**
   * Returns the first segments of all keys, without duplicates, in any order.
   *
   * @throws ColdError `denied`, `no_bucket`, `unavailable`
   */
  folders(signal?: AbortSignal): AsyncIterable<string>;
  /**
   * Makes the existing objects in a folder durable. Undefined for stores where they always are. On
   * a disk, an object may not be durable if a process was killed during `put`.
   *
   * @throws ColdError `unavailable`, `full`
   */
  makeDurable?(prefix: string): Promise<void> | undefined;
  /** Releases all resources. Operations in progress can fail. */
  close(): void;
}

/**
 * Passes on the parts of an object with `size` bytes. Stops between two parts when the signal is
 * aborted.
 *
 * @throws RangeError if they have another size
 */
export async function* exactly(
  size: number,
  parts: ByteParts,
  signal?: AbortSignal,
): AsyncGenerator<Uint8Array> {
  let left = size;
  for await (const part of parts) {
    signal?.throwIfAborted();
    left -= part.length;
    if (left < 0) throw new RangeError(`an object of ${size} bytes got ${-left} more or above`);
    yield part;
  }
  signal?.throwIfAborted();
  if (left > 0) throw new RangeError(`an object of ${size} bytes got ${left} fewer`);
}

/** On S3, one page of a listing costs as much as this many `stat` requests. */
const STATS_PER_PAGE = 12;

/**
 * Returns the sizes of those keys that exist.
 *
 * @param prefix with which all keys begin
 * @throws ColdError as {@linkcode ColdStore.stat}
 */
export async function sizesOf(
  store: ColdStore,
  prefix: string,
  keys: ReadonlySet<string>,
  signal?: AbortSignal,
): Promise<Map<string, number>> {
  const sizes = new Map<string, number>();
  const listing = keys.size > STATS_PER_PAGE ? store.listSizes?.(prefix, signal) : undefined;
  try {
    for await (const [key, size] of listing ?? []) if (keys.has(key)) sizes.set(key, size);
    if (listing !== undefined) return sizes;
  } catch (reason) {
    if (!isIncomplete(reason)) throw reason;
  }
  for (const key of keys) {
    if (sizes.has(key)) continue;
    const stat = await store.stat(key, signal);
    if (stat !== undefined) sizes.set(key, stat.size);
  }
  return sizes;
}

/**
 * Runs a request to a store with a timeout of `msMax`.
 *
 * @throws ColdError `unavailable` if it takes longer
 */
export async function within<T>(
  store: ColdStore,
  clock: Pick<Clock, "setTimer">,
  msMax: number,
  ask: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const late = new AbortController();
  const detail = `no response within ${msMax} ms`;
  const timer = clock.setTimer(
    msMax,
    () => late.abort(new ColdError("unavailable", store.name, undefined, detail)),
  );
  try {
    return await ask(late.signal);
  } finally {
    timer.cancel();
  }
}

/**
 * Why an operation failed:
 *
 * | kind | | try again |
 * | --- | --- | --- |
 * | `not_found` | the object doesn't exist | no |
 * | `denied` | the store refuses the credentials, permissions or region | after they were corrected |
 * | `no_bucket` | the bucket or folder doesn't exist | after it was created |
 * | `foreign` | the store contains objects of another cluster | after the right one was configured |
 * | `unavailable` | the store is unreachable, too slow or overloaded, or the connection broke | yes |
 * | `full` | there is no room | yes, when there is some |
 * | `corrupt` | the object is damaged, too short, or another one | on another node |
 * | `incomplete` | a listing lacks keys | after the store was repaired |
 */
export type ColdErrorKind =
  | "not_found"
  | "denied"
  | "no_bucket"
  | "foreign"
  | "unavailable"
  | "full"
  | "corrupt"
  | "incomplete";

export interface ColdErrorOptions {
  /** The original error. */
  readonly cause?: unknown;
  /** Position of the damage in the stored object. */
  readonly offset?: number;
}

/** An error of a cold store. */
export class ColdError extends Error {
  readonly kind: ColdErrorKind;
  readonly store: string;
  readonly key: string | undefined;
  /** Position of the damage in the stored object; undefined for other errors. */
  readonly offset: number | undefined;

  /**
   * @param store name of the store
   * @param key of the object, a prefix, or undefined if the whole store is affected
   * @param detail the reason, in one line
   */
  constructor(
    kind: ColdErrorKind,
    store: string,
    key: string | undefined,
    detail: string,
    options: ColdErrorOptions = {},
  ) {
    const place = key ? `${store}: ${key}` : store;
    super(
      options.offset === undefined
        ? `${place}: ${detail}`
        : `${place}: damaged at byte ${options.offset}: ${detail}`,
      options.cause === undefined ? undefined : { cause: options.cause },
    );
    this.kind = kind;
    this.store = store;
    this.key = key;
    this.name = "ColdError";
    this.offset = options.offset;
  }
}

/** Whether an error says that an object is missing or damaged, and not just out of reach. */
export function isLoss(reason: unknown): reason is ColdError {
  return reason instanceof ColdError && (reason.kind === "not_found" || reason.kind === "corrupt");
}

/** Whether an error says that a listing lacks keys. */
export function isIncomplete(reason: unknown): reason is ColdError {
  return reason instanceof ColdError && reason.kind === "incomplete";
}

/** Returns the first segments of keys, without duplicates. */
export function foldersOf(keys: Iterable<string>): Set<string> {
  return new Set(Array.from(keys, (key) => key.slice(0, key.indexOf("/"))));
}

/** Waits for the promise `outcome`, but rejects as soon as the signal is aborted. */
export function unlessAborted<T>(
  outcome: Promise<T>,
  signal: AbortSignal | undefined,
): Promise<T> {
  if (signal === undefined) return outcome;
  return new Promise((resolve, reject) => {
    const abort = () => reject(signal.reason);
    if (signal.aborted) abort();
    else signal.addEventListener("abort", abort, { once: true });
    const over = () => signal.removeEventListener("abort", abort);
    outcome.then((value) => {
      over();
      resolve(value);
    }, (error) => {
      over();
      reject(error);
    });
  });
}

/** Passes all calls to another store. Subclasses override some of them. */
export class ColdStoreWrapper implements ColdStore {
  readonly inner: ColdStore;

  constructor(inner: ColdStore) {
    this.inner = inner;
  }

  get name(): string {
    return this.inner.name;
  }

  get isShared(): boolean {
    return this.inner.isShared;
  }

  get warning(): string | undefined {
    return this.inner.warning;
  }

  put(key: string, size: number, parts: ByteParts, signal?: AbortSignal): Promise<void> {
    return this.inner.put(key, size, parts, signal);
  }

  get(key: string, start: number, length: number, signal?: AbortSignal): Promise<Uint8Array> {
    return this.inner.get(key, start, length, signal);
  }

  stat(key: string, signal?: AbortSignal): Promise<ObjectStat | undefined> {
    return this.inner.stat(key, signal);
  }

  delete(key: string, signal?: AbortSignal): Promise<void> {
    return this.inner.delete(key, signal);
  }

  list(prefix: string, signal?: AbortSignal): AsyncIterable<string> {
    return this.inner.list(prefix, signal);
  }

  listSizes(prefix: string, signal?: AbortSignal): AsyncIterable<[string, number]> | undefined {
    return this.inner.listSizes?.(prefix, signal);
  }

  listShallow(prefix: string, signal?: AbortSignal): AsyncIterable<string> | undefined {
    return this.inner.listShallow?.(prefix, signal);
  }

  folders(signal?: AbortSignal): AsyncIterable<string> {
    return this.inner.folders(signal);
  }

  makeDurable(prefix: string): Promise<void> | undefined {
    return this.inner.makeDurable?.(prefix);
  }

  close(): void {
    this.inner.close();
  }
}
