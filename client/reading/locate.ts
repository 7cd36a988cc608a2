/**
 * Finds out where messages are in a stream, and when they were appended. Programs only load this
 * module if they ask for that.
 *
 * @module
 */

import { ignoreError, toOffset } from "../transport/connection.ts";
import { fromBytes, isJson, type JsonMode } from "../encoding/content.ts";
import { splitJson } from "../encoding/json_array.ts";
import { type Part, readMultipart } from "../encoding/multipart.ts";
import { typeOf } from "../transport/response.ts";
import type { Batch, Session } from "./session.ts";

/** These messages were deleted meanwhile. The next read tells why. */
const GONE = /offset_trimmed|stream_not_found|stream_gone|incarnation_mismatch/;

/** The data of a response, from one offset to another. */
interface Stretch {
  readonly response: Response;
  readonly body: Uint8Array<ArrayBuffer>;
  readonly from: string;
  readonly to: string;
}

/** Returns the messages of a response with their positions. @param path the stream */
export async function locate(
  { get, times }: Session,
  path: string,
  { response, body, from, to }: Stretch,
  mode: JsonMode,
): Promise<Pick<Batch, "messages" | "offsets" | "times">> {
  const contentType = typeOf(response);
  const isArray = isJson(contentType);
  // The server stores a comma after each JSON message.
  const comma = Number(isArray);
  const bodies =
    (isArray ? splitJson(body) : [body].filter(({ length }) => length)) as Part["body"][];
  const parts: Pick<Part, "body" | "time" | "offset">[] = [];
  const stored = bodies.reduce((sum, { length }) => sum + length + comma, 0);
  // Otherwise, there is a gap in the offsets, because the cluster was recovered from a backup.
  const isSimple = !times && Math.max(0, Number(from) || 0) + stored === Number(to);
  if (stored && !isSimple) {
    const query = { last: Number.MAX_SAFE_INTEGER, until: to, max_bytes: stored };
    const headers = { accept: "multipart/mixed" };
    const found = await ignoreError(GONE, get(path, query, { headers }));
    for await (const part of found ? readMultipart(found) : []) parts.push(part);
  }
  // The oldest ones may be missing now.
  const length = parts.reduce((sum, part) => sum + part.body.length, 0);
  const rest = isArray
    ? bodies.slice(0, bodies.length - parts.length)
    : [body.subarray(0, body.length - length)].filter(({ length }) => length);
  let end = Number(parts[0]?.offset ?? to);
  for (const body of rest.reverse()) {
    end -= body.length + comma;
    parts.unshift({ body, time: undefined, offset: toOffset(end) });
  }
  return {
    messages: parts.map(({ body }) => fromBytes({ contentType, body }, mode)),
    offsets: parts.map(({ offset }) => offset ?? ""),
    ...(times && { times: parts.map(({ time }) => time) }),
  };
}
