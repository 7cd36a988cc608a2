/**
 * Finds the route for a request path.
 *
 * This runs for every request, so it reads the path character by character, and only allocates the
 * route and its key unless there is a `%`.
 *
 * @module
 */

import { parseControlPath } from "./control_path.ts";
import type { ErrorCode } from "./errors.ts";
import {
  bucketOf,
  DEFAULT_BUCKET,
  isControlStreamId,
  isReservedBucketId,
  PROXY_BUCKET,
  STREAM_KEY_BYTES_MAX,
  utf8Length,
} from "./names.ts";

export interface Route {
  /** The pattern of the path, such as `/{bucket}/{stream}`. */
  readonly pattern: string;
  /** Decoded name of the bucket; empty if there is none in the path. */
  readonly bucket: string;
  /** Decoded `bucket/stream`; empty if there is no stream in the path. */
  readonly key: string;
  /** Whether the path begins with `/v1/`. Creating a stream then also creates its bucket. */
  readonly flat: boolean;
  /**
   * The decoded last segment of some routes: a snapshot's offset (which `parseOffset()` parses), or
   * the name of a file or channel.
   */
  readonly offset: string;
  /** Whether the path is below `/v1/state/`, where events are read with their offsets. */
  readonly isState?: true;
}

const STREAM = "/{bucket}/{stream}";
const BATCH = `${STREAM}/append-batch`;
const FLAT_PREFIX = "/v1/stream/";
const FLAT_BATCH_PREFIX = "/v1/append-batch/";
/**
 * Other servers have their streams below this prefix, so Ursula accepts it, too. But if a path is
 * also a route of the stream `streams` in the bucket `v1`, that route wins.
 */
const PLURAL_PREFIX = "/v1/streams/";
/**
 * Another prefix for streams, like {@linkcode FLAT_PREFIX}. But if a path is also a route of the
 * stream `state` in the bucket `v1`, that route wins.
 */
const STATE_PREFIX = "/v1/state/";
/**
 * Ambiguous paths below `/v1/` that name a stream. For example, `/v1/streams/later` means the stream
 * `later`, and not that route of a stream `streams` in a bucket `v1`.
 */
const FLAT_NAMES: readonly string[] = ["streams/later", "streams/checkpoint", "state/checkpoint"];
const PROXY = "/v1/proxy";
const ANSWER = `${PROXY}/{id}`;
/** Documents for `YjsProvider` are below this path. */
export const YJS_PREFIX = "/v1/yjs/";
/** `/v1/yjs/BUCKET/docs/PATH`, still encoded. */
const YJS_DOCUMENT = /^\/v1\/yjs\/([^/]+)\/docs\/(.+)$/;
/** The pattern of documents for `YjsProvider`. */
export const YJS_PATTERN = "/v1/yjs/{bucket}/docs/{stream}";
/**
 * These paths are prefixes such as `/v1/stream/` with the stream's name missing. They must not be
 * taken for streams in a bucket named `v1`.
 */
const FLAT_FORMS: readonly string[] = ["/v1/stream", "/v1/append-batch"];
const OPERATOR_PREFIX = "/__ursula/";

/** Result of `walk()`: only plain ASCII. */
const PLAIN = 0;
/** Result of `walk()`: the path has a `%` or a non-ASCII character. */
const CODED = 1;
/** Result of `walk()`: the path has a NUL byte or an invalid segment. */
const BROKEN = 2;

const NO_PATTERNS: ReadonlySet<string> = new Set();

/**
 * Returns the route, or an error code if the path can't have one.
 *
 * Buckets, their lists and streams are built in. `patterns` contains all other routes: fixed paths
 * such as `/metrics`, and paths below a stream such as `/{bucket}/{stream}/bootstrap`.
 *
 * @param rawPath as in the request line, without the query and still percent-encoded
 */
export function parsePath(
  rawPath: string,
  patterns: ReadonlySet<string> = NO_PATTERNS,
): Route | ErrorCode {
  if (rawPath === "/") return fixed(rawPath);
  if (rawPath.charCodeAt(0) !== 0x2f) return "invalid_path";
  const found = walk(rawPath, 1);
  if (found === BROKEN) return "invalid_path";
  const control = parseControlPath(rawPath);
  if (control !== undefined) return control;
  if (rawPath.startsWith(FLAT_PREFIX)) {
    return flat(STREAM, rawPath, FLAT_PREFIX.length, found === CODED);
  }
  if (rawPath.startsWith(FLAT_BATCH_PREFIX)) {
    return flat(BATCH, rawPath, FLAT_BATCH_PREFIX.length, found === CODED);
  }
  if (rawPath.startsWith(YJS_PREFIX) && YJS_DOCUMENT.test(rawPath)) {
    return flat(YJS_PATTERN, rawPath.replace(YJS_DOCUMENT, "$1/$2"), 0, found === CODED);
  }
  const answer = patterns.has(PROXY) ? proxied(rawPath) : undefined;
  if (answer !== undefined) return answer;
  const route = bucketed(rawPath, found === CODED, patterns);
  if (route !== "not_found") return route;
  if (rawPath.startsWith(STATE_PREFIX)) {
    const state = flat(STREAM, rawPath, STATE_PREFIX.length, found === CODED);
    return typeof state === "string" ? state : { ...state, isState: true };
  }
  return rawPath.startsWith(PLURAL_PREFIX)
    ? flat(STREAM, rawPath, PLURAL_PREFIX.length, found === CODED)
    : route;
}

