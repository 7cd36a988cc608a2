/**
 * The parts of an export form one sequence of bytes. Each item consists of its tag (1 byte), its
 * length (4 bytes, big-endian) and its content. Records are CBOR.
 *
 * @module
 */

import { damaged } from "./layout.ts";

/** The first byte (tag) of an export item that holds a record. Part of the stored format. */
export const TAG_RECORD = 1;
/** The first byte (tag) of an export item that holds raw data. */
export const TAG_RAW = 2;

/** Size of an item without its content. */
export const ITEM_HEADER_BYTES = 5;

/** Maximum size of an item. Exports write much smaller ones. */
export const ITEM_BYTES_MAX: number = 4 * 1024 * 1024;

export interface ItemSink {
  record(content: Uint8Array): void;
  /** Gets a range instead of a view, because there is an item for each token. */
  raw(bytes: Uint8Array, from: number, to: number): void;
}

/**
 * Passes the complete items at the start of `bytes` to `sink`. Returns their total size in bytes.
 */
export function readItems(bytes: Uint8Array, sink: ItemSink): number {
  let at = 0;
  while (bytes.length - at >= ITEM_HEADER_BYTES) {
    const tag = bytes[at], length = readUint32(bytes, at + 1);
    if (length > ITEM_BYTES_MAX) throw damaged(`an item of ${length} bytes`);
    const from = at + ITEM_HEADER_BYTES;
    if (from + length > bytes.length) break;
    if (tag === TAG_RAW) sink.raw(bytes, from, from + length);
    else if (tag === TAG_RECORD) sink.record(bytes.subarray(from, from + length));
    else throw damaged(`an item of kind ${tag}`);
    at = from + length;
  }
  return at;
}

/** Reads a big-endian integer. Avoids `DataView`, which is too slow to create for each item. */
export function readUint32(bytes: Uint8Array, at: number): number {
  let value = 0;
  for (let i = at; i < at + 4; i++) value = value * 256 + (bytes[i] ?? 0);
  return value;
}
