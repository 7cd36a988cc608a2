/**
 * What a client remembers about the streams that it has written to, so that a new `Stream` object for
 * each append costs no more than one for all.
 *
 * @module
 */

import type { StreamRef } from "../resources/stream_ref.ts";
import type { Connection } from "../transport/connection.ts";
import type { ProducerIdentity } from "./producer.ts";

/** What is remembered about a stream. */
export interface KnownStream {
  /** Only a guess: somebody may have created the stream again with another one. */
  contentType?: string | undefined;
  /** The identities that no `Stream` object uses at the moment. */
  readonly idle: Set<ProducerIdentity>;
}

/** Each takes about 500 bytes. */
const STREAMS_MAX = 10_000;

const caches = new WeakMap<Connection, Map<string, KnownStream>>();

/** Returns what is remembered. The streams that were used least recently are forgotten. */
export function knownOf({ connection, name }: StreamRef): KnownStream {
  let cache = caches.get(connection);
  if (!cache) {
    cache = new Map();
    caches.set(connection, cache);
  }
  const found = cache.get(name);
  // Keeping the order costs time, and only matters once the cache is full.
  if (found && cache.size < STREAMS_MAX) return found;
  const stream = found ?? { idle: new Set() };
  cache.delete(name);
  cache.set(name, stream);
  if (cache.size > STREAMS_MAX) cache.delete(cache.keys().next().value as string);
  return stream;
}
