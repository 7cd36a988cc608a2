/**
 * Appends that are stored exactly once, in the order of the calls.
 *
 * @module
 */

import { abortable, raceWithTimeout } from "./abort.ts";
import { type Connection, ignoreError, toOffset } from "./connection.ts";
import {
  arrayOf,
  type Body,
  CONTENT_TYPE,
  encode,
  endOfCharacters,
  isJson,
  isSource,
  joinBytes,
  type JsonMode,
  PIECE_LENGTH_MAX,
  type Source,
  storedLength,
} from "./content.ts";
import { truncated, UrsulaError } from "./errors.ts";
import type { StreamPaths } from "./path.ts";
import { offsetOf } from "./response.ts";

/** A waiting append. */
export interface Append {
  /** The result of `keep()`, or undefined to close the stream. */
  readonly message: unknown;
  readonly ifMatch?: string | undefined;
  readonly seq?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

interface Waiting extends Append {
  readonly resolve: (offset: string) => void;
  readonly reject: (reason: unknown) => void;
  /** Called when nobody waits for the append any more. */
  leave: (reason: unknown) => unknown;
}

/** One or more requests for the same appends. */
interface Requests {
  readonly contentType: string;
  readonly stop: AbortController;
  /** The end of the data that was stored so far. */
  offset: string;
  /** Prevents that the rest goes to a new stream if this one is deleted and created again. */
  incarnation?: string | null;
  ifMatch: string | undefined;
  seq: string | undefined;
}

/** The offset after a message, or the error. */
type Outcome = readonly [offset: string, reason?: unknown];

/** How many messages a batch can have, by default. */
export const ITEMS_MAX = 512;
/** Maximum length of messages that are combined in one request, in characters or bytes. */
const COMBINED_LENGTH_MAX = 1024 * 1024;
const ID_BYTES = 16;
/** If a source ends sooner, another request isn't worth it. */
const WATCH_PAUSE_MS = 200;
const POLL_MS = 20_000;
const ENDED = /stream_(closed|gone|not_found)/;
/** The server doesn't know the producer any more, for example after a recovery. */
const FORGOTTEN = /producer_(epoch_start|gap)/;
const PROOFS = /content_type_mismatch|offset_mismatch|stream_seq_conflict/;

/** Returns the messages, each with its length first. */
export function batchBody(messages: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  return joinBytes(messages.flatMap((message) => {
    const { length } = message;
    return [new Uint8Array([length >>> 24, length >>> 16, length >>> 8, length]), message];
  }));
}

/**
 * Returns a function that appends to a stream. It resolves with the offset after the message when
 * the message is stored.
 *
 * @param typeOf returns the content type of the stream
 * @param isWhole see `StreamOptions`
 */
export function createProducer(
  { send }: Connection,
  { flat, bucketed }: StreamPaths,
  typeOf: () => Promise<string>,
  mode: JsonMode,
  isWhole = false,
): (append: Append) => Promise<string> {
  const id = newId();
  const waiting: Waiting[] = [];
  let isSending = false;
  let epoch = 0;
  let sequence = 0;
  /** The end of the last append. Checked after a failure, since a recovery may have lost it. */
  let stored = "";
  let storedIn: string | null = null;
  let isStored = true;
  /** Limits of the server or a proxy. */
  let itemsMax = ITEMS_MAX;
  let bytesMax = Infinity;

  async function post(requests: Requests, body: Body, path = flat): Promise<Response> {
    const { contentType, incarnation, ifMatch, seq, stop } = requests;
    if (stored && !isStored) await findStored(stop.signal);
    try {
      const response = await send(path, {
        method: "POST",
        headers: {
          [CONTENT_TYPE]: contentType,
          "stream-incarnation": incarnation,
          "if-match": ifMatch,
          "stream-seq": seq,
          "producer-id": id,
          "producer-epoch": epoch,
          "producer-seq": sequence,
        },
        body,
        signal: stop.signal,
      });
      sequence++;
      stored = requests.offset = offsetOf(response);
      requests.incarnation = storedIn = response.headers.get("stream-incarnation");
      // Prevents data of other clients between two requests.
      requests.ifMatch &&= requests.offset;
      requests.seq = undefined;
      return response;
    } catch (reason) {
      const { code = "", maybeApplied = true }: Partial<UrsulaError> = Object(reason);
      // The server checks for duplicates first, so the message isn't stored.
      if (PROOFS.test(code)) throw Object.assign(reason as UrsulaError, { maybeApplied: false });
      const isForgotten = FORGOTTEN.test(code);
      if (isForgotten || maybeApplied) {
        // The next append must not look like a repetition of this one, and this one must not come
        // after it.
        epoch++;
        sequence = 0;
        isStored = false;
      }
      if (isForgotten && !maybeApplied) return post(requests, body, path);
      throw reason;
    }
  }

  /** Fails if a recovery has lost data that this producer has stored. */
  async function findStored(signal: AbortSignal): Promise<void> {
    const query = { offset: stored, incarnation: storedIn };
    const request = send(flat, { method: "HEAD", query, signal });
    // A token that can only append isn't allowed to read this. Or there is another stream.
    const response = await ignoreError(/^4(03|12)/, request);
    isStored = true;
    const offset = response?.headers.get("stream-truncated-offset");
    if (!offset) return;
    stored = "";
    throw truncated(offset);
  }

  /** Sends bytes, in several requests if the server needs that. */
  async function postBytes(requests: Requests, bytes: Uint8Array<ArrayBuffer>): Promise<void> {
    let at = 0;
    do {
      let part = bytes.subarray(at, at + bytesMax);
      if (at + part.length < bytes.length) part = part.subarray(0, endOfCharacters(part) || 1);
      try {
        await post(requests, part);
        at += part.length;
      } catch (error) {
        const isLarge = (error as UrsulaError).status === 413 && part.length > 1;
        if (!isLarge || isWhole || isJson(requests.contentType)) throw at ? partly(error) : error;
        bytesMax = part.length >> 1;
      }
    } while (at < bytes.length);
  }

  /** Sends messages, in one request if the server accepts it. */
  async function postAll(requests: Requests, bodies: readonly Body[]): Promise<Outcome[]> {
    const [first = ""] = bodies;
    const last = bodies.length - 1;
    try {
      if (typeof first !== "string" && !last) {
        await postBytes(requests, first);
        return [[requests.offset]];
      }
      const { status } = await (typeof first === "string"
        ? post(requests, arrayOf(bodies as string[]))
        : post(requests, batchBody(bodies as Uint8Array[]), `${bucketed}/append-batch`));
      const outcomes: Outcome[] = bodies.map(() => [requests.offset]);
      let end = Number(requests.offset);
      // With another status, this was a repeated request, and others may have appended data since.
      for (let at = last; at && status === 200; at--) {
        end -= storedLength(bodies[at] as Body);
        outcomes[at - 1] = [toOffset(end)];
      }
      return outcomes;
    } catch (reason) {
      const { status, code } = Object(reason);
      if (!last || !/^4(00|13)$/.test(status)) return bodies.map(() => ["", reason]);
      const half = bodies.length >> 1;
      if (code === "batch_too_large") itemsMax = half;
      // An older server.
      if (code === "batch_header_not_allowed") itemsMax = 1;
      const outcomes = await postAll(requests, bodies.slice(0, half));
      return outcomes.concat(await postAll(requests, bodies.slice(half)));
    }
  }

  /** Closes the stream, or sends data that isn't in memory. */
  async function postAlone(requests: Requests, message: unknown): Promise<Outcome> {
    try {
      await (message === undefined ? close(requests) : postSource(requests, message));
      return [requests.offset];
    } catch (reason) {
      return ["", requests.offset ? partly(reason) : reason];
    }
  }

  async function close(requests: Requests): Promise<void> {
    // Without a producer, because the stream may already be closed.
    const request = { method: "POST", headers: { "stream-closed": true } };
    requests.offset = offsetOf(await send(flat, { ...request, signal: requests.stop.signal }));
  }

  async function postSource(requests: Requests, message: unknown): Promise<void> {
    const { contentType, stop } = requests;
    const isBlob = message instanceof Blob;
    if (isBlob && (message.size <= PIECE_LENGTH_MAX || isWhole || isJson(contentType))) {
      return postBytes(requests, new Uint8Array(await message.arrayBuffer()));
    }
    const { createEncoder, sendSource } = await import("./source.ts");
    const end = new AbortController();
    watch(end.signal).catch((reason) => {
      if (ENDED.test(reason?.code)) stop.abort(reason);
    });
    const source = isBlob ? message.stream() : message as Source<unknown>;
    await sendSource(source, stop, createEncoder(contentType, mode), async (bodies) => {
      if (typeof bodies[0] !== "string") {
        return postBytes(requests, joinBytes(bodies as Uint8Array[]));
      }
      const failed = (await postAll(requests, bodies)).find(([offset]) => !offset);
      if (failed) throw failed[1];
    }).finally(() => end.abort());
    // The source was empty.
    requests.offset ||= offsetOf(await send(flat, { method: "HEAD", signal: stop.signal }));
  }

  /** Fails when somebody closes or deletes the stream, even if nothing is being sent. */
  async function watch(signal: AbortSignal): Promise<void> {
    let headers: Headers;
    do {
      await raceWithTimeout(WATCH_PAUSE_MS, [], signal);
      ({ headers } = await send(flat, {
        // With this offset, the request doesn't return new messages.
        query: { offset: Number.MAX_SAFE_INTEGER, live: "long-poll" },
        signal,
        waitMs: POLL_MS,
        retryMs: Infinity,
      }));
      if (headers.has("stream-closed")) {
        throw new UrsulaError("stream_closed", "somebody has closed the stream");
      }
      // Without it, a proxy has dropped the query, and the server doesn't wait.
    } while (headers.has("stream-cursor"));
  }

  /** Returns the next appends that can be combined, and their data. */
  function takeNext(isArray: boolean): [Waiting[], (Body | undefined)[]] {
    const appends: Waiting[] = [];
    const bodies: (Body | undefined)[] = [];
    let count = 0;
    let length = 0;
    for (const append of waiting) {
      const { message, ifMatch, seq, signal } = append;
      try {
        signal?.throwIfAborted();
        const isReady = message !== undefined && !isSource(message) && !(message instanceof Blob);
        const body = isReady ? encode(message, isArray, mode) : undefined;
        const isAlone = !body || (isArray && typeof body !== "string") ||
          (ifMatch ?? seq) !== undefined;
        length += isAlone ? Infinity : body.length;
        const isFull = length > COMBINED_LENGTH_MAX || (!isArray && appends.length === itemsMax);
        if (appends.length && isFull) break;
        appends.push(append);
        bodies.push(body);
      } catch (reason) {
        append.reject(reason);
      }
      count++;
    }
    waiting.splice(0, count);
    return [appends, bodies];
  }

  async function sendAll(): Promise<void> {
    isSending = true;
    // Waits for other calls at the same time, to combine them.
    await undefined;
    while (waiting.length) {
      let contentType;
      try {
        contentType = await typeOf();
      } catch (reason) {
        for (const { reject } of waiting.splice(0)) reject(reason);
        break;
      }
      const [appends, bodies] = takeNext(isJson(contentType));
      const [first] = appends;
      if (!first) continue;
      const { message, ifMatch, seq } = first;
      const stop = new AbortController();
      let left = appends.length;
      for (const append of appends) append.leave = (reason) => --left || stop.abort(reason);
      const requests = { contentType, stop, offset: "", ifMatch, seq };
      const outcomes = bodies[0] === undefined
        ? [await postAlone(requests, message)]
        : await postAll(requests, bodies as Body[]);
      outcomes.forEach(([offset, reason], at) => {
        const { resolve, reject } = appends[at] as Waiting;
        if (offset) resolve(offset);
        else reject(reason);
      });
    }
    isSending = false;
  }

  return (append) => {
    const source = append.message as Partial<ReadableStream> | undefined;
    const entry = {
      ...append,
      leave: (reason) => source?.cancel?.(reason).catch(() => {}),
    } as Waiting;
    return abortable(append.signal, () =>
      new Promise<string>((resolve, reject) => {
        waiting.push(Object.assign(entry, { resolve, reject }));
        if (!isSending) sendAll();
      })).catch((reason) => {
        entry.leave(reason);
        throw reason;
      });
  };
}

/** Returns the same error, after some of the data was stored. */
function partly(reason: unknown): unknown {
  return reason instanceof UrsulaError ? Object.assign(reason, { maybeApplied: true }) : reason;
}

/** Returns an id that no other producer has. It doesn't have to be secret. */
function newId(): string {
  const bytes = new Uint8Array(ID_BYTES);
  // `crypto.randomUUID()` only exists on pages with HTTPS, and React Native has no `crypto` at all.
  return (globalThis.crypto?.getRandomValues(bytes) ?? bytes.map(() => Math.random() * 256))
    .join("-");
}
