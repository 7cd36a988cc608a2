/**
 * The subset of CBOR (RFC 8949) that log entries and stored states use. The slower CBOR library
 * would write the same bytes. It is used to read everything except the header of an append.
 *
 * @module
 */

// Only this entry point lets us decode the texts, and it doesn't load the library's native addon.
import * as library from "cbor-x/decode-no-eval";

const UNSIGNED = 0x00, NEGATIVE = 0x20, TEXT = 0x60, ARRAY = 0x80, NULL = 0xf6, FLOAT64 = 0xfb;
const FALSE = 0xf4, TRUE = 0xf5;
/** The two bytes of the CBOR tag that marks a byte string as a `Uint8Array`. */
const TAG = 0xd8, TAG_BYTES = 0x40;

/** Maximum size of an item's head, which is everything before its content. */
const HEAD_BYTES_MAX = 9;
/** Maximum size of a UTF-16 unit in UTF-8. */
const UTF8_BYTES_MAX = 3;

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
const latin1 = new TextDecoder("latin1");

/** Writes items into a buffer that grows as needed. */
export class CborWriter {
  /** The written items, up to `at`. */
  bytes: Uint8Array;
  /** Position of the next item. */
  at = 0;
  readonly #bytesKept: number;
  #view: DataView;
  /** Number of consecutive `null`s at the end of what has been written so far. */
  #absent = 0;

  /** @param bytesKept size of the buffer to keep in memory between uses */
  constructor(bytesKept: number) {
    this.#bytesKept = bytesKept;
    this.bytes = new Uint8Array(bytesKept);
    this.#view = new DataView(this.bytes.buffer);
  }

  restart(at: number): void {
    if (this.bytes.length > this.#bytesKept) this.#resize(this.#bytesKept);
    this.at = at;
  }

  /** Makes sure that there is space for this many bytes. */
  reserve(bytes: number): void {
    const end = this.at + bytes;
    if (end > this.bytes.length) {
      this.#resize(Math.max(end, 2 * this.bytes.length));
    }
  }

  #resize(length: number): void {
    const { bytes } = this;
    this.bytes = new Uint8Array(length);
    this.bytes.set(bytes.subarray(0, Math.min(this.at, length)));
    this.#view = new DataView(this.bytes.buffer);
  }

  array(length: number): void {
    this.#head(ARRAY, length);
  }

  /** Writes `null`. */
  none(): void {
    this.reserve(HEAD_BYTES_MAX);
    this.bytes[this.at++] = NULL;
    this.#absent++;
  }

  /**
   * Removes the trailing `null`s of the array that was just written. `head` is the position of the
   * array's first byte. The array must have fewer than 24 items, so that its length is in that
   * byte.
   */
  leaveOutAbsent(head: number): void {
    this.bytes[head] = (this.bytes[head] as number) - this.#absent; // `head` is already written
    this.at -= this.#absent;
    this.#absent = 0;
  }

  /** Writes a number. As in the CBOR library, anything but a 32-bit integer becomes a float. */
  number(value: number): void {
    if (value >>> 0 === value) {
      this.#head(UNSIGNED, value);
    } else if (value >> 0 === value) {
      this.#head(NEGATIVE, -1 - value);
    } else {
      this.reserve(HEAD_BYTES_MAX);
      this.#absent = 0;
      this.bytes[this.at++] = FLOAT64;
      this.#view.setFloat64(this.at, value);
      this.at += 8;
    }
  }

  byteString(value: Uint8Array): void {
    this.#head(BYTES, value.length);
    this.reserve(value.length);
    this.bytes.set(value, this.at);
    this.at += value.length;
  }

