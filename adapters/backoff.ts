const FIRST_MS = 250;
const PAUSE_MS_MAX = 10_000;

/** Waits before the next attempt, longer after each failure. Ends early if the signal is aborted. */
export function backOff(failures: number, signal: AbortSignal): Promise<void> {
  const ms = Math.min(FIRST_MS * 2 ** failures, PAUSE_MS_MAX) * (1 + Math.random()) / 2;
  return new Promise((resolve) => {
    if (signal.aborted) return resolve();
    const end = () => {
      clearTimeout(timer);
      signal.removeEventListener("abort", end);
      resolve();
    };
    const timer = setTimeout(end, ms);
    signal.addEventListener("abort", end);
  });
}
