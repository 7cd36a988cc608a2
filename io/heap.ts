/**
 * V8's heap in this thread: its limit, and the garbage in it.
 *
 * @module
 */

import process from "node:process";
import v8 from "node:v8";
import { residentBytes } from "./machine.ts";
import type { Clock } from "./mod.ts";
import { isDeno, isGranted } from "./runtime.ts";

const MiB = 2 ** 20;

/**
 * V8's young generation has three spaces. Each gets this part of the machine's memory, rounded up to a
 * power of two, and at most `YOUNG_SPACE_BYTES_MAX`.
 */
const YOUNG_SPACE_PART = 1 / 128;
const YOUNG_SPACE_BYTES_MAX = 32 * MiB;

/**
 * Allocating a buffer this large triggers a GC. It is never written, so it uses no memory. From V8
 * 15, it only counts as growth of the heap, so a large heap needs a larger one (`collectSoon()`).
 */
const PRESSURE_BYTES = 256 * MiB;
/** A buffer above half of the heap's limit can make V8 collect in one long pause. */
const PRESSURE_PART_MAX = 0.4;
/** The minimum interval between forced collections, which leaves time for other work. */
const COLLECT_MS = 250;
/**
 * How often memory is checked while its use changes quickly. Uploads and the replay of a journal
 * create hundreds of MiB of garbage a second.
 */
const BUSY_CHECK_MS = 10;
/** A collection is only forced once the heap has grown by this fraction plus `GROWTH_BYTES`. */
const GROWTH_PART = 1 / 16;
const GROWTH_BYTES = 8 * MiB;
/**
 * Even a large heap is collected once it has grown by this fraction of the memory that the process
 * has left. The rest is for its growth during the collection, and for other threads.
 */
const ROOM_PART = 1 / 3;

/**
 * Before version 15, V8 starts a major collection for every 64 MiB of new buffers, although a minor one
 * would free them. The flag lifts this limit, and lets a few hundred MiB pile up instead. Later versions
 * reject it. `tests/nodejs/heap_check.ts` counts the collections.
 */
const HAS_BUFFER_LIMIT = !isDeno && parseInt(process.versions.v8) < 15;
const NO_BUFFER_LIMIT = "external-memory-accounted-in-global-limit";
/**
 * How much a heap may grow before the next major collection. V8 allows this much under a heavy load,
 * but under a steady one it collects after 8 MiB, and each time delays live readers.
 */
const GROWING_PERCENT = 300;
/** The value of that flag with which V8 chooses the growth itself. */
const GROWING_DEFAULT = 0;
/** A larger heap would grow by gigabytes, so V8 chooses its growth. Buffers don't count. */
const GROWING_HEAP_BYTES_MAX = 512 * MiB;
/**
 * The memory per core that is needed for fewer major collections, because a few hundred MiB of
 * garbage can then pile up.
 */
const AMPLE_BYTES = 1024 * MiB;

/** The growth that this thread has last set. Another thread may have changed it since. */
let growingPercent: number | undefined;

/**
 * Returns the size of this thread's old generation at which the process dies. V8 only reports the
 * sum of both generations, so this is an estimate unless a flag has set the size.
 *
 * @param machineBytes the memory of the machine or container, which sizes the young generation
 * @param flags the V8 flags that the program can see
 */
export function heapLimitBytes(machineBytes: number, flags: string = visibleFlags()): number {
  const limit = v8.getHeapStatistics().heap_size_limit;
  const given = [...flags.matchAll(/max[-_]old[-_]space[-_]size=([1-9]\d*)/g)].at(-1)?.[1];
  if (given !== undefined) return Math.min(limit, Number(given) * MiB);
  const spaceBytes = 2 ** Math.ceil(Math.log2(machineBytes * YOUNG_SPACE_PART));
  return Math.max(limit - 3 * Math.min(spaceBytes, YOUNG_SPACE_BYTES_MAX), limit / 8);
}

/**
 * Sets the V8 flags of the garbage collector on Node. They affect the whole process. Deno only takes
 * flags on its command line, and only needs the first one.
 */
export function tuneGarbageCollector(cores: number, memoryBytes: number): void {
  if (isDeno) return;
  // Once V8 allocates a part of a waiting request in the old generation, all such requests survive
  // until a major collection, and each minor one takes four times as long.
  v8.setFlagsFromString("--no-allocation-site-pretenuring");
  if (memoryBytes / cores >= AMPLE_BYTES) {
    if (HAS_BUFFER_LIMIT) v8.setFlagsFromString(`--${NO_BUFFER_LIMIT}`);
    setGrowth(GROWING_PERCENT);
  }
  // Limit the GC's marking threads. By default, there are four even on a single core, and they
  // starve the event loop. This only affects threads that start later, such as those of folds.
  v8.setFlagsFromString(`--concurrent-marking-max-worker-num=${cores}`);
}

/** Sets the growth of all heaps of the process, unless the command line does. */
function setGrowth(percent: number): void {
  if (isDeno || percent === growingPercent) return;
  growingPercent = percent;
  if (/heap[-_]growing[-_]percent/.test(visibleFlags())) return;
  v8.setFlagsFromString(`--heap-growing-percent=${percent}`);
}

