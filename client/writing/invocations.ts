/**
 * Gives each invocation of a Cloudflare Worker a write queue of its own.
 *
 * A `Stream` object at the top of a module serves many invocations. When one of them ends, the runtime
 * drops its requests and timers without an error, so nobody else may wait for them. A Durable Object
 * counts as one invocation.
 *
 * @module
 */

import { Heartbeat } from "../heartbeat.ts";
import { isCloudflare } from "../runtime.ts";
import type { WriteQueue } from "./queue.ts";

/** Returns a function that returns the queue of its caller. Other runtimes have one for all. */
export function queueOfCaller(create: () => WriteQueue): () => WriteQueue {
  if (!isCloudflare()) {
    let queue: WriteQueue | undefined;
    return () => queue ??= create();
  }
  const queues = new Set<InvocationQueue>();
  return () => {
    const owned = [...queues].findLast((one) => one.isCallers()) ?? addQueue(queues, create);
    owned.keepAlive();
    return owned.queue;
  };
}

/** Prefers an idle queue to a new one, since it knows the size limits and its last append. */
function addQueue(queues: Set<InvocationQueue>, create: () => WriteQueue): InvocationQueue {
  let idle: WriteQueue | undefined;
  for (const owned of queues) {
    const isIdle = owned.queue.state === "idle";
    if (isIdle) idle = owned.queue;
    if (isIdle || owned.hasEnded) queues.delete(owned);
  }
  const owned = new InvocationQueue(idle ?? create());
  queues.add(owned);
  return owned;
}

/** A queue, while it belongs to the invocation that has created this object. */
class InvocationQueue {
  readonly queue: WriteQueue;
  /** Invocations have no id, but only its creator can touch an I/O object. This one never connects. */
  readonly #socket: WebSocket | undefined;
  #heartbeat: Heartbeat | undefined;

  constructor(queue: WriteQueue) {
    const { WebSocketPair } = globalThis as { WebSocketPair?: new () => [WebSocket] };
    this.queue = queue;
    this.#socket = WebSocketPair && new WebSocketPair()[0];
  }

  get hasEnded(): boolean {
    return this.#heartbeat?.hasEnded ?? false;
  }

  isCallers(): boolean {
    try {
      return !this.#socket || this.#socket.readyState >= 0;
    } catch {
      return false;
    }
  }

  /** Shows that the invocation lives, for as long as its queue is busy. */
  keepAlive(): void {
    if (this.#heartbeat?.isStopped === false) return;
    this.#heartbeat = new Heartbeat(() => this.queue.state === "busy");
  }
}
