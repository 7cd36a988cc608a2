/**
 * The limits of streams and buckets: `Stream-Max-Age` and `Stream-Max-Bytes`.
 *
 * @module
 */

import {
  DURATION_SECONDS_MAX,
  parseDecimal,
  parseDuration,
  parseSize,
  type Query,
  type Route,
  STREAM_MAX_AGE,
  STREAM_MAX_BYTES,
} from "../../protocol/mod.ts";
import type { Retention } from "../../stream/mod.ts";
import type { SharedContext } from "../context.ts";
import type { Exchange } from "../exchange.ts";
import {
  type Reply,
  type RequestProblem,
  respond,
  respondError,
  respondFailure,
} from "../reply.ts";
import type { HttpHeaders } from "../request.ts";
import { incarnationOf } from "./read_request.ts";
import { unexpectedResult } from "./write_reply.ts";

/** The header value that removes a limit. A stream then has that of its bucket. */
const NONE = "none";

/** `PATCH`: changes the limits of a stream. */
export async function changeStream(
  context: SharedContext,
  { request: { headers } }: Exchange,
  { key }: Route,
  query: Query,
): Promise<Reply> {
  const retention = parseRetention(headers);
  if (retention === undefined) {
    return respondError("invalid_retention", {}, {
      message: "send Stream-Max-Age or Stream-Max-Bytes to change it",
    });
  }
  if ("error" in retention) return respondError(retention.error, {}, retention);
  const incarnation = incarnationOf(query, headers);
  const result = await context.streams.change({ type: "retain", key, incarnation, retention });
  if (!("ok" in result)) return respondFailure(result);
  if (result.ok !== "retained") throw unexpectedResult(result.ok);
  return respond(204, retentionHeaders(result.facts.retention));
}

/** Parses a request's retention limits; undefined if it has none. A value of 0 removes a limit. */
export function parseRetention(headers: HttpHeaders): Retention | undefined | RequestProblem {
  const age = headers.get(STREAM_MAX_AGE), bytes = headers.get(STREAM_MAX_BYTES);
  if (age === null && bytes === null) return undefined;
  const maxAgeSeconds = parseSeconds("Stream-Max-Age", age);
  if (typeof maxAgeSeconds === "object") return maxAgeSeconds;
  const maxBytes = parseBytes("Stream-Max-Bytes", bytes);
  return typeof maxBytes === "object" ? maxBytes : { maxAgeSeconds, maxBytes };
}

/** Parses the duration in a header, if there is one. Returns 0 for the value `none`. */
export function parseSeconds(
  name: string,
  text: string | null,
): number | undefined | RequestProblem {
  const seconds = parseLimit(
    text,
    DURATION_SECONDS_MAX,
    (text) => (parseDuration(text) ?? 0) / 1000,
  );
  if (!Number.isNaN(seconds)) return seconds;
  const message =
    `${name} must be ${NONE}, or 1 to ${DURATION_SECONDS_MAX} seconds, such as 3600 or 7d`;
  return { error: "invalid_retention", message };
}

/** Parses the size in a header, if there is one. Returns 0 for the value `none`. */
export function parseBytes(name: string, text: string | null): number | undefined | RequestProblem {
  const bytes = parseLimit(text, Number.MAX_SAFE_INTEGER, parseSize);
  if (!Number.isNaN(bytes)) return bytes;
  const message = `${name} must be ${NONE}, or at least 1 byte, such as 4096 or 10MB`;
  return { error: "invalid_retention", message };
}

/** Returns NaN if the limit isn't valid. */
function parseLimit(
  text: string | null,
  max: number,
  withUnit: (text: string) => number | undefined,
): number | undefined {
  if (text === null) return undefined;
  if (text === NONE) return 0;
  const limit = parseDecimal(text) ?? withUnit(text) ?? 0;
  return Number.isInteger(limit) && limit > 0 && limit <= max ? limit : NaN;
}

/** Returns the headers with the limits of a stream. */
export function retentionHeaders(
  { maxAgeSeconds, maxBytes }: Retention = {},
): Record<string, string> {
  return {
    ...maxAgeSeconds === undefined ? {} : { [STREAM_MAX_AGE]: String(maxAgeSeconds) },
    ...maxBytes === undefined ? {} : { [STREAM_MAX_BYTES]: String(maxBytes) },
  };
}
