/**
 * Writes batches to their files and syncs them.
 *
 * Writing is synchronous and takes about a microsecond. A sync mostly runs off the event loop (see
 * `sync_strategy.ts`). Only one sync runs at a time, and it covers everything written before it.
 * Batches written during a sync share the next one. That sync is deferred to the end of the current
 * turn, so that the writers that the last sync unblocked can join it, instead of waiting for two
 * more.
 *
 * @module
 */

import type { Clock, Disk, DiskFile } from "../../io/mod.ts";
import { finishPart, type Part } from "./batch.ts";
import { BlockAppender } from "./block_appender.ts";
import { BLOCKING_SYNC_BYTES_MAX, IDLE_SYNC_BYTES } from "./format.ts";
import type { Segment } from "./segment.ts";
import { SyncStrategy } from "./sync_strategy.ts";

/** Options of a {@linkcode SegmentWriter}. */
export interface SegmentWriterOptions {
  readonly disk: Disk;
  readonly directory: string;
  /** Whether a batch only counts as complete once it is synced to disk. */
  readonly sync: boolean;
  readonly clock?: Clock | undefined;
  /** Whether no other node has this data, so that a sync may block the event loop. */
  readonly isOnlyNode?: (() => boolean) | undefined;
  /** Called with the duration of each sync in ms. */
  readonly onSync?: ((durationMs: number) => void) | undefined;
  /** Called when a segment got its final name. All earlier segments are complete then. */
  onPlaced(segment: Segment): void;
  onFailure(error: Error): void;
}

interface Waiter {
  readonly ticket: number;
  readonly promise: Promise<void>;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

/** Writes the batches of a journal. Each batch has a sequence number, its ticket, from 1. */
export class SegmentWriter {
  readonly options: SegmentWriterOptions;
  syncs = 0;
  /** Bytes written. */
  bytes = 0;
  /** The first error. Nothing is written after it: the page cache can differ from the disk. */
  failure: Error | undefined = undefined;

  /** Queued writes, which wait for the file of their segment or for an earlier write. */
  #queued: Part[] = [];
  /** Segments with data that wasn't synced, in order. */
  #dirty: Segment[] = [];
  #written = 0;
  #durable = 0;
  /** Sequence number of the last batch that has to be synced even with `sync: false`. */
  #mustSync = 0;
  #waiters: Waiter[] = [];
  #syncing = false;
  #syncTicket = 0;
  #syncEnd = 0;
  #syncBytes = 0;
  #syncStartMs = 0;
  #unsyncedBytes = 0;
  readonly #way: SyncStrategy;

  constructor(options: SegmentWriterOptions) {
    this.options = options;
    this.#way = new SyncStrategy(options.isOnlyNode);
  }

  /** Whether probably only one client is writing, see {@linkcode SyncStrategy}. */
  get hasOneWriter(): boolean {
    return this.#way.isLone;
  }

  /**
   * Writes the header of a segment whose file was just created. Call this before
   * {@linkcode SegmentWriter.drain}.
   */
  writeHeader(segment: Segment, header: Uint8Array): void {
    if (segment.file === undefined || this.failure) return;
    try {
      segment.appender = new BlockAppender(segment.file, segment.size);
      segment.appender.append(header, 0);
    } catch (error) {
      this.fail(error);
    }
  }

