/**
 * Estimates what a write stores besides its body. That counts until its area is measured again.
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
  STREAM_MESSAGE_KEY,
  STREAM_SEQ,
} from "../../protocol/mod.ts";
import { WAITING_OVERHEAD_BYTES } from "../../stream/later/message.ts";
import { FREE_TEXT_BYTES, RECORD_BYTES, ROW_BYTES, type StreamKey } from "../../stream/mod.ts";
import { INPUT_OVERHEAD_BYTES } from "../../stream/write/inputs.ts";
import type { Exchange } from "../exchange.ts";
import { isTrue } from "../streams/write_request.ts";

/**
 * Whether a write without a body can do no more than close its stream, which a full bucket allows.
 * With `Stream-Input` alone, it stores the position of an input.
 */
export function canOnlyClose(exchange: Exchange): boolean {
  const { method, request: { headers } } = exchange, input = headers.get(STREAM_INPUT);
  return method === "POST" && (input === null || isTrue(headers.get(STREAM_CLOSED) ?? undefined)) &&
    headerBytesOf(exchange, "") + Math.max(0, inputBytesOf(exchange) - INPUT_OVERHEAD_BYTES) <=
      FREE_TEXT_BYTES;
}

/** The position of an input, which counts like data. */
export function inputBytesOf({ request: { headers } }: Exchange): number {
  const input = headers.get(STREAM_INPUT);
  if (input === null) return 0;
  return INPUT_OVERHEAD_BYTES + input.length + (headers.get(STREAM_INPUT_OWNER)?.length ?? 0);
}

/** The other headers, and the name of what it creates. */
export function headerBytesOf({ method, request: { headers } }: Exchange, key: StreamKey): number {
  const lengthOf = (name: string): number => headers.get(name)?.length ?? 0;
  let bytes = lengthOf(STREAM_SEQ);
  if (method === "PUT") bytes += RECORD_BYTES + key.length + lengthOf(CONTENT_TYPE);
  if (Number(headers.get(PRODUCER_SEQ) ?? 1) === 0) bytes += ROW_BYTES + lengthOf(PRODUCER_ID);
  const waits = headers.has(STREAM_DELAY) || headers.has(STREAM_DELIVER_AT);
  return waits ? bytes + WAITING_OVERHEAD_BYTES + lengthOf(STREAM_MESSAGE_KEY) : bytes;
}
