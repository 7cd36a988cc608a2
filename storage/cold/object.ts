/**
 * Format of an object: a header, and then its data in blocks with checksums. An object contains
 * data of many streams. Only references to it say what is where. All numbers are little-endian.
 *
 * | header | bytes | |
 * | --- | --- | --- |
 * | 0 | 4 | magic |
 * | 4 | 4 | CRC-32 of everything after it: the header's checksum |
 * | 8 | 4 | format version |
 * | 12 | 4 | size of a block, including its checksum |
 * | 16 | 4 | group |
 * | 20 | 4 | length of the formation id |
 * | 24 | 8 | number |
 * | 32 | 8 | term |
 * | 40 | 8 | size of all blocks without their checksums |
 * | 48 | 64 | formation id, then zeros |
 * | 112 | 16 | zeros |
 *
 * A block consists of 65,532 bytes and their CRC-32. The last one can be shorter. The CRC-32
 * doesn't start with zero, but with the CRC-32 of the header's checksum and the block's number. So
 * a block from another object or position is always wrong. With its {@linkcode ColdObject}, the
 * header and the positions of all blocks are known, so reading a part of an object only needs the
 * blocks of this part.
 *
 * @module
 */

import { crc32 } from "node:zlib";
import { type ColdObjectName, FORMATION_BYTES_MAX, objectKey } from "./keys.ts";
import { type ByteParts, ColdError, type ColdStore } from "./store.ts";

/** All that is needed to read an object. */
export interface ColdObject extends ColdObjectName {
  /** Size of its data. The stored object is a little larger. */
  readonly bytes: number;
}

/** Version of the format. Others can't be read. */
export const FORMAT_VERSION = 1;
/** Size of the header. */
export const HEADER_BYTES = 128;
/** Size of a stored block. */
export const BLOCK_BYTES: number = 64 << 10;
/** Size of the checksum at the end of a block. */
export const SUM_BYTES = 4;
/** Size of the data in a block. */
export const BLOCK_PAYLOAD_BYTES: number = BLOCK_BYTES - SUM_BYTES;

const MAGIC = 0x6f_43_72_55;
/** Number of blocks that are passed on together. */
const STRETCH_BLOCKS = 4;
/** Size of the parts in which a whole object is read. */
const PART_BYTES = 1 << 20;

/** Number of blocks in an object. */
export function blockCount({ bytes }: Pick<ColdObject, "bytes">): number {
  return Math.ceil(bytes / BLOCK_PAYLOAD_BYTES);
}

/** Size of the stored object. */
export function storedBytes(object: Pick<ColdObject, "bytes">): number {
  return HEADER_BYTES + object.bytes + blockCount(object) * SUM_BYTES;
}

/** Position of a block in the stored object. */
export function blockStart(block: number): number {
  return HEADER_BYTES + block * BLOCK_BYTES;
}

/** The block that contains this position of the data. */
export function blockAt(offset: number): number {
  return Math.floor(offset / BLOCK_PAYLOAD_BYTES);
}

/** Encodes a header. @throws RangeError if a value doesn't fit */
export function encodeHeader(object: ColdObject): Uint8Array {
  // Everything that fits into a key fits here, too.
  objectKey(object);
  const bytes = new Uint8Array(HEADER_BYTES);
  const view = new DataView(bytes.buffer);
  const formation = new TextEncoder().encode(object.formation);
  view.setUint32(0, MAGIC, true);
  view.setUint32(8, FORMAT_VERSION, true);
  view.setUint32(12, BLOCK_BYTES, true);
  view.setUint32(16, object.group, true);
  view.setUint32(20, formation.length, true);
  view.setBigUint64(24, BigInt(object.number), true);
  view.setBigUint64(32, BigInt(object.term), true);
  view.setBigUint64(40, BigInt(object.bytes), true);
  bytes.set(formation, 48);
  view.setUint32(4, crc32(bytes.subarray(8)), true);
  return bytes;
}

