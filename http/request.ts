/**
 * The parts of a request that handlers use. A `Request` has them, but on Node, creating one would
 * take longer than an append.
 *
 * @module
 */

import type { ErrorCode } from "../protocol/mod.ts";

/** Headers of a request. Names are in lower case. */
export type HttpHeaders = Pick<Headers, "get" | "has" | "keys">;

/** A request. The body can only be read once, with one of `body` and `bytes()`. */
export interface HttpRequest extends Pick<Request, "method" | "url" | "body" | "bytes" | "signal"> {
  readonly headers: HttpHeaders;
  /**
   * The body if it is already in memory, or why it couldn't be read. Set for an item of a
   * multi-write, and for a write that waits before its handler. Its memory is counted already.
   */
  arrived?: Uint8Array | ErrorCode | undefined;
  /**
   * Whether unread bytes of the body block the other requests of its connection, as with HTTP/2 on
   * Deno. Such a body must not wait.
   */
  readonly sharesWindow?: boolean;
}

/**
 * The HTTP/2 flow-control window: how much of a body a client can send before the server reads any
 * of it. Deno's server uses the same size.
 */
export const HTTP2_WINDOW_BYTES: number = 1024 * 1024;

const SCHEME_END = "://";

/** Returns the requested host and port in lower case. With HTTP/2, only the URL has them. */
export function authorityOf({ headers, url }: Pick<HttpRequest, "headers" | "url">): string {
  const start = url.indexOf(SCHEME_END) + SCHEME_END.length;
  return (headers.get("host") ?? url.slice(start, url.indexOf("/", start))).toLowerCase();
}

/** The path of a URL, as the client has sent it. */
export function pathOf(url: string): string {
  const start = url.indexOf("/", url.indexOf(SCHEME_END) + SCHEME_END.length);
  const end = url.indexOf("?", start);
  return url.slice(start, end < 0 ? url.length : end);
}
