/**
 * The first steps of a start. Loading the code takes most of its time, and each thread loads its own
 * copy. So this module imports little, and starts the threads before it loads the rest.
 *
 * @module
 */

import { trustAuthorities } from "../io/authorities.ts";
import { heapLimitBytes, tuneGarbageCollector } from "../io/heap.ts";
import { availableCores, availableMemoryBytes, availableResources } from "../io/machine.ts";
import {
  type Config,
  configFromInput,
  type ConfigInput,
  hasClusterOption,
  narrowPatternWarnings,
  refuseIdleBackups,
} from "../node/config/mod.ts";
import { createLog, type Log } from "../node/log.ts";
import { type MemoryBudget, memoryBudgetOf } from "../node/memory_budget.ts";
import type { Machine } from "./machine.ts";
import { EarlyThreads } from "./early_threads.ts";
import { spawnShard } from "./spawn.ts";
import type { UrsulaNode } from "./ursula_node.ts";

/** Starts a node in this program, with defaults for missing options. It logs to standard error. */
export async function createNode(input: ConfigInput = {}): Promise<UrsulaNode> {
  const config = configFromInput(input, availableResources());
  refuseIdleBackups(config, (key) => key !== "raftClusterConfig" && input[key] !== undefined);
  const log = createLog(
    { level: config.logLevel, format: config.logFormat },
    (line) => console.error(line.trimEnd()),
    Date.now,
  );
  for (const warning of [...narrowPatternWarnings(config), trustAuthorities()]) {
    if (warning !== undefined) log("warn", warning);
  }
  const { startNode, machine, threads } = await load(config);
  // The embedding program owns this thread's heap, so don't force garbage collection here.
  const heap = machine.heap && { ...machine.heap, limitGarbage: undefined };
  const options = { ownsPorts: false, expectsPeers: hasClusterOption(input) };
  return await startNode(config, log, { ...machine, heap }, options).finally(() => threads.close());
}

/** Starts a node that owns its process. */
export async function launchProgram(config: Config, log: Log): Promise<UrsulaNode> {
  const { startNode, machine, threads } = await load(config);
  // Not earlier: once a flag has changed, V8 rejects all cached code, including that of Node itself.
  tuneGarbageCollector(availableCores(), memoryOf(config).totalBytes);
  return await startNode(config, log, machine).finally(() => threads.close());
}

/** Returns the memory budget of a node that runs in this thread. */
export function memoryOf(config: Config): MemoryBudget {
  const available = availableMemoryBytes();
  return memoryBudgetOf(config, available, heapLimitBytes(available));
}

interface Loaded {
  readonly startNode: typeof import("./embed.ts").startNode;
  readonly machine: Machine;
  /** The caller closes them after the start. */
  readonly threads: EarlyThreads;
}

/** Loads the node's code in this thread, and at the same time in those of the other shards. */
async function load(config: Config): Promise<Loaded> {
  const limits = memoryOf(config);
  const threads = new EarlyThreads(config.cores - 1, () => spawnShard(limits));
  try {
    const [{ startNode, systemMachine }] = await Promise.all([
      import("./embed.ts"),
      threads.loaded,
    ]);
    return { startNode, machine: { ...systemMachine(), spawn: () => threads.take() }, threads };
  } catch (reason) {
    threads.close();
    throw reason;
  }
}
