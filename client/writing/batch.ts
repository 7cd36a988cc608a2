/**
 * Sends many messages in few requests, with a result for each.
 *
 * A request with an unknown outcome isn't retried, because the offsets of its messages would be lost.
 * It still has a producer: Chromium and Deno repeat a request by themselves if its connection breaks.
 *
 * @module
 */

import {
  CONTENT_TYPE,
  encode,
  isJson,
  joinBytes,
  parseArray,
  storedLength,
  toBytes,
  toText,
} from "../encoding/content.ts";
import { toOffset } from "../encoding/offsets.ts";
import { batchPath } from "../encoding/path.ts";
import { isTokenFailure } from "../error_kinds.ts";
import {
  type Appended,
  hasCode,
  isUrsulaError,
  malformedResponseError,
  UrsulaError,
} from "../errors.ts";
import { throwIfAborted } from "../runtime.ts";
import { unwrapTokenError } from "../token_errors.ts";
import type { Author } from "../transport/author.ts";
import type { Reply } from "../transport/reply.ts";
import type { ServerRequest } from "../transport/request.ts";
import { endsOf, type Producer } from "./producer.ts";
import type { WriteTarget } from "./transfer.ts";

/** An item of the response. */
interface Item {
  readonly status: number;
  readonly stream_next_offset: number;
  readonly error_code?: string;
  readonly error?: string;
}

/** Where and how the messages of one call are sent. */
export interface BatchOptions {
  readonly stream: WriteTarget;
  /** The producer of the stream's queue. */
  readonly producer: Producer;
  readonly contentType: string;
  readonly signal: AbortSignal | undefined;
  readonly author: Author | undefined;
}

/** Default limit of the server. */
const BYTES_MAX = 32 * 1024 * 1024;
const LENGTH_BYTES = 4;

/** How many messages a batch can have, by default. */
export const BATCH_ITEMS_MAX = 512;

/** Errors that concern one message of a batch. With a producer, the server refuses all for it. */
const ITEM_ERRORS = [
  "empty_json_array",
  "invalid_json",
  "payload_too_large",
  "too_many_messages",
] as const;

type BatchResult = Appended | UrsulaError;

/** Returns the messages, each with its length first. */
export function batchBody(messages: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  return joinBytes(messages.flatMap((message) => {
    const { length } = message;
    return [new Uint8Array([length >>> 24, length >>> 16, length >>> 8, length]), message];
  }));
}

/**
 * Sends messages in as few requests as the limits allow, one after another.
 *
 * @param copies results of `copyIfMutable()`
 * @throws {UrsulaError} with `results` if some messages were not stored; stops after a failed request
 */
export async function sendBatch(
  options: BatchOptions,
  copies: readonly unknown[],
): Promise<Appended[]> {
  const { stream, contentType } = options;
  const messages = copies.map((message) => {
    const body = encode(message, isJson(contentType), stream.mode);
    // The server removes one level of arrays.
    return typeof body === "string" ? toBytes(`[${body}]`) : body;
  });
  const results = await new BatchSender(options).sendAll(messages);
  const failed = results.find(isUrsulaError);
  if (!failed) return results as Appended[];
  const maybeApplied = results.some((result) => !isUrsulaError(result) || result.maybeApplied);
  const own = maybeApplied ? failed : unwrapTokenError(failed);
  if (own !== failed) throw own;
  throw new UrsulaError(failed.code, failed.message, { ...failed, maybeApplied, results });
}

/** The requests of one call of `appendBatch()`. */
class BatchSender {
  readonly #options: BatchOptions;
  /** Whether the server has refused a batch with a producer, as older ones do. */
  #isOlderServer = false;

  constructor(options: BatchOptions) {
    this.#options = options;
  }

