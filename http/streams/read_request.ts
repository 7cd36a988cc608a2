import type { Clock } from "../../io/mod.ts";
import {
  agreedIncarnation,
  type ErrorCode,
  LAST_EVENT_ID,
  parseEventId,
  parseIncarnation,
  parseLast,
  parseLive,
  parseMaxBytes,
  parseOffset,
  parseSince,
  parseTimeoutMs,
  type Query,
  type Route,
  type SinceTime,
  STREAM_INCARNATION,
} from "../../protocol/mod.ts";
import type { LastMessages, ReadFrom, StreamFacts } from "../../stream/mod.ts";
import type { Credentials } from "../auth/mod.ts";
import type { Usage } from "../limits/usage.ts";
import { type Cursor, parseCursor } from "../live/cursor.ts";
import { isEventSource } from "../live/event_source.ts";
import type { HttpHeaders } from "../request.ts";
import { STATE_PART_BYTES } from "../state_events/mod.ts";

/** Maximum length of a response, except for longer messages and `max_bytes=all`. */
export const RESPONSE_BYTES_MAX = 4 * 1024 * 1024;

/** Parameters of a read. */
export interface ReadParams {
  /** Where to begin. A number is a client's offset, not an internal position. */
  readonly from: ReadFrom;
  readonly live: "long-poll" | "sse" | undefined;
  readonly maxBytes: number;
  /**
   * Limits the read to the newest messages before `from`. A live read also gets all messages
   * that follow them.
   */
  readonly last?: LastMessages | undefined;
  /** Begin at this time, instead of `from`. */
  readonly since?: SinceTime | undefined;
  /** Read everything up to the current end, without a limit. */
  readonly all?: boolean;
  readonly cursor: Cursor | undefined;
  readonly timeoutMs: number | undefined;
  readonly incarnation: string | undefined;
  /** Whether the URL contains the incarnation, so that caches can distinguish the responses. */
  readonly isNamed?: boolean;
  /**
   * Whether to continue from the start of the next stream at this path if the incarnation has
   * ended. Only for server-sent events.
   */
  readonly follows?: boolean;
  /** Set if a compacted stream's original messages must be read instead of its current rows. */
  readonly wantsMessages?: boolean;
  /** Whether the stream was recreated, and the read has moved on to the new one (see `follows`). */
  readonly isRenewed?: boolean;
  /** Whether the client has already received the stream's final event. */
  readonly hasEnded?: boolean;
  /** Whether the client is an `EventSource`, which doesn't see SSE comments. */
  readonly isEventSource?: boolean;
  /** Whether the path begins with `/v1/state/`, the prefix for reads with the State Protocol. */
  readonly isState?: boolean;
  /** Credentials of the client. A live read ends when they expire. */
  readonly credentials?: Credentials | undefined;
  /** Charges the caller's limits. A live read ends when it exceeds the byte limit. */
  readonly usage?: Usage | undefined;
}

/**
 * Returns the incarnation that a request expects, from its query or its headers. Not used for
 * appends, whose headers are parsed into `WriteFields`.
 */
export function incarnationOf(
  { incarnation, offsetIncarnation }: Pick<Query, "incarnation" | "offsetIncarnation">,
  headers: HttpHeaders,
): string | undefined {
  const named = incarnation ?? parseIncarnation(headers.get(STREAM_INCARNATION));
  return agreedIncarnation(named, offsetIncarnation);
}

