import { totalmem } from "node:os";
import type { Worker } from "node:worker_threads";
import type { HttpSettings } from "../http/settings.ts";
import { listen } from "../http/transport/mod.ts";
import { bootId } from "../io/boot_id.ts";
import { SystemClock } from "../io/clock.ts";
import { findCommit } from "../io/commit.ts";
import { type Connections, ownConnections } from "../io/connections.ts";
import type { WebhookLimits } from "../io/egress/mod.ts";
import { systemDisk } from "../io/disk.ts";
import { type GarbageLimits, heapLimitBytes, limitGarbage } from "../io/heap.ts";
import {
  availableMemoryBytes,
  type HandleUse,
  handleUse,
  type ProcessUsage,
  processUsage,
} from "../io/machine.ts";
import type { Clock, Disk, LogLine, Network, Random } from "../io/mod.ts";
import { systemRandom } from "../io/random.ts";
import { canSharePort } from "../io/socket.ts";
import { exportMetrics, openTracer } from "../io/telemetry.ts";
import type { MemoryBudget } from "../node/memory_budget.ts";
import type { Probe } from "../node/mod.ts";
import type { Webhooks } from "../node/subscriptions/delivery.ts";
import { type ColdIo, StoreThread } from "../storage/cold/mod.ts";
import { type SettingsFiles, systemFiles } from "./file_watch.ts";
import { networkOf, type SecuritySetup } from "./security.ts";
import { type HeapLimits, spawnShard, spawnStoreWorker } from "./spawn.ts";
import { webhooksOf } from "./webhooks.ts";

/** The I/O with which `startNode()` assembles a node. A simulation can pass its own. */
export interface Machine {
  /** The clock. The node closes it when it stops or fails to start, which cancels all timers. */
  readonly clock: Clock & { close(): void };
  readonly random: Random;
  readonly disk: Disk;
  /** Used to read the auth file. */
  readonly files: SettingsFiles;
  /** Creates the network for other nodes, which depends on the certificates. */
  readonly networkOf: (security: SecuritySetup) => Network;
  /** Creates the client for webhooks; undefined if the machine sends none. */
  readonly webhooksOf: (
    settings: HttpSettings,
    clock: Clock,
    limits: WebhookLimits | undefined,
  ) => Webhooks | undefined;
  /** Starts an HTTP server, for clients or for operators. */
  readonly listen: typeof listen;
  /** Returns the open client connections; undefined if they can't be inspected. */
  readonly connections: () => Connections | undefined;
  /** Whether several shards can listen on one port. */
  readonly canSharePort: () => boolean;
  /** Starts another shard's thread, with a heap limit. The thread creates its own I/O. */
  readonly spawn: (limits: HeapLimits) => Worker;
  /** The thread for S3 requests; undefined in a simulation. `closeMachine()` ends it. */
  readonly storeThread?: StoreThread;
  /** Bytes of memory that the process can use. */
  readonly memoryBytes: () => number;
  /** The machine's total memory in bytes. If the process may use less, it monitors its heap. */
  readonly totalMemoryBytes: () => number;
  /** V8's heap in this thread. A simulated machine has none. */
  readonly heap?: {
    readonly limitBytes: () => number;
    /**
     * Collects garbage early while the process is short of memory. Undefined if the process belongs
     * to another program.
     */
    readonly limitGarbage?: (
      limits: GarbageLimits,
      ticker: () => Pick<Clock, "setTimer"> | undefined,
    ) => void;
  };
  /** Id of this boot of the machine; empty if it is unknown. */
  readonly bootId: () => string;
  /** Git commit of the program; null if it is unknown. */
  readonly commit: () => string | null;
  readonly usage: () => ProcessUsage;
  /** How many file handles are in use; undefined if the system doesn't tell. */
  readonly handleUse: () => HandleUse | undefined;
  readonly openTracer: typeof openTracer;
  readonly exportMetrics: typeof exportMetrics;
  /** Hooks for the simulator. Undefined on a real machine. */
  readonly probe?: Probe;
}

/** The real machine, with a new clock. Each node needs its own, because it closes the clock. */
export function systemMachine(): Machine {
  const clock = new SystemClock();
  return {
    clock,
    random: systemRandom,
    disk: systemDisk,
    files: systemFiles,
    networkOf,
    webhooksOf,
    listen,
    connections: ownConnections,
    canSharePort,
    spawn: spawnShard,
    storeThread: new StoreThread(spawnStoreWorker),
    memoryBytes: availableMemoryBytes,
    totalMemoryBytes: totalmem,
    heap: {
      limitBytes: () => heapLimitBytes(availableMemoryBytes()),
      limitGarbage: (limits, ticker) => limitGarbage(clock, limits, ticker),
    },
    bootId,
    commit: findCommit,
    usage: processUsage,
    handleUse,
    openTracer,
    exportMetrics,
  };
}

/** Cancels the timers of a shard, and ends the thread for its S3 requests. */
export function closeMachine({ clock, storeThread }: Pick<Machine, "clock" | "storeThread">): void {
  clock.close();
  storeThread?.close();
}

/**
 * Returns a function that opens a cold store whose S3 requests run in the shard's extra thread.
 * Undefined if the shard has no such thread.
 */
export function openColdOf(
  { clock, disk, random, storeThread }: Pick<Machine, "clock" | "disk" | "random" | "storeThread">,
  { hasStoreThreads }: Pick<MemoryBudget, "hasStoreThreads">,
  log: LogLine,
): ColdIo["openCold"] {
  if (!hasStoreThreads || storeThread === undefined) return undefined;
  return (backend) => storeThread.open(backend, { clock, disk, random }, log);
}
