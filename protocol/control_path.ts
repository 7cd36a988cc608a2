/**
 * Paths that the protocol reserves for subscriptions (protocol §6): `/v1/stream/__ds/…` or
 * `/v1/state/__ds/…` for all buckets, and `/{bucket}/__ds/…` for one.
 *
 * @module
 */

import type { ErrorCode } from "./errors.ts";
import { isReservedBucketId } from "./names.ts";
import type { Route } from "./path.ts";

const ROOTS: readonly string[] = ["/v1/stream", "/v1/state"];
const CONTROL = "/__ds/";
/** Longest id of a subscription, in characters. */
export const ID_LENGTH_MAX = 256;
const SUBSCRIPTION =
  /^subscriptions\/([^/]+)(?:\/(claim|ack|release|callback|failed|retry|retry-one|discard|streams)(?:\/(.+))?)?$/;

/**
 * Parses a path below `__ds`, the segment that the protocol reserves for its own routes. Returns
 * undefined for any other path.
 *
 * @param rawPath the path as in the request line, still percent-encoded
 */
export function parseControlPath(rawPath: string): Route | ErrorCode | undefined {
  const at = rawPath.indexOf(CONTROL);
  if (at < 0) return undefined;
  const root = rawPath.slice(0, at);
  const isBucket = root.lastIndexOf("/") === 0 && root.length > 1;
  if (!ROOTS.includes(root) && !isBucket) return undefined;
  const bucket = isBucket ? decode(root.slice(1)) : "";
  if (bucket === undefined) return "invalid_path";
  // The id of a subscription is `bucket/id`, so the bucket must not contain a slash.
  if (bucket.includes("/")) return "invalid_bucket_id";
  if (isReservedBucketId(bucket)) return "reserved_name";
  const path = rawPath.slice(at + CONTROL.length);
  if (path === "jwks.json") return routeTo("/__ds/jwks.json", bucket, "", "");
  if (path === "subscriptions") return routeTo("/__ds/subscriptions", bucket, "", "");
  const [, rawId = "", action, rawStream] = SUBSCRIPTION.exec(path) ?? [];
  if (rawId === "" || (rawStream !== undefined && action !== "streams")) return "not_found";
  const id = decode(rawId), stream = decode(rawStream ?? "");
  if (id === undefined || stream === undefined || id.length > ID_LENGTH_MAX) return "invalid_path";
  const rest = action === undefined ? "" : `/${action}${rawStream === undefined ? "" : "/{path}"}`;
  return routeTo(`/__ds/subscriptions/{id}${rest}`, bucket, `${bucket}/${id}`, stream);
}

function routeTo(pattern: string, bucket: string, key: string, offset: string): Route {
  return { pattern, bucket, key, flat: false, offset };
}

function decode(text: string): string | undefined {
  try {
    const decoded = decodeURIComponent(text);
    return decoded.isWellFormed() && !decoded.includes("\0") ? decoded : undefined;
  } catch {
    return undefined;
  }
}