export function parseRead(
  query: Query,
  headers: HttpHeaders,
  { credentials, usage }: Pick<ReadParams, "credentials" | "usage"> = {},
): ReadParams | ErrorCode {
  const live = query.live === undefined ? undefined : parseLive(query.live);
  if (query.live !== undefined && live === undefined) return "invalid_live";
  // A browser reconnects with the original URL, so the header with its position has priority (HTML,
  // 9.2.4).
  const lastId = live === "sse" && (headers.get(LAST_EVENT_ID) || query.lastEventId);
  const last = parseEventId(lastId || "");
  const isReturning = last.offset !== "";
  const offset = isReturning ? last.offset : query.offset;
  const offsetIncarnation = isReturning ? last.incarnation : query.offsetIncarnation;
  const incarnation = incarnationOf({ incarnation: query.incarnation, offsetIncarnation }, headers);
  const since = query.since === undefined ? undefined : parseSince(query.since);
  const isPlaced = offset !== undefined || (query.last ?? since) !== undefined;
  if (query.since !== undefined && (since === undefined || query.last !== undefined)) {
    return "invalid_since";
  }
  if (!isPlaced && live !== undefined) return "offset_required";
  const from = offset === undefined ? "start" : parseOffset(offset);
  if (from === undefined) return "invalid_offset";
  const maxBytes = query.maxBytes === undefined
    ? RESPONSE_BYTES_MAX
    : parseMaxBytes(query.maxBytes);
  if (maxBytes === undefined) return "invalid_max_bytes";
  const timeoutMs = query.timeoutMs === undefined ? undefined : parseTimeoutMs(query.timeoutMs);
  if (query.timeoutMs !== undefined && timeoutMs === undefined) return "invalid_timeout";
  const cursor = query.cursor === undefined ? undefined : parseCursor(query.cursor);
  if (query.cursor !== undefined && cursor === undefined) return "invalid_cursor";
  const newest = parseNewest(query, from, live !== undefined, maxBytes);
  if (typeof newest === "string") return newest;
  const isSource = live === "sse" && isEventSource(headers);
  return {
    from,
    live,
    maxBytes: Math.min(maxBytes, RESPONSE_BYTES_MAX),
    all: maxBytes === Infinity,
    cursor,
    timeoutMs,
    incarnation,
    isNamed: (query.incarnation ?? query.offsetIncarnation) !== undefined,
    follows: live === "sse" && offsetIncarnation !== undefined &&
      offsetIncarnation === incarnation && query.incarnation === undefined &&
      (isReturning || isSource),
    isEventSource: isSource,
    // A client can also return with a plain offset, which has no mark for the final event. Assume
    // that it has received that event.
    hasEnded: last.isLast || (isReturning && last.incarnation === undefined),
    credentials,
    usage,
    // Ignore `since` once the client has an offset to continue from, as is done for `last`.
    since: from === "start" ? since : undefined,
    ...newest,
  };
}

/**
 * Parses `last` and `until`. Clients that continue reading may leave `last` in the URL, so an
 * offset from a response has priority.
 */
function parseNewest(
  { last, until }: Query,
  from: ReadFrom,
  isLive: boolean,
  maxBytes: number,
): Pick<ReadParams, "from" | "last" | "all"> | undefined | ErrorCode {
  if (last === undefined) return until === undefined ? undefined : "invalid_until";
  const messages = parseLast(last);
  if (messages === undefined) return "invalid_last";
  const goesOn = typeof from === "number";
  if (until === undefined) {
    if (goesOn) return undefined;
    if (isLive) return { from: "now", last: { messages, goesOn: true } };
  }
  const end = until === undefined ? "now" : parseOffset(until);
  if (end === undefined || goesOn || isLive) return "invalid_until";
  const bytesMax = maxBytes === Infinity ? undefined : Math.min(maxBytes, RESPONSE_BYTES_MAX);
  return { from: end, last: { messages, bytesMax }, all: false };
}

/** Adjusts the parameters for a path below `/v1/state/`. */
export function paramsAt({ isState }: Route, params: ReadParams): ReadParams {
  if (!isState) return params;
  const maxBytes = Math.min(params.maxBytes, params.live === "sse" ? STATE_PART_BYTES : Infinity);
  return { ...params, isState, maxBytes };
}

/**
 * Whether the response adds `headers.offset` to each event: for JSON streams under `/v1/state/`.
 */
export function addsOffsets({ isState }: ReadParams, { json }: StreamFacts): boolean {
  return isState === true && json;
}

/**
 * Whether the response must report its start offset. That is the case if the client asked for the
 * last messages (`last`) or for those since a time (`since`), instead of giving an offset.
 */
export function mustReportStart({ last, since }: Pick<ReadParams, "last" | "since">): boolean {
  return last !== undefined || since !== undefined;
}

/**
 * Whether a read is a `GET` with `offset=now`, which has no messages. It gets the headers of `HEAD`,
 * because caches pass a `HEAD` on as a `GET`.
 */
export function asksForMetadata({ from, last, live }: ReadParams): boolean {
  return from === "now" && last === undefined && live === undefined;
}

/** Time until the token of a live read expires. */
export function msUntilTokenExpires(
  { credentials }: Pick<ReadParams, "credentials">,
  clock: Clock,
): number {
  const { expiresAtMs } = credentials ?? {};
  return expiresAtMs === undefined ? Infinity : Math.max(0, expiresAtMs - clock.wallMs());
}

/** Whether a live read must end: its token was removed, or its caller is over the byte limit. */
export function isRevoked(
  { credentials, usage }: Pick<ReadParams, "credentials" | "usage">,
  nowMs: number,
): boolean {
  return credentials?.source.isRemoved === true || usage?.isOverLimit(nowMs) === true;
}
