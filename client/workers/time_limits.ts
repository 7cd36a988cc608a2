/**
 * How long workers wait: for the server, and for their handlers.
 *
 * @module
 */

import { onAbort } from "../abort.ts";
import type { Connection } from "../transport/connection.ts";
import { acknowledge, type Claim } from "./wake.ts";

/** The shortest possible lease. */
const LEASE_MS_MIN = 1_000;
/** Even a short lease may still exist while the server doesn't answer, because it's busy. */
const RETRY_MS_MIN = 30_000;
/** How long a handler can take to end after its signal was aborted. */
const END_MS = 1_000;
/** Longer timers end at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** Calls a function later, unless the returned function is called before. */
export function after(ms: number, call: () => void): () => void {
  const timer = ms > TIMER_MS_MAX ? undefined : setTimeout(call, ms);
  return () => clearTimeout(timer);
}

/** Returns after which time a worker must extend its lease, which can get lost twice. */
export function partOf({ lease_ttl_ms = LEASE_MS_MIN }: Claim): number {
  return lease_ttl_ms / 3;
}

/** What {@linkcode keepLease} needs to know. */
export interface LeaseOptions {
  readonly connection: Connection;
  /** Path for acknowledging events. */
  readonly path: string;
  readonly claim: Claim;
  readonly offsets: ReadonlyMap<string, string>;
  /** Called if a response takes a third of the lease. */
  readonly onSlow: () => void;
  /** Called with the error if the lease can't be extended. */
  readonly onLost: (reason: unknown) => void;
}

/**
 * Extends the lease of a claim, with one request at a time. Returns how to end that, and if the claim
 * was answered so late that the lease may be over, a promise for when it was extended.
 */
export function keepLease(
  { connection, path, claim, offsets, onSlow, onLost }: LeaseOptions,
): { readonly end: () => void; readonly sure: Promise<void> | undefined } {
  const silenceMs = partOf(claim);
  const retryMs = Math.max(3 * silenceMs, RETRY_MS_MIN);
  const passedMs = claim.sentMs === undefined ? 0 : Math.max(0, Date.now() - claim.sentMs);
  let control: AbortController | undefined;
  let cancel = () => {};
  let isOver = false;
  let confirm = () => {};
  const sure = passedMs < 3 * silenceMs ? undefined : new Promise<void>((resolve) => {
    confirm = resolve;
  });

  async function extend(): Promise<void> {
    const sentMs = Date.now();
    const { signal } = control ??= new AbortController();
    const cancelSlow = after(silenceMs, onSlow);
    try {
      const request = { signal, silenceMs, retryMs };
      await acknowledge(connection, path, claim, offsets, { done: false }, request);
      confirm();
      if (!isOver) extendAfter(silenceMs - Math.max(0, Date.now() - sentMs));
    } catch (reason) {
      if (!isOver) onLost(reason);
    } finally {
      cancelSlow();
    }
  }

  function extendAfter(ms: number): void {
    cancel = after(Math.max(0, ms), extend);
  }

  extendAfter(silenceMs - passedMs);
  const end = () => {
    isOver = true;
    cancel();
    control?.abort();
  };
  return { end, sure };
}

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
    end(timeout = new DOMException(message, "TimeoutError"));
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
