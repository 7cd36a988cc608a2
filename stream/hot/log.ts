/**
 * The hot data of a stream: which parts of which slabs belong to it, and where its messages end.
 *
 * @module
 */

import { ColdRanges } from "../cold/ranges.ts";
import type { Slab, Slice } from "../types.ts";
import { ChunkRow, ROW_BITS, ROW_CHUNKS } from "./chunk_row.ts";
import { countUpTo, retreatEnds } from "./message_ends.ts";

/** Memory for an append besides its data: its chunk, and the header of its log entry. */
const CHUNK_OVERHEAD_BYTES = 128;
/** `CHUNK_OVERHEAD_BYTES` includes a stream key of up to this length. Longer keys count extra. */
const USUAL_KEY_LENGTH = 64;

/**
 * The texts in a log entry besides the key, such as the producer id, only count as extra memory
 * above this total length.
 */
const USUAL_TEXT_LENGTH = 64;

/** Returns the memory that this many chunks and messages take in addition to their data. */
export function overheadOf(chunks: number, messages: number): number {
  return CHUNK_OVERHEAD_BYTES * chunks + 4 * (messages - chunks);
}

/** Shared by all logs without chunks. Never modified: the first `push()` replaces it. */
const EMPTY_ROW = new ChunkRow();

/** The part of a log before its first chunk. */
class LogPrefix {
  /** Offset of the first chunk. */
  start = 0;
  /**
   * Number of bytes that were removed from the start of the first chunk. Its position and message
   * ends don't change.
   */
  cut = 0;
  /** Ranges in objects, between the inherited data and `start`. */
  cold: ColdRanges | undefined = undefined;
  /** For a fork: the log that holds its inherited data. `inherited` is the length of that data. */
  origin: StreamLog | undefined = undefined;
  inherited = 0;
  /** Extra bytes of memory per chunk, if the stream's key is long. */
  keyBytes = 0;
  /**
   * Total memory for long strings other than the key, such as producer ids, in the Raft log entries
   * that hold the chunks.
   */
  textBytes = 0;
}

/**
 * The data of a stream: a list of chunks, one for each append, and references to flushed data
 * before them. Inherited data of a fork stays in the log of its source, which exists as long as the
 * fork.
 *
 * A chunk is a slice with one message, or with several messages and their ends. Data in the log
 * never changes, and a flush changes a copy. So readers and exports can use a
 * {@linkcode StreamLog.view}, as long as they remember the number of chunks.
 *
 * The chunks are in rows (`chunk_row.ts`), so that the start of a long log can be removed without
 * going through each chunk.
 */
export class StreamLog {
  /** The rows of chunks that are full, or undefined if there are none. */
  #full: ChunkRow[] | undefined;
  #row: ChunkRow = EMPTY_ROW;
  /** Number of chunks that were removed from the first row. */
  #first = 0;
  /** Number of messages in the chunks. */
  #messages = 0;
  #below: LogPrefix | undefined;

  /** Creates a log that inherits the first bytes of another one. */
  static inheriting(source: StreamLog, inherited: number): StreamLog {
    let origin = source;
    while (origin.origin !== undefined && inherited <= origin.inherited) origin = origin.origin;
    const log = new StreamLog();
    const below = log.#below = new LogPrefix();
    below.start = below.inherited = inherited;
    below.origin = origin;
    return log;
  }

