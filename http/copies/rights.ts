/**
 * What a token may do with the streams of a copy.
 *
 * @module
 */

import { bucketOf } from "../../protocol/mod.ts";
import { coversBucket, type Credentials } from "../auth/mod.ts";

/** Whether a token has a right for a stream or a whole prefix, in the buckets that it covers. */
export function hasRight(
  credentials: Credentials | undefined,
  right: "read" | "manage",
  prefix: string,
): boolean {
  const streams = credentials?.streams, bucket = bucketOf(prefix);
  if (streams === undefined) return true;
  if (prefix !== "" && !prefix.endsWith("/")) return streams.allow(right, prefix);
  return streams.allowAllIn(bucket, right, `${prefix.slice(bucket.length + 1)}*/**`);
}

/** Whether a token may see and change what writers and workers have stored. */
export function mayManage(credentials: Credentials | undefined, prefix: string): boolean {
  return credentials?.scopes.has("write") !== false && hasRight(credentials, "manage", prefix);
}

/** Whether a token covers the bucket of a prefix. The empty prefix needs all buckets. */
export function coversPrefix(credentials: Credentials | undefined, prefix: string): boolean {
  return credentials === undefined || coversBucket(credentials, bucketOf(prefix));
}
