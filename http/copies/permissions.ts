/**
 * Permission checks for the copy routes.
 *
 * @module
 */

import { bucketOf } from "../../protocol/mod.ts";
import { coversBucket, type Credentials } from "../auth/mod.ts";

/** Whether a token has a permission for a stream or a whole prefix. Doesn't check the bucket. */
export function hasPermission(
  credentials: Credentials | undefined,
  permission: "read" | "manage",
  prefix: string,
): boolean {
  const streams = credentials?.streams, bucket = bucketOf(prefix);
  if (streams === undefined) return true;
  if (prefix !== "" && !prefix.endsWith("/")) return streams.allow(permission, prefix);
  return streams.allowAllIn(bucket, permission, `${prefix.slice(bucket.length + 1)}*/**`);
}

/** Whether a token may read and change the stored state of producers and workers. */
export function mayManage(credentials: Credentials | undefined, prefix: string): boolean {
  return credentials?.scopes.has("write") !== false && hasPermission(credentials, "manage", prefix);
}

/** Whether a token covers the bucket of a prefix. The empty prefix needs all buckets. */
export function coversPrefix(credentials: Credentials | undefined, prefix: string): boolean {
  return credentials === undefined || coversBucket(credentials, bucketOf(prefix));
}
