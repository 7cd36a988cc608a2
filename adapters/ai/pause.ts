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

/** The pause after so many failures in a row. It stays short, because a person is waiting. */
export function retryMs(failures: number): number {
  return Math.min(200 * 2 ** failures, 4_000) * (1 + Math.random()) / 2;
}
