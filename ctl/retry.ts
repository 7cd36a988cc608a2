import { backoffMs } from "../client/retry.ts";
import { pause } from "./time.ts";

/** Shorter than for apps, because there is only one command, and somebody waits for it. */
const PAUSE_MS_MAX = 1_000;

/**
 * Repeats work as the client repeats a request: at once until each node has had a turn, and then
 * after a backoff.
 *
 * @param work chooses the node. Its `onProgress` forgets the failures so far.
 * @param mayHelp whether to go on, after this many failures in a row, `ms` after the first of them
 * @throws the last error
 */
export async function retrying<T>(
  work: (onProgress: () => void) => Promise<T>,
  mayHelp: (error: unknown, failures: number, ms: number) => boolean,
  nodeCount: number = 1,
): Promise<T> {
  for (let failures = 0, sinceMs = 0;;) {
    try {
      return await work(() => failures = 0);
    } catch (error) {
      if (++failures === 1) sinceMs = performance.now();
      if (!mayHelp(error, failures, performance.now() - sinceMs)) throw error;
    }
    if (failures % nodeCount === 0) await pause(backoffMs(failures / nodeCount - 1, PAUSE_MS_MAX));
  }
}
