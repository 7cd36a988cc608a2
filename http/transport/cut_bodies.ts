/**
 * Makes sure that a body which breaks off is an error for its reader. Its encoding doesn't see to
 * that: browsers and `curl` accept gzip without its trailer.
 *
 * @module
 */

import type { Socket } from "node:net";
import type { HttpRequest } from "../request.ts";

const CLOSE = /(?:^|,)\s*close\s*(?:,|$)/i;

/** The parts of Node's `ServerResponse` that are needed to abort it. */
export interface NodejsResponse {
  readonly req: { readonly httpVersion: string; readonly httpVersionMajor: number };
  readonly socket: (Pick<Socket, "writable" | "resetAndDestroy"> & { encrypted?: boolean }) | null;
  readonly writableFinished: boolean;
  once(event: "close", listener: () => void): unknown;
  destroy(error?: Error): unknown;
}

/**
 * Whether only `Content-Length` may tell this client that a body is whole. HTTP/1.0 has no chunks,
 * so the end of the connection ends the body. Deno doesn't tell a request's version, but proxies that
 * speak HTTP/1.0, such as nginx before 1.29.7, also send `Connection: close`.
 *
 * @param httpVersion such as `1.1`, if it is known
 */
export function needsLength({ headers }: HttpRequest, httpVersion: string | undefined): boolean {
  return httpVersion === "1.0" || CLOSE.test(headers.get("connection") ?? "");
}

/** Ends an unfinished response on Node, in a way that no client takes for the end of its body. */
export function abortResponse(response: NodejsResponse): void {
  const { req, socket } = response;
  // Node can't reset a connection with TLS, which then ends without its closing alert.
  if (req.httpVersion === "1.0" && socket?.writable && !socket.encrypted) socket.resetAndDestroy();
  // Without an error, HTTP/2 would reset the stream with the code for success.
  response.destroy(req.httpVersionMajor === 2 ? new Error("the body broke off") : undefined);
}
