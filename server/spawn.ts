import type { Worker } from "node:worker_threads";
import { startThread } from "../io/thread.ts";

/** Starts `worker.ts` in a new thread. @param heapBytes limit for its heap */
export function spawnWorker(heapBytes: number, workerData?: unknown): Worker {
  const resourceLimits = { maxOldGenerationSizeMb: Math.ceil(heapBytes / 2 ** 20) };
  return startThread(new URL("./worker.ts", import.meta.url), { resourceLimits, workerData });
}