/**
 * Matches `/v1/proxy`, or the path of an answer that the proxy has stored. The ids in such paths
 * need no percent-decoding.
 */
function proxied(rawPath: string): Route | undefined {
  if (rawPath === PROXY) return fixed(PROXY);
  const id = rawPath.startsWith(`${PROXY}/`) ? rawPath.slice(PROXY.length + 1) : "";
  if (!/^[\w-]{1,64}$/.test(id)) return undefined;
  const key = `${PROXY_BUCKET}/${id}`;
  return { pattern: ANSWER, bucket: PROXY_BUCKET, key, flat: false, offset: "" };
}

/**
 * The key of the stream in a header such as `Stream-Forked-From`; undefined if it isn't valid. The
 * header can contain a path, with or without a slash at its start, or a URL of this server.
 *
 * @param host as in the request's URL; without it, the URL can have any host
 */
export function parseStreamReference(text: string, host?: string): string | undefined {
  const url = /^https?:\/\/([^/]+)(\/.*)$/i.exec(text);
  const isHere = host === undefined || url?.[1]?.toLowerCase() === host.toLowerCase();
  if (url !== null && !isHere) return undefined;
  const path = url?.[2] ?? (text.startsWith("/") ? text : `/${text}`);
  const route = parsePath(path);
  return typeof route === "object" && route.pattern === STREAM ? route.key : undefined;
}

/**
 * The key of a stream from its path in a bucket, as subscriptions have it; undefined if it isn't valid.
 *
 * @param bucket empty if the path begins with the bucket
 */
export function streamKeyOf(bucket: string, path: string): string | undefined {
  if (path.length > STREAM_KEY_BYTES_MAX) return undefined;
  const segments = bucket === "" ? path.split("/") : [bucket, ...path.split("/")];
  return parseStreamReference(`/v1/stream/${segments.map(encodeURIComponent).join("/")}`);
}

function flat(
  pattern: string,
  rawPath: string,
  start: number,
  coded: boolean,
): Route | ErrorCode {
  const slash = rawPath.indexOf("/", start);
  if (!coded) {
    const path = rawPath.slice(start);
    if (isControlStreamId(path)) return "not_found";
    return slash < 0
      ? stream(pattern, DEFAULT_BUCKET, DEFAULT_BUCKET + "/" + path, true, false)
      : flatWithBucket(pattern, bucketOf(path), path, false);
  }
  const path = decode(rawPath, slash < 0 ? start : slash + 1, rawPath.length);
  if (path === undefined) return "invalid_path";
  if (slash < 0) {
    if (isControlStreamId(path)) return "not_found";
    return stream(pattern, DEFAULT_BUCKET, DEFAULT_BUCKET + "/" + path, true, true);
  }
  const bucket = decode(rawPath, start, slash);
  if (bucket === undefined) return "invalid_path";
  if (isControlStreamId(bucket)) return "not_found";
  // In a key (`bucket/stream`), the first `/` ends the bucket. So the bucket's name must not
  // contain a slash, even a percent-encoded one.
  if (bucket.includes("/")) return "invalid_bucket_id";
  return flatWithBucket(pattern, bucket, bucket + "/" + path, true);
}

function flatWithBucket(
  pattern: string,
  bucket: string,
  key: string,
  coded: boolean,
): Route | ErrorCode {
  if (isReservedBucketId(bucket)) return "reserved_name";
  if (isControlStreamId(key.slice(bucket.length + 1))) return "not_found";
  return stream(pattern, bucket, key, true, coded);
}

function bucketed(
  rawPath: string,
  coded: boolean,
  patterns: ReadonlySet<string>,
): Route | ErrorCode {
  const slash = rawPath.indexOf("/", 1);
  if (slash < 0) return bucketAlone(rawPath, coded, patterns);
  if (rawPath.startsWith(OPERATOR_PREFIX)) {
    if (patterns.has(rawPath)) return fixed(rawPath);
    const name = rawPath.lastIndexOf("/") + 1;
    const pattern = `${rawPath.slice(0, name)}{name}`;
    return patterns.has(pattern) ? { ...fixed(pattern), offset: rawPath.slice(name) } : "not_found";
  }
  const bucket = coded ? decode(rawPath, 1, slash) : rawPath.slice(1, slash);
  if (bucket === undefined) return "invalid_path";
  if (isReservedBucketId(bucket)) return "reserved_name";
  let end = rawPath.indexOf("/", slash + 1);
  const isBelow = end >= 0;
  if (!isBelow) end = rawPath.length;
  const id = coded ? decode(rawPath, slash + 1, end) : rawPath.slice(slash + 1, end);
  if (id === undefined) return "invalid_path";
  if (isBelow) return belowStream(rawPath, bucket, id, end + 1, coded, patterns);
  if (id === "streams") return bucketRoute("/{bucket}/streams", bucket);
  // Only these bucket names are rejected here. Other unusual names are accepted, because
  // `PUT /v1/stream/…` may have created such buckets.
  if (bucket.includes("/") || FLAT_FORMS.includes(rawPath)) return "invalid_bucket_id";
  if (isControlStreamId(id)) return "not_found";
  const key = coded ? bucket + "/" + id : rawPath.slice(1, end);
  return stream(STREAM, bucket, key, false, coded);
}

