/**
 * Waits for a condition. This module has no imports, so that pages can use it, too.
 *
 * @module
 */

/** How often a wait advances its clock. */
const TICK_MS = 100;
/** The most time that counts between two ticks. A longer gap is a stall of the test process. */
const TICK_MS_MAX = 500;
/** How long a call of the condition can outlast the time limit. A request can take this long. */
const OVERTIME_MS_MAX = 60_000;

type Truthy<T> = Exclude<T, false | 0 | "" | null | undefined>;

/**
 * Calls `condition` until its result is truthy, and returns that result. An error of the condition
 * ends the wait.
 *
 * The time during which this process is stalled or blocked doesn't count toward the limit, but the
 * time for which it awaits the condition does. A call that is running at the limit can still
 * succeed, so a limit of 0 allows exactly one.
 *
 * @param what the expected state, for the error; a function can add what was last seen
 * @param pollMs the pause between two calls
 */
export async function eventually<T>(
  condition: () => T | PromiseLike<T>,
  what: string | (() => string) = `${condition}`,
  timeoutMs = 30_000,
  pollMs = 20,
): Promise<Truthy<T>> {
  const failure = (detail = "") =>
    new Error(`not within ${timeoutMs} ms: ${typeof what === "string" ? what : what()}${detail}`);
  let waitedMs = 0, tickedMs = performance.now();
  let abandon = () => {};
  const tick = () => {
    const nowMs = performance.now();
    waitedMs += Math.min(nowMs - tickedMs, TICK_MS_MAX);
    tickedMs = nowMs;
    if (waitedMs >= timeoutMs + OVERTIME_MS_MAX) abandon();
  };
  const ticker = setInterval(tick, TICK_MS);
  try {
    for (;;) {
      const result = await new Promise<T>((resolve, reject) => {
        abandon = () => reject(failure(" (the condition hangs)"));
        Promise.resolve(condition()).then(resolve, reject);
      });
      if (result) return result as Truthy<T>;
      tick();
      if (waitedMs >= timeoutMs) throw failure();
      await new Promise((resolve) => setTimeout(resolve, pollMs));
    }
  } finally {
    clearInterval(ticker);
  }
}
