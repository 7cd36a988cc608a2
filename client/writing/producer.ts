/**
 * Appends that are stored exactly once, in the order of the calls.
 *
 * @module
 */

import { abortable } from "../abort.ts";
import {
  type Connection,
  ignoreError,
  type RequestFields,
  toOffset,
} from "../transport/connection.ts";
import {
  arrayOf,
  type Body,
  CONTENT_TYPE,
  encode,
  endOfCharacters,
  isJson,
  isSource,
  joinBytes,
  JSON_TYPE,
  type JsonMode,
  PIECE_LENGTH_MAX,
  storedLength,
} from "../encoding/content.ts";
import { truncated, UrsulaError } from "../errors.ts";
import { knownOf, type Producer, takeProducer } from "./known.ts";
import { pathsOf } from "../encoding/path.ts";
import { offsetOf } from "../transport/response.ts";

/** A waiting append. */
export interface Append {
  /** The result of `keep()`, or undefined to close the stream. */
  readonly message: unknown;
  readonly ifMatch?: string | undefined;
  readonly seq?: string | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Sends it in another way when it is its turn, by itself. Must set the `offset` of the requests. */
  readonly send?: ((post: Post, requests: Requests, body?: Body) => Promise<unknown>) | undefined;
}

/** Sends data with the next number of a producer. */
export type Post = (
  requests: Requests,
  body: Body,
  path?: string,
  headers?: RequestFields,
) => Promise<Response>;

interface Waiting extends Append {
  readonly resolve: (offset: string) => void;
  readonly reject: (reason: unknown) => void;
  /** Called when nobody waits for the append any more. */
  leave: (reason: unknown) => unknown;
}

/** One or more requests for the same appends. */
export interface Requests {
  readonly contentType: string;
  readonly producer: Producer;
  readonly stop: AbortController;
  /** That of `stop`, if anything can abort it. Listening to a signal takes time. */
  readonly signal: AbortSignal | undefined;
  /** The end of the data that was stored so far. */
  offset: string;
  /** Prevents that the rest goes to a new stream if this one is deleted and created again. */
  incarnation?: string | null;
  ifMatch: string | undefined;
  seq: string | undefined;
}

/** How to learn the content type of a stream. */
export interface TypeSource {
  /** Whether {@linkcode TypeSource.find} needs no other request. */
  isKnown(): boolean;
  find(): Promise<string>;
}

/** The offset after a message, or the error. */
export type Outcome = readonly [offset: string, reason?: unknown];

/** How many messages a batch can have, by default. */
export const ITEMS_MAX = 512;
/** Maximum length of messages that are combined in one request, in characters or bytes. */
const COMBINED_LENGTH_MAX = 1024 * 1024;
/** The server doesn't know the producer any more, for example after a recovery. */
const FORGOTTEN = /producer_(epoch_start|gap)/;
const PROOFS = /content_type_mismatch|offset_mismatch|stream_seq_conflict/;
/** Matches the status and code of errors that a wrong content type can cause. */
const WRONG_TYPE = /^4(00|13) |content_type_mismatch/;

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
 * @param isWhole see `StreamOptions`
 */
