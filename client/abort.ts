/**
 * Ends waiting after an abort or a time.
 *
 * @module
 */

/** Events after which the page or its network is available again. Its connections may be dead. */
const RETURNS = ["online", "pageshow", "resume", "visibilitychange"];

/** Functions to call after an event. */
class Calls extends Set<() => void> {
  handleEvent(): void {
    // Those that begin to wait now are not meant.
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
  capture?: boolean,
): () => void {
  if (!target?.addEventListener) return () => {};
  const calls = known.get(target) ?? new Calls();
  if (!calls.size) { for (const type of types) target.addEventListener(type, calls, capture); }
  known.set(target, calls.add(call));
  return () => {
    if (!calls.delete(call) || calls.size) return;
    for (const type of types) target.removeEventListener(type, calls, capture);
  };
}

/** Calls a function when a signal is aborted. Returns how to forget it. */
export function onAbort(signal: AbortSignal | undefined, call: () => void): () => void {
  return listen(signal, ["abort"], call);
}

/** Returns the result of `start`, or rejects as soon as the signal is aborted. */
export async function abortable<T>(
  signal: AbortSignal | undefined,
  start: () => Promise<T>,
): Promise<T> {
  if (!signal) return start();
  signal.throwIfAborted();
  let forget = () => {};
  const aborted = new Promise<never>((_, reject) => {
    forget = onAbort(signal, () => reject(signal.reason));
  });
  return await Promise.race([aborted, start()]).finally(forget);
}

/** Returns the first result. Returns undefined after a timeout or an event of `RETURNS`. */
export function raceWithTimeout<T>(
  ms: number,
  results: readonly Promise<T>[],
  signal: AbortSignal | undefined,
  onReturn?: () => void,
): Promise<T | undefined> {
  let stop = () => {};
  // Each append waits here, so this makes as few promises as it can.
  return new Promise<T | undefined>((resolve, reject) => {
    signal?.throwIfAborted();
    const end = () => resolve(undefined);
    const timer = setTimeout(end, ms);
    const forgetAbort = onAbort(signal, () => reject(signal?.reason));
    // Not in Node. Some of these events can only be captured here.
    const forgetReturn = listen(onReturn && globalThis, RETURNS, () => {
      onReturn?.();
      end();
    }, true);
    stop = () => {
      clearTimeout(timer);
      forgetAbort();
      forgetReturn();
    };
    for (const result of results) result.then(resolve, reject);
  }).finally(() => stop());
}
