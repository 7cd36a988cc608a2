/**
 * Sends many messages in few requests. Programs only load this module when they do so, since few web
 * pages need it.
 *
 * @module
 */

import { type Connection, toOffset } from "../transport/connection.ts";
import { CONTENT_TYPE, encode, isJson, type JsonMode, toBytes } from "../encoding/content.ts";
import { type Appended, UrsulaError } from "../errors.ts";
import { batchBody, ITEMS_MAX } from "./producer.ts";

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

/**
 * Sends messages in as few requests as the limits allow, one after another.
 *
 * @param path path of the stream's `append-batch`
 * @param kept results of `keep()`
 * @throws {UrsulaError} with `results` if some messages were not stored; stops after a rejected
 * request
 */
export async function sendBatch(
  { send }: Connection,
  path: string,
  contentType: string,
  kept: readonly unknown[],
  mode: JsonMode,
  signal: AbortSignal | undefined,
): Promise<Appended[]> {
  const messages = kept.map((message) => {
    const body = encode(message, isJson(contentType), mode);
    // The server removes one level of arrays.
    return typeof body === "string" ? toBytes(`[${body}]`) : body;
  });
  const results: (Appended | UrsulaError)[] = [];
  let itemsMax = ITEMS_MAX;
  let isRefused = false;
  while (results.length < messages.length && !isRefused) {
    let count = 0;
    let bytes = 0;
    for (const message of messages.slice(results.length, results.length + itemsMax)) {
      bytes += LENGTH_BYTES + message.length;
      if (count && bytes > BYTES_MAX) break;
      count++;
    }
    try {
      const response = await send(path, {
        method: "POST",
        headers: { [CONTENT_TYPE]: contentType },
        body: batchBody(messages.slice(results.length, results.length + count)),
        signal,
        once: true,
      });
      results.push(...(await response.json() as Item[]).map(resultOf));
    } catch (reason) {
      signal?.throwIfAborted();
      const error = reason instanceof UrsulaError
        ? reason
        : new UrsulaError("unreachable", `${reason}`, { maybeApplied: true });
      if (error.status === 413 && count > 1) {
        // The server, or a proxy, has a lower limit.
        itemsMax = count >> 1;
      } else {
        isRefused = true;
        while (count--) results.push(error);
      }
    }
  }
  const failed = results.find((result) => result instanceof UrsulaError);
  if (!failed) return results as Appended[];
  // Some messages may be stored, even if the first one that has failed was not.
  const maybeApplied = results.some((result) => (result as UrsulaError).maybeApplied !== false);
  throw new UrsulaError(failed.code, failed.message, { ...failed, maybeApplied, results });
}

function resultOf({ status, stream_next_offset, error_code, error }: Item): Appended | UrsulaError {
  const offset = toOffset(stream_next_offset);
  return error_code ? new UrsulaError(error_code, error ?? "", { status, offset }) : { offset };
}
