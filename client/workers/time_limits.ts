/**
 * Calls a handler, and stops waiting for it when its time is up.
 *
 * @module
 */

import { after, onAbort } from "../abort.ts";

/** How long a handler can take to end after its signal was aborted. */
const END_MS = 1_000;

/** When a handler has to end. */
export interface HandlerLimits {
  /** How long it can take. */
  readonly timeoutMs?: number | undefined;
  /** Aborted if another worker may have the same events. */
  readonly lost: AbortSignal;
  /** Aborted if the job is cancelled. */
  readonly cancelled?: AbortSignal | undefined;
  /** Aborted if the worker has no more time. */
  readonly over?: AbortSignal | undefined;
}

/**
 * Calls a handler with a signal of its own, and waits for the result. If it has no more time, it can
 * use a last second to end.
 *
 * @throws the reason if it has no more time
 */
export async function callHandler<R>(
  handler: (signal: AbortSignal) => Promise<R>,
  { timeoutMs = Infinity, lost, cancelled, over }: HandlerLimits,
): Promise<R> {
  const control = new AbortController();
  const { signal } = control;
  let timeout: Error | undefined;
  let cancelEnd = () => {};
  let end = (_reason: unknown) => {};
  const ended = new Promise<never>((_, reject) => {
    end = (reason) => {
      control.abort(reason);
      cancelEnd();
      cancelEnd = after(END_MS, () => reject(reason));
    };
  });
  const cancelTimeout = after(timeoutMs, () => {
    const message = `the handler has not finished within ${timeoutMs} ms (timeoutMs)`;
    timeout = new DOMException(message, "TimeoutError");
    end(timeout);
  });
  const forgetLost = onAbort(lost, () => control.abort(lost.reason));
  const forgetJob = onAbort(cancelled, () => control.abort(cancelled?.reason));
  const forgetOver = onAbort(over, () => end(over?.reason));
  try {
    const result = await Promise.race([handler(signal), ended]);
    if (timeout) throw timeout;
    return result;
  } catch (reason) {
    throw timeout ?? reason;
  } finally {
    for (const cancel of [cancelTimeout, cancelEnd, forgetLost, forgetJob, forgetOver]) cancel();
  }
}
