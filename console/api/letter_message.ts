/**
 * Reads the message of a dead letter.
 *
 * @module
 */

import { isJson } from "../../client/encoding/content.ts";
import { ignoreErrors } from "../../client/errors.ts";
import { GONE } from "../../client/workers/dead_letters.ts";
import type { DeadLetter } from "../../protocol/admin/schemas/subscriptions.ts";
import { STREAM_INCARNATION } from "../../protocol/headers.ts";
import { withCause } from "./causes.ts";
import { readBody, send } from "./server.ts";
import { type StreamName, streamPath } from "./streams.ts";

/** The download of a message stops after this many bytes, which are enough for a preview. */
const START_BYTES = 1024;

/** The first bytes of a message. */
export interface MessageStart {
  readonly contentType: string;
  readonly bytes: Uint8Array;
  /** Size of the whole message. */
  readonly size: number;
}

/** Returns the start of a letter's message, or null if that is deleted. */
export async function readStart(
  name: StreamName,
  { offset, end_offset, incarnation }: DeadLetter,
  signal: AbortSignal,
): Promise<MessageStart | null> {
  const path = `${streamPath(name)}?${new URLSearchParams({ offset, max_bytes: "1" })}`;
  const headers = { [STREAM_INCARNATION]: incarnation };
  const response = await ignoreErrors(GONE, withCause(send(path, { headers, signal })));
  if (response === undefined) return null;
  const contentType = response.headers.get("content-type") ?? "";
  const body = await readBody(startOf(response), signal);
  // JSON is stored with a comma after it, and sent in brackets.
  const marks = Number(isJson(contentType)), size = Number(end_offset) - Number(offset) - marks;
  return { contentType, bytes: body.subarray(marks, marks + size), size };
}

async function startOf({ body }: Response): Promise<Uint8Array> {
  const reader = body?.getReader(), bytes: number[] = [];
  while (bytes.length < START_BYTES) {
    const { value } = await reader?.read() ?? {};
    if (value === undefined) break;
    bytes.push(...value.subarray(0, START_BYTES));
  }
  await reader?.cancel();
  return Uint8Array.from(bytes);
}
