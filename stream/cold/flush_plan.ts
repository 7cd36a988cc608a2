/**
 * Selects the data for the next flush.
 *
 * @module
 */

import type { FlushedRange } from "../commands.ts";
import type { StreamLog } from "../hot/log.ts";
import type { Stream } from "../stream.ts";
import type { Slice, StreamKey } from "../types.ts";
import { bytesOfRow, packRange, rowOf } from "./packed.ts";
import { PackedRanges } from "./packed_ranges.ts";

/**
 * Default maximum size of a range. Ranges are kept small because finding one message requires
 * reading the lengths of all messages in its range.
 */
export const RANGE_BYTES_MAX = 1024 * 1024;

/**
 * Maximum number of ranges per flush. A flush with 8,000 ranges blocks the event loop for up to 55
 * ms when it is applied.
 */
const RANGES_PER_FLUSH_MAX = 2048;

/** Maximum number of messages per flush, so that applying it doesn't block the event loop. */
export const MESSAGES_PER_FLUSH_MAX = 64 * 1024;

/**
 * Time without writes after which {@linkcode finishedStreams} considers a stream finished. Streams
 * that already have data in objects must be idle for longer.
 */
const QUIET_MS = 1_000;
const SCANNED_MAX = 4_096;

/** The data to flush into the next object. Only valid until the next log entry is applied. */
export class FlushPlan {
  readonly ranges: FlushedRange[] = [];
  /** Size of the object. */
  length = 0;
  readonly #logs: StreamLog[] = [];

  /** The object's data, in order. Only the slices with message lengths are newly allocated. */
  get slices(): Slice[] {
    return this.ranges.flatMap(({ from, to }, i) => packRange(this.#log(i), from, to));
  }

  /** Returns a view of the object's data that later changes to the streams don't affect. */
  bytes(): PackedRanges {
    const views = new Map<StreamLog, StreamLog>();
    const ranges = this.ranges.map(({ from, to, at }, i) => {
      const log = this.#log(i);
      const view = views.get(log) ?? log.view();
      views.set(log, view);
      return { at, log: view, from, to };
    });
    return new PackedRanges(this.length, ranges);
  }

  /**
   * If the plan ends inside an append whose buffer exceeds `bytesMin`, returns the options that
   * select the rest of this append.
   */
  restOfAppend(bytesMin: number): Omit<FlushOptions, "maxBytes"> | undefined {
    const range = this.ranges.at(-1), log = this.#logs.at(-1);
    if (range === undefined || log === undefined) return undefined;
    const chunk = log.chunkAt(range.to - 1), to = log.endOf(chunk);
    if (to === range.to || log.slabOf(chunk).bytes.length <= bytesMin) return undefined;
    return { to, skips: (key) => key !== range.key };
  }

  /** Adds a range to the plan. `bytes` is the space that the range takes in the object. */
  add(range: Omit<FlushedRange, "at">, log: StreamLog, bytes: number): void {
    this.ranges.push({ ...range, at: this.length });
    this.#logs.push(log);
    this.length += bytes;
  }

  #log(i: number): StreamLog {
    return this.#logs[i] as StreamLog; // one for each range
  }
}

/** Options of {@linkcode planFlush}. */
export interface FlushOptions {
  /** Maximum size of the object. It is only exceeded if a single range is larger than this. */
  readonly maxBytes: number;
  /**
   * Maximum size of a range. Only a larger single message exceeds it.
   * @default RANGE_BYTES_MAX, or `maxBytes` if it is smaller
   */
  readonly rangeBytes?: number;
  /** The position up to which streams are flushed. By default, their tail. */
  readonly to?: number;
  /** Returns true for the keys of streams and small objects (see `rangeNameOf()`) to skip. */
  readonly skips?: (key: StreamKey) => boolean;
}

/** A stream, or a small object in the form of one. */
export type Flushable = Pick<Stream, "key" | "incarnation" | "log">;

/** Adds the hot data of the streams in order until the object is full. */
export function planFlush(
  streams: Iterable<Flushable>,
  options: Omit<FlushOptions, "skips">,
): FlushPlan {
  const { maxBytes, rangeBytes = Math.min(RANGE_BYTES_MAX, maxBytes) } = options;
  const plan = new FlushPlan();
  let messages = 0;
  for (const { key, incarnation, log } of streams) {
    if (log === undefined) continue;
    const end = Math.min(log.end, options.to ?? Infinity);
    for (let from = log.start; from < end;) {
      const to = rangeEnd(log, from, Math.min(rangeBytes, end - from));
      const row = rowOf(log, from, to);
      const bytes = bytesOfRow(row) + to - from;
      messages += row.lengths.length;
      const full = plan.ranges.length === RANGES_PER_FLUSH_MAX ||
        (plan.length > 0 && plan.length + bytes > maxBytes) ||
        (plan.length > 0 && messages > MESSAGES_PER_FLUSH_MAX);
      if (full) return plan;
      plan.add({ key, incarnation, from, to }, log, bytes);
      from = to;
    }
  }
  return plan;
}

/**
 * Returns the keys of streams that probably get no more appends, checking a limited number. Each
 * flush adds a range, so the more ranges an open stream has, the longer it must have been idle.
 */
export function finishedStreams(streams: Iterable<Stream>, nowMs: number): Set<StreamKey> {
  const found = Iterator.from(streams).take(SCANNED_MAX).filter(({ closed, log, lastWriteAtMs }) =>
    closed || nowMs - lastWriteAtMs >= QUIET_MS * (1 + (log?.cold?.count ?? 0)) ** 2
  );
  return new Set(found.take(RANGES_PER_FLUSH_MAX).map(({ key }) => key));
}

function rangeEnd(log: StreamLog, from: number, rangeBytes: number): number {
  const last = log.lastBoundary(Math.min(from + rangeBytes, log.end));
  if (last <= from) return log.nextBoundary(from) ?? log.end;
  // Each message has at least one byte, so a range this short can't have too many messages.
  if (last - from <= MESSAGES_PER_FLUSH_MAX) return last;
  return Math.min(last, log.advance(from, MESSAGES_PER_FLUSH_MAX).at);
}