  /** Writes a text, or `null` for undefined. */
  text(value: string | undefined): void {
    if (value === undefined) return this.none();
    const { length } = value;
    this.reserve(HEAD_BYTES_MAX + UTF8_BYTES_MAX * length);
    const start = this.at;
    if (length < 256) {
      const headBytes = length < 24 ? 1 : 2;
      const bytes = this.bytes;
      const from = start + headBytes;
      let i = 0;
      for (; i < length; i++) {
        const unit = value.charCodeAt(i);
        if (unit >= 0x80) break;
        bytes[from + i] = unit;
      }
      if (i === length) {
        this.#head(TEXT, length);
        this.at = from + length;
        return;
      }
    }
    const encoded = encoder.encode(value);
    this.#head(TEXT, encoded.length);
    this.bytes.set(encoded, this.at);
    this.at += encoded.length;
  }

  /** Writes an array, bytes, a text, a number, true, false or `null`. */
  value(value: unknown): void {
    if (typeof value === "number") return this.number(value);
    if (typeof value === "string") return this.text(value);
    if (value === null) return this.none();
    if (Array.isArray(value)) {
      this.array(value.length);
      for (const item of value) this.value(item);
    } else if (value instanceof Uint8Array) {
      this.reserve(HEAD_BYTES_MAX);
      this.bytes[this.at++] = TAG;
      this.bytes[this.at++] = TAG_BYTES;
      this.byteString(value);
    } else if (typeof value === "boolean") {
      this.reserve(HEAD_BYTES_MAX);
      this.bytes[this.at++] = value ? TRUE : FALSE;
      this.#absent = 0;
    } else {
      throw new TypeError(`cannot write ${typeof value}`);
    }
  }

  #head(major: number, value: number): void {
    this.reserve(HEAD_BYTES_MAX);
    this.#absent = 0;
    if (value < 24) {
      this.bytes[this.at++] = major | value;
    } else if (value < 0x100) {
      this.bytes[this.at++] = major | 24;
      this.bytes[this.at++] = value;
    } else if (value < 0x10000) {
      this.bytes[this.at++] = major | 25;
      this.#view.setUint16(this.at, value);
      this.at += 2;
    } else {
      this.bytes[this.at++] = major | 26;
      this.#view.setUint32(this.at, value);
      this.at += 4;
    }
  }
}

/** Reads items. The caller has to check that {@linkcode CborReader.at} is in bounds. */
export class CborReader {
  /** Position of the next item. If the data is damaged, this can be past the end of the data. */
  at = 0;
  #bytes: Uint8Array = new Uint8Array(0);
  /**
   * Several texts that {@linkcode CborReader.joinTexts} has decoded into one string. `#joinedAt` is
   * where they start in the input, or -1 if there is no such string.
   */
  #joined = "";
  #joinedAt = -1;

  /** Makes the reader continue in the buffer `bytes`, at the position `at`. */
  seek(bytes: Uint8Array, at: number): void {
    this.#bytes = bytes;
    this.at = at;
    this.#joinedAt = -1;
  }

  /**
   * Decodes the bytes from here to `end` as one string, which `text()` then slices. This is twice
   * as fast for thousands of texts. A slice can keep the whole string in memory, so don't use this
   * for long-lived texts.
   */
  joinTexts(end: number): void {
    this.#joined = latin1.decode(this.#bytes.subarray(this.at, end));
    this.#joinedAt = this.at;
  }

  /** Reads the start of an array. Returns its length, or -1 if there is no array. */
  array(): number {
    const initial = this.#bytes[this.at] ?? 0;
    return (initial & 0xe0) === ARRAY ? this.#argument() : -1;
  }

  /** Reads a number. If the item has another type, skips one byte and returns NaN. */
  number(): number {
    const initial = this.#bytes[this.at] ?? 0xff;
    if (initial === FLOAT64) return this.#float();
    if ((initial & 0xe0) === NEGATIVE) return -1 - this.#argument();
    if ((initial & 0xe0) === UNSIGNED) return this.#argument();
    this.at++;
    return NaN;
  }

