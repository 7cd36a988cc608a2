/**
 * Explains errors for paths such as `/v1/stream/hello/fold`. They look like a route below the stream
 * `hello`, but the protocol allows slashes in names, so they are streams of their own.
 *
 * @module
 */

import { parsePath } from "../../protocol/mod.ts";
import type { Reply } from "../reply.ts";

const FLAT_PREFIX = "/v1/stream/";
/** The path of a stream, and the end of one of the routes below streams. */
const LOOKS_BELOW =
  /^(\/v1\/stream\/.+?)\/(fold|state|bootstrap|append-batch|snapshot(?:\/[^/]+)?|signals\/[^/]+)$/;
/** Statuses that such a mistake leads to. */
const STATUSES: readonly number[] = [400, 404, 405, 409];

/** Adds the path that was probably meant to the message of an error. @param url absolute */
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
