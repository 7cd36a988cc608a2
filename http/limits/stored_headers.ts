/**
 * Estimates the bytes that a write stores besides its body. The estimate counts against the quota
 * until the bucket or folder is measured again.
 *
 * @module
 */

import {
  CONTENT_TYPE,
  PRODUCER_ID,
  PRODUCER_SEQ,
  STREAM_CLOSED,
  STREAM_DELAY,
  STREAM_DELIVER_AT,
  STREAM_INPUT,
  STREAM_INPUT_OWNER,
  STREAM_INPUT_RECOVERY,
  STREAM_MESSAGE_KEY,
  STREAM_SEQ,
} from "../../protocol/mod.ts";
import { WAITING_OVERHEAD_BYTES } from "../../stream/later/message.ts";
import { FREE_TEXT_BYTES, RECORD_BYTES, ROW_BYTES, type StreamKey } from "../../stream/mod.ts";
import { INPUT_OVERHEAD_BYTES } from "../../stream/write/inputs.ts";
import type { Exchange } from "../exchange.ts";
import { isTrue } from "../streams/write_request.ts";

/**
 * Whether a write with an empty body can at most close its stream, which even a full bucket allows.
 * That excludes a write with `Stream-Input` that doesn't close, because it stores a position.
 */
export function canOnlyClose(exchange: Exchange): boolean {
  const { method, request: { headers } } = exchange, input = headers.get(STREAM_INPUT);
  return method === "POST" && (input === null || isTrue(headers.get(STREAM_CLOSED) ?? undefined)) &&
    headerBytesOf(exchange, "") + Math.max(0, inputBytesOf(exchange) - INPUT_OVERHEAD_BYTES) <=
      FREE_TEXT_BYTES;
}

/** Returns how many bytes of quota it takes to store the request's `Stream-Input` header. */
export function inputBytesOf({ request: { headers } }: Exchange): number {
  const input = headers.get(STREAM_INPUT);
  if (input === null) return 0;
  return INPUT_OVERHEAD_BYTES + input.length + (headers.get(STREAM_INPUT_OWNER)?.length ?? 0) +
    (headers.get(STREAM_INPUT_RECOVERY)?.length ?? 0);
}

/**
 * Estimates the bytes that a write stores for its headers, except `Stream-Input`. For a
 * `PUT`, this includes the new stream's record and key.
 */
export function headerBytesOf({ method, request: { headers } }: Exchange, key: StreamKey): number {
  const lengthOf = (name: string): number => headers.get(name)?.length ?? 0;
  let bytes = lengthOf(STREAM_SEQ);
  if (method === "PUT") bytes += RECORD_BYTES + key.length + lengthOf(CONTENT_TYPE);
  if (Number(headers.get(PRODUCER_SEQ) ?? 1) === 0) bytes += ROW_BYTES + lengthOf(PRODUCER_ID);
  const waits = headers.has(STREAM_DELAY) || headers.has(STREAM_DELIVER_AT);
  return waits ? bytes + WAITING_OVERHEAD_BYTES + lengthOf(STREAM_MESSAGE_KEY) : bytes;
}
