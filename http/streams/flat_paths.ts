/**
 * Explains errors for paths such as `/v1/stream/hello/fold`. They look like a route below the stream
 * `hello`, but the protocol allows slashes in names, so they are streams of their own.
 *
 * @module
 */

import { parsePath } from "../../protocol/mod.ts";
import type { Reply } from "../reply.ts";

const FLAT_PREFIX = "/v1/stream/";
/** Matches a stream's path followed by the suffix of a sub-route, such as `/fold`. */
const LOOKS_BELOW =
  /^(\/v1\/stream\/.+?)\/(fold|state|bootstrap|append-batch|(?:snapshot|checkpoint)(?:\/[^/]+)?|signals\/[^/]+)$/;
/** The error statuses that a client can get if it has put a sub-route at the wrong path. */
const STATUSES: readonly number[] = [400, 404, 405, 409];

/**
 * For a path like `/v1/stream/hello/fold`, which names a stream but looks like a sub-route, adds
 * the path that the client probably meant to the error message.
 *
 * @param url the absolute request URL
 */
export function withMeantPath(reply: Reply, url: string): Reply {
  if (!STATUSES.includes(reply.status) || typeof reply.body !== "string") return reply;
  const start = url.indexOf("/", "https://".length);
  if (!url.startsWith(FLAT_PREFIX, start)) return reply;
  const [, path, below] = LOOKS_BELOW.exec(url.slice(start).replace(/\?.*/, "")) ?? [];
  const route = path === undefined ? undefined : parsePath(path);
  if (typeof route !== "object" || route.pattern !== "/{bucket}/{stream}") return reply;
  const { bucket, key } = route;
  const meant = [bucket, key.slice(bucket.length + 1)].map(encodeURIComponent).join("/");
  const { error } = JSON.parse(reply.body) as { error: { message: string } };
  const message = `${error.message}; below ${FLAT_PREFIX}, /${below} is a part of the stream's ` +
    `name: for the route of that name, use /${meant}/${below}`;
  return { ...reply, body: JSON.stringify({ error: { ...error, message } }) };
}
