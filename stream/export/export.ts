/**
 * Exports and hashes the state of a group. Both use the same items (`items.ts`).
 *
 * @module
 */

import { encodeCbor } from "../codec/cbor.ts";
import { SINCE } from "../codec/codec.ts";
import type { GroupData } from "../group_data.ts";
import { waitingItems } from "../later/items.ts";
import { parkedItems, totalItems } from "../parking/items.ts";
import type { ExportHook, Stream } from "../stream.ts";
import type { CursorSavepoint } from "../subscriptions/savepoint.ts";
import { ITEM_HEADER_BYTES, TAG_RAW, TAG_RECORD } from "./framing.ts";
import { pinnedItems, smallObjectItems, tableItems } from "./items.ts";
import { type Item, recordOf } from "./records.ts";
import { freeze, type FrozenStream } from "./stream_fields.ts";

/** Maximum size of one part of an export. A part is only larger if a single record is. */
export const EXPORT_PIECE_BYTES = 256 * 1024;

/** Collects the items (records and raw data) of an export, and groups them into parts. */
class PieceWriter {
  private readonly pieceBytes: number;
  #piece: Uint8Array;
  #used = 0;
  /** Number of items so far. */
  items = 0;

  constructor(pieceBytes: number) {
    this.pieceBytes = pieceBytes;
    this.#piece = new Uint8Array(pieceBytes);
  }

  /** Adds an item. If the current part is full, returns that part and starts a new one. */
  add(item: Item): Uint8Array | undefined {
    const raw = item instanceof Uint8Array;
    const content = raw ? item : encodeCbor(item);
    const needed = ITEM_HEADER_BYTES + content.length;
    let full: Uint8Array | undefined;
    if (this.#used > 0 && this.#used + needed > this.#piece.length) full = this.take();
    if (needed > this.#piece.length) this.#piece = new Uint8Array(needed);
    this.#piece[this.#used] = raw ? TAG_RAW : TAG_RECORD;
    writeUint32(this.#piece, this.#used + 1, content.length);
    this.#piece.set(content, this.#used + ITEM_HEADER_BYTES);
    this.#used += needed;
    this.items++;
    return full;
  }

  take(): Uint8Array {
    const full = this.#piece.subarray(0, this.#used);
    this.#piece = new Uint8Array(this.pieceBytes);
    this.#used = 0;
    return full;
  }
}

/** Encodes a single item as it appears in an export, with its tag and length (see `framing.ts`). */
export function encodeItem(item: Item): Uint8Array {
  const writer = new PieceWriter(0);
  writer.add(item);
  return writer.take();
}

/**
 * Yields an export in parts. It shows the state at the time of the first part, even if log entries
 * are applied between the parts.
 */
export function* exportState(
  state: GroupData,
  pieceBytes: number,
  savepoint?: CursorSavepoint,
): Generator<Uint8Array, void, void> {
  const writer = new PieceWriter(pieceBytes);
  const waiting = waitingItems(state.waiting);
  const streams = new FrozenStreams(state);
  try {
    let full: Uint8Array | undefined;
    for (const item of itemsBeforeStreams(state, savepoint)) {
      if ((full = writer.add(item))) yield full;
    }
    // This loop is inline because it handles millions of items, and nested generators are slow.
    for (const stream of streams.all) {
      const { record, items } = streams.take(stream);
      if ((full = writer.add(record))) yield full;
      if (items === undefined) continue;
      for (const item of items) if ((full = writer.add(item))) yield full;
    }
    for (const item of waiting) if ((full = writer.add(item))) yield full;
    full = writer.add(recordOf("end", { items: writer.items, index: undefined }));
    if (full !== undefined) yield full;
    yield writer.take();
  } finally {
    streams.close();
  }
}

/**
 * Returns the items that precede the streams in an export: the tables, small objects, and flushed
 * data that is still in memory. They show the state at the time the first item is requested.
 */
function* itemsBeforeStreams(
  state: GroupData,
  savepoint: CursorSavepoint | undefined,
): Generator<Item, void, void> {
  const pinned = [...state.cold.pinned()], small = smallObjectItems(state.cold.objects);
  yield* [...tableItems(state, savepoint), ...parkedItems(state)];
  yield* small;
  for (const range of pinned) yield* pinnedItems(range);
}

function writeUint32(into: Uint8Array, at: number, value: number): void {
  into[at] = value >>> 24;
  into[at + 1] = value >>> 16;
  into[at + 2] = value >>> 8;
  into[at + 3] = value;
}

/**
 * A copy-on-write snapshot of the streams. It lists all streams at the start, and copies each one
 * when the export reaches it, or just before a command changes it.
 */
class FrozenStreams implements ExportHook {
  private readonly state: GroupData;
  readonly #number: number;
  readonly #version: number;
  /** The streams that were in memory (not parked) when the export started. */
  readonly all: readonly Stream[];
  readonly #early = new Map<Stream, FrozenStream>();

  /** Registers this object as `state.exportHook`, so that it is called before a stream changes. */
  constructor(state: GroupData) {
    this.state = state;
    if (state.exportHook !== undefined) throw new Error("another export is running");
    this.#number = ++state.exports;
    this.#version = state.commandVersion;
    this.all = [...state.streams.resident.values()];
    state.exportHook = this;
  }

  /** Returns a stream as it was when the export started. Only call this once per stream. */
  take(stream: Stream): FrozenStream {
    const early = stream.exportSeen === this.#number ? this.#early.get(stream) : undefined;
    if (early !== undefined) this.#early.delete(stream);
    stream.exportSeen = this.#number;
    return early ?? freeze(stream, this.#version);
  }

  close(): void {
    this.state.exportHook = undefined;
  }

  /** Saves the stream's current state for the export, unless it was already saved or exported. */
  preserve(stream: Stream): void {
    if (stream.exportSeen === this.#number) return;
    stream.exportSeen = this.#number;
    this.#early.set(stream, freeze(stream, this.#version));
  }
}

/**
 * Two FNV-1a hashes with different parameters, 64 bits in total. This only protects against
 * accidental differences.
 */
class Hash {
  #a = 0x811c9dc5;
  #b = 0x9747b28c;

  add(bytes: Uint8Array): void {
    let a = this.#a, b = this.#b;
    for (let i = 0; i < bytes.length; i++) {
      const byte = bytes[i] as number; // i < length
      a = Math.imul(a ^ byte, 0x01000193);
      b = Math.imul(b ^ byte, 0x85ebca6b) ^ (b >>> 13);
    }
    this.#a = a;
    this.#b = b;
  }

  /** Returns the hash as 16 hex digits. */
  digest(): string {
    return hex(this.#a) + hex(this.#b);
  }
}

/** Returns a 64-bit hash of the replicated state as hex. */
export function hashState(state: GroupData): string {
  const hash = new Hash();
  const add = (item: Item) => hash.add(item instanceof Uint8Array ? item : encodeCbor(item));
  for (const item of tableItems(state)) add(item);
  for (const item of smallObjectItems(state.cold.objects)) add(item);
  const streams = [...state.streams.values()];
  if (state.commandVersion >= SINCE.parking) {
    streams.sort((one, other) => one.index - other.index);
    totalItems(state).forEach(add);
  }
  for (const stream of streams) {
    const { record, items = [] } = freeze(stream, state.commandVersion);
    add(record);
    for (const item of items) add(item);
  }
  for (const item of waitingItems(state.waiting)) add(item);
  return hash.digest();
}

function hex(word: number): string {
  return (word >>> 0).toString(16).padStart(8, "0");
}
