/**
 * Query parameters of clients. Unknown ones are ignored.
 *
 * @module
 */

import { parseDecimal } from "./decimal.ts";
import type { ErrorCode } from "./errors.ts";
import { parseEventId, parseIncarnation } from "./offset.ts";
import { parseTimestamp } from "./timestamp.ts";
import { parseDuration, parseSize } from "./values.ts";

/** Maximum of `timeout_ms`. */
export const TIMEOUT_MS_MAX = 60_000;
/** Maximum and default number of entries in a list. */
export const LIST_LIMIT_MAX = 1000;

/** Decoded parameters. Missing ones are undefined, and empty ones are `""`. */
export interface Query {
  /** Where to begin, for `parseOffset()`. */
  readonly offset: string | undefined;
  /** Live mode, for {@linkcode parseLive}. `live=false` counts as missing. */
  readonly live: string | undefined;
  /** What polyfills of `EventSource` send instead of the header `Last-Event-ID`. */
  readonly lastEventId: string | undefined;
  /** The last `Stream-Cursor` that the client has received. */
  readonly cursor: string | undefined;
  /** `timeout_ms`, for {@linkcode parseTimeoutMs}. */
  readonly timeoutMs: string | undefined;
  /** `max_bytes` or `max-bytes`, for {@linkcode parseMaxBytes}. */
  readonly maxBytes: string | undefined;
  /** Number of newest messages to return, for {@linkcode parseLast}. */
  readonly last: string | undefined;
  /** Begin at this time, for {@linkcode parseSince}. */
  readonly since: string | undefined;
  /** Return the messages before this offset, for `parseOffset()`. */
  readonly until: string | undefined;
  /** Incarnation of the stream that the request is for. */
  readonly incarnation: string | undefined;
  /**
   * If `offset` or `until` is an event id rather than a plain offset: the incarnation in that id.
   */
  readonly offsetIncarnation: string | undefined;
  /** In lists, only return the names with this prefix. */
  readonly prefix: string | undefined;
  /** In lists, only return the names after this one. */
  readonly after: string | undefined;
  /** In lists, the maximum number of entries. {@linkcode parseLimit} parses it. */
  readonly limit: string | undefined;
  /** How many bytes of messages a fold processes before it stores its state again. */
  readonly snapshotEvery: string | undefined;
  /** Folds: whether messages are deleted once a stored state of the fold covers them. */
  readonly trim: string | undefined;
  /**
   * For `HEAD`: the path of an input stream. The response then says up to which position that input
   * has been processed into this stream.
   */
  readonly input: string | undefined;
  /** Token of a signed URL. */
  readonly token: string | undefined;
  /** Yjs documents: the name of an awareness channel, which carries users' cursors and the like. */
  readonly awareness: string | undefined;
  /** The top-level folder whose quota a bucket request refers to. */
  readonly folder: string | undefined;
  /** Whether to list the deleted streams that forks keep, for `parseSwitch()`. */
  readonly deleted: string | undefined;
  /** Selects one scheduled message by its key. The parameter `id` selects one by its id. */
  readonly key: string | undefined;
  readonly id: string | undefined;
  /** The offset in the dead-letter stream at which to begin. */
  readonly from: string | undefined;
}

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

export const EMPTY_QUERY: Query = Object.freeze(emptyQuery());

/**
 * Parses a query. If a parameter is repeated, the first one counts. A repeated `offset` is an
 * error, because caches and servers could disagree about the requested bytes.
 *
 * @param search as in the request line, with or without `?` at the start
 */
export function parseQuery(search: string): Query | ErrorCode {
  let at = search.charCodeAt(0) === 0x3f ? 1 : 0;
  const length = search.length;
  if (at === length) return EMPTY_QUERY;
  const query = emptyQuery();
  const coded = search.includes("%") || search.includes("+");
  while (at < length) {
    let end = search.indexOf("&", at);
    if (end < 0) end = length;
    if (end > at) {
      // Search for `=` in a loop that stops at the end of this parameter. If the parameter has no
      // `=`, `indexOf()` would scan all later parameters, too.
      let equals = at;
      while (equals < end && search.charCodeAt(equals) !== 0x3d) equals++;
      const rawName = search.slice(at, equals);
      const rawValue = search.slice(equals + 1, end);
      const name = coded ? decodeParameter(rawName) : rawName;
      const value = coded ? decodeParameter(rawValue) : rawValue;
      if (name === undefined || value === undefined) return "invalid_query";
      if (name === "offset" && query.offset !== undefined) return "repeated_parameter";
      assign(query, name, value);
    }
    at = end + 1;
  }
  if (query.live?.toLowerCase() === "false") query.live = undefined;
  return query;
}

