/**
 * Sends messages and bytes that come one after another, such as the answer of a language model.
 * Programs only load this module when they do so.
 *
 * @module
 */

import { abortable } from "../abort.ts";
import type { Connection } from "../transport/connection.ts";
import {
  type Body,
  endOfCharacters,
  isJson,
  isStream,
  joinBytes,
  type JsonMode,
  PIECE_LENGTH_MAX,
  type Source,
  type StartSource,
  toBytes,
  toJson,
} from "../encoding/content.ts";
import { pathsOf } from "../encoding/path.ts";
import type { Outcome, Requests } from "./producer.ts";
import { offsetOf } from "../transport/response.ts";
import { type Activity, watchForStop } from "./stop.ts";

/** Where a source is stored. */
export interface SourceTarget {
  readonly connection: Connection;
  /** Name of the stream. */
  readonly name: string;
  readonly mode: JsonMode;
  readonly postAll: (requests: Requests, bodies: readonly Body[]) => Promise<Outcome[]>;
}

const ENDED = /stream_(closed|gone|not_found)/;

/**
 * Stores a source or a file, and sets `requests.offset`. Aborts `requests.stop` if that fails, or if
 * somebody ends the stream.
 *
 * @throws the error of the source, or the reason of `requests.stop`
 */
export async function sendSource(
  message: unknown,
  { connection, name, mode, postAll }: SourceTarget,
  requests: Requests,
): Promise<void> {
  const { contentType, stop } = requests;
  const source = message instanceof Blob ? message.stream() : message as Source<unknown>;
  const activity: Activity = { isActive: false };
  const end = new AbortController();
  watchForStop(connection, name, activity, end.signal).catch((reason) => {
    if (ENDED.test(reason?.code)) stop.abort(reason);
  });
  await copy(source, stop, createEncoder(contentType, mode), async (bodies) => {
    activity.isActive = true;
    activity.onActive?.();
    const messages = typeof bodies[0] === "string" ? bodies : [joinBytes(bodies as Uint8Array[])];
    const failed = (await postAll(requests, messages)).find(([offset]) => !offset);
    if (failed) throw failed[1];
  }).finally(() => end.abort());
  // The source was empty.
  const head = { method: "HEAD", signal: stop.signal, collect: true };
  requests.offset ||= offsetOf(await connection.send(pathsOf(name).flat, head));
}

/**
 * Reads a source to its end. Sends new data as soon as there is no other request. If the source
 * fails, all data before is still sent.
 *
 * @param stop aborted if `send` fails; ends everything
 */
async function copy(
  source: Source<unknown> | StartSource<unknown>,
  stop: AbortController,
  encodeNext: (chunk: unknown, isLast: boolean) => Body,
  send: (bodies: Body[]) => Promise<unknown>,
): Promise<void> {
  const { signal } = stop;
  let bodies: Body[] = [];
  let length = 0;
  let request: Promise<unknown> | undefined;
  let sending: Promise<void> | undefined;

  async function sendAll(): Promise<void> {
    while (length) {
      request = send(bodies);
      bodies = [];
      length = 0;
      await request;
    }
    sending = undefined;
  }

  function add(chunk: unknown, isLast = false): void {
    const body = encodeNext(chunk, isLast);
    if (!body.length) return;
    bodies.push(body);
    length += body.length;
    sending ??= sendAll().catch((reason) => stop.abort(reason));
  }

  const { read, cancel } = readerOf(
    typeof source === "function" ? await source({ signal }) : source,
  );
  try {
    for (let next; !(next = await abortable(signal, read)).done;) {
      add(next.value);
      // The source is faster than the connection.
      if (length >= PIECE_LENGTH_MAX) await request;
    }
  } finally {
    cancel(signal.reason).catch(() => {});
    add(undefined, true);
    await sending;
  }
  signal.throwIfAborted();
}

interface SourceReader {
  readonly read: () => Promise<{ readonly done?: boolean | undefined; readonly value?: unknown }>;
  /** Tells the source that no more data is needed. */
  readonly cancel: (reason: unknown) => Promise<unknown>;
}

function readerOf(source: Source<unknown>): SourceReader {
  // Not `for await`, because it can't cancel a stream before its next value.
  if (isStream(source)) {
    const reader = source.getReader();
    return { read: () => reader.read(), cancel: (reason) => reader.cancel(reason) };
  }
  const iterator = source[Symbol.asyncIterator]();
  return { read: () => iterator.next(), cancel: async () => await iterator.return?.() };
}

/**
 * Returns a function that converts the values of a source for the server. Data that can't be sent
 * yet is returned by one of the next calls, or by the last one, which has no value.
 */
export function createEncoder(
  contentType: string,
  mode: JsonMode,
): (chunk: unknown, isLast: boolean) => Body {
  const isText = /^text\//i.test(contentType);
  let rest = new Uint8Array();
  let surrogate = "";
  return (chunk, isLast) => {
    if (isJson(contentType)) {
      // Parts of one JSON text.
      if (chunk instanceof Uint8Array) rest = joinBytes([rest, chunk]);
      else if (!isLast) return toJson(chunk, mode);
      return isLast ? rest : "";
    }
    if (isLast) return joinBytes([rest, toBytes(surrogate)]);
    if (typeof chunk === "string") {
      // Messages never end inside of a character.
      const text = surrogate + chunk;
      surrogate = /[\uD800-\uDBFF]$/.exec(text)?.[0] ?? "";
      chunk = surrogate ? text.slice(0, -1) : text;
    }
    const bytes = joinBytes([rest, toBytes(chunk)]);
    const end = isText ? endOfCharacters(bytes) : bytes.length;
    rest = bytes.slice(end);
    return bytes.subarray(0, end);
  };
}
