/**
 * Runs the app's code for a question in the async context of that question's request.
 *
 * Frameworks keep the current user there, as `cookies()` of Next.js does. But a queue runs in the
 * context of whoever began it, and anybody can stop an answer.
 *
 * Only the code that makes an answer moves, and `onEnd`. `waitUntil` and the client's callbacks need
 * an invocation that still runs, and that of a queued question may have ended.
 *
 * @module
 */

import { platform } from "@ursula/client";

/** Keeps all that a framework has put into a request's context. Without one, nothing moves. */
export type RequestContext = platform.InContext | undefined;

/** Captures the context of the current request. */
export function captureRequestContext(): RequestContext {
  // On Cloudflare Workers, a promise continues in the invocation that made it, which may have ended.
  return platform.isCloudflare() ? undefined : platform.captureContext();
}

/** A generator continues in the context of its reader, and so does a stream that is pulled. */
export function readIn<T>(
  inContext: RequestContext,
  values: AsyncGenerator<T, void>,
): AsyncIterable<T, void> {
  if (!inContext) return values;
  return {
    [Symbol.asyncIterator]: () => ({
      next: () => inContext(() => values.next()),
      return: () => inContext(() => values.return()),
    }),
  };
}

/** Returns a signal that follows another, and calls its listeners in this context. */
export function signalIn(inContext: RequestContext, signal: AbortSignal): AbortSignal {
  if (!inContext || signal.aborted) return signal;
  const follower = new AbortController();
  signal.addEventListener("abort", () => inContext(() => Promise.resolve(follower.abort())));
  return follower.signal;
}
