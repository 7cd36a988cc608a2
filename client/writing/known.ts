/**
 * What a client remembers about the streams that it has written to, so that a new `Stream` object for
 * each append costs no more than one for all.
 *
 * @module
 */

import type { Connection } from "../transport/connection.ts";

/** Numbers the appends to one stream. Only one `Stream` object uses it at a time. */
export interface Producer {
  readonly id: string;
  epoch: number;
  sequence: number;
  /** Where it is while nobody uses it. */
  readonly idle: Set<Producer>;
}

/** What is remembered about a stream. */
export interface KnownStream {
  /** Somebody may have created the stream again with another one. */
  contentType?: string | undefined;
  readonly idle: Set<Producer>;
}

/** Each takes about 500 bytes. */
const STREAMS_MAX = 10_000;
/** With 36 different characters, this is 113 bits. Each log entry has the id. */
const ID_LENGTH = 22;

/** Returns what is remembered. The streams that were used least recently are forgotten. */
export function knownOf({ known }: Connection, path: string): KnownStream {
  const stream = known.get(path) ?? { idle: new Set() };
  known.delete(path);
  known.set(path, stream);
  if (known.size > STREAMS_MAX) known.delete(known.keys().next().value as string);
  return stream;
}

/** Takes a producer that nobody uses, or a new one. Add it to its `idle` to give it back. */
export function takeProducer({ idle }: KnownStream): Producer {
  const [producer = { id: newId(), epoch: 0, sequence: 0, idle }] = idle;
  idle.delete(producer);
  return producer;
}

/** Returns an id that nobody else has. */
export function newId(): string {
  const bytes = new Uint8Array(ID_LENGTH);
  // `crypto.randomUUID()` only exists on pages with HTTPS, and React Native has no `crypto` at all.
  const random = globalThis.crypto?.getRandomValues(bytes) ?? bytes.map(() => Math.random() * 256);
  return Array.from(random, (byte) => (byte % 36).toString(36)).join("");
}
