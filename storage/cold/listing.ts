/**
 * Listings that are checked, for callers that act on a key not being listed.
 *
 * Some stores end a listing early without an error. Stores list keys in order, so a folder can have
 * an _end mark_: an empty object, `zz.end`, that sorts after all other keys. A listing is incomplete
 * if it lacks the mark, or another key that the caller knows, although a `stat` finds that key.
 *
 * @module
 */

import { checkedKey } from "./keys.ts";
import { ColdError, type ColdStore, isIncomplete } from "./store.ts";

/** How to list a folder. */
export interface ListingOptions {
  /** Keys that have existed. They may have been deleted since. */
  readonly known?: Iterable<string>;
  /** Whether the keys in subfolders may be left out. */
  readonly isShallow?: boolean;
  readonly signal?: AbortSignal | undefined;
}

/** The keys that a store has listed. */
export interface Listing {
  readonly keys: ReadonlySet<string>;
  /** An error of the kind `incomplete`, if there are more keys. */
  readonly gap: ColdError | undefined;
}

/** Writes the end mark of a folder. @throws ColdError */
export function markEnd(store: ColdStore, prefix: string, signal?: AbortSignal): Promise<void> {
  return store.put(endKey(prefix), 0, [new Uint8Array(0)], signal);
}

/** Lists a folder, without its end mark, and checks the result. @throws ColdError */
export async function checkedListing(
  store: ColdStore,
  prefix: string,
  { known = [], isShallow = false, signal }: ListingOptions = {},
): Promise<Listing> {
  const expected = new Set([endKey(prefix), ...known]);
  /** Keys that existed before the current listing began. Others may be newer than it. */
  const found = new Set<string>();
  for (;;) {
    const shallow = isShallow ? store.listShallow?.(prefix, signal) : undefined;
    const { keys, gap } = await collected(shallow ?? store.list(prefix, signal));
    const unlisted = gap ? undefined : await firstUnlisted(store, expected, keys, signal);
    keys.delete(endKey(prefix));
    if (unlisted === undefined) return { keys, gap };
    if (found.has(unlisted)) {
      // mark: a listing lacks a key that exists
      return { keys, gap: incompleteListing(store.name, prefix, `it lacks ${unlisted}`) };
    }
    found.add(unlisted);
  }
}

/** Like {@linkcode checkedListing}. @throws ColdError, `incomplete` if the listing has a gap */
export async function completeListing(
  store: ColdStore,
  prefix: string,
  options?: ListingOptions,
): Promise<string[]> {
  const { keys, gap } = await checkedListing(store, prefix, options);
  if (gap !== undefined) throw gap;
  return [...keys];
}

/** Returns the keys of a listing, even if it is known to be incomplete. @throws ColdError */
export async function collected(
  listing: AsyncIterable<string>,
): Promise<Listing & { readonly keys: Set<string> }> {
  const keys = new Set<string>();
  try {
    for await (const key of listing) keys.add(key);
    return { keys, gap: undefined };
  } catch (reason) {
    if (isIncomplete(reason)) return { keys, gap: reason };
    throw reason;
  }
}

/** Returns the error for a listing that lacks keys. @param sign how that is known */
export function incompleteListing(store: string, prefix: string, sign: string): ColdError {
  const detail = `the store's listing is incomplete: ${sign}; upgrade or replace the store`;
  return new ColdError("incomplete", store, prefix, detail);
}

async function firstUnlisted(
  store: ColdStore,
  expected: ReadonlySet<string>,
  listed: ReadonlySet<string>,
  signal: AbortSignal | undefined,
): Promise<string | undefined> {
  for (const key of expected) {
    if (!listed.has(key) && await store.stat(key, signal) !== undefined) return key;
  }
}

function endKey(prefix: string): string {
  return checkedKey(`${prefix}zz.end`);
}
