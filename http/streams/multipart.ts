import type { Stretch } from "../../group/mod.ts";
import { OFFSET_DIGITS } from "../../protocol/mod.ts";

/** Size of the response's chunks. A client that takes too long to read one is disconnected. */
export const CHUNK_BYTES = 64 * 1024;
/** Up to this length, a loop copies a message faster than a view of it can be created. */
const LOOP_BYTES_MAX = 64;

/** A template for a part's offset header. The zeros are overwritten for each part. */
const OFFSET_HEADER = `Stream-First-Offset: ${"0".repeat(OFFSET_DIGITS)}`;
/** A placeholder for a part's time, in RFC 3339. It is overwritten for each part. */
const TIME = new Date(0).toISOString();
const TIME_HEADER = `Stream-Appended-At: ${TIME}`;
const BLANK_LINE = "\r\n\r\n";

/** What is needed to add a header with the message's offset to each part. */
export interface PartOffsets {
  /** Position of the first message. */
  readonly from: number;
  /** Formats an offset for clients. */
  readonly textOf: (position: number) => string;
}

const NOTHING: Stretch = {
  bytes: new Uint8Array(0),
  ends: new Uint32Array(0),
  times: [],
  isLast: false,
};

/**
 * Writes a `multipart/mixed` body (RFC 2046 section 5.1) with a part for each message. Parts have
 * no length. Messages can't contain the boundary, because it is random.
 */
export class MultipartMessages {
  /** The number of parts that begin in the last chunk from `render()`. */
  partsInChunk = 0;
  readonly #boundary: string;
  /** The boundary and headers that precede a message with a timestamp. */
  readonly #timed: Uint8Array;
  /** The boundary and headers that precede a message without a timestamp. */
  readonly #opening: Uint8Array;
  /**
   * The index just after the offset's digits. It is the same in both templates of a part's headers.
   */
  readonly #offsetEnd: number;
  /** The length of the comma after each stored message: 1 for JSON, otherwise 0. */
  readonly #commaBytes: number;
  readonly #offsets: PartOffsets | undefined;
  /** The stream position at which the current stretch (a run of message bytes) begins. */
  #from: number;
  #stretch = NOTHING;
  /** How many bytes of the current run of messages (`#stretch`) have been written. */
  #at = 0;
  /** The index in `#stretch.ends` of the next end of a message. */
  #next = 0;
  #isOpen = false;
  /** The index of the current message's entry in `#stretch.times`, the list of timestamps. */
  #time = 0;
  /** The start of the minute for which a timestamp was last formatted. */
  #minuteMs = 0;
  /** The timestamp that `#timed` has. */
  #timedMs = 0;

  /** @param contentType of the messages */
  constructor(boundary: string, contentType: string, isJson: boolean, offsets?: PartOffsets) {
    this.#boundary = boundary;
    this.#offsets = offsets;
    this.#from = offsets?.from ?? 0;
    const place = offsets === undefined ? "" : `\r\n${OFFSET_HEADER}`;
    const headers = `\r\n--${boundary}\r\nContent-Type: ${contentType}${place}`;
    this.#offsetEnd = headers.length;
    this.#opening = latin1(headers + BLANK_LINE);
    this.#timed = latin1(`${headers}\r\n${TIME_HEADER}${BLANK_LINE}`);
    this.#commaBytes = isJson ? 1 : 0;
  }

  /** The length of the boundary and headers before a message. */
  get openingBytes(): number {
    return this.#timed.length;
  }

  /** Returns the start of the first part. */
  first(contentType: string): Uint8Array {
    return latin1(`--${this.#boundary}\r\nContent-Type: ${contentType}\r\n\r\n`);
  }

  /** Returns the end of the last part and of the body. */
  last(): Uint8Array {
    return latin1(`\r\n--${this.#boundary}--\r\n`);
  }

  /** Sets the next run of message bytes to write. The previous one must be completely written. */
  setStretch(stretch: Stretch): void {
    this.#from += this.#stretch.bytes.length;
    this.#stretch = stretch;
    this.#at = this.#next = this.#time = 0;
  }

  /** Returns the next chunk of output for the current run of messages; undefined after the last. */
  render(bytesMax: number = CHUNK_BYTES): Uint8Array | undefined {
    const { bytes, ends } = this.#stretch;
    if (this.#at === bytes.length) return undefined;
    const chunkBytes = Math.max(bytesMax, 2 * this.#timed.length);
    const chunk = new Uint8Array(Math.min(chunkBytes, this.#bytesLeft));
    let filled = 0;
    this.partsInChunk = 0;
    while (this.#at < bytes.length) {
      if (!this.#isOpen) {
        const opening = this.#openingAt(this.#at);
        if (filled + opening.length > chunk.length) break;
        chunk.set(opening, filled);
        filled += opening.length;
        if (this.#offsets !== undefined) {
          const offset = this.#offsets.textOf(this.#from + this.#at);
          writeLatin1(offset, chunk, filled - opening.length + this.#offsetEnd - OFFSET_DIGITS);
        }
        this.#isOpen = true;
        this.partsInChunk++;
      }
      const end = ends[this.#next];
      const limit = end === undefined ? bytes.length : end - this.#commaBytes;
      const length = Math.min(limit - this.#at, chunk.length - filled);
      const at = this.#at;
      if (length > LOOP_BYTES_MAX) chunk.set(bytes.subarray(at, at + length), filled);
      else for (let i = 0; i < length; i++) chunk[filled + i] = bytes[at + i] as number;
      filled += length;
      this.#at += length;
      if (this.#at < limit) break;
      if (end === undefined) continue;
      this.#at = end;
      this.#next++;
      this.#isOpen = false;
    }
    return filled === 0 ? undefined : chunk.subarray(0, filled);
  }

  /**
   * Returns the boundary and headers for the message at `position` in the current run of messages.
   */
  #openingAt(position: number): Uint8Array {
    const { times } = this.#stretch;
    while ((times[this.#time] ?? Infinity) <= position) this.#time += 2;
    const timeMs = times[this.#time + 1] ?? 0;
    if (timeMs === 0) return this.#opening;
    const timed = this.#timed;
    if (timeMs === this.#timedMs) return timed;
    this.#timedMs = timeMs;
    const end = timed.length - BLANK_LINE.length;
    const ms = timeMs % 60_000;
    // Only format the date when the minute changes: it costs as much as the rest of a part.
    if (timeMs - ms !== this.#minuteMs) {
      this.#minuteMs = timeMs - ms;
      writeLatin1(new Date(timeMs).toISOString(), timed, end - TIME.length);
    }
    // Overwrite the digits of the timestamp's suffix, `SS.mmmZ`.
    for (let at = end - 2, left = ms; at >= end - 7; at--) {
      if (at === end - 5) continue;
      timed[at] = 0x30 + left % 10;
      left = Math.floor(left / 10);
    }
    return timed;
  }

  /** An upper bound on the output bytes for the unwritten rest of the current run of messages. */
  get #bytesLeft(): number {
    const { bytes, ends } = this.#stretch;
    return bytes.length - this.#at + (ends.length - this.#next + 1) * this.#timed.length;
  }
}

/** Encodes text as Latin-1, the encoding of headers. */
function latin1(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length);
  writeLatin1(text, bytes, 0);
  return bytes;
}

function writeLatin1(text: string, into: Uint8Array, at: number): void {
  for (let i = 0; i < text.length; i++) into[at + i] = text.charCodeAt(i);
}