/** Returns undefined if the header is damaged, or has another version. */
export function decodeHeader(bytes: Uint8Array): ColdObject | undefined {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (bytes.length !== HEADER_BYTES || view.getUint32(0, true) !== MAGIC) return undefined;
  if (view.getUint32(4, true) !== crc32(bytes.subarray(8))) return undefined;
  if (view.getUint32(8, true) !== FORMAT_VERSION || view.getUint32(12, true) !== BLOCK_BYTES) {
    return undefined;
  }
  const length = Math.min(view.getUint32(20, true), FORMATION_BYTES_MAX);
  return {
    formation: new TextDecoder().decode(bytes.subarray(48, 48 + length)),
    group: view.getUint32(16, true),
    number: Number(view.getBigUint64(24, true)),
    term: Number(view.getBigUint64(32, true)),
    bytes: Number(view.getBigUint64(40, true)),
  };
}

/** Calculates and checks the checksums of an object's blocks. */
export class BlockSums {
  readonly #seeded = new Uint8Array(8);
  readonly #view = new DataView(this.#seeded.buffer);

  /** @param header result of {@linkcode encodeHeader} */
  constructor(header: Uint8Array) {
    this.#seeded.set(header.subarray(4, 8));
  }

  /** Checksum of a block with this data. */
  of(block: number, payload: Uint8Array): number {
    this.#view.setUint32(4, block, true);
    return crc32(payload, crc32(this.#seeded));
  }

  /** Whether a stored block is undamaged. */
  isWhole(block: number, stored: Uint8Array): boolean {
    const end = stored.length - SUM_BYTES;
    const view = new DataView(stored.buffer, stored.byteOffset, stored.byteLength);
    return this.of(block, stored.subarray(0, end)) === view.getUint32(end, true);
  }
}

/**
 * Stores an object. The same object always has the same bytes, so this can be repeated, and each
 * replica can store its own copy.
 *
 * @param payload the data, in parts of any size
 * @throws ColdError as {@linkcode ColdStore.put}
 * @throws RangeError if `payload` doesn't have the size in `object`
 */
export function putObject(
  store: ColdStore,
  object: ColdObject,
  payload: Iterable<Uint8Array>,
  signal?: AbortSignal,
): Promise<void> {
  return store.put(objectKey(object), storedBytes(object), objectParts(object, payload), signal);
}

/**
 * Returns the stored form of an object. Each part is only valid until the next one is requested.
 *
 * @throws RangeError if `payload` doesn't have the size in `object`
 */
export async function* objectParts(
  object: ColdObject,
  payload: Iterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  const writer = new BlockWriter(object);
  for (const piece of payload) {
    for (let at = 0; at < piece.length;) {
      at += writer.add(piece, at);
      if (writer.isFull) yield writer.takeOut();
    }
  }
  yield writer.end();
}

/** Writes blocks with their checksums. */
class BlockWriter {
  readonly object: ColdObject;
  readonly #sums: BlockSums;
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  #filled = HEADER_BYTES;
  #blockStart = HEADER_BYTES;
  #block = 0;
  #left: number;

  constructor(object: ColdObject) {
    this.object = object;
    const header = encodeHeader(object);
    this.#sums = new BlockSums(header);
    const room = HEADER_BYTES + STRETCH_BLOCKS * BLOCK_BYTES;
    this.#bytes = new Uint8Array(Math.min(room, storedBytes(object)));
    this.#bytes.set(header);
    this.#view = new DataView(this.#bytes.buffer);
    this.#left = object.bytes;
  }

  /** Whether there is no room for another block. */
  get isFull(): boolean {
    return this.#blockStart === this.#filled &&
      this.#filled + BLOCK_BYTES > HEADER_BYTES + STRETCH_BLOCKS * BLOCK_BYTES;
  }

  /** Adds bytes to the current block. Returns how many have fitted. */
  add(piece: Uint8Array, from: number): number {
    const room = BLOCK_PAYLOAD_BYTES - (this.#filled - this.#blockStart);
    const taken = piece.subarray(from, from + room);
    this.#left -= taken.length;
    if (this.#left < 0) throw this.#wrong("more");
    this.#bytes.set(taken, this.#filled);
    this.#filled += taken.length;
    if (this.#filled - this.#blockStart === BLOCK_PAYLOAD_BYTES) this.#seal();
    return taken.length;
  }

  /** Returns all complete blocks. */
  takeOut(): Uint8Array {
    const part = this.#bytes.subarray(0, this.#filled);
    this.#filled = this.#blockStart = 0;
    return part;
  }

  /** Returns the rest. */
  end(): Uint8Array {
    if (this.#left > 0) throw this.#wrong("fewer");
    if (this.#filled > this.#blockStart) this.#seal();
    return this.takeOut();
  }

  #seal(): void {
    const payload = this.#bytes.subarray(this.#blockStart, this.#filled);
    this.#view.setUint32(this.#filled, this.#sums.of(this.#block++, payload), true);
    this.#filled += SUM_BYTES;
    this.#blockStart = this.#filled;
  }

  #wrong(what: string): RangeError {
    return new RangeError(`${objectKey(this.object)} got ${what} than ${this.object.bytes} bytes`);
  }
}

/**
 * Returns a part of the stored form, from `start` to `start + length`, without a store. Copies
 * `payload` before it returns, and only creates the necessary blocks.
 *
 * @param payload the data, in parts of any size
 * @throws RangeError if the part is outside of the object, or `payload` is too short
 */
export function storedRange(
  object: ColdObject,
  payload: Iterable<Uint8Array>,
  start: number,
  length: number,
): Uint8Array {
  const size = storedBytes(object);
  const end = start + length;
  if (start < 0 || length < 0 || end > size) {
    throw new RangeError(`an object of ${size} bytes has no bytes ${start} to ${end}`);
  }
  const first = Math.max(0, Math.floor((start - HEADER_BYTES) / BLOCK_BYTES));
  const last = Math.max(first, Math.ceil((end - HEADER_BYTES) / BLOCK_BYTES));
  const from = start < HEADER_BYTES ? 0 : HEADER_BYTES + first * BLOCK_BYTES;
  const bytes = new Uint8Array(Math.min(size, HEADER_BYTES + last * BLOCK_BYTES) - from);
  const header = encodeHeader(object);
  if (from === 0) bytes.set(header);
  const blocks = bytes.subarray(from === 0 ? HEADER_BYTES : 0);
  fill(blocks, payload, first * BLOCK_PAYLOAD_BYTES);
  seal(blocks, new BlockSums(header), first);
  return bytes.subarray(start - from, end - from);
}

/** Copies the payload from an offset on into blocks, with room for the checksums. */
function fill(blocks: Uint8Array, payload: Iterable<Uint8Array>, offset: number): void {
  let skip = offset;
  let to = 0;
  for (const piece of payload) {
    if (to === blocks.length) return;
    let at = Math.min(skip, piece.length);
    skip -= at;
    while (at < piece.length && to < blocks.length) {
      const blockEnd = Math.min(blocks.length, to - to % BLOCK_BYTES + BLOCK_BYTES) - SUM_BYTES;
      const taken = piece.subarray(at, at + blockEnd - to);
      blocks.set(taken, to);
      at += taken.length;
      to += taken.length;
      if (to === blockEnd) to += SUM_BYTES;
    }
  }
  if (to < blocks.length) throw new RangeError("the object ends before the requested range does");
}

function seal(blocks: Uint8Array, sums: BlockSums, first: number): void {
  const view = new DataView(blocks.buffer, blocks.byteOffset, blocks.byteLength);
  for (let at = 0, block = first; at < blocks.length; at += BLOCK_BYTES, block++) {
    const end = Math.min(blocks.length, at + BLOCK_BYTES) - SUM_BYTES;
    view.setUint32(end, sums.of(block, blocks.subarray(at, end)), true);
  }
}

/**
 * Reads `count` blocks from block `first` on, in one request.
 *
 * @returns the data of each block; all share the same memory
 * @throws ColdError as {@linkcode ColdStore.get}; `corrupt` also if a checksum is wrong
 */
export async function readBlocks(
  store: ColdStore,
  object: ColdObject,
  first: number,
  count: number,
  signal?: AbortSignal,
): Promise<Uint8Array[]> {
  const key = objectKey(object);
  const start = blockStart(first);
  const end = Math.min(blockStart(first + count), storedBytes(object));
  const bytes = await store.get(key, start, end - start, signal);
  const sums = new BlockSums(encodeHeader(object));
  const payloads: Uint8Array[] = [];
  for (let at = 0; at < bytes.length; at += BLOCK_BYTES) {
    const stored = bytes.subarray(at, at + BLOCK_BYTES);
    const block = first + payloads.length;
    if (!sums.isWhole(block, stored)) throw damaged(store.name, object, block);
    payloads.push(stored.subarray(0, stored.length - SUM_BYTES));
  }
  return payloads;
}

/**
 * Passes on a stored object, for example from another node. Throws before its end if it is damaged,
 * so that a damaged object is never stored.
 *
 * @param source where the parts come from, for errors
 * @throws ColdError `corrupt`
 */
export async function* checkedParts(
  source: string,
  object: ColdObject,
  parts: ByteParts,
): AsyncGenerator<Uint8Array> {
  const check = new BlockChecker(source, object);
  for await (const part of parts) {
    check.add(part);
    yield part;
  }
  check.end();
}

/**
 * Reads a whole object and checks all of it.
 *
 * @throws ColdError as {@linkcode ColdStore.get}
 */
export async function checkObject(
  store: ColdStore,
  object: ColdObject,
  signal?: AbortSignal,
): Promise<void> {
  for await (const _ of checkedParts(store.name, object, storedParts(store, object, signal)));
}

/** Reads the stored form of an object in parts of up to 1 MiB, without a check. */
export async function* storedParts(
  store: ColdStore,
  object: ColdObject,
  signal?: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const [key, size] = [objectKey(object), storedBytes(object)];
  for (let at = 0; at < size; at += PART_BYTES) {
    yield await store.get(key, at, Math.min(PART_BYTES, size - at), signal);
  }
}

/** Checks an object that arrives in parts of any size. */
class BlockChecker {
  readonly source: string;
  readonly object: ColdObject;
  #sums: BlockSums;
  #header: Uint8Array;
  /** The current block, or the header at first. */
  #coming: Uint8Array;
  #filled = 0;
  #block = -1;
  #taken = 0;

  constructor(source: string, object: ColdObject) {
    this.source = source;
    this.object = object;
    this.#header = encodeHeader(object);
    this.#sums = new BlockSums(this.#header);
    this.#coming = new Uint8Array(HEADER_BYTES);
  }

  add(part: Uint8Array): void {
    for (let at = 0; at < part.length;) {
      if (this.#isOver) throw this.#cut("the object continues after its expected end");
      const piece = part.subarray(at, at + this.#coming.length - this.#filled);
      this.#coming.set(piece, this.#filled);
      this.#filled += piece.length;
      this.#taken += piece.length;
      at += piece.length;
      if (this.#filled === this.#coming.length) this.#next();
    }
  }

  end(): void {
    if (!this.#isOver) throw this.#cut("the object ends too early");
  }

  get #isOver(): boolean {
    return this.#block >= 0 && this.#block === blockCount(this.object);
  }

  #next(): void {
    if (this.#block < 0) this.#checkHeader();
    else if (!this.#sums.isWhole(this.#block, this.#coming)) {
      throw damaged(this.source, this.object, this.#block);
    }
    this.#block++;
    const left = storedBytes(this.object) - blockStart(this.#block);
    const length = Math.min(BLOCK_BYTES, Math.max(0, left));
    if (this.#coming.length !== length) this.#coming = new Uint8Array(length);
    this.#filled = 0;
  }

  #checkHeader(): void {
    if (this.#coming.every((byte, at) => byte === this.#header[at])) return;
    const found = decodeHeader(this.#coming);
    const detail = found === undefined
      ? "the object has no valid header"
      : `the header is that of another object: ${objectKey(found)} with ${found.bytes} bytes`;
    throw new ColdError("corrupt", this.source, objectKey(this.object), detail, { offset: 0 });
  }

  #cut(detail: string): ColdError {
    const key = objectKey(this.object);
    return new ColdError("corrupt", this.source, key, detail, { offset: this.#taken });
  }
}

function damaged(source: string, object: ColdObject, block: number): ColdError {
  const detail = "the checksum of a block is wrong";
  return new ColdError("corrupt", source, objectKey(object), detail, {
    offset: blockStart(block),
  });
}