/** Returns the V8 flags that are visible. Deno doesn't expose those on its command line. */
function visibleFlags(): string {
  if (!isDeno) return [process.env.NODE_OPTIONS, ...process.execArgv].join(" ");
  const variable = "DENO_V8_FLAGS";
  return isGranted({ name: "env", variable }) ? process.env[variable] ?? "" : "";
}

/**
 * Checks whether this thread has memory for an allocation. Garbage counts as used, and V8 lets
 * about 100 MiB of dead buffers pile up, so a failed check also triggers a collection.
 */
export class MemoryRoom {
  readonly #clock: Clock;
  readonly #bytesMax: number;
  #collectedMs = -Infinity;
  #resident = { bytes: 0, atMs: -Infinity };

  /** @param bytesMax the limit for heap and buffers together; unlimited by default */
  constructor(clock: Clock, bytesMax = Infinity) {
    this.#clock = clock;
    this.#bytesMax = bytesMax;
  }

  /** The physical memory of the process, as of a few milliseconds ago. */
  get residentBytes(): number {
    const atMs = this.#clock.monotonicMs();
    if (atMs - this.#resident.atMs >= BUSY_CHECK_MS) {
      this.#resident = { bytes: residentBytes(), atMs };
    }
    return this.#resident.bytes;
  }

  admits(bytes: number): boolean {
    const { total_heap_size, external_memory } = v8.getHeapStatistics();
    if (total_heap_size + external_memory + bytes <= this.#bytesMax) return true;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#collectedMs >= COLLECT_MS) {
      this.#collectedMs = nowMs;
      collectSoon(total_heap_size + external_memory);
    }
    return false;
  }
}

/** Sizes of the whole process. */
export interface GarbageLimits {
  /** Above this size, garbage is collected early. */
  readonly shortBytes: number;
  /** The size that the process must not exceed. The closer it gets, the less garbage it keeps. */
  readonly totalBytes: number;
}

/**
 * Has V8 collect garbage early while memory is short, until the clock is closed. V8 knows neither the
 * node's limit nor its other threads, and lets a heap grow to four times what is in use. Once the
 * heap is large, this also takes back the fixed growth of {@linkcode tuneGarbageCollector}.
 *
 * @param ticker returns the timers that let an idle shard sleep; undefined while the shard starts
 */
export function limitGarbage(
  clock: Clock,
  { shortBytes, totalBytes }: GarbageLimits,
  ticker: () => Pick<Clock, "setTimer"> | undefined,
): void {
  /** The lowest usage since `collectSoon()` was last called, and since it was last given the usage. */
  let leastBytes = Infinity, liveBytes = Infinity;
  /** The usage when it last changed by `GROWTH_BYTES`, and the number of checks since. */
  let changed = { bytes: 0, checks: 0 };
  const check = () => {
    const { oldBytes, bufferBytes } = lastingMemory();
    if (oldBytes > GROWING_HEAP_BYTES_MAX) setGrowth(GROWING_DEFAULT);
    const bytes = oldBytes + bufferBytes;
    if (Math.abs(bytes - changed.bytes) >= GROWTH_BYTES) changed = { bytes, checks: 0 };
    leastBytes = Math.min(leastBytes, bytes);
    liveBytes = Math.min(liveBytes, bytes);
    const hasGrown = bytes > leastBytes * (1 + GROWTH_PART) + GROWTH_BYTES;
    const resident = hasGrown ? residentBytes() : 0;
    if (resident > shortBytes) {
      const isUrgent = bytes - liveBytes > (totalBytes - resident) * ROOM_PART;
      leastBytes = bytes;
      if (isUrgent) liveBytes = bytes;
      collectSoon(isUrgent ? bytes : 0);
    }
    const isBusy = changed.checks++ < COLLECT_MS / BUSY_CHECK_MS, timers = ticker();
    if (isBusy || timers === undefined) clock.setTimer(BUSY_CHECK_MS, check);
    else timers.setTimer(COLLECT_MS, check);
  };
  check();
}

/** Returns the memory used by the heap outside of its young generation, and by buffers. */
function lastingMemory(): { oldBytes: number; bufferBytes: number } {
  const { used_heap_size, external_memory } = v8.getHeapStatistics();
  const young = v8.getHeapSpaceStatistics().find(({ space_name }) => space_name === "new_space");
  return { oldBytes: used_heap_size - (young?.space_used_size ?? 0), bufferBytes: external_memory };
}

/**
 * Starts a full collection, which V8 does in small steps.
 *
 * @param usedBytes the size of heap and buffers. With 0, V8 may skip a large heap, which is costly
 */
function collectSoon(usedBytes: number): void {
  // Turn V8's limit for new buffers back on, or the allocation below wouldn't trigger a
  // collection. Both flags stay reset, because saving memory now matters more than latency.
  if (HAS_BUFFER_LIMIT) v8.setFlagsFromString(`--no-${NO_BUFFER_LIMIT}`);
  setGrowth(GROWING_DEFAULT);
  const growthBytes = usedBytes * GROWING_PERCENT / 100;
  const bytesMax = v8.getHeapStatistics().heap_size_limit * PRESSURE_PART_MAX;
  const bytes = Math.max(PRESSURE_BYTES, Math.min(PRESSURE_BYTES + growthBytes, bytesMax));
  try {
    new ArrayBuffer(bytes).transfer(0);
  } catch {
    // Ignore a failed allocation. V8 collects garbage before it throws, which is the goal.
  }
}
