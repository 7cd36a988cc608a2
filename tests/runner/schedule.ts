/**
 * Runs as many stages at a time as the machine has room for.
 *
 * @module
 */

import type { Stage } from "./stages.ts";

/** The memory that a thread of a stage can need, with its servers and browsers. */
const THREAD_BYTES = 2 ** 30;

/** Returns how many threads the running stages may have. More than cores, because many tests wait. */
export function threadsMaxOf(cores: number, memoryBytes: number): number {
  return Math.max(1, Math.min(2 * cores + 1, Math.floor(memoryBytes / THREAD_BYTES)));
}

/** Starts the stages in order, each as soon as it fits. One that never fits runs alone. */
export async function schedule<Result>(
  stages: readonly Stage[],
  threadsMax: number,
  run: (stage: Stage) => Promise<Result>,
): Promise<Result[]> {
  const results: Promise<Result>[] = [];
  const running = new Set<Promise<Result>>();
  let free = threadsMax;
  for (const stage of stages) {
    const threads = Math.min(stage.threads ?? stage.jobs ?? 1, threadsMax);
    while (free < threads) await Promise.race(running);
    free -= threads;
    const result: Promise<Result> = run(stage).finally(() => {
      free += threads;
      running.delete(result);
    });
    running.add(result);
    results.push(result);
  }
  return await Promise.all(results);
}
