/**
 * How a shard divides its memory for folds, and how a failure says that there was too little.
 *
 * @module
 */

import { MEMORY_PAGES_MAX } from "./bounds.ts";
import type { FoldFailure } from "./types.ts";

const MIB = 2 ** 20;
const PAGE_BYTES = 64 * 1024;
/** A worker needs this heap to load Yjs and fold a small document. */
const HEAP_BYTES_MIN = 16 * MIB;
/** No state needs more: a Yjs document of 16 MiB takes about half of this. */
const HEAP_BYTES_MAX = 2_048 * MIB;
/** A failed fold is only tried again with this much more memory. */
const RETRY_FACTOR = 1.1;

/** The parts of a shard's memory for folds, in bytes. */
export interface FoldMemory {
  /** States that are kept, so that only new messages have to be folded. */
  readonly statesBytes: number;
  /** The heap of the worker. */
  readonly heapBytes: number;
  /** The heap of the second worker, which only does quick work. */
  readonly quickHeapBytes: number;
}

/** The rest is for buffers outside of the heaps, and for modules. */
export function foldMemoryOf(bytes: number): FoldMemory {
  const part = (share: number, least: number, most: number): number =>
    Math.floor(Math.min(Math.max(bytes * share, least), most));
  return {
    statesBytes: part(1 / 8, 0, 64 * MIB),
    heapBytes: part(5 / 8, HEAP_BYTES_MIN, HEAP_BYTES_MAX),
    quickHeapBytes: part(1 / 16, HEAP_BYTES_MIN, 64 * MIB),
  };
}

/** What a worker can have besides the objects of the fold that it runs. */
export interface WorkerMemory {
  /** Bytes of a state and its messages. They are copied, decoded and written again. */
  readonly inputBytes: number;
  /** Pages of a module's memory. */
  readonly pages: number;
  /** Bytes of instances that nobody needs any more, until they are freed. */
  readonly garbageBytes: number;
  /** Bytes of states whose reducers are kept. A reducer takes up to 64 times as much. */
  readonly keptBytes: number;
  /** Bytes of modules that stay compiled. */
  readonly modulesBytes: number;
}

/** The limits of a worker with this heap. */
export function workerMemoryOf(heapBytes: number = HEAP_BYTES_MAX): WorkerMemory {
  return {
    inputBytes: heapBytes / 6,
    pages: Math.min(Math.floor(heapBytes / 2 / PAGE_BYTES), MEMORY_PAGES_MAX),
    garbageBytes: Math.min(heapBytes / 4, 128 * MIB),
    keptBytes: Math.min(heapBytes / 4 / 64, 4 * MIB),
    modulesBytes: Math.min(heapBytes / 32, 16 * MIB),
  };
}

/** The failure for too little memory. Releases before command version 19 parse the text's number. */
export function outOfMemory(bytes: number): FoldFailure {
  const mib = Math.floor(Math.min(bytes, Number.MAX_SAFE_INTEGER) / MIB);
  const detail = `it needs more than the ${mib} MiB that were there for folds, and goes on by ` +
    "itself once the node has more memory";
  return { reason: "out_of_memory", detail, memoryMib: mib };
}

/** Whether a fold that ran out of memory with `memoryMib` gets clearly more with `bytes`. */
export function hasMoreMemory(
  { memoryMib }: Pick<FoldFailure, "memoryMib">,
  bytes: number,
): boolean {
  if (memoryMib === undefined) return false;
  const hadBytes = (memoryMib + 1) * MIB;
  return foldMemoryOf(bytes).heapBytes > foldMemoryOf(hadBytes).heapBytes * RETRY_FACTOR;
}
