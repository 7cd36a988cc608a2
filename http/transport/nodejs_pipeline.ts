/**
 * Backpressure for pipelined HTTP/1.1 requests on Node, which would parse them as fast as they arrive.
 *
 * @module
 */

import type { ServerResponse } from "node:http";
import type { Socket } from "node:net";

/**
 * A connection is paused while this many of its requests wait. It isn't paused earlier, because only
 * reading notices that the client has left.
 */
const WAITING_MAX = 16;

const waiting = new WeakMap<Socket, number>();

/** Calls `begin` once the previous response is sent, as the request may depend on it. */
export function deferPipelined(socket: Socket, to: ServerResponse, begin: () => void): void {
  if (count(socket, 1) === WAITING_MAX) socket.pause().on("resume", keepPaused);
  to.once("socket", () => {
    if (count(socket, -1) === WAITING_MAX - 1) socket.off("resume", keepPaused).resume();
    begin();
  });
}

function count(socket: Socket, change: number): number {
  const total = (waiting.get(socket) ?? 0) + change;
  waiting.set(socket, total);
  return total;
}

/**
 * Node resumes a socket whenever a request ends, or its body is read. Its parser stops on the `pause`
 * event, which `pause()` omits if the socket was paused after the resume had been scheduled.
 */
function keepPaused(this: Socket): void {
  this.pause().emit("pause");
}
