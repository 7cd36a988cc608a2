/**
 * Sends files, and messages that come one after another, such as the answer of a language model.
 *
 * @module
 */

import { abortable } from "../abort.ts";
import {
  type Body,
  endOfCharacters,
  isBlob,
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
import { type Appended, UrsulaError } from "../errors.ts";
import { abort, piecesOf, readBlob, reasonOf, throwIfAborted } from "../runtime.ts";
import { StopWatcher } from "./stop.ts";
import type { Transfer } from "./transfer.ts";

/** No server can be set up to accept a larger message. */
const MESSAGE_BYTES_MAX = 1024 ** 3;

/**
 * Stores a source or a file.
 *
 * @param stop aborts the transfer. This aborts it if a request fails, or somebody ends the stream.
 * @throws the error of the source, or the reason of `stop`
 */
export async function sendSource(
  transfer: Transfer,
  message: unknown,
  stop: AbortController,
): Promise<Appended> {
  if (isBlob(message) && (message.size <= PIECE_LENGTH_MAX || !transfer.canSplitBytes)) {
    if (message.size > MESSAGE_BYTES_MAX) {
      const problem = `the file has ${message.size} bytes, but a message can have at most 1 GiB`;
      throw transfer.withSplitAdvice(new UrsulaError("payload_too_large", problem));
    }
    return transfer.sendBytes(await readBlob(message));
  }
  const { target, contentType, author } = transfer;
  const source = isBlob(message) ? piecesOf(message, PIECE_LENGTH_MAX) : message as Source<unknown>;
  const watch = new StopWatcher(target, stop);
  await copy(source, stop, createEncoder(contentType, target.mode), async (bodies) => {
    watch.noteData();
    const messages = typeof bodies[0] === "string" ? bodies : [joinBytes(bodies as Uint8Array[])];
    for (const outcome of await transfer.sendMessages(messages)) {
      if ("error" in outcome) throw outcome.error;
    }
  }).finally(() => watch.end());
  if (transfer.offset) return { offset: transfer.offset };
  // The source was empty.
  const head = { method: "HEAD", signal: stop.signal, author, collect: true };
  const { offset, incarnation } = await target.connection.send(target.paths.flat, head);
  target.memory?.note(offset, incarnation);
  return { offset };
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
    sending ??= sendAll().catch((reason) => abort(stop, reason));
  }

  const { read, cancel } = await start(source, signal);
  try {
    for (;;) {
      const next = await abortable(signal, read);
      if (next.done) break;
      add(next.value);
      // The source is faster than the connection.
      if (length >= PIECE_LENGTH_MAX) await request;
    }
  } finally {
    cancel(reasonOf(signal)).catch(() => {});
    add(undefined, true);
    await sending;
  }
  throwIfAborted(signal);
}

interface SourceReader {
  readonly read: () => Promise<{ readonly done?: boolean | undefined; readonly value?: unknown }>;
  /** Tells the source that no more data is needed. */
  readonly cancel: (reason: unknown) => Promise<unknown>;
}

/** A function that ignores its signal must not hold up the appends of other callers. */
async function start(
  source: Source<unknown> | StartSource<unknown>,
  signal: AbortSignal,
): Promise<SourceReader> {
  if (typeof source !== "function") return readerOf(source);
  const starting = Promise.resolve(source({ signal })).then(readerOf);
  try {
    return await abortable(signal, () => starting);
  } catch (reason) {
    starting.then(({ cancel }) => cancel(reason)).catch(() => {});
    throw reason;
  }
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
