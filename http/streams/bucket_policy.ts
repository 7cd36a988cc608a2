/**
 * The default TTL of a bucket and the quotas of its folders: `Stream-Default-TTL` and `Stream-Folder-Quota`.
 *
 * @module
 */

import {
  type Query,
  type Route,
  STREAM_MAX_AGE,
  STREAM_MAX_BYTES,
  streamKeyOf,
} from "../../protocol/mod.ts";
import { TimeSlices } from "../../shard/mod.ts";
import type { PolicyChange } from "../../stream/mod.ts";
import { respondForbidden } from "../auth/mod.ts";
import { hasPermission } from "../copies/permissions.ts";
import type { Exchange } from "../exchange.ts";
import {
  type Reply,
  type RequestProblem,
  respondError,
  respondFailure,
  respondJson,
} from "../reply.ts";
import type { HttpHeaders } from "../request.ts";
import type { BucketsContext } from "./context.ts";
import { BYTES, parseAmount, SECONDS } from "./retention.ts";

const NO_FOLDER: RequestProblem = {
  error: "invalid_query",
  message: "folder must be the name of a top-level folder of the bucket, such as kim",
};

/**
 * Parses the policy headers of a bucket's `PUT`, such as the default TTL and the folder quota.
 * Returns undefined if the request changes no policy.
 */
export function parsePolicy(
  headers: HttpHeaders,
  bucket: string,
  query: Query,
): PolicyChange | RequestProblem | undefined {
  const ttlSeconds = parseAmount(headers, "Stream-Default-TTL", SECONDS);
  if (typeof ttlSeconds === "object") return ttlSeconds;
  const folderBytes = parseAmount(headers, "Stream-Folder-Quota", BYTES);
  if (typeof folderBytes === "object") return folderBytes;
  if (query.folder === undefined) {
    return (ttlSeconds ?? folderBytes) === undefined ? undefined : { ttlSeconds, folderBytes };
  }
  const folder = folderIn(bucket, query);
  if (folder === undefined) return NO_FOLDER;
  // A request with `?folder=` may only set that folder's quota. Reject the other settings, because
  // they would apply to the whole bucket.
  const hasOthers = ttlSeconds !== undefined || headers.has(STREAM_MAX_AGE) ||
    headers.has(STREAM_MAX_BYTES);
  return folderBytes === undefined || hasOthers
    ? {
      error: "invalid_retention",
      message: "a folder takes Stream-Folder-Quota, and no other setting",
    }
    : { folder, folderBytes };
}

/** `GET /{bucket}?folder=NAME`: how much a folder uses, and its quota. */
export async function describeFolder(
  { listings, clock }: BucketsContext,
  { credentials }: Exchange,
  { bucket }: Route,
  query: Query,
): Promise<Reply> {
  const folder = folderIn(bucket, query);
  if (folder === undefined) return respondError(NO_FOLDER.error, {}, NO_FOLDER);
  if (!hasPermission(credentials, "read", folder)) {
    return respondForbidden("lacks the permission read for all streams of the folder");
  }
  const found = await listings.usageOf(folder, new TimeSlices(clock));
  if ("unavailable" in found) return respondFailure(found);
  const { streams, bytes, quota: folder_quota } = found;
  return respondJson(200, {
    bucket_id: bucket,
    folder: folder.slice(bucket.length + 1, -1),
    streams,
    bytes,
    folder_quota,
  });
}

function folderIn(bucket: string, { folder = "" }: Query): string | undefined {
  const name = folder.replace(/\/$/, "");
  return name.includes("/") ? undefined : streamKeyOf(bucket, `${name}/x`)?.slice(0, -1);
}
