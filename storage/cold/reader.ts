/**
 * Reads parts of objects through a cache with limited size.
 *
 * - Each request fetches several blocks, a _run_. Their checksums are checked when they arrive.
 *   Readers that need the same block share one request. Blocks stay in the cache until there is no
 *   room; the least recently used are removed first.
 * - Blocks are cached as they are stored. A part of the cache keeps the latest ones decompressed, too,
 *   so that a crowd decompresses each once. The first read of a compressed object also fetches its
 *   index, which has a separate cache.
 * - The next runs are prefetched while the reader handles the current one, up to the end of its
 *   range, or further if it passes `until`.
 * - Small reads have their own requests and queue, so they don't wait for those of large ones.
 * - Aborting one reader doesn't affect the others. A request is aborted when no reader waits for it
 *   any more.
 * - All waiting readers get the same error. Errors aren't cached, so the next reader sends a new
 *   request.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { type Clock, LruCache, pause } from "../../io/mod.ts";
import { mayBeCompressed, objectKey } from "./keys.ts";
import {
  BLOCK_BYTES,
  BLOCK_PAYLOAD_BYTES,
  blockAt,
  blockCount,
  type ColdObject,
  type ObjectLayout,
} from "./layout.ts";
import { Layouts } from "./layouts.ts";
import { payloadOf, readBlocks } from "./object.ts";
import { ColdError, type ColdStore, unlessAborted } from "./store.ts";

/**
 * Size of the cache of block positions, as a fraction of the block cache. 1 MiB of positions covers
 * 3.5 GiB of data.
 */
const LAYOUTS_SHARE = 1 / 8;
/** The fraction of the block cache that decompressed blocks keep if it is full. */
const DECOMPRESSED_SHARE = 1 / 4;
/** The memory of a cached run of compressed blocks besides them, and that for each block. */
const RUN_BYTES = 2048, BLOCK_OVERHEAD_BYTES = 192;
/** Time spent decompressing after which the reader yields to the event loop. */
const BUSY_MS_MAX = 2;

/** Options of {@linkcode ColdReader}. */
export interface ColdReaderOptions {
  readonly store: ColdStore;
  /** Lets decompression yield to the event loop. Without a clock, it never yields. */
  readonly clock?: Clock;
  /**
   * Maximum size of the cache. Requests in progress need more memory, up to `fetchesMax` times
   * `runBytesMax`, and so does data that callers still use.
   *
   * @default 67108864
   */
  readonly cacheBytesMax?: number;
  /** Maximum size of a request. @default 1048576 */
  readonly runBytesMax?: number;
  /**
   * Maximum number of requests at the same time. Small reads can have as many more. Others wait in
   * order.
   *
   * @default 16
   */
  readonly fetchesMax?: number;
  /** Number of runs (ranges of blocks) to prefetch, as far as `fetchesMax` allows. @default 2 */
  readonly runsAhead?: number;
}

export interface ColdReadOptions {
  readonly signal?: AbortSignal;
  /** Offset in the object where the next reads will probably end. Prefetching goes this far. */
  readonly until?: number;
  /** Whether the caller needs only a few blocks in all, also counting its other reads. */
  readonly isSmall?: boolean;
}

/** Runs that share a limit for concurrent requests. */
interface FetchQueue {
  readonly waiting: Set<BlockRun>;
  readonly underWay: Set<BlockRun>;
}

/** Statistics of a {@linkcode ColdReader}. */
export interface ColdReaderUsage {
  /** Size of cached data and of requests in progress. */
  readonly bytes: number;
  /** Number of requests so far. */
  readonly fetches: number;
  /** Blocks that were cached or already requested. */
  readonly blocksFound: number;
  /** Blocks that a reader had to request. */
  readonly blocksMissed: number;
}

/** A block cache in front of a store; see the module comment. */
export class ColdReader {
  /** Cache of the objects' block positions. */
  readonly layouts: Layouts;
  readonly #store: ColdStore;
  readonly #clock: Clock | undefined;
  readonly #cacheBytesMax: number;
  readonly #runBlocksMax: number;
  readonly #fetchesMax: number;
  readonly #runsAhead: number;
  /** Maps an object's key and a block number to the run (blocks fetched together) that has it. */
  #blocks = new Map<string, Map<number, BlockRun>>();
  /** All runs (ranges of blocks) that are cached or being fetched, least recently used first. */
  #kept = new Set<BlockRun>();
  /** Decompressed blocks of the runs in `#kept`. */
  readonly #decompressed: LruCache<Uint8Array>;
  readonly #small: FetchQueue = { waiting: new Set(), underWay: new Set() };
  /** For all other reads, and for prefetches. */
  readonly #large: FetchQueue = { waiting: new Set(), underWay: new Set() };
  /** Size of the runs that take memory. */
  #bytes = 0;
  #fetches = 0;
  #blocksFound = 0;
  #blocksMissed = 0;
  #isClosed = false;
  /** Time spent decompressing since the reader last yielded to the event loop. */
  #busyMs = 0;
  /** When the last decompression ended. */
  #busyUntilMs = 0;
  /** Set while yielding. Resolves in the next turn of the event loop. */
  #nextTurn: Promise<void> | undefined;

