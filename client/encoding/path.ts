/**
 * Converts names of streams to paths.
 *
 * @module
 */

/** Paths of a stream on the server. */
export interface StreamPaths {
  /** `/v1/stream/demo/a/b`, for creating, appending and reading. */
  readonly flat: string;
  /** `/demo/a%2Fb`, the start of other paths, such as those of snapshots. */
  readonly bucketed: string;
}

/**
 * Returns the paths of a stream such as `demo/a/b`, whose first part is the bucket.
 *
 * @throws {TypeError} if the name would change in a URL
 */
export function pathsOf(name: string): StreamPaths {
  // The last part is half a character, which a URL can't contain.
  if (/(^|\/)\.{0,2}(\/|$)|\p{Cs}/u.test(name)) {
    throw new TypeError(`not the name of a stream: ${name}`);
  }
  const segments = name.split("/").map(encodeURIComponent);
  const flat = `/v1/stream/${segments.join("/")}`;
  const bucket = segments.length > 1 ? segments.shift() : "_default";
  return { flat, bucketed: `/${bucket}/${segments.join("%2F")}` };
}