  /** Returns the results up to the first request that fails as a whole. */
  async sendAll(messages: Uint8Array<ArrayBuffer>[]): Promise<BatchResult[]> {
    const results: BatchResult[] = [];
    let itemsMax = BATCH_ITEMS_MAX;
    let count = itemsMax;
    while (results.length < messages.length) {
      const end = results.length + (this.#mustFenceSingly ? 1 : count);
      const part = withinBytesMax(messages.slice(results.length, end));
      try {
        results.push(...await this.#send(part));
        count = Math.min(2 * count, itemsMax);
      } catch (cause) {
        throwIfAborted(this.#options.signal);
        if (hasCode(cause, "batch_header_not_allowed") && !this.#isOlderServer) {
          this.#isOlderServer = true;
          continue;
        }
        const isOfRequest = isUrsulaError(cause) || isTokenFailure(cause);
        if (!isOfRequest && results.length === 0) throw cause;
        // The program has to hear what became of each message.
        const error = isUrsulaError(cause)
          ? cause
          : new UrsulaError("unreachable", `${cause}`, { cause });
        const isOfItem: boolean = hasCode(error, ...ITEM_ERRORS);
        if (part.length > 1 && (isOfItem || error.status === 413)) {
          // Halving finds the invalid message, or the limit of the server or a proxy.
          count = Math.floor(part.length / 2);
          if (!isOfItem) itemsMax = count;
          continue;
        }
        results.push(...part.map(() => error));
        if (!isOfItem) break;
      }
    }
    return results;
  }

  /** On an older server, only a plain append can fence an earlier request. */
  get #mustFenceSingly(): boolean {
    return this.#isOlderServer && this.#options.producer.needsFence;
  }

  async #send(part: Uint8Array<ArrayBuffer>[]): Promise<BatchResult[]> {
    const { stream, producer, contentType, signal, author } = this.#options;
    const { connection, paths, incarnation } = stream;
    const request = {
      method: "POST",
      headers: { [CONTENT_TYPE]: contentType, "stream-incarnation": incarnation },
      signal,
      author,
      once: true,
    };
    const post = (path: string, more: ServerRequest): Promise<Reply> =>
      producer.post(path, { ...request, ...more }).finally(() => producer.finish());
    if (this.#mustFenceSingly) {
      const { offset } = await post(paths.flat, { body: part[0], needsOffset: true });
      return [{ offset }];
    }
    const path = batchPath(paths), body = batchBody(part);
    const reply =
      await (this.#isOlderServer
        ? connection.send(path, { ...request, body })
        : post(path, { body }));
    const isStoredWhole = !this.#isOlderServer && reply.offset && reply.body.length === 0;
    if (isStoredWhole) {
      return endsOf(part, reply, isJson(contentType) ? storedJsonLength : storedLength);
    }
    try {
      return parseResults(reply, part.length);
    } catch (cause) {
      throw malformedResponseError(cause, true);
    }
  }
}

/** Returns the first messages that fit into a request, but at least one. */
function withinBytesMax<M extends Uint8Array>(messages: M[]): M[] {
  let bytes = 0;
  for (const [at, { length }] of messages.entries()) {
    bytes += LENGTH_BYTES + length;
    if (at > 0 && bytes > BYTES_MAX) return messages.slice(0, at);
  }
  return messages;
}

/** The server stores the messages of an array, without its brackets. */
function storedJsonLength(message: Uint8Array): number {
  const text = toText(message).trimStart();
  return storedLength(text) - (text.startsWith("[") ? "[]".length : 0);
}

/** Parses the response to a batch without a producer. */
function parseResults(reply: Reply, count: number): BatchResult[] {
  const items = parseArray(reply.text()) as Item[];
  // With a result missing, its message would be sent twice.
  if (items.length !== count || !items.every(({ status }) => status)) {
    throw new SyntaxError(`expected ${count} results`);
  }
  return items.map(({ status, stream_next_offset, error_code, error = "" }) => {
    const offset = toOffset(stream_next_offset);
    return error_code ? new UrsulaError(error_code, error, { status, offset }) : { offset };
  });
}