/** Parses `live`. Returns undefined for anything else. */
export function parseLive(text: string): "long-poll" | "sse" | undefined {
  return text === "long-poll" || text === "sse" ? text : undefined;
}

/** Parses `timeout_ms`, from 0 to 60000, or a duration. Returns undefined for anything else. */
export function parseTimeoutMs(text: string): number | undefined {
  return within(parseDecimal(text) ?? parseDuration(text), 0, TIMEOUT_MS_MAX);
}

/** Parses `max_bytes`, a number or size of at least 1, or `all`. Returns undefined for anything else. */
export function parseMaxBytes(text: string): number | undefined {
  if (text === "all") return Infinity;
  return within(parseDecimal(text) ?? parseSize(text), 1, Number.MAX_SAFE_INTEGER);
}

/** Parses `last`, which is at least 1. Returns undefined for anything else. */
export function parseLast(text: string): number | undefined {
  return within(parseDecimal(text), 1, Number.MAX_SAFE_INTEGER);
}

/** A time, or how long ago it was, in ms. */
export interface SinceTime {
  readonly ms: number;
  readonly isAgo: boolean;
}

/** Parses `since`: an RFC 3339 time, or a duration such as `10m`. Otherwise returns undefined. */
export function parseSince(text: string): SinceTime | undefined {
  const agoMs = parseDuration(text);
  if (agoMs !== undefined) return { ms: agoMs, isAgo: true };
  const ms = parseTimestamp(text);
  return ms === undefined ? undefined : { ms: Math.max(0, ms), isAgo: false };
}

/** Parses `limit`, from 1 to 1000. Returns undefined for anything else. */
export function parseLimit(text: string): number | undefined {
  return within(parseDecimal(text), 1, LIST_LIMIT_MAX);
}

function emptyQuery(): Mutable<Query> {
  return {
    offset: undefined,
    live: undefined,
    lastEventId: undefined,
    cursor: undefined,
    timeoutMs: undefined,
    maxBytes: undefined,
    last: undefined,
    since: undefined,
    until: undefined,
    incarnation: undefined,
    offsetIncarnation: undefined,
    prefix: undefined,
    after: undefined,
    limit: undefined,
    snapshotEvery: undefined,
    trim: undefined,
    input: undefined,
    token: undefined,
    awareness: undefined,
    folder: undefined,
    deleted: undefined,
    key: undefined,
    id: undefined,
    from: undefined,
  };
}

function assign(query: Mutable<Query>, name: string, value: string): void {
  switch (name) {
    case "offset":
    case "until":
      if (query[name] === undefined) {
        const { offset, incarnation } = parseEventId(value);
        query[name] = offset;
        query.offsetIncarnation ??= incarnation;
      }
      break;
    case "incarnation":
      query.incarnation ??= parseIncarnation(value);
      break;
    case "live":
    case "lastEventId":
    case "cursor":
    case "last":
    case "since":
    case "prefix":
    case "after":
    case "limit":
    case "trim":
    case "input":
    case "token":
    case "awareness":
    case "folder":
    case "deleted":
    case "key":
    case "id":
    case "from":
      query[name] ??= value;
      break;
    case "snapshot_every":
      query.snapshotEvery ??= value;
      break;
    case "timeout_ms":
      query.timeoutMs ??= value;
      break;
    case "max_bytes":
    case "max-bytes":
      query.maxBytes ??= value;
      break;
  }
}

/** Decodes `application/x-www-form-urlencoded`. Returns undefined if it is broken. */
function decodeParameter(text: string): string | undefined {
  try {
    return decodeURIComponent(text.replaceAll("+", " "));
  } catch {
    return undefined;
  }
}

function within(value: number | undefined, least: number, most: number): number | undefined {
  return value !== undefined && value >= least && value <= most ? value : undefined;
}