  /** Skips the next item if it is `null`. Returns whether it was. */
  none(): boolean {
    if (this.#bytes[this.at] !== NULL) return false;
    this.at++;
    return true;
  }

  skip(): void {
    const end = skip(this.#bytes, this.at, this.#bytes.length, 0);
    this.at = end < 0 ? NaN : end;
  }

  /** Reads a text. If the item has another type, skips one byte and returns undefined. */
  text(): string | undefined {
    const bytes = this.#bytes;
    const initial = bytes[this.at] ?? 0xff;
    if ((initial & 0xe0) !== TEXT) {
      this.at++;
      return undefined;
    }
    const length = this.#argument();
    const from = this.at;
    this.at += length;
    if (this.#joinedAt >= 0 && isAscii(bytes, from, this.at)) {
      return this.#joined.slice(from - this.#joinedAt, this.at - this.#joinedAt);
    }
    // A damaged item can claim to extend past the end of the data, so check the bounds, too.
    return this.at <= bytes.length ? textAt(bytes, from, this.at) : "";
  }

  /** Copies a byte string. If the item has another type, skips one byte and returns no bytes. */
  byteString(): Uint8Array {
    const isOne = ((this.#bytes[this.at] ?? 0xff) & MAJOR) === BYTES;
    const length = isOne ? this.#argument() : 0;
    const from = isOne ? this.at : ++this.at;
    if (isOne) this.at += length;
    return this.#bytes.slice(from, from + length);
  }

  /** Reads a number. Returns undefined for `null`. */
  optionalNumber(): number | undefined {
    return this.none() ? undefined : this.number();
  }

  #argument(): number {
    const bytes = this.#bytes;
    const low = (bytes[this.at++] ?? 0) & 0x1f;
    if (low < 24) return low;
    const width = low === 24 ? 1 : low === 25 ? 2 : low === 26 ? 4 : 0;
    let value = 0;
    for (let i = 0; i < width; i++) {
      value = value * 256 + (bytes[this.at++] ?? 0);
    }
    return width === 0 ? NaN : value;
  }

  #float(): number {
    const view = floatView;
    for (let i = 0; i < 8; i++) {
      view.setUint8(i, this.#bytes[this.at + 1 + i] ?? 0);
    }
    this.at += 9;
    return view.getFloat64(0);
  }
}

function isAscii(bytes: Uint8Array, from: number, to: number): boolean {
  for (let i = from; i < to; i++) {
    if (!((bytes[i] ?? 0xff) < 0x80)) return false;
  }
  return true;
}

const floatView = new DataView(new ArrayBuffer(8));

const out = new CborWriter(64 * 1024);

/** Encodes an array. The result is valid until the next call. */
export function encodeCbor(values: readonly unknown[]): Uint8Array {
  out.restart(0);
  out.value(values);
  return out.bytes.subarray(0, out.at);
}

/** The library's types lack the function that replaces its decoding of texts. */
interface Extractable {
  setExtractor(extract: typeof extractText): void;
}

// Without its optional addon, the library would drop a byte order mark from long texts.
(library as unknown as Extractable).setExtractor(extractText);

function extractText(
  start: number,
  inputEnd: number,
  length: number,
  bytes: Uint8Array,
): string {
  if (start + length > inputEnd) {
    throw new Error("a text exceeds the end of the data");
  }
  return textAt(bytes, start, start + length);
}

/** Decodes a value, alike on all platforms. @throws Error if `bytes` isn't valid CBOR */
export function decodeCbor(bytes: Uint8Array): unknown {
  return library.decode(bytes);
}

/** Decodes the UTF-8 from `start` to `end`, which must be in bounds. Keeps a byte order mark. */
function textAt(bytes: Uint8Array, start: number, end: number): string {
  const short = end - start <= SHORT_TEXT_BYTES_MAX ? shortText(bytes, start, end) : undefined;
  return short ?? decoder.decode(bytes.subarray(start, end));
}

/**
 * Maximum number of cached texts. Must be a power of two. With {@linkcode SHORT_TEXT_BYTES_MAX},
 * this needs about 400 KiB.
 */
const SLOTS = 4_096;
/** Decoded strings up to this size are cached. Longer ones go to the platform's own decoder. */
export const SHORT_TEXT_BYTES_MAX = 64;

/** 32-bit FNV-1a. */
const HASH_BASIS = 0x811c9dc5, HASH_PRIME = 0x01000193;

/** Cache of decoded texts, indexed by hash. A collision evicts the older text. */
const kept: (string | undefined)[] = new Array(SLOTS).fill(undefined);

/**
 * Decodes the ASCII text from `start` to `end`, which must be in bounds. Returns undefined for any
 * other text.
 *
 * Every append to a stream contains the same few texts: key, content type and incarnation. If one
 * was decoded before, this returns the same string again. This needs no memory, and the string
 * already has a hash for lookups.
 */
export function shortText(bytes: Uint8Array, start: number, end: number): string | undefined {
  let hash = HASH_BASIS;
  for (let i = start; i < end; i++) {
    const byte = bytes[i] as number; // in bounds by contract
    if (byte >= 0x80) return undefined;
    hash = Math.imul(hash ^ byte, HASH_PRIME);
  }
  const slot = (hash ^ hash >>> 16) & (SLOTS - 1);
  const known = kept[slot];
  if (known !== undefined && isThere(known, bytes, start, end)) return known;
  const units: number[] = [];
  for (let i = start; i < end; i++) units.push(bytes[i] as number); // in bounds by contract
  return kept[slot] = String.fromCharCode.apply(null, units);
}

function isThere(text: string, bytes: Uint8Array, start: number, end: number): boolean {
  if (text.length !== end - start) return false;
  for (let i = 0; i < text.length; i++) {
    if (text.charCodeAt(i) !== bytes[start + i]) return false;
  }
  return true;
}

/** Maximum nesting depth of the CBOR values that nodes send to each other. */
const DEPTH_MAX = 8;

/** `MAJOR` masks the major type in an item's first byte. The others are values of those bits. */
const MAJOR = 0xe0, BYTES = 0x40, MAP = 0xa0, OTHER = 0xe0;

/**
 * Whether `bytes[from..to)` is exactly one CBOR item with the types that nodes use: numbers, texts,
 * byte strings, arrays, and maps with texts as keys. The library trusts all lengths in its input.
 * This check makes it safe, because it ensures that all announced items exist.
 */
export function isOneItem(bytes: Uint8Array, from: number, to: number): boolean {
  return to <= bytes.length && skip(bytes, from, to, 0) === to;
}

/** Returns where the item at `at` ends, or -1 if it isn't valid. */
function skip(bytes: Uint8Array, at: number, to: number, depth: number): number {
  if (at < 0 || at >= to || depth > DEPTH_MAX) return -1;
  const initial = bytes[at] as number; // at < to <= length
  const major = initial & MAJOR;
  const low = initial & 0x1f;
  if (major === OTHER) return skipOther(low, at, to);
  const width = low < 24 ? 0 : low === 24 ? 1 : low === 25 ? 2 : low === 26 ? 4 : -1;
  const next = at + 1 + width;
  if (width < 0 || next > to) return -1;
  if (major === UNSIGNED || major === NEGATIVE) return next;
  let argument = width === 0 ? low : 0;
  for (let i = at + 1; i < next; i++) {
    argument = argument * 256 + (bytes[i] as number); // next <= to
  }
  if (argument > to - next) return -1;
  if (major === BYTES || major === TEXT) return next + argument;
  if (major !== ARRAY && major !== MAP) return -1;
  let end = next;
  for (let i = 0; i < argument && end >= 0; i++) {
    if (major === MAP) {
      if (((bytes[end] ?? 0) & MAJOR) !== TEXT) return -1;
      end = skip(bytes, end, to, depth + 1);
    }
    end = skip(bytes, end, to, depth + 1);
  }
  return end;
}

/** Returns where a false, true, null, undefined or float item ends, or -1 if it is invalid. */
function skipOther(low: number, at: number, to: number): number {
  const width = low >= 20 && low <= 23 ? 0 : low === 26 ? 4 : low === 27 ? 8 : -1;
  const next = at + 1 + width;
  return width < 0 || next > to ? -1 : next;
}
