/**
 * Sends many messages in few requests, with a result for each.
 *
 * @module
 */

import {
  CONTENT_TYPE,
  encode,
  isJson,
  joinBytes,
  parseArray,
  toBytes,
} from "../encoding/content.ts";
import { toOffset } from "../encoding/offsets.ts";
import { type Appended, hasStatus, isUrsulaError, UrsulaError } from "../errors.ts";
import type { StreamRef } from "../resources/stream_ref.ts";
import type { Reply } from "../transport/reply.ts";

/** An item of the response. */
interface Item {
  readonly status: number;
  readonly stream_next_offset: number;
  readonly error_code?: string;
  readonly error?: string;
}

/** Default limit of the server. */
const BYTES_MAX = 32 * 1024 * 1024;
const LENGTH_BYTES = 4;

/** How many messages a batch can have, by default. */
export const BATCH_ITEMS_MAX = 512;

/** Returns where batches are sent. */
export function batchPath({ paths }: StreamRef): string {
  return `${paths.bucketed}/append-batch`;
}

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
  stream: StreamRef,
  contentType: string,
  copies: readonly unknown[],
  signal: AbortSignal | undefined,
): Promise<Appended[]> {
  const messages = copies.map((message) => {
    const body = encode(message, isJson(contentType), stream.mode);
    // The server removes one level of arrays.
    return typeof body === "string" ? toBytes(`[${body}]`) : body;
  });
  const headers = { [CONTENT_TYPE]: contentType };
  const results: (Appended | UrsulaError)[] = [];
  let itemsMax = BATCH_ITEMS_MAX;
  while (results.length < messages.length) {
    const part = withinBytesMax(messages.slice(results.length, results.length + itemsMax));
    const request = { method: "POST", headers, body: batchBody(part), signal, once: true };
    try {
      const parse = (reply: Reply) => parseResults(reply, part.length);
      results.push(...await stream.connection.call(batchPath(stream), request, parse));
    } catch (cause) {
      signal?.throwIfAborted();
      if (hasStatus(cause, 413) && part.length > 1) {
        // The server, or a proxy, has a lower limit.
        itemsMax = Math.floor(part.length / 2);
        continue;
      }
      // Any other error is that of the token function.
      const error = isUrsulaError(cause)
        ? cause
        : new UrsulaError("unreachable", `${cause}`, { cause });
      results.push(...part.map(() => error));
      break;
    }
  }
  const failed = results.find(isUrsulaError);
  if (!failed) return results as Appended[];
  const maybeApplied = results.some((result) => !isUrsulaError(result) || result.maybeApplied);
  throw new UrsulaError(failed.code, failed.message, { ...failed, maybeApplied, results });
}

/** Returns the first messages that fit into a request, but at least one. */
function withinBytesMax(messages: Uint8Array[]): Uint8Array[] {
  let bytes = 0;
  for (const [at, { length }] of messages.entries()) {
    bytes += LENGTH_BYTES + length;
    if (at > 0 && bytes > BYTES_MAX) return messages.slice(0, at);
  }
  return messages;
}

/** With a result missing, its message would be sent twice. */
function parseResults(reply: Reply, count: number): (Appended | UrsulaError)[] {
  const items = parseArray(reply.text()) as Item[];
  if (items.length !== count || !items.every(({ status }) => status)) {
    throw new SyntaxError(`expected ${count} results`);
  }
  return items.map(({ status, stream_next_offset, error_code, error = "" }) => {
    const offset = toOffset(stream_next_offset);
    return error_code ? new UrsulaError(error_code, error, { status, offset }) : { offset };
  });
}
