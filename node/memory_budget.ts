/**
 * Divides a node's memory. Whatever clients can fill takes its limit from here.
 *
 * The parts add up to more than the whole, because a node with many readers rarely has many streams
 * and large folds as well, and each kind of node should be able to use its machine.
 *
 * @module
 */

import type { Config } from "./config/mod.ts";
import { PROFILES } from "./config/profiles.ts";

const MiB = 2 ** 20;

/** What the program and the runtime take without any data, in the first thread and in each other. */
const PROGRAM_BYTES = 96 * MiB;
const THREAD_BYTES = 32 * MiB;
/** Memory that V8 doesn't count: the program's file, connections, and what the allocator keeps. */
const UNCOUNTED_BYTES = 120 * MiB;
/** What the program takes of a heap. */
const PROGRAM_HEAP_BYTES = 24 * MiB;
/**
 * The part of a heap for the state. The rest is for what a full node still accepts, for RaftSnapshots
 * that are written or arrive, for requests, and for garbage.
 */
const STATE_PART_OF_HEAP = 0.6;
/** Memory of a waiting reader. Most of it is the buffer that Deno allocates for its response. */
export const READER_BYTES: number = 68 * 1024;
/** If all clients take their responses at once, these are copied again. */
const OUTGOING_BYTES_MAX = 256 * MiB;
const FAN_OUT_BYTES_MAX = 256 * MiB;
const RETAINED_BYTES_MAX = 512 * MiB;
const KEPT_BYTES_MAX = 64 * MiB;
const REPLAY_BYTES_MAX = 32 * MiB;
const TABLE_CACHE_BYTES_MAX = 64 * MiB;

/** The parts of a node's memory, in bytes. Each is for the whole node, and its shards divide it. */
export interface MemoryBudget {
  /** Memory of the machine, or the limit of the container or service. */
  readonly availableBytes: number;
  /** All that the node may use of it. */
  readonly totalBytes: number;
  /** What the program leaves of it. Live readers only get what isn't stored there. */
  readonly dataBytes: number;
  /** Replicated state: streams, producers, subscriptions and all else that lasts until deleted. */
  readonly stateBytes: number;
  /** How much of it the heap of one thread can hold. */
  readonly threadStateBytes: number;
  /** State and hot data together. The more state there is, the less room is left for hot data. */
  readonly storedBytes: number;
  /** Limit for the heap of each thread that the node starts for its shards. */
  readonly heapBytes: number;
  /**
   * In a container, a thread refuses large bodies if its heap and its buffers would exceed this. It
   * ignores `--max-memory`, because the heap of an embedded node is also that of its program.
   */
  readonly threadBytes: number;
  /** If the process takes more, its threads collect their garbage early. */
  readonly shortBytes: number;
  /** Log entries that leaders keep for followers that are missing them. */
  readonly retainedBytes: number;
  /** Trimmed data that bootstraps still have to send. */
  readonly keptBytes: number;
  /** The part of the journals that a start keeps in memory after it has read it. */
  readonly replayBytes: number;
  /** Names of what has changed lately, for copies that follow. All groups have equal shares. */
  readonly changeBytes: number;
  /** Messages that are not in cold storage yet. */
  readonly hotBytes: number;
  /** Bodies of requests. */
  readonly bodyBytes: number;
  /** Large responses that clients haven't taken yet. */
  readonly outgoingBytes: number;
  /** Writes that wait for room in an overloaded shard. */
  readonly waitingBytes: number;
  /** Messages and signals that wait for the turns of live readers. */
  readonly fanOutBytes: number;
  /** Blocks of cold objects that were read lately. */
  readonly coldCacheBytes: number;
  /** Blocks of the tables with parked streams. A listing needs one of each table at a time. */
  readonly tableCacheBytes: number;
  /** Heaps of the threads that run folds. */
  readonly foldBytes: number;
  /** A number of live readers, not bytes. */
  readonly liveReaders: number;
}

/** The options that the budget depends on. */
export type MemoryOptions = Pick<
  Config,
  | "maxMemoryBytes"
  | "profile"
  | "cores"
  | "maxBodyBytesInFlight"
  | "coldCacheBytes"
  | "maxLiveReaders"
>;

/**
 * @param availableBytes memory of the machine, or the limit of the container or service
 * @param heapBytes limit for the heap of the node's first thread
 */
export function memoryBudgetOf(
  options: MemoryOptions,
  availableBytes: number,
  heapBytes: number = availableBytes,
): MemoryBudget {
  const totalBytes = Math.min(options.maxMemoryBytes ?? Infinity, availableBytes);
  const programBytes = PROGRAM_BYTES + (options.cores - 1) * THREAD_BYTES;
  const dataBytes = Math.max(totalBytes - programBytes, totalBytes / 2);
  const usual = PROFILES[options.profile === "none" ? "standard" : options.profile].values;
  /** A profile's value is lowered to fit the memory. A value that somebody has chosen is not. */
  const chosenOr = (key: "maxBodyBytesInFlight" | "coldCacheBytes", bytes: number) =>
    options[key] === usual[key] ? Math.min(options[key], Math.floor(bytes)) : options[key];
  return {
    availableBytes,
    totalBytes,
    dataBytes,
    stateBytes: Math.floor(dataBytes * 0.45),
    threadStateBytes: Math.floor(
      Math.max(heapBytes - PROGRAM_HEAP_BYTES, heapBytes / 4) * STATE_PART_OF_HEAP,
    ),
    storedBytes: Math.floor(dataBytes * 0.7),
    heapBytes: Math.max(heapBytes, Math.floor(totalBytes * 0.8)),
    threadBytes: Math.max(availableBytes - UNCOUNTED_BYTES, availableBytes / 2),
    shortBytes: Math.floor(totalBytes * 0.7),
    retainedBytes: Math.floor(Math.min(RETAINED_BYTES_MAX, totalBytes / 8)),
    keptBytes: Math.floor(Math.min(KEPT_BYTES_MAX, totalBytes / 16)),
    replayBytes: Math.floor(Math.min(REPLAY_BYTES_MAX, totalBytes / 16)),
    changeBytes: Math.floor(totalBytes / 16),
    hotBytes: Math.floor(totalBytes / 4),
    bodyBytes: chosenOr("maxBodyBytesInFlight", totalBytes / 4),
    outgoingBytes: Math.floor(Math.min(OUTGOING_BYTES_MAX, totalBytes / 16)),
    waitingBytes: Math.floor(totalBytes / 32),
    fanOutBytes: Math.floor(Math.min(FAN_OUT_BYTES_MAX, totalBytes / 32)),
    coldCacheBytes: chosenOr("coldCacheBytes", totalBytes / 16),
    tableCacheBytes: Math.floor(Math.min(TABLE_CACHE_BYTES_MAX, totalBytes / 64)),
    foldBytes: Math.floor(dataBytes / 3),
    liveReaders: Math.min(options.maxLiveReaders, Math.ceil(totalBytes / 2 / READER_BYTES)),
  };
}

/** Whether the heap of the first thread leaves more memory unused than another thread would take. */
export function needsLargerHeap({ stateBytes, threadStateBytes }: MemoryBudget): boolean {
  return stateBytes - threadStateBytes > 2 * THREAD_BYTES;
}
