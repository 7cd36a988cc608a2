/**
 * Divides a shard's memory for folds, and describes out-of-memory failures.
 *
 * @module
 */

import { MEMORY_PAGES_MAX } from "./bounds.ts";
import type { FoldFailure } from "./types.ts";

const MIB = 2 ** 20;
const PAGE_BYTES = 64 * 1024;
/** The smallest heap for a worker: enough to load Yjs and fold a small document. */
const HEAP_BYTES_MIN = 16 * MIB;
/** Enough heap for any state: a Yjs document of 16 MiB takes about half of this. */
const HEAP_BYTES_MAX = 2_048 * MIB;
/** A fold that ran out of memory is only retried once the heap is larger by this factor. */
const RETRY_FACTOR = 1.1;

/** The memory that is assumed for each byte of state, if a reducer can't tell its own. */
export const BYTES_PER_STATE_BYTE = 64;

/** The parts of a shard's memory for folds, in bytes. */
export interface FoldMemory {
  /**
   * The size of the cache of fold states. With a cached state, only new messages must be folded.
   */
  readonly statesBytes: number;
  /** The heap size of the main worker thread. */
  readonly heapBytes: number;
  /** The heap size of the second worker, which runs short jobs while the main one is busy. */
  readonly quickHeapBytes: number;
}

/** Divides a shard's memory for folds. The remainder is for off-heap buffers and modules. */
export function foldMemoryOf(bytes: number): FoldMemory {
  const part = (share: number, least: number, most: number): number =>
    Math.floor(Math.min(Math.max(bytes * share, least), most));
  return {
    statesBytes: part(1 / 8, 0, 64 * MIB),
    heapBytes: part(5 / 8, HEAP_BYTES_MIN, HEAP_BYTES_MAX),
    quickHeapBytes: part(1 / 16, HEAP_BYTES_MIN, 64 * MIB),
  };
}

/** A worker's memory limits for everything except the objects that the running fold creates. */
export interface WorkerMemory {
  /** Maximum size of a state plus its messages, which get copied, decoded and encoded again. */
  readonly inputBytes: number;
  /** Maximum memory of a module, in pages of 64 KiB. */
  readonly pages: number;
  /** Garbage is collected once discarded WebAssembly instances take up this many bytes. */
  readonly garbageBytes: number;
  /** Capacity of the reducer cache, in units of {@linkcode BYTES_PER_STATE_BYTE} bytes. */
  readonly keptBytes: number;
  /** Capacity of the cache of compiled modules. */
  readonly modulesBytes: number;
}

/** Derives a worker's memory limits from the size of its heap. */
export function workerMemoryOf(heapBytes: number = HEAP_BYTES_MAX): WorkerMemory {
  return {
    inputBytes: heapBytes / 6,
    pages: Math.min(Math.floor(heapBytes / 2 / PAGE_BYTES), MEMORY_PAGES_MAX),
    garbageBytes: Math.min(heapBytes / 4, 128 * MIB),
    keptBytes: Math.min(heapBytes / 4 / BYTES_PER_STATE_BYTE, 4 * MIB),
    modulesBytes: Math.min(heapBytes / 32, 16 * MIB),
  };
}

/**
 * Returns an out-of-memory failure. Don't change the format of its `detail` text: releases before
 * command version 19 parse it.
 */
export function outOfMemory(bytes: number): FoldFailure {
  const mib = Math.floor(Math.min(bytes, Number.MAX_SAFE_INTEGER) / MIB);
  const detail = `it needs more than the ${mib} MiB that were there for folds, and goes on by ` +
    "itself once the node has more memory";
  return { reason: "out_of_memory", detail, memoryMib: mib };
}

/**
 * Whether a fold that ran out of memory with `memoryMib` would get a significantly larger heap now
 * that the shard has `bytes` for folds.
 */
export function hasMoreMemory(
  { memoryMib }: Pick<FoldFailure, "memoryMib">,
  bytes: number,
): boolean {
  if (memoryMib === undefined) return false;
  const hadBytes = (memoryMib + 1) * MIB;
  return foldMemoryOf(bytes).heapBytes > foldMemoryOf(hadBytes).heapBytes * RETRY_FACTOR;
}
