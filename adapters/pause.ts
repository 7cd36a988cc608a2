/** Waits for this time, or until one of the signals is aborted. */
export function pause(ms: number, ...signals: AbortSignal[]): Promise<void> {
  return new Promise((resolve) => {
    if (signals.some(({ aborted }) => aborted)) return resolve();
    const end = () => {
      clearTimeout(timer);
      for (const signal of signals) signal.removeEventListener("abort", end);
      resolve();
    };
    const timer = setTimeout(end, ms);
    for (const signal of signals) signal.addEventListener("abort", end);
  });
}

/** The pause after so many failures in a row. By default, it is short enough for a person who waits. */
export function retryMs(failures: number, maxMs = 4_000): number {
  return Math.min(200 * 2 ** failures, maxMs) * (1 + Math.random()) / 2;
}

/** The pause before a page looks for a missing stream again. It grows from 0.5 s to 5 s in 90 s. */
export function lookMs(looks: number): number {
  return Math.min(500 * 1.05 ** looks, 5_000);
}

/** Waits before the next attempt of background work, which may be refused for a long time. */
export function backOff(failures: number, signal: AbortSignal): Promise<void> {
  return pause(retryMs(failures, 10_000), signal);
}
