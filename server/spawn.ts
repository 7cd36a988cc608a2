import { MessageChannel, type MessagePort, type Worker } from "node:worker_threads";
import { serveLookups } from "../io/dns.ts";
import { isDeno } from "../io/runtime.ts";
import { startThread } from "../io/thread.ts";

/** The first message to a shard's thread on Node: where its DNS look-ups go, see `io/dns.ts`. */
export interface LookupsOrder {
  readonly type: "lookups";
  readonly port: MessagePort;
}

/** Starts `worker.ts` in a new thread. @param heapBytes limit for its heap */
export function spawnWorker(heapBytes: number, workerData?: unknown): Worker {
  const resourceLimits = { maxOldGenerationSizeMb: Math.ceil(heapBytes / 2 ** 20) };
  return startThread(new URL("./worker.ts", import.meta.url), { resourceLimits, workerData });
}

/** Starts the thread of another shard. @param heapBytes limit for its heap */
export function spawnShard(heapBytes: number): Worker {
  const worker = spawnWorker(heapBytes);
  if (isDeno) return worker;
  const { port1: own, port2: port } = new MessageChannel();
  serveLookups(own);
  worker.postMessage({ type: "lookups", port } satisfies LookupsOrder, [port]);
  return worker;
}