  /** Writes a part of a batch, or queues it until the file of its segment exists. */
  write(part: Part): void {
    if (this.failure) return;
    if (this.#queued.length > 0 || part.segment.file === undefined) this.#queued.push(part);
    else this.#put(part);
  }

  /** Performs the queued writes whose segment has a file by now. */
  drain(): void {
    while (this.#queued[0]?.segment.file !== undefined) {
      const part = this.#queued.shift();
      if (part) this.#put(part);
    }
    if (this.#waiters.length > 0) this.#startSync();
  }

  /**
   * Waits for the batch `ticket`. Returns undefined if there is no need to wait.
   * @param mustSync whether it has to be synced even with `sync: false`, for example because of a
   * vote
   */
  wait(ticket: number, mustSync: boolean): Promise<void> | undefined {
    if (this.failure) return Promise.reject(this.failure);
    const last = this.#waiters.at(-1);
    if (last?.ticket === ticket) return last.promise;
    if (mustSync) this.#mustSync = ticket;
    if (last === undefined) {
      if (this.#durable >= ticket) return undefined;
      if (!this.options.sync && !mustSync && this.#isPlacedUpTo(ticket)) {
        this.#durable = ticket;
        if (this.#unsyncedBytes >= IDLE_SYNC_BYTES) this.#startSync();
        return undefined;
      }
    }
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#waiters.push({ ticket, promise, resolve, reject });
    this.#startSync();
    return promise;
  }

  /** Rejects all current and later calls of {@linkcode SegmentWriter.wait}. */
  fail(reason: unknown): void {
    if (this.failure) return;
    this.failure = reason instanceof Error ? reason : new Error(String(reason));
    const waiters = this.#waiters;
    this.#waiters = [];
    this.#queued = [];
    for (const waiter of waiters) waiter.reject(this.failure);
    this.options.onFailure(this.failure);
  }

  #put(part: Part): void {
    const { segment } = part;
    if (this.failure) return;
    if (segment.appender === undefined) {
      throw new Error("invariant: a segment begins with a header");
    }
    finishPart(part);
    let position = part.position;
    try {
      for (const { slab, start, end } of part.slices) {
        segment.appender.append(slab.bytes.subarray(start, end), position);
        position += end - start;
      }
    } catch (error) {
      return this.fail(error);
    }
    segment.writtenEnd = position;
    this.bytes += part.length;
    this.#unsyncedBytes += part.length;
    if (part.ticket > 0) this.#written = part.ticket;
    if (this.#dirty.at(-1) !== segment) this.#dirty.push(segment);
  }

  #isPlacedUpTo(ticket: number): boolean {
    return this.#written >= ticket && (this.#dirty.at(-1)?.isRenamed ?? true);
  }

  #startSync(): void {
    const segment = this.#dirty[0];
    if (this.#syncing || this.failure || segment === undefined) return;
    this.#syncing = true;
    this.#syncTicket = this.#written;
    this.#syncBytes = this.#unsyncedBytes;
    const { clock } = this.options;
    if (clock) this.#syncStartMs = clock.monotonicMs();
    if (this.#dirty.length > 1 || !segment.isRenamed || segment.file === undefined) {
      this.#syncInOrder(this.#dirty.slice()).then(this.#synced, this.#syncFailed);
      return;
    }
    this.#syncEnd = segment.writtenEnd;
    this.syncs++;
    const isSmall = this.#syncBytes <= BLOCKING_SYNC_BYTES_MAX;
    if (clock && isSmall && this.#way.shouldBlock(this.#syncStartMs)) {
      return this.#syncHere(segment.file, clock);
    }
    segment.file.sync().then(this.#syncedOne, this.#syncFailed);
  }

  /** Syncs on the event loop, which blocks it. */
  #syncHere(file: DiskFile, clock: Clock): void {
    try {
      file.syncSync();
    } catch (error) {
      return this.fail(error);
    }
    const nowMs = clock.monotonicMs();
    this.#way.recordBlocking(nowMs - this.#syncStartMs, nowMs);
    this.#finishOne();
  }

  readonly #syncFailed = (error: unknown): void => this.fail(error);

  readonly #syncedOne = (): void => {
    const { clock } = this.options;
    const wasLone = this.#written === this.#syncTicket;
    if (clock) this.#way.recordAsync(clock.monotonicMs() - this.#syncStartMs, wasLone);
    this.#finishOne();
  };

  #finishOne(): void {
    const segment = this.#dirty[0];
    if (segment) segment.synced = this.#syncEnd;
    this.#synced();
  }

  /** Syncs segments in order. Renames each new one once it and all earlier ones are durable. */
  async #syncInOrder(segments: Segment[]): Promise<void> {
    const { disk, directory } = this.options;
    for (const segment of segments) {
      const end = segment.writtenEnd;
      this.syncs++;
      await segment.file?.sync();
      segment.synced = end;
      if (segment.isRenamed) continue;
      await disk.rename(segment.temporaryPath, segment.path);
      await disk.syncDirectory(directory);
      segment.isRenamed = true;
      if (!this.failure) this.options.onPlaced(segment);
    }
  }

  readonly #synced = (): void => {
    this.#syncing = false;
    if (this.failure) return;
    const { clock, onSync } = this.options;
    const tookMs = clock ? clock.monotonicMs() - this.#syncStartMs : 0;
    if (clock && onSync) onSync(tookMs);
    this.#unsyncedBytes -= this.#syncBytes;
    const dirty = this.#dirty;
    while (dirty[0] !== undefined && dirty[0].synced === dirty[0].writtenEnd) dirty.shift();
    // If no segment has unsynced data left, all written batches are durable, even those written
    // after this sync began. That can happen when a sync covers several segments.
    let reached = dirty.length === 0 ? this.#written : this.#syncTicket;
    // With `sync: false`, most batches need no sync, and only wait behind a batch that does. Once
    // that batch is synced and the segments have their final names, all written ones are complete.
    if (!this.options.sync && this.#mustSync <= reached && this.#isPlacedUpTo(this.#written)) {
      reached = this.#written;
    }
    this.#durable = Math.max(this.#durable, reached);
    this.#resolveUpTo(reached);
    if (this.#waiters.length === 0) return;
    if (clock) clock.deferLast(this.#syncNext);
    else this.#syncNext();
  };

  readonly #syncNext = (): void => {
    if (this.#waiters.length > 0) this.#startSync();
  };

  #resolveUpTo(ticket: number): void {
    const waiters = this.#waiters;
    let count = 0;
    for (let waiter = waiters[0]; waiter && waiter.ticket <= ticket; waiter = waiters[++count]) {
      waiter.resolve();
    }
    this.#waiters = count === waiters.length ? [] : waiters.slice(count);
  }
}
