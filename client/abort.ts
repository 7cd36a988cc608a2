/**
 * Ends waiting after an abort or a time.
 *
 * @module
 */

/** Events after which the page or its network is available again. Its connections may be dead. */
const RETURNS = ["online", "pageshow", "resume", "visibilitychange"];

/** Functions to call when a signal is aborted. */
class Calls extends Set<() => void> {
  handleEvent(): void {
    for (const call of this) call();
  }
}

const known = new WeakMap<AbortSignal, Calls>();

/**
 * Calls a function when a signal is aborted. Returns how to forget it. All functions share one
 * listener of the signal, because Node warns about a leak if there are more than ten.
 */
export function onAbort(signal: AbortSignal | undefined, call: () => void): () => void {
  if (!signal) return () => {};
  const calls = known.get(signal) ?? new Calls();
  if (!calls.size) signal.addEventListener("abort", calls);
  known.set(signal, calls.add(call));
  return () => {
    if (calls.delete(call) && !calls.size) signal.removeEventListener("abort", calls);
  };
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
  const start = () => {
    const late = new Promise<undefined>((resolve) => {
      const timer = setTimeout(() => resolve(undefined), ms);
      const listen = () => {
        onReturn?.();
        resolve(undefined);
      };
      const types = onReturn ? RETURNS : [];
      // Not in Node. Some of these events can only be captured here.
      for (const type of types) globalThis.addEventListener?.(type, listen, true);
      stop = () => {
        clearTimeout(timer);
        for (const type of types) globalThis.removeEventListener?.(type, listen, true);
      };
    });
    return Promise.race([...results, late]);
  };
  return abortable(signal, start).finally(() => stop());
}