  constructor(options: ColdReaderOptions) {
    this.#store = options.store;
    this.#cacheBytesMax = options.cacheBytesMax ?? 64 << 20;
    this.#decompressed = new LruCache(this.#cacheBytesMax);
    this.#clock = options.clock;
    this.layouts = new Layouts(options.store, this.#cacheBytesMax * LAYOUTS_SHARE);
    this.#runBlocksMax = Math.max(1, Math.floor((options.runBytesMax ?? 1 << 20) / BLOCK_BYTES));
    this.#fetchesMax = options.fetchesMax ?? 16;
    this.#runsAhead = options.runsAhead ?? 2;
  }

  /**
   * Returns the `length` bytes from `offset` on, in parts that the caller can keep but must not
   * change. Throws if any of them are missing.
   *
   * @throws ColdError as {@linkcode ColdStore.get}, or `corrupt` if a checksum is wrong
   * @throws RangeError if the range is outside of the object
   */
  async *read(
    object: ColdObject,
    offset: number,
    length: number,
    { signal, until = 0, isSmall = false }: ColdReadOptions = {},
  ): AsyncGenerator<Uint8Array> {
    const end = offset + length;
    if (offset < 0 || length < 0 || end > object.bytes) {
      throw new RangeError(`${objectKey(object)} has no bytes ${offset} to ${end}`);
    }
    if (length === 0) return;
    const last = blockAt(end - 1);
    const aheadTo = blockAt(Math.min(object.bytes, Math.max(end, until)) - 1);
    for (let block = blockAt(offset); block <= last;) {
      const run = this.#demand(object, block, last, isSmall ? this.#small : this.#large);
      this.#readAhead(object, run.last + 1, aheadTo);
      const stored = await this.#wait(run, signal);
      const decompress = () => this.#payloadsOf(run, stored, block, Math.min(run.last, last));
      let payloads: Uint8Array[];
      try {
        const clock = stored.layout.isCompressed ? this.#clock : undefined;
        payloads = clock === undefined ? decompress() : await this.#inTurn(clock, decompress);
      } catch (reason) {
        this.#drop(run);
        await this.#newLayout(stored.layout, reason, signal);
        continue;
      }
      for (const payload of payloads) {
        const start = block++ * BLOCK_PAYLOAD_BYTES;
        yield payload.subarray(Math.max(0, offset - start), end - start);
      }
    }
  }

  /** Removes an object from the cache, for example after it was deleted. */
  forget(object: ColdObject): void {
    const runs = new Set(this.#blocks.get(objectKey(object))?.values());
    for (const run of runs) this.#drop(run);
    this.layouts.forget(object);
  }

  usage(): ColdReaderUsage {
    return {
      bytes: this.#bytes + this.#decompressed.size,
      fetches: this.#fetches,
      blocksFound: this.#blocksFound,
      blocksMissed: this.#blocksMissed,
    };
  }

  /** Aborts all requests, empties the cache and rejects new reads. The store stays open. */
  close(): void {
    this.#isClosed = true;
    const reason = this.#closed();
    for (const { underWay, waiting } of [this.#small, this.#large]) {
      for (const run of [...underWay, ...waiting]) run.abort(reason);
      waiting.clear();
    }
    this.layouts.close(reason);
    for (const run of [...this.#kept]) this.#drop(run);
  }

  /** Returns the run of blocks that has `block`. Creates it if it isn't cached or requested. */
  #demand(object: ColdObject, block: number, last: number, queue: FetchQueue): BlockRun {
    if (this.#isClosed) throw this.#closed();
    const found = this.#blocks.get(objectKey(object))?.get(block);
    if (found === undefined) {
      const run = this.#begin(object, block, last, false);
      this.#blocksMissed += run.last - run.first + 1;
      queue.waiting.add(run);
      this.#fetchNext(queue);
      return run;
    }
    this.#blocksFound += Math.min(found.last, last) - block + 1;
    if (this.#kept.delete(found)) this.#kept.add(found);
    return found;
  }

  #readAhead(object: ColdObject, from: number, last: number): void {
    const key = objectKey(object);
    const to = Math.min(last, from + this.#runsAhead * this.#runBlocksMax - 1);
    for (let block = from; block <= to;) {
      let run = this.#blocks.get(key)?.get(block);
      if (run === undefined) {
        if (this.#large.underWay.size >= this.#fetchesMax || this.#isClosed) return;
        run = this.#begin(object, block, to, true);
        void this.#fetch(run, this.#large);
      }
      block = run.last + 1;
    }
  }

  /**
   * Creates a run, a range of blocks to fetch together, from `first` to `last`. It ends
   * earlier if it reaches a block that is already cached or being fetched.
   */
  #begin(object: ColdObject, first: number, last: number, isAhead: boolean): BlockRun {
    const key = objectKey(object);
    const blocks = this.#blocks.get(key) ?? new Map<number, BlockRun>();
    this.#blocks.set(key, blocks);
    const end = Math.min(last, first + this.#runBlocksMax - 1, blockCount(object) - 1);
    let to = first;
    while (to < end && !blocks.has(to + 1)) to++;
    const run = new BlockRun(object, key, first, to, isAhead);
    for (let block = first; block <= to; block++) blocks.set(block, run);
    this.#kept.add(run);
    return run;
  }

  async #wait(run: BlockRun, signal: AbortSignal | undefined): Promise<StoredBlocks> {
    signal?.throwIfAborted();
    if (run.stored !== undefined) return run.stored;
    run.waiting++;
    try {
      return await unlessAborted(run.settled, signal);
    } finally {
      run.waiting--;
      if (run.waiting === 0 && run.stored === undefined && !run.isAhead) this.#giveUp(run);
    }
  }

  /** Cancels the fetch of blocks that no reader waits for any more. A later reader starts over. */
  #giveUp(run: BlockRun): void {
    this.#drop(run);
    this.#small.waiting.delete(run);
    this.#large.waiting.delete(run);
    run.abort(new DOMException("the read is no longer needed", "AbortError"));
  }

  #fetchNext(queue: FetchQueue): void {
    for (const run of queue.waiting) {
      if (queue.underWay.size >= this.#fetchesMax) return;
      queue.waiting.delete(run);
      void this.#fetch(run, queue);
    }
  }

  async #fetch(run: BlockRun, queue: FetchQueue): Promise<void> {
    queue.underWay.add(run);
    this.#fetches++;
    // `forget()` may have dropped the run while it was queued.
    run.takesMemory = this.#kept.has(run);
    if (run.takesMemory) this.#bytes += run.bytes;
    this.#makeRoom();
    try {
      const stored = await this.#fetchBlocks(run), reservedBytes = run.bytes;
      run.resolve(stored);
      if (this.#kept.has(run)) this.#bytes += run.bytes - reservedBytes;
    } catch (error) {
      this.#drop(run);
      run.reject(error);
    } finally {
      queue.underWay.delete(run);
      this.#makeRoom();
      this.#fetchNext(queue);
    }
  }

  async #fetchBlocks({ object, first, last, signal }: BlockRun): Promise<StoredBlocks> {
    const fetch = async (layout: ObjectLayout): Promise<StoredBlocks> => {
      return {
        layout,
        blocks: await readBlocks(this.#store, layout, first, last - first + 1, signal),
      };
    };
    const found = this.layouts.of(object);
    const layout = found instanceof Promise ? await unlessAborted(found, signal) : found;
    try {
      return await fetch(layout);
    } catch (reason) {
      return await fetch(await this.#newLayout(layout, reason, signal));
    }
  }

  /**
   * A repair or a move may have replaced an object with a copy that has another layout.
   *
   * @throws `reason`, unless that explains it
   */
  async #newLayout(
    { object, head }: ObjectLayout,
    reason: unknown,
    signal: AbortSignal | undefined,
  ): Promise<ObjectLayout> {
    const isCorrupt = reason instanceof ColdError && reason.kind === "corrupt";
    if (!isCorrupt || !mayBeCompressed(object)) throw reason;
    this.layouts.forget(object);
    const current = await unlessAborted(Promise.resolve(this.layouts.of(object)), signal);
    if (Buffer.compare(current.head, head) === 0) throw reason;
    return current;
  }

  /** Returns the data of a run's blocks `from` to `to`. @throws ColdError `corrupt` */
  #payloadsOf(
    run: BlockRun,
    { layout, blocks }: StoredBlocks,
    from: number,
    to: number,
  ): Uint8Array[] {
    const contents = blocks.slice(from - run.first, to - run.first + 1);
    if (!layout.isCompressed) return contents;
    const payloads = contents.map((content, at) => {
      const name = run.nameOf(from + at), known = this.#decompressed.get(name);
      if (known !== undefined) return known;
      const payload = payloadOf(this.#store.name, layout, from + at, content);
      const isKept = payload !== content && this.#kept.has(run);
      if (isKept) this.#decompressed.set(name, payload, payload.length + BLOCK_OVERHEAD_BYTES);
      return payload;
    });
    this.#makeRoom();
    return payloads;
  }

  /** Runs `work`, first yielding to the event loop if decompression has used up its time slice. */
  async #inTurn<T>(clock: Clock, work: () => T): Promise<T> {
    const hasRested = clock.monotonicMs() - this.#busyUntilMs > BUSY_MS_MAX;
    if (hasRested && this.#nextTurn === undefined) this.#busyMs = 0;
    while (this.#busyMs >= BUSY_MS_MAX) {
      await (this.#nextTurn ??= pause(clock, 0).then(() => {
        this.#busyMs = 0;
        this.#nextTurn = undefined;
      }));
    }
    const beganMs = clock.monotonicMs();
    const result = work();
    this.#busyUntilMs = clock.monotonicMs();
    this.#busyMs += this.#busyUntilMs - beganMs;
    return result;
  }

  #closed(): ColdError {
    return new ColdError(
      "unavailable",
      this.#store.name,
      undefined,
      "this node has closed the store",
    );
  }

  /** Evicts cached ranges of blocks, least recently used first, until the cache fits its limit. */
  #makeRoom(): void {
    const most = this.#cacheBytesMax;
    this.#decompressed.shrink(Math.max(most * DECOMPRESSED_SHARE, most - this.#bytes));
    for (const run of this.#kept) {
      if (this.#bytes + this.#decompressed.size <= most) return;
      if (run.stored !== undefined) this.#drop(run);
    }
  }

  #drop(run: BlockRun): void {
    if (!this.#kept.delete(run)) return;
    if (run.takesMemory) this.#bytes -= run.bytes;
    const blocks = this.#blocks.get(run.key);
    for (let block = run.first; block <= run.last; block++) {
      blocks?.delete(block);
      this.#decompressed.delete(run.nameOf(block));
    }
    if (blocks?.size === 0) this.#blocks.delete(run.key);
  }
}

/** Blocks as they are stored. Their checksums are right. */
interface StoredBlocks {
  readonly layout: ObjectLayout;
  readonly blocks: readonly Uint8Array[];
}

/**
 * Blocks `first` to `last` of an object. They are fetched with one request, and cached and removed
 * together.
 */
class BlockRun {
  readonly object: ColdObject;
  readonly key: string;
  readonly first: number;
  readonly last: number;
  /** Undefined until the blocks have arrived. */
  stored: StoredBlocks | undefined = undefined;
  /** Whether the request has begun, so that the run counts toward the cache size. */
  takesMemory = false;
  /** Number of readers that wait for this run. */
  waiting = 0;
  /** Whether this is a prefetch, which continues even if no reader waits for it. */
  readonly isAhead: boolean;
  readonly #aborting = new AbortController();
  readonly #settled = Promise.withResolvers<StoredBlocks>();

  constructor(
    object: ColdObject,
    key: string,
    first: number,
    last: number,
    isAhead: boolean,
  ) {
    this.object = object;
    this.key = key;
    this.first = first;
    this.last = last;
    this.isAhead = isAhead;
    // Prevents an unhandled rejection if no reader is waiting.
    this.#settled.promise.catch(() => {});
  }

  /** The memory that this run needs; an upper bound until its blocks have arrived. */
  get bytes(): number {
    const { first, last } = this, count = last - first + 1, layout = this.stored?.layout;
    if (!layout?.isCompressed) return count * BLOCK_BYTES;
    return layout.start(last + 1) - layout.start(first) + RUN_BYTES + count * BLOCK_OVERHEAD_BYTES;
  }

  /** Identifies a block among those of all objects. */
  nameOf(block: number): string {
    return `${this.key}#${block}`;
  }

  /** Aborted when the run's request is canceled. */
  get signal(): AbortSignal {
    return this.#aborting.signal;
  }

  /** Resolves when the blocks have arrived. Rejects if they can't be fetched. */
  get settled(): Promise<StoredBlocks> {
    return this.#settled.promise;
  }

  resolve(stored: StoredBlocks): void {
    this.stored = stored;
    this.#settled.resolve(stored);
  }

  reject(error: unknown): void {
    this.#settled.reject(error);
  }

  abort(reason: unknown): void {
    this.#aborting.abort(reason);
    this.#settled.reject(reason);
  }
}
