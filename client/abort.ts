/**
 * Ends waiting after an abort or a time.
 *
 * @module
 */

import {
  abort,
  isCloudflare,
  onAppReturn,
  reasonOf,
  throwIfAborted,
  whenReasonIsSet,
} from "./runtime.ts";

/** Events after which the page or its network is available again. Its connections may be dead. */
const RETURNS = ["online", "pageshow", "resume", "visibilitychange"];
/** Longer timers fire at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** Functions to call after an event. */
class Calls extends Set<() => void> {
  handleEvent({ type, target }: Event): void {
    if (type === "abort") whenReasonIsSet(target as AbortSignal, () => this.callAll());
    else this.callAll();
  }

  callAll(): void {
    // A function that is added during the event isn't called for it.
    for (const call of [...this]) if (this.has(call)) call();
  }
}

const known = new WeakMap<EventTarget, Calls>();

/**
 * Calls a function after events. Returns how to forget it. All functions share one listener of the
 * target: Node warns about a leak if there are more than ten, and Deno searches all to add one.
 *
 * @param types always the same for a target
 */
function listen(
  target: EventTarget | undefined,
  types: readonly string[],
  call: () => void,
  options: EventListenerOptions = {},
): () => void {
  if (!target?.addEventListener) return () => {};
  const calls = known.get(target) ?? new Calls();
  if (!calls.size) { for (const type of types) target.addEventListener(type, calls, options); }
  known.set(target, calls.add(call));
  return () => {
    if (!calls.delete(call) || calls.size) return;
    for (const type of types) target.removeEventListener(type, calls, options);
  };
}

/** Calls a function when a signal is aborted. Returns how to forget it. */
export function onAbort(signal: AbortSignal | undefined, call: () => void): () => void {
  return listen(signal, ["abort"], call);
}

/** Calls a function when the page, its network or the app is back. Returns how to forget it. */
export function onPageReturn(call: () => void): () => void {
  const forget = onAppReturn(call);
  if (forget) return forget;
  // Some of these events don't bubble, so they have to be captured. Cloudflare throws for that.
  return listen(isCloudflare() ? undefined : globalThis, RETURNS, call, { capture: true });
}

/**
 * Aborts a controller when a signal is aborted, or now if it already is. Returns how to unlink them.
 * Expo and older browsers lack `AbortSignal.any()`.
 */
export function linkAbort(signal: AbortSignal | undefined, control: AbortController): () => void {
  const forward = () => abort(control, reasonOf(signal));
  if (signal?.aborted) forward();
  return onAbort(signal, forward);
}

/** Calls a function later, unless the returned function is called before. */
export function after(ms: number, call: () => void): () => void {
  const timer = ms > TIMER_MS_MAX ? undefined : setTimeout(call, ms);
  return () => clearTimeout(timer);
}

/** Waits for a time, or rejects as soon as the signal is aborted. */
export function sleep(ms: number, signal: AbortSignal | undefined): Promise<void> {
  return raceWithTimeout<void>(ms, [], signal);
}

/** Returns the result of `start`, or rejects as soon as the signal is aborted. */
export function abortable<T>(signal: AbortSignal | undefined, start: () => Promise<T>): Promise<T> {
  if (!signal) return start();
  if (signal.aborted) return Promise.reject(reasonOf(signal));
  let forget = () => {};
  const aborted = new Promise<never>((_, reject) => {
    forget = onAbort(signal, () => reject(reasonOf(signal)));
  });
  return Promise.race([aborted, start()]).finally(forget);
}

/** Returns the first result. Returns undefined after a timeout or an event of `RETURNS`. */
export function raceWithTimeout<T>(
  ms: number,
  results: readonly Promise<T>[],
  signal: AbortSignal | undefined,
  onReturn?: () => void,
): Promise<T | undefined> {
  // Each append waits here, so this makes as few promises as it can.
  return new Promise<T | undefined>((resolve, reject) => {
    throwIfAborted(signal);
    const stop = () => {
      clearTimeout(timer);
      forgetAbort?.();
      forgetReturn?.();
    };
    const succeed = (value?: T) => {
      stop();
      resolve(value);
    };
    const fail = (reason: unknown) => {
      stop();
      reject(reason);
    };
    const timer = setTimeout(() => succeed(), ms);
    const forgetAbort = signal && onAbort(signal, () => fail(reasonOf(signal)));
    const forgetReturn = onReturn && onPageReturn(() => {
      onReturn();
      succeed();
    });
    for (const result of results) result.then(succeed, fail);
  });
}
