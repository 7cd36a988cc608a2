/**
 * Run by `heap_test.ts` on Node. Fails unless `io/heap.ts` sets and resets the growth of heaps when it
 * should. The heap's size is imitated, and the flags are recorded instead of set.
 */

import assert from "node:assert/strict";
import process from "node:process";
import v8 from "node:v8";
import type * as Heap from "../../io/heap.ts";
import { SimClock } from "../sim/clock.ts";

const MIB = 2 ** 20;
const [FIXED, RESET] = ["--heap-growing-percent=300", "--heap-growing-percent=0"];

const flags: string[] = [];
v8.setFlagsFromString = (flag) => void (flag.includes("heap-growing") && flags.push(flag));
const real = v8.getHeapStatistics();
const usage = { used_heap_size: 50 * MIB, external_memory: 0 };
v8.getHeapStatistics = () => ({ ...real, ...usage });
v8.getHeapSpaceStatistics = () => [];

let threads = 0;

/** Loads the module as a new thread would. */
function inNewThread(): Promise<typeof Heap> {
  return import(`../../io/heap.ts?${threads++}`);
}

/** Returns the flags that `act` sets in a new thread. */
async function flagsOf(act: (heap: typeof Heap) => unknown): Promise<string[]> {
  await act(await inNewThread());
  return flags.splice(0);
}

/** Lets a shard check its heap for a second, after that has grown to the given size. */
async function growTo(heap: typeof Heap, grown: typeof usage, isShort = false): Promise<void> {
  const clock = new SimClock();
  Object.assign(usage, { used_heap_size: 50 * MIB, external_memory: 0 });
  heap.limitGarbage(
    clock,
    { shortBytes: isShort ? 0 : Infinity, totalBytes: Infinity },
    () => clock,
  );
  Object.assign(usage, grown);
  await clock.until(new Promise<void>((resolve) => clock.setTimer(1_000, resolve)));
}

assert.deepEqual(await flagsOf((heap) => heap.tuneGarbageCollector(2, 2048 * MIB)), [FIXED]);
assert.deepEqual(await flagsOf((heap) => heap.tuneGarbageCollector(2, 2047 * MIB)), []);

const manyBuffers = { used_heap_size: 512 * MIB, external_memory: 4096 * MIB };
const largeHeap = { used_heap_size: 513 * MIB, external_memory: 0 };
assert.deepEqual(await flagsOf((heap) => growTo(heap, manyBuffers)), []);
assert.deepEqual(await flagsOf((heap) => growTo(heap, largeHeap)), [RESET]);
assert.deepEqual(await flagsOf((heap) => growTo(heap, manyBuffers, true)), [RESET]);
assert.deepEqual(await flagsOf((heap) => new heap.MemoryRoom(new SimClock(), 0).admits(1)), [
  RESET,
]);

// The operator's own value stays.
process.execArgv.push("--heap-growing-percent=50");
assert.deepEqual(await flagsOf((heap) => heap.tuneGarbageCollector(1, 4096 * MIB)), []);
assert.deepEqual(await flagsOf((heap) => growTo(heap, largeHeap, true)), []);
