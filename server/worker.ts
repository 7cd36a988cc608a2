/**
 * Entry point of a worker, which runs another shard. With `workerData`, it runs the node itself
 * instead, see `node_thread.ts`. It imports little, so that a node can start its shards at once.
 *
 * @module
 */

import { type MessagePort, parentPort, workerData } from "node:worker_threads";
import { trustAuthorities } from "../io/authorities.ts";
import type { FromWorker, ToWorker } from "../node/shard_workers.ts";
import { type NodeThreadData, serveNode } from "./node_thread.ts";
import type { LookupsOrder } from "./spawn.ts";

// Each thread has its own trusted CAs. Only the main thread logs problems with them.
trustAuthorities();

const port = parentPort as MessagePort;
if (workerData) {
  const { config } = workerData as NodeThreadData;
  serveNode(port, async (log) => await (await import("./launch.ts")).launchProgram(config, log));
} else {
  const loading = import("./shard_thread.ts");
  port.on("message", (order: ToWorker | LookupsOrder) => {
    void loading.then(({ receive }) => receive(order));
  });
  void loading.then(() => port.postMessage({ type: "loaded" } satisfies FromWorker));
}
