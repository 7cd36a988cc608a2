/**
 * Converts names to paths. No other file puts a name or an argument into a path.
 *
 * Some names look like routes: `/shop/streams/fold` is the fold of the bucket `shop`, and not that of
 * its stream `streams`. These functions never return the path of another resource.
 *
 * @module
 */

/** Paths of a stream on the server. For its other resources, call {@linkcode pathBelow}. */
export interface StreamPaths {
  /** `/v1/stream/demo/a/b`, for creating, appending and reading. */
  readonly flat: string;
  /** The encoded bucket, such as `demo`. */
  readonly bucket: string;
  /** The rest of the name as one segment, such as `a%2Fb`. */
  readonly id: string;
}

/** The root of subscriptions and their keys. */
export const CONTROL_ROOT = "/v1/stream/__ds";

/** Whether {@linkcode pathsOf} accepts a name. The server has further rules. */
export function isStreamName(name: string): boolean {
  return name.split("/").every(isSegment) && !name.startsWith("__ds/");
}

/**
 * Returns the paths of a stream such as `demo/a/b`, whose first part is the bucket.
 *
 * @throws {TypeError} if the name would change in a URL, or lead to a subscription
 */
export function pathsOf(name: string): StreamPaths {
  if (!isStreamName(name)) throw new TypeError(`not the name of a stream: ${name}`);
  const segments = name.split("/").map(encodeURIComponent);
  const flat = `/v1/stream/${segments.join("/")}`;
  const [bucket = "", ...rest] = segments.length > 1 ? segments : ["_default", ...segments];
  return { flat, bucket, id: rest.join("%2F") };
}

/**
 * Returns a path such as `/demo/a%2Fb/snapshot/5`, or undefined if it belongs to another route.
 *
 * @param resource such as `snapshot`; empty for the short path of the stream itself
 * @param argument the segment after the resource, not encoded
 * @throws {TypeError} if the argument would change in a URL
 */
export function findPathBelow(
  { bucket, id }: StreamPaths,
  resource: string,
  argument?: string,
): string | undefined {
  const isOfBucket = id === "streams" && ["", "fold", "append-batch"].includes(resource);
  const isOfProtocol = bucket === "v1" && (
    id === "stream" || id === "append-batch" ||
    (id === "streams" && resource === "later") ||
    (id === "proxy" && argument === undefined) ||
    // `/v1/state/checkpoint` and `/v1/streams/checkpoint` name the stream `checkpoint`.
    (["proxy", "state", "streams"].includes(id) && resource === "checkpoint")
  );
  if (isOfBucket || isOfProtocol || bucket === "__ursula") return undefined;
  const last = argument === undefined ? "" : `/${segmentOf(argument)}`;
  return `/${bucket}/${id}${resource && `/${resource}`}${last}`;
}

/** Like {@linkcode findPathBelow}. @throws {TypeError} if the path belongs to another route */
export function pathBelow(paths: StreamPaths, resource: string, argument?: string): string {
  const path = findPathBelow(paths, resource, argument);
  if (path) return path;
  const name = decodeURIComponent(`${paths.bucket}/${paths.id}`);
  throw new TypeError(`the stream ${name} has no route for "${resource}": use another name`);
}

/** Returns where batches are sent. Every stream has such a path. */
export function batchPath(paths: StreamPaths): string {
  return findPathBelow(paths, "append-batch") ?? `/v1/append-batch/${paths.bucket}/${paths.id}`;
}

/** Returns where a stream is created as a Yjs document. */
export function documentPath({ bucket, id }: StreamPaths): string {
  return `/v1/yjs/${bucket}/docs/${id.replaceAll("%2F", "/")}`;
}

/**
 * Returns the path of a bucket, or of its listing or default fold.
 *
 * @throws {TypeError} if the name would change in a URL, or the path belongs to another route
 */
export function bucketPath(name: string, resource?: "streams" | "streams/fold"): string {
  const path = `/${segmentOf(name)}`;
  if (resource) return `${path}/${resource}`;
  if (/^(metrics|healthz|readyz)$/.test(name)) throw new TypeError(`${name} is a reserved name`);
  return path;
}

/**
 * Returns the path of a subscription.
 *
 * @param bucket set if the subscription belongs to one bucket
 * @throws {TypeError} if a name would change in a URL
 */
export function subscriptionPath(id: string, bucket?: string): string {
  const root = bucket === undefined ? CONTROL_ROOT : `${bucketPath(bucket)}/__ds`;
  return `${root}/subscriptions/${segmentOf(id)}`;
}

/** Whether a text can be a segment. A URL drops `.` and `..`, and can't have half a character. */
export function isSegment(text: string): boolean {
  return !/^\.{0,2}$|\p{Cs}/u.test(text);
}

function segmentOf(text: string): string {
  if (!isSegment(text)) throw new TypeError(`"${text}" can't be a part of a path`);
  return encodeURIComponent(text);
}
