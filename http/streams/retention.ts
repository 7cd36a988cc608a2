/**
 * The limits of streams and buckets: `Stream-Max-Age` and `Stream-Max-Bytes`.
 *
 * @module
 */

import {
  EXEMPT,
  parseDecimal,
  parseDuration,
  parseSize,
  type Query,
  type Route,
  STREAM_CLOSED,
  STREAM_DEFAULT_TTL,
  STREAM_EXPIRES_AT,
  STREAM_FOLDER_QUOTA,
  STREAM_MAX_AGE,
  STREAM_MAX_BYTES,
  STREAM_TTL,
} from "../../protocol/mod.ts";
import type { Retention, StreamKey } from "../../stream/mod.ts";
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

/** What a header sets: seconds or bytes. */
interface Unit {
  /** The largest value. As a limit, it exempts a stream from that of its bucket. */
  readonly max: number;
  readonly expected: string;
  readonly parse: (text: string) => number | undefined;
}

export const SECONDS: Unit = {
  max: EXEMPT.max_age,
  expected: `1 to ${EXEMPT.max_age} seconds, such as 3600 or 7d`,
  parse: (text) => (parseDuration(text) ?? 0) / 1000,
};

export const BYTES: Unit = {
  max: EXEMPT.max_bytes,
  expected: "at least 1 byte, such as 4096 or 10MB",
  parse: parseSize,
};

/** Removes a setting. People also send it for "no limit", so it never lowers a stream's limit. */
const NONE = "none";

const LIMITS = [
  { name: "Stream-Max-Age", field: "maxAgeSeconds", unit: SECONDS },
  { name: "Stream-Max-Bytes", field: "maxBytes", unit: BYTES },
] as const;

/** Settings that a `PATCH` must not seem to have changed. */
const FIXED = [
  STREAM_TTL,
  STREAM_EXPIRES_AT,
  STREAM_CLOSED,
  STREAM_DEFAULT_TTL,
  STREAM_FOLDER_QUOTA,
];

/** `PATCH`: changes the limits of a stream. */
export async function changeStream(
  context: SharedContext,
  { request: { headers } }: Exchange,
  { key }: Route,
  query: Query,
): Promise<Reply> {
  const fixed = FIXED.find((name) => headers.has(name));
  if (fixed !== undefined) {
    return refuse(`PATCH can't change ${fixed}, only Stream-Max-Age and Stream-Max-Bytes`);
  }
  const retention = parseRetention(headers, "stream");
  if (retention === undefined) {
    return refuse("send Stream-Max-Age or Stream-Max-Bytes to change it");
  }
  if ("error" in retention) return respondError(retention.error, {}, retention);
  const incarnation = incarnationOf(query, headers);
  const refusal = await refuseLowering(context, headers, key, incarnation);
  if (refusal !== undefined) return refusal;
  const result = await context.streams.change({ type: "retain", key, incarnation, retention });
  if (!("ok" in result)) return respondFailure(result);
  if (result.ok !== "retained") throw unexpectedResult(result.ok);
  return respond(204, retentionHeaders(result.facts.retention));
}

/** Refuses a `none` that would replace a stream's own limit with a lower one of its bucket. */
async function refuseLowering(
  { streams }: SharedContext,
  headers: HttpHeaders,
  key: StreamKey,
  incarnation: string | undefined,
): Promise<Reply | undefined> {
  const removed = LIMITS.filter(({ name }) => headers.get(name.toLowerCase()) === NONE);
  if (removed.length === 0) return undefined;
  const found = await streams.limitsOf(key, incarnation);
  if (!("present" in found)) return respondFailure(found);
  for (const { name, field } of removed) {
    const present = found.present?.[field] ?? 0, inherited = found.inherited?.[field] ?? Infinity;
    if (inherited >= present) continue;
    return refuse(
      `${name}: none would lower the stream's limit from ${present} to its bucket's ${inherited}; ` +
        "send inherit if you want that, or unlimited for no limit",
    );
  }
}

function refuse(message: string): Reply {
  return respondError("invalid_retention", {}, { message });
}

/** Parses a request's retention limits; undefined if it has none. A value of 0 removes a limit. */
export function parseRetention(
  headers: HttpHeaders,
  of: "stream" | "bucket",
): Retention | undefined | RequestProblem {
  if (!headers.has(STREAM_MAX_AGE) && !headers.has(STREAM_MAX_BYTES)) return undefined;
  const [maxAgeSeconds, maxBytes] = LIMITS.map(({ name, unit }) =>
    parseAmount(headers, name, unit, { inherit: 0, unlimited: of === "stream" ? unit.max : 0 })
  );
  if (typeof maxAgeSeconds === "object") return maxAgeSeconds;
  return typeof maxBytes === "object" ? maxBytes : { maxAgeSeconds, maxBytes };
}

/**
 * Parses the amount in a header, if there is one. Returns 0 for the value `none`.
 *
 * @param words other values that the header can have, with their results
 */
export function parseAmount(
  headers: HttpHeaders,
  name: string,
  { max, expected, parse }: Unit,
  words: Readonly<Record<string, number>> = {},
): number | undefined | RequestProblem {
  const text = headers.get(name.toLowerCase());
  if (text === null) return undefined;
  if (text === NONE) return 0;
  if (Object.hasOwn(words, text)) return words[text];
  const amount = parseDecimal(text) ?? parse(text) ?? 0;
  if (Number.isInteger(amount) && amount > 0 && amount <= max) return amount;
  const message = `${name} must be ${[...Object.keys(words), NONE].join(", ")}, or ${expected}`;
  return { error: "invalid_retention", message };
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
