import { MessageChannel, type MessagePort, type Worker } from "node:worker_threads";
import { serveLookups } from "../io/dns.ts";
import { isDeno } from "../io/runtime.ts";
import { startThread } from "../io/thread.ts";
import type { MemoryBudget } from "../node/memory_budget.ts";

/** Limit for V8's young generation in a thread for S3 requests. The default is up to 96 MiB. */
const STORE_YOUNG_MIB = 12;

/**
 * On Node.js, the first message to a shard's thread. It tells the thread where to send its DNS
 * look-ups; see `io/dns.ts`.
 */
export interface LookupsOrder {
  readonly type: "lookups";
  readonly port: MessagePort;
}

/** The limits for the heap of a thread. */
export type HeapLimits = Pick<MemoryBudget, "heapBytes" | "youngBytes">;

/** Starts `worker.ts` in a new thread. */
export function spawnWorker({ heapBytes, youngBytes }: HeapLimits, workerData?: unknown): Worker {
  const resourceLimits = {
    maxOldGenerationSizeMb: Math.ceil(heapBytes / 2 ** 20),
    ...(youngBytes && { maxYoungGenerationSizeMb: Math.ceil(youngBytes / 2 ** 20) }),
  };
  return startThread(new URL("../server/worker.ts", import.meta.url), {
    resourceLimits,
    workerData,
  });
}

/** Starts the thread of another shard. */
export function spawnShard(limits: HeapLimits): Worker {
  const worker = spawnWorker(limits);
  if (isDeno) return worker;
  const port = lookupsPort();
  worker.postMessage({ type: "lookups", port } satisfies LookupsOrder, [port]);
  return worker;
}

/** Starts the thread for a shard's S3 requests. */
export function spawnStoreWorker(): Worker {
  const module = new URL("../server/store_worker.ts", import.meta.url);
  const resourceLimits = { maxYoungGenerationSizeMb: STORE_YOUNG_MIB };
  if (isDeno) return startThread(module, { resourceLimits });
  const lookups = lookupsPort();
  return startThread(module, { resourceLimits, workerData: { lookups }, transferList: [lookups] });
}

/** Returns a port through which a new thread forwards its DNS lookups to this one. */
function lookupsPort(): MessagePort {
  const { port1: own, port2: other } = new MessageChannel();
  serveLookups(own);
  return other;
}

// Never called. It adds the entry point to the module graph, so that `deno compile` includes it.
void (() => import("./store_worker.ts"));
