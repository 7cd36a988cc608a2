/**
 * What a client remembers about the streams that it has written to, so that a new `Stream` object for
 * each append costs no more than one for all.
 *
 * @module
 */

import type { StreamRef } from "../resources/stream_ref.ts";
import { isPage } from "../runtime.ts";
import type { Author, TokenRecord } from "../transport/author.ts";
import type { Nodes } from "../transport/nodes.ts";
import type { KnownIdentity } from "./producer.ts";

/** What is remembered about a stream. */
export interface KnownStream extends TokenRecord {
  /** Only a guess: somebody may have created the stream again with another one. */
  contentType?: string | undefined;
  /** The identities that no `Stream` object uses at the moment. */
  readonly idle: Set<KnownIdentity>;
  /** How often this client may have deleted or replaced the stream. */
  deletions: number;
  /** When an append was last stored. */
  storedMs?: number;
}

/** Each takes about 500 bytes. */
const STREAMS_MAX = 10_000;

/** All connections of a client have the same `Nodes`. */
const caches = new WeakMap<Nodes, Map<string, KnownStream>>();

/** Returns what is remembered. The streams that were used least recently are forgotten. */
export function knownOf(stream: StreamRef): KnownStream {
  const cache = cacheOf(stream), key = keyOf(stream);
  const found = cache.get(key);
  // Keeping the order costs time, and only matters once the cache is full.
  if (found && cache.size < STREAMS_MAX) return found;
  const known = found ?? { idle: new Set(), deletions: 0 };
  cache.delete(key);
  cache.set(key, known);
  if (cache.size > STREAMS_MAX) cache.delete(cache.keys().next().value as string);
  return known;
}

/** Returns an author for writes to a stream, or undefined if the client has no token function. */
export function authorOf(stream: StreamRef): Author | undefined {
  const { connection } = stream;
  if (typeof connection.options.token !== "function") return undefined;
  // A page has one user at a time, and that may not be the one who has last written to the stream.
  return connection.author(isPage() ? connection.tokenRecord : knownOf(stream));
}

/**
 * Waits for a request that deletes or replaces a stream. Whatever its outcome, the stream's producers
 * then start again, because a new stream doesn't know their sequence numbers.
 */
export function deleting<T>(stream: StreamRef, request: Promise<T>): Promise<T> {
  return request.finally(() => {
    const known = cacheOf(stream).get(keyOf(stream));
    if (known) known.deletions++;
  });
}

function cacheOf({ connection: { nodes } }: StreamRef): Map<string, KnownStream> {
  let cache = caches.get(nodes);
  if (!cache) {
    cache = new Map();
    caches.set(nodes, cache);
  }
  return cache;
}

/** A stream of the default bucket has two names. */
function keyOf({ name }: StreamRef): string {
  return name.includes("/") ? name : `_default/${name}`;
}