  /** Creates an empty log whose next data is at `start`. */
  static from(start: number): StreamLog {
    const log = new StreamLog();
    if (start > 0) log.#below = new LogPrefix();
    if (log.#below !== undefined) log.#below.start = start;
    return log;
  }

  /** Moves the start of a log without chunks. */
  skipTo(start: number): void {
    (this.#below ??= new LogPrefix()).start = start;
  }

  /** Returns a copy that later flushes don't affect. */
  view(): StreamLog {
    const log = new StreamLog();
    log.#full = this.#full?.slice();
    log.#row = this.#row;
    log.#first = this.#first;
    log.#messages = this.#messages;
    if (this.#below !== undefined) {
      const below = log.#below = Object.assign(new LogPrefix(), this.#below);
      below.cold = below.cold?.view();
    }
    return log;
  }

  /** Offset of the first chunk. Earlier data is in objects, inherited or trimmed. */
  get start(): number {
    return this.#below === undefined ? 0 : this.#below.start;
  }

  /** The log with the inherited data. */
  get origin(): StreamLog | undefined {
    return this.#below?.origin;
  }

  /** Length of the inherited data. */
  get inherited(): number {
    return this.#below === undefined ? 0 : this.#below.inherited;
  }

  /** Ranges in objects, or undefined if there were never any. */
  get cold(): ColdRanges | undefined {
    return this.#below?.cold;
  }

  /** Returns the log's ranges in objects. Creates an empty list if there is none yet. */
  obtainCold(): ColdRanges {
    const below = this.#below ??= new LogPrefix();
    return below.cold ??= new ColdRanges();
  }

  get chunks(): number {
    const full = this.#full === undefined ? 0 : ROW_CHUNKS * this.#full.length;
    return full + this.#row.slabs.length - this.#first;
  }

  /** Offset after the last chunk. */
  get end(): number {
    return this.endOf(this.chunks - 1);
  }

  /** Memory for the chunks, in bytes. */
  get footprint(): number {
    const { chunks } = this;
    return this.end - this.start + overheadOf(chunks, this.#messages) + chunks * this.keyBytes() +
      (this.#below?.textBytes ?? 0);
  }

  /**
   * Counts extra memory for each chunk if the stream's key is long. A chunk keeps its whole Raft
   * log entry in memory, and that contains the key.
   */
  setKey(key: string): void {
    if (key.length <= USUAL_KEY_LENGTH) return;
    (this.#below ??= new LogPrefix()).keyBytes = key.length - USUAL_KEY_LENGTH;
  }

  /**
   * Counts memory for the texts besides the key, such as the producer id, in the Raft log entry of
   * the last chunk. Returns the number of bytes added.
   */
  countTexts(length: number): number {
    if (length <= USUAL_TEXT_LENGTH) return 0;
    (this.#below ??= new LogPrefix()).textBytes += length;
    return length;
  }

  /**
   * Returns the total that `countTexts()` has counted. This is 0 after an import, because imported
   * chunks don't keep Raft log entries in memory.
   */
  textBytes(): number {
    return this.#below?.textBytes ?? 0;
  }

  /** Returns the extra memory that is counted for each chunk because the stream's key is long. */
  keyBytes(): number {
    return this.#below === undefined ? 0 : this.#below.keyBytes;
  }

  /**
   * Adds a chunk. `ends` comes from {@linkcode messageEnds}, and `timeMs` is the append time that
   * {@linkcode timeOf} will return.
   */
  push(
    slab: Slab,
    start: number,
    length: number,
    ends: Uint32Array | undefined,
    timeMs: number = 0,
  ): void {
    const row = this.#row;
    const end = (row.end ?? this.end) + length;
    this.#messages += ends === undefined ? 1 : ends.length;
    const isFull = row.slabs.length === ROW_CHUNKS;
    if (row.slabs.length > 0 && !isFull) return row.push(slab, start, end, ends, timeMs);
    if (isFull) (this.#full ??= []).push(row);
    this.#row = ChunkRow.of(slab, start, end, ends, timeMs);
  }

  /** Moves the chunks before `to`, which must be the end of a message, to a new log. */
  takeBefore(to: number): StreamLog {
    const taken = StreamLog.from(this.start);
    // There is nothing to move. Return early, because the log can start in the middle of a chunk,
    // and the code below must not cut that chunk.
    if (to <= this.start) return taken;
    const below = this.#below ??= new LogPrefix();
    const i = this.chunkAt(to);
    const begun = i < this.chunks && this.startOf(i) < to;
    const cut = begun ? to - this.#endsFrom(i) : 0;
    if (below.cut > 0) (taken.#below ??= new LogPrefix()).cut = below.cut;
    if (below.keyBytes > 0) (taken.#below ??= new LogPrefix()).keyBytes = below.keyBytes;
    // Split `textBytes` proportionally, because it isn't tracked per chunk.
    const textBytes = Math.floor(below.textBytes * i / Math.max(1, this.chunks));
    if (textBytes > 0) (taken.#below ??= new LogPrefix()).textBytes = textBytes;
    below.textBytes -= textBytes;
    const rows = [...this.#full ?? [], this.#row];
    const behind = this.#first + (begun ? i + 1 : i);
    if (behind > this.#first) {
      const last = (behind - 1) >>> ROW_BITS;
      if (last > 0) taken.#full = rows.slice(0, last);
      taken.#row = rows[last]?.slice(0, behind - last * ROW_CHUNKS) ?? taken.#row;
      taken.#first = this.#first;
      taken.#messages = this.countOf(this.start, to);
    }
    if (begun) taken.#row.cutLast(to, cut);
    this.#messages -= taken.#messages;
    below.start = to;
    below.cut = cut;
    this.#dropChunks(rows, this.#first + i);
    return taken;
  }

  /** Removes the first `count` chunks of `rows`. */
  #dropChunks(rows: readonly ChunkRow[], count: number): void {
    const rest = rows.slice(count >>> ROW_BITS);
    const row = rest.pop() ?? EMPTY_ROW;
    const first = count % ROW_CHUNKS;
    if (rest[0] !== undefined) {
      rest[0] = rest[0].without(first);
      this.#full = rest;
      this.#row = row;
      this.#first = first;
    } else {
      this.#full = undefined;
      this.#row = first === row.slabs.length ? EMPTY_ROW : first === 0 ? row : row.slice(first);
      this.#first = 0;
    }
  }

  #rowOf(i: number): ChunkRow {
    return this.#full?.[(this.#first + i) >>> ROW_BITS] ?? this.#row;
  }

  /**
   * Returns the full row that starts with chunk `i`. Not for the first row, because chunks may be
   * missing there.
   */
  #fullRow(i: number): ChunkRow | undefined {
    if (i <= 0 || this.#indexInRow(i) !== 0) return undefined;
    return this.#full?.[(this.#first + i) >>> ROW_BITS];
  }

  /** Index of chunk `i` in its row. */
  #indexInRow(i: number): number {
    return (this.#first + i) % ROW_CHUNKS;
  }

  /** Returns the index of the first chunk that ends after `offset`, or `chunks` if none does. */
  chunkAt(offset: number): number {
    let low = 0, high = this.chunks;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.endOf(middle) > offset) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  /** Returns the offset of chunk `i`. */
  startOf(i: number): number {
    return this.endOf(i - 1);
  }

  /** Returns the offset after chunk `i`. For -1, this is the start of the first chunk. */
  endOf(i: number): number {
    if (i < 0) return this.start;
    return this.#rowOf(i).endOf(this.#indexInRow(i));
  }

  /**
   * Returns the group time at which chunk `i` was appended, in ms. 0 for appends before command
   * version 6. Never decreases.
   */
  timeOf(i: number): number {
    return this.#rowOf(i).timeOf(this.#indexInRow(i));
  }

  slabOf(i: number): Slab {
    return this.#rowOf(i).slabs[this.#indexInRow(i)] as Slab; // in bounds by contract
  }

  /** Returns the position of chunk `i` in its slab. */
  positionOf(i: number): number {
    const position = this.#rowOf(i).positionOf(this.#indexInRow(i));
    return i === 0 && this.#below !== undefined ? position + this.#below.cut : position;
  }

  /** Returns the message ends in chunk `i`, counted from its start. Undefined for one message. */
  endsOf(i: number): Uint32Array | undefined {
    const ends = this.#innerOf(i);
    const cut = this.startOf(i) - this.#endsFrom(i);
    if (ends === undefined) return undefined;
    const rest = ends.subarray(countUpTo(ends, cut));
    if (rest.length <= 1) return undefined;
    return cut === 0 ? rest : rest.map((end) => end - cut);
  }

  /** Returns the number of messages in chunk `i`, or 0 if it has only one. */
  endCount(i: number): number {
    const ends = this.#innerOf(i);
    if (ends === undefined) return 0;
    const count = ends.length - countUpTo(ends, this.startOf(i) - this.#endsFrom(i));
    return count <= 1 ? 0 : count;
  }

  /**
   * Returns the message ends in chunk `i`, counted from where the chunk started before any of its
   * data was removed.
   */
  #innerOf(i: number): Uint32Array | undefined {
    return this.#rowOf(i).innerOf(this.#indexInRow(i));
  }

  /** Returns the offset at which chunk `i` started before any of its data was removed. */
  #endsFrom(i: number): number {
    const from = this.startOf(i);
    return i === 0 && this.#below !== undefined ? from - this.#below.cut : from;
  }

  /** Whether `offset` is the end of a message or the start of the first chunk. */
  isBoundary(offset: number): boolean {
    return this.lastBoundary(offset) === offset;
  }

  /**
   * Returns the last message end at or before `offset`, or `start` without one. `offset` must be in
   * the chunks.
   */
  lastBoundary(offset: number): number {
    const i = this.chunkAt(offset);
    const from = this.startOf(i);
    const ends = i < this.chunks ? this.#innerOf(i) : undefined;
    if (ends === undefined) return from;
    const base = this.#endsFrom(i);
    const before = countUpTo(ends, offset - base);
    return before === 0 ? from : base + (ends[before - 1] as number); // before <= ends.length
  }

  /** Returns the first message end after `offset`, or undefined at the end of the log. */
  nextBoundary(offset: number): number | undefined {
    const i = this.chunkAt(offset);
    if (i === this.chunks) return undefined;
    const ends = this.#innerOf(i);
    if (ends === undefined) return this.endOf(i);
    const base = this.#endsFrom(i);
    return base + (ends[countUpTo(ends, offset - base)] as number); // the chunk ends after offset
  }

  /**
   * Skips up to `messages` messages after `offset`, which must be the end of a message. Returns the
   * new offset and how many messages were missing.
   */
  advance(offset: number, messages: number): { readonly at: number; readonly left: number } {
    let at = offset, left = messages;
    for (let i = this.chunkAt(offset); left > 0 && i < this.chunks; i++) {
      const row = this.startOf(i) === at ? this.#fullRow(i) : undefined;
      if (row !== undefined && row.messages <= left) {
        i += ROW_CHUNKS - 1;
        at = this.endOf(i);
        left -= row.messages;
        continue;
      }
      const ends = this.#innerOf(i);
      if (ends === undefined) {
        at = this.endOf(i);
        left--;
        continue;
      }
      const base = this.#endsFrom(i);
      const skip = countUpTo(ends, at - base);
      const taken = Math.min(left, ends.length - skip);
      at = base + (ends[skip + taken - 1] as number); // taken > 0: the chunk ends after `at`
      left -= taken;
    }
    return { at, left };
  }

  /**
   * Goes back up to `messages` messages from `offset`. Returns the new offset and how many messages
   * were missing. If `offset` is inside of a message, the part before it counts.
   */
  retreat(offset: number, messages: number): { readonly at: number; readonly left: number } {
    let found = { at: offset, left: messages };
    for (let i = this.chunkAt(offset - 1); found.left > 0 && i >= 0; i--) {
      const row = this.endOf(i) === found.at ? this.#fullRow(i + 1 - ROW_CHUNKS) : undefined;
      if (row !== undefined && row.messages <= found.left) {
        i -= ROW_CHUNKS - 1;
        found = { at: this.startOf(i), left: found.left - row.messages };
        continue;
      }
      const ends = this.#innerOf(i), from = this.startOf(i);
      found = ends === undefined
        ? { at: from, left: found.left - 1 }
        : retreatEnds(ends, this.#endsFrom(i), from, found.at, found.left);
    }
    return found;
  }

  /** Returns the number of messages between two message ends. */
  countOf(from: number, to: number): number {
    let count = 0;
    for (let i = this.chunkAt(from); i < this.chunks && this.startOf(i) < to; i++) {
      const row = this.startOf(i) >= from ? this.#fullRow(i) : undefined;
      if (row !== undefined && this.endOf(i + ROW_CHUNKS - 1) <= to) {
        count += row.messages;
        i += ROW_CHUNKS - 1;
        continue;
      }
      const ends = this.#innerOf(i);
      if (ends === undefined) {
        count++;
        continue;
      }
      const base = this.#endsFrom(i);
      count += countUpTo(ends, to - base) - countUpTo(ends, from - base);
    }
    return count;
  }

  /** Returns the lengths of the messages in a range. There can be hundreds of thousands. */
  lengths(from: number, to: number): Uint32Array {
    const lengths = new Uint32Array(this.countOf(from, to));
    let at = from, found = 0;
    for (let i = this.chunkAt(from); at < to; i++) {
      const ends = this.#innerOf(i);
      if (ends === undefined) {
        const end = this.endOf(i);
        lengths[found++] = end - at;
        at = end;
        continue;
      }
      const base = this.#endsFrom(i);
      for (let j = countUpTo(ends, at - base); j < ends.length && at < to; j++) {
        const end = base + (ends[j] as number); // j < length
        lengths[found++] = end - at;
        at = end;
      }
    }
    return lengths;
  }

  /** Returns the message ends after `from` and up to `to`. Both must be in the log. */
  ends(from: number, to: number): number[] {
    const found: number[] = [];
    for (let i = this.chunkAt(from); i < this.chunks && this.startOf(i) < to; i++) {
      const ends = this.#innerOf(i), base = this.#endsFrom(i);
      if (ends === undefined) {
        if (this.endOf(i) <= to) found.push(this.endOf(i));
        continue;
      }
      for (let j = countUpTo(ends, from - base); j < ends.length; j++) {
        const end = base + (ends[j] as number); // j < length
        if (end > to) break;
        found.push(end);
      }
    }
    return found;
  }

  /** Returns the data between two offsets, in order. */
  slices(from: number, to: number): Slice[] {
    const out: Slice[] = [];
    let at = from;
    for (let i = this.chunkAt(from); at < to; i++) {
      const position = this.positionOf(i) - this.startOf(i);
      const end = Math.min(this.endOf(i), to);
      out.push({ slab: this.slabOf(i), start: position + at, end: position + end });
      at = end;
    }
    return out;
  }
}

/** Size of the slabs for imports. */
export const SLAB_BYTES = 1024 * 1024;

/** Creates slabs of at least `bytes` bytes. */
export type SlabAllocator = (bytes: number) => Slab;

/** Creates a slab. */
export function newSlab(bytes: number): Slab {
  return { bytes: new Uint8Array(bytes) };
}

/** Returns a slice with all of `bytes`, in its own slab. */
export function sliceOf(bytes: Uint8Array): Slice {
  return { slab: { bytes }, start: 0, end: bytes.length };
}

/** Returns a view of the bytes of a log's chunk. */
export function chunkBytes(log: StreamLog, i: number): Uint8Array {
  const position = log.positionOf(i);
  const length = log.endOf(i) - log.startOf(i);
  return log.slabOf(i).bytes.subarray(position, position + length);
}

/** Copies slices one after another. */
export function copySlices(slices: readonly Slice[]): Uint8Array {
  const out = new Uint8Array(bytesOfSlices(slices));
  let at = 0;
  for (const { slab, start, end } of slices) {
    out.set(slab.bytes.subarray(start, end), at);
    at += end - start;
  }
  return out;
}

/** Returns the total length of slices. */
export function bytesOfSlices(slices: readonly Slice[]): number {
  let bytes = 0;
  for (const { start, end } of slices) bytes += end - start;
  return bytes;
}
