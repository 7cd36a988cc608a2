/**
 * Backpressure for pipelined HTTP/1.1 requests on Node, which would parse them as fast as they arrive.
 *
 * @module
 */

import type { ServerResponse } from "node:http";
import type { Socket } from "node:net";

/** For each connection with waiting requests: the response to the newest one. */
const newest = new WeakMap<Socket, ServerResponse>();

/**
 * Calls `begin` once the previous response is sent, as the request may depend on it. Reads no more
 * from the connection until then. Only the newest request can lack a part of its body.
 */
export function deferPipelined(socket: Socket, to: ServerResponse, begin: () => void): void {
  // Node resumes the socket whenever a request ends, or its body is read.
  if (!newest.has(socket)) socket.pause().on("resume", socket.pause);
  newest.set(socket, to);
  to.once("socket", () => {
    if (newest.get(socket) === to) {
      newest.delete(socket);
      socket.off("resume", socket.pause).resume();
    }
    begin();
  });
}