/**
 * Routes below a stream, beginning at `start`. Most have no `/v1/` form, so they must reach every
 * stream, even in buckets with unusual names, and even if it is called `streams`.
 */
function belowStream(
  rawPath: string,
  bucket: string,
  id: string,
  start: number,
  coded: boolean,
  patterns: ReadonlySet<string>,
): Route | ErrorCode {
  const segments: string[] = [];
  for (const raw of rawPath.slice(start).split("/")) {
    const segment = coded ? decode(raw, 0, raw.length) : raw;
    // Stop at the first segment that can't be decoded. Each such segment costs an exception, and
    // there can be thousands of them.
    if (segment === undefined) return "invalid_path";
    segments.push(segment);
  }
  const [name = "", offset] = segments;
  const last = name === "signals" ? "/{channel}" : "/{offset}";
  const pattern = `${STREAM}/${name}${offset === undefined ? "" : last}`;
  if (bucket === "v1" && FLAT_NAMES.includes(`${id}/${name}`)) return "not_found";
  if (id === "streams" && segments.length === 1 && name === "fold") {
    return bucketRoute("/{bucket}/streams/fold", bucket);
  }
  // `name` can only contain a slash if it was encoded as `%2F`. That doesn't separate segments, so
  // it must not match a route that has a slash there.
  const isKnown = segments.length <= 2 && !name.includes("/") && patterns.has(pattern);
  if (!isKnown || (pattern === BATCH && id === "streams")) return "not_found";
  if (bucket.includes("/")) return "invalid_bucket_id";
  if (isControlStreamId(id)) return "not_found";
  return stream(pattern, bucket, bucket + "/" + id, false, coded, offset);
}

function bucketAlone(
  rawPath: string,
  coded: boolean,
  patterns: ReadonlySet<string>,
): Route | ErrorCode {
  const bucket = coded ? decode(rawPath, 1, rawPath.length) : rawPath.slice(1);
  if (bucket === undefined) return "invalid_path";
  if (!isReservedBucketId(bucket)) return bucketRoute("/{bucket}", bucket);
  return patterns.has(rawPath) ? fixed(rawPath) : "reserved_name";
}

/** Returns the route for a path that names no bucket or stream. */
function fixed(pattern: string): Route {
  return { pattern, bucket: "", key: "", flat: false, offset: "" };
}

function bucketRoute(pattern: string, bucket: string): Route | ErrorCode {
  if (bucket.includes("/")) return "invalid_bucket_id";
  return { pattern, bucket, key: "", flat: false, offset: "" };
}

function stream(
  pattern: string,
  bucket: string,
  key: string,
  flat: boolean,
  coded: boolean,
  offset: string = "",
): Route | ErrorCode {
  const bytes = coded ? utf8Length(key) : key.length;
  if (bytes > STREAM_KEY_BYTES_MAX) return "path_too_long";
  return { pattern, bucket, key, flat, offset };
}

/** Percent-decodes a part of a path; undefined if no name can contain the result. */
function decode(rawPath: string, start: number, end: number): string | undefined {
  let text: string;
  try {
    text = decodeURIComponent(rawPath.slice(start, end));
  } catch {
    return undefined;
  }
  return text.isWellFormed() && walk(text, 0) !== BROKEN ? text : undefined;
}

/** Looks for characters and segments that no name can have. `start` must begin a segment. */
function walk(text: string, start: number): typeof PLAIN | typeof CODED | typeof BROKEN {
  let found: typeof PLAIN | typeof CODED = PLAIN;
  let segment = start;
  const length = text.length;
  for (let at = start; at < length; at++) {
    const c = text.charCodeAt(at);
    if (c === 0x2f) {
      if (!isSegment(text, segment, at)) return BROKEN;
      segment = at + 1;
    } else if (c === 0x25 || c > 0x7e) {
      found = CODED;
    } else if (c === 0) {
      return BROKEN;
    }
  }
  return isSegment(text, segment, length) ? found : BROKEN;
}

/** Whether a segment is neither empty nor `.` or `..`. */
function isSegment(text: string, start: number, end: number): boolean {
  if (end - start > 2) return true;
  if (end === start) return false;
  if (text.charCodeAt(start) !== 0x2e) return true;
  return end - start === 2 && text.charCodeAt(start + 1) !== 0x2e;
}