export function createProducer(
  connection: Connection,
  name: string,
  type: TypeSource,
  mode: JsonMode,
  isWhole = false,
): (append: Append) => Promise<string> {
  const { send } = connection;
  const { flat, bucketed } = pathsOf(name);
  let waiting: Waiting[] = [];
  let isSending = false;
  /** The one that was used last, and its epoch then. Other objects use it in between. */
  let own: Producer | undefined;
  let ownEpoch = 0;
  /** Whether an append may still arrive. Only the same producer can keep it from coming too late. */
  let isUnsure = false;
  /** The end of the last append. Checked after a failure, since a recovery may have lost it. */
  let stored = "";
  let storedIn: string | null = null;
  let isStored = true;
  /** Limits of the server or a proxy. */
  let itemsMax = ITEMS_MAX;
  let bytesMax = Infinity;

  async function post(
    requests: Requests,
    body: Body,
    path = flat,
    more?: RequestFields,
  ): Promise<Response> {
    const { contentType, producer, incarnation, ifMatch, seq, signal } = requests;
    if (stored && !isStored) await findStored(signal);
    try {
      const response = await send(path, {
        method: "POST",
        headers: {
          [CONTENT_TYPE]: contentType,
          "stream-incarnation": incarnation,
          "if-match": ifMatch,
          "stream-seq": seq,
          "producer-id": producer.id,
          "producer-epoch": producer.epoch,
          "producer-seq": producer.sequence,
          ...more,
        },
        body,
        signal,
        collect: true,
      });
      producer.sequence++;
      isUnsure = false;
      isStored = true;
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
        producer.epoch++;
        producer.sequence = 0;
        isUnsure ||= maybeApplied;
        isStored = false;
      }
      if (isForgotten && !maybeApplied) return post(requests, body, path, more);
      throw reason;
    }
  }

  /** Fails if a recovery has lost data that this producer has stored. */
  async function findStored(signal: AbortSignal | undefined): Promise<void> {
    const query = { offset: stored, incarnation: storedIn };
    const request = send(flat, { method: "HEAD", query, signal, collect: true });
    // A token that can only append isn't allowed to read this. Or the stream has gone.
    const response = await ignoreError(/^4(03|04|10|12)/, request);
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

  /** Closes the stream, sends data that isn't in memory, or lets an append send itself. */
  async function postAlone(
    requests: Requests,
    { message, send }: Append,
    body?: Body,
  ): Promise<Outcome> {
    try {
      await (send?.(post, requests, body) ??
        (message === undefined ? close(requests) : postSource(requests, message)));
      return [requests.offset];
    } catch (reason) {
      return ["", requests.offset ? partly(reason) : reason];
    }
  }

  async function close(requests: Requests): Promise<void> {
    // Without a producer, because the stream may already be closed.
    const request = { method: "POST", headers: { "stream-closed": true }, collect: true };
    requests.offset = offsetOf(await send(flat, { ...request, signal: requests.signal }));
  }

  async function postSource(requests: Requests, message: unknown): Promise<void> {
    const isBlob = message instanceof Blob;
    if (isBlob && (message.size <= PIECE_LENGTH_MAX || isWhole || isJson(requests.contentType))) {
      return postBytes(requests, new Uint8Array(await message.arrayBuffer()));
    }
    const { sendSource } = await import("./source.ts");
    await sendSource(message, { connection, name, mode, postAll }, requests);
  }

  /** Returns the next appends that can be combined, and their data. */
  function takeNext(isArray: boolean, isGuess: boolean): [Waiting[], (Body | undefined)[]] {
    const appends: Waiting[] = [];
    const bodies: (Body | undefined)[] = [];
    let count = 0;
    let length = 0;
    for (const append of waiting) {
      const { message, ifMatch, seq, signal, send } = append;
      try {
        signal?.throwIfAborted();
        const body = isReady(message) ? encode(message, isArray, mode) : undefined;
        const isAlone = !body || (isArray && typeof body !== "string") ||
          (ifMatch ?? seq ?? send) !== undefined;
        length += isAlone ? Infinity : body.length;
        const isFull = length > COMBINED_LENGTH_MAX || (!isArray && appends.length === itemsMax);
        if (appends.length && isFull) break;
        appends.push(append);
        bodies.push(body);
      } catch (reason) {
        if (isGuess && !signal?.aborted) break;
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
    let isGuessWrong = false;
    while (waiting.length) {
      const known = knownOf(connection, flat);
      const next = waiting[0]?.message;
      const guess: string | undefined = isGuessWrong || type.isKnown()
        ? undefined
        : guessOf(next, known.contentType);
      let contentType;
      try {
        contentType = guess ?? await type.find();
      } catch (reason) {
        for (const { reject } of waiting.splice(0)) reject(reason);
        break;
      }
      const [appends, bodies] = takeNext(isJson(contentType), !!guess);
      const [first] = appends;
      isGuessWrong = !first;
      if (!first) continue;
      const { message, ifMatch, seq } = first;
      const stop = new AbortController();
      let left = appends.length;
      for (const append of appends) append.leave = (reason) => --left || stop.abort(reason);
      const signal = first.signal || (message && !bodies[0]) ? stop.signal : undefined;
      const producer = isUnsure || own?.idle.delete(own) ? own as Producer : takeProducer(known);
      // Otherwise, the next append would show by itself whether a recovery has lost the last one.
      if (producer !== own || producer.epoch !== ownEpoch) isStored = false;
      const requests: Requests = { contentType, producer, stop, signal, offset: "", ifMatch, seq };
      const outcomes = bodies[0] === undefined || first.send
        ? [await postAlone(requests, first, bodies[0])]
        : await postAll(requests, bodies as Body[]);
      own = producer;
      ownEpoch = producer.epoch;
      if (!isUnsure) producer.idle.add(producer);
      if (requests.offset && message !== undefined) known.contentType = contentType;
      isGuessWrong = !!guess && !requests.offset && outcomes.every(isTypeProblem);
      if (isGuessWrong) {
        known.contentType = undefined;
        waiting = appends.concat(waiting);
        continue;
      }
      outcomes.forEach(([offset, reason], at) => {
        const { resolve, reject } = appends[at] as Waiting;
        if (offset) resolve(offset);
        else reject(reason);
      });
    }
    isSending = false;
  }

  return ({ message, ifMatch, seq, signal, send }) => {
    const source = message as Partial<ReadableStream> | undefined;
    const leave = (reason: unknown) => source?.cancel?.(reason).catch(() => {});
    let entry: Waiting | undefined;
    return abortable(signal, () =>
      new Promise<string>((resolve, reject) => {
        waiting.push(entry = { message, ifMatch, seq, signal, send, resolve, reject, leave });
        if (!isSending) sendAll();
      })).catch((reason) => {
        (entry?.leave ?? leave)(reason);
        throw reason;
      });
  };
}

/** Returns the same error, after some of the data was stored. */
function partly(reason: unknown): unknown {
  return reason instanceof UrsulaError ? Object.assign(reason, { maybeApplied: true }) : reason;
}

/** Whether this is a message in memory, and not a source, a file or the end of the stream. */
function isReady(message: unknown): boolean {
  return message !== undefined && !isSource(message) && !(message instanceof Blob);
}

/**
 * Returns the content type to try without asking the server. There is none for a source, which can't
 * be read again.
 */
function guessOf(message: unknown, remembered: string | undefined): string | undefined {
  if (typeof message === "string" || message instanceof Uint8Array) return remembered;
  // Other values only fit into JSON streams, and closing needs no type.
  if (message === undefined || isReady(message)) return JSON_TYPE;
}

function isTypeProblem([, reason]: Outcome): boolean {
  const { status, code, maybeApplied } = Object(reason);
  return !maybeApplied && WRONG_TYPE.test(`${status} ${code}`);
}
