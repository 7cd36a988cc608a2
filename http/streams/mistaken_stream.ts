/**
 * Recognizes requests that take a bucket or a listing for a stream. Other servers have streams at
 * such paths, so their clients would lose the first message, and read a description as data.
 *
 * @module
 */

import {
  type Query,
  STREAM_CLOSED,
  STREAM_EXPIRES_AT,
  STREAM_FORKED_FROM,
  STREAM_TTL,
} from "../../protocol/mod.ts";
import type { SharedContext } from "../context.ts";
import { parseObject } from "../json_object.ts";
import { type Reply, respondError } from "../reply.ts";
import type { HttpRequest } from "../request.ts";

/** Parameters that only a read of a stream has. */
const READ_PARAMETERS = ["offset", "live", "last", "since"] as const;
/** Headers that only the creation of a stream has. */
const CREATE_HEADERS = [STREAM_TTL, STREAM_EXPIRES_AT, STREAM_CLOSED, STREAM_FORKED_FROM];
/** Enough for `{}` with whitespace. */
const BODY_BYTES_MAX = 64;

/** Rejects a request with a parameter of a stream's read. @param what such as `a bucket` */
export function refuseStreamRead(query: Query, what: string): Reply | undefined {
  const name = READ_PARAMETERS.find((one) => query[one] !== undefined);
  return name && refusal(what, `parameter ${name}`);
}

/** Rejects the creation of a bucket that has a body or a header of a new stream. */
export async function refuseStreamCreation(
  { bodies }: Pick<SharedContext, "bodies">,
  request: HttpRequest,
): Promise<Reply | undefined> {
  const header = CREATE_HEADERS.find((name) => request.headers.has(name));
  if (header !== undefined) return refusal("a bucket", `header ${header}`);
  const body = await bodies.read(request, BODY_BYTES_MAX);
  if (body === "payload_too_large") return refusal("a bucket", "body");
  if (typeof body === "string") return respondError(body);
  if (body.length === 0) return undefined;
  // Generated clients send an empty object.
  const fields = parseObject(body);
  const isEmpty = fields !== undefined && Object.keys(fields).length === 0;
  return isEmpty ? undefined : refusal("a bucket", "body");
}

function refusal(what: string, part: string): Reply {
  const message = `this is the path of ${what}, which takes no ${part}: the path of a stream is ` +
    "/v1/stream/NAME or /BUCKET/NAME";
  return respondError("invalid_path", {}, { message });
}
