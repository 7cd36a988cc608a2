/**
 * Cuts what a source sends into pieces that fit into a request. A response of another server can
 * contain a whole stream, however long it is.
 *
 * @module
 */

import { BATCH_LENGTH_BYTES, COPY_BATCH_MESSAGES_MAX } from "../../../protocol/mod.ts";

/**
 * The size at which a piece (the messages for one request to the target) is full. Only complete
 * messages count.
 */
export const PIECE_BYTES: number = 1 << 20;

/**
 * A chunk of whole messages, in the form in which Ursula stores them. For JSON, that means that
 * white space is removed, and that each message is followed by a comma.
 */
export interface Piece {
  readonly bytes: Uint8Array;
  /** The length of each message, in bytes. The lengths add up to `bytes.length`. */
  readonly lengths: readonly number[];
  /** When each message was appended, if the source says so. */
  readonly times?: readonly number[] | undefined;
  /**
   * The source's offset after this piece. Undefined if the piece ends in the middle of a response
   * of the source, where no offset is known.
   */
  readonly offset?: string | undefined;
}

export const NO_MESSAGES: Piece = { bytes: new Uint8Array(0), lengths: [] };

const [LF, SPACE, QUOTE, COMMA, BACKSLASH] = [0x0a, 0x20, 0x22, 0x2c, 0x5c];
const [OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = [0x5b, 0x5d, 0x7b, 0x7d];

/** Whether this is `application/json`, whose streams store each array element as a message. */
export function isJsonType(contentType: string): boolean {
  return /^\s*application\/json\s*(;|$)/i.test(contentType);
}

/** Collects the bytes of responses into messages. Subclasses detect where each message ends. */
export class Gatherer {
  protected bytes: Uint8Array = new Uint8Array(0);
  protected length = 0;
  /** The index in `bytes` where the current, incomplete message begins. */
  protected start = 0;
  #lengths: number[] = [];
  #times: number[] | undefined;

  get isFull(): boolean {
    return this.start >= PIECE_BYTES;
  }

  /** Whether the bytes received so far end in the middle of a message. */
  get isWithinMessage(): boolean {
    return this.length > this.start;
  }

  /** The index at which the next bytes will be. */
  get size(): number {
    return this.length;
  }

  /** Adds the next bytes of a response. */
  add(chunk: Uint8Array): void {
    this.reserve(chunk.length);
    this.bytes.set(chunk, this.length);
    this.length += chunk.length;
  }

  /** Marks the end of the current message at index `end`. Does nothing if it would be empty. */
  endMessage(end: number = this.length): void {
    if (end > this.start) this.#lengths.push(end - this.start);
    this.start = end;
  }

  /**
   * Ends a message and records when it was appended. A `timeMs` of 0 means that the message is
   * older than all times that the source has recorded.
   */
  endMessageAt(timeMs: number, end: number = this.length): void {
    if (end > this.start) (this.#times ??= []).push(timeMs);
    this.endMessage(end);
  }

  /** Called at the end of a response. Returns false if the response was truncated. */
  endResponse(): boolean {
    this.endMessage();
    return true;
  }

  /** Removes the complete messages and returns them. */
  take(offset?: string): Piece {
    const piece = {
      bytes: this.bytes.subarray(0, this.start),
      lengths: this.#lengths,
      offset,
      ...this.#times && { times: this.#times },
    };
    this.#times = undefined;
    this.bytes = this.bytes.slice(this.start, this.length);
    this.length = this.bytes.length;
    this.start = 0;
    this.#lengths = [];
    return piece;
  }

  protected reserve(more: number): void {
    if (this.length + more <= this.bytes.length) return;
    const larger = new Uint8Array(Math.max(this.length + more, 2 * this.bytes.length));
    larger.set(this.bytes.subarray(0, this.length));
    this.bytes = larger;
  }
}

/** If message boundaries are unknown, a response of up to this size becomes one message. */
const UNCUT_BYTES_MAX = 4 << 20;

/**
 * Collects data whose message boundaries are unknown. If a response is too large for one message,
 * it is split at a line break, or else between two UTF-8 characters.
 */
export class ByteGatherer extends Gatherer {
  override add(chunk: Uint8Array): void {
    super.add(chunk);
    while (this.length - this.start > UNCUT_BYTES_MAX) {
      const part = this.bytes.subarray(this.start, this.start + UNCUT_BYTES_MAX);
      const lineEnd = part.lastIndexOf(LF) + 1;
      let end = this.start + (lineEnd || part.length);
      // Back up over UTF-8 continuation bytes, of which a character has at most three.
      for (let i = 0; !lineEnd && i < 3 && (this.bytes[end] ?? 0) >> 6 === 2; i++) end--;
      this.endMessage(end);
    }
  }
}

/**
 * Gathers JSON messages from an array or from one message per line. It never parses them, because
 * that would change numbers and the order of keys.
 */
export class JsonGatherer extends Gatherer {
  /**
   * The JSON nesting depth at which messages begin: 1 if they are the elements of an array, or 0 if
   * there is one message per line.
   */
  readonly #level: number;
  #depth = 0;
  #isInString = false;
  #isEscaped = false;

  constructor(form: "array" | "lines") {
    super();
    this.#level = form === "array" ? 1 : 0;
  }

  override add(chunk: Uint8Array): void {
    // The output can't be longer than the chunk: each comma that we add after a message replaces
    // the separator that ended it.
    this.reserve(chunk.length);
    const { bytes } = this, level = this.#level;
    let { length } = this, depth = this.#depth;
    let isInString = this.#isInString, isEscaped = this.#isEscaped;
    for (let at = 0; at < chunk.length; at++) {
      const byte = chunk[at] as number; // in bounds
      if (isInString) {
        isInString = isEscaped || byte !== QUOTE;
        isEscaped = !isEscaped && byte === BACKSLASH;
      } else if (
        depth === level && (level === 0 ? byte === LF : byte === COMMA || byte === CLOSE_ARRAY)
      ) {
        if (byte === CLOSE_ARRAY) depth--;
        if (length > this.start) bytes[length++] = COMMA;
        this.endMessage(length);
        continue;
      } else if (byte <= SPACE) continue;
      else if (byte === QUOTE) isInString = true;
      else if (byte === OPEN_ARRAY || byte === OPEN_OBJECT) {
        if (depth++ < level) continue;
      } else if (byte === CLOSE_ARRAY || byte === CLOSE_OBJECT) depth--;
      bytes[length++] = byte;
    }
    this.length = length;
    this.#depth = depth;
    this.#isInString = isInString;
    this.#isEscaped = isEscaped;
  }

  /**
   * Returns false if the response ended inside a JSON array. With one message per line, a response
   * can end anywhere, because the line can continue in the next one.
   */
  override endResponse(): boolean {
    return this.#level === 0 || this.#depth === 0 && !this.isWithinMessage;
  }
}

/** Skips the first `count` bytes of a sequence of pieces. */
export async function* skipping(
  pieces: AsyncIterable<Piece>,
  count: number,
): AsyncGenerator<Piece> {
  for await (const piece of pieces) {
    if (count === 0) yield piece;
    else if (count >= piece.bytes.length) {
      count -= piece.bytes.length;
      // If the skipped bytes end exactly here, yield an empty piece, so that the caller learns the
      // offset of the first wanted byte.
      if (count === 0) yield { ...piece, bytes: new Uint8Array(0), lengths: [], times: undefined };
    } else {
      const bytes = piece.bytes.subarray(count);
      const lengths = piece.lengths.map((length) => {
        const skipped = Math.min(length, count);
        count -= skipped;
        return length - skipped;
      });
      const left = lengths.filter((length) => length > 0);
      yield { ...piece, bytes, lengths: left, times: piece.times?.slice(-left.length) };
    }
  }
}

/**
 * Yields the first `count` bytes of `pieces`, which must end with a whole message.
 *
 * @param offset the source's offset after these bytes, which the last piece gets
 */
export async function* upTo(
  pieces: AsyncIterable<Piece>,
  count: number,
  offset: string,
): AsyncGenerator<Piece> {
  for await (const piece of pieces) {
    if (piece.bytes.length >= count) {
      let end = 0;
      const lengths = piece.lengths.filter((length) => {
        end += length;
        return end <= count;
      });
      const times = piece.times?.slice(0, lengths.length);
      return yield { bytes: piece.bytes.subarray(0, Math.max(0, count)), lengths, times, offset };
    }
    count -= piece.bytes.length;
    yield piece;
  }
}

/** Run-length encodes the message times as a flat list of (count, time) pairs. */
export function timeRunsOf({ times = [] }: Piece): number[] {
  const runs: number[] = [];
  let start = 0;
  times.forEach((timeMs, at) => {
    if (timeMs === times[at + 1]) return;
    runs.push(at + 1 - start, timeMs);
    start = at + 1;
  });
  return runs;
}

/** Joins two pieces; undefined if they don't fit into one request. */
export function inOneStep(one: Piece, next: Piece): Piece | undefined {
  const size = one.bytes.length + next.bytes.length, lengths = [...one.lengths, ...next.lengths];
  const fits = size <= UNCUT_BYTES_MAX && lengths.length <= COPY_BATCH_MESSAGES_MAX;
  if (!fits || next.offset === undefined || one.bytes.length === 0) return undefined;
  const bytes = new Uint8Array(size);
  bytes.set(one.bytes);
  bytes.set(next.bytes, one.bytes.length);
  return { bytes, lengths, times: one.times?.concat(next.times ?? []), offset: next.offset };
}

/** Splits pieces with more messages than a batch can have. */
export async function* inBatches(pieces: AsyncIterable<Piece>): AsyncGenerator<Piece> {
  for await (const { bytes, lengths, times, offset } of pieces) {
    let from = 0, at = 0;
    for (; lengths.length - at > COPY_BATCH_MESSAGES_MAX; at += COPY_BATCH_MESSAGES_MAX) {
      const some = lengths.slice(at, at + COPY_BATCH_MESSAGES_MAX);
      const length = some.reduce((sum, one) => sum + one);
      yield {
        bytes: bytes.subarray(from, from + length),
        lengths: some,
        times: times?.slice(at, at + some.length),
      };
      from += length;
    }
    yield {
      bytes: bytes.subarray(from),
      lengths: lengths.slice(at),
      times: times?.slice(at),
      offset,
    };
  }
}

/** Encodes a piece as a request body: a JSON array, or a batch for other content types. */
export function bodyOf({ bytes, lengths }: Piece, isJson: boolean): Uint8Array {
  if (bytes.length === 0) return bytes;
  const body = new Uint8Array(bytes.length + (isJson ? 1 : BATCH_LENGTH_BYTES * lengths.length));
  if (isJson) {
    body.set(bytes, 1);
    body[0] = OPEN_ARRAY;
    body[bytes.length] = CLOSE_ARRAY;
    return body;
  }
  const view = new DataView(body.buffer);
  let from = 0, to = 0;
  for (const length of lengths) {
    view.setUint32(to, length);
    body.set(bytes.subarray(from, from + length), to + BATCH_LENGTH_BYTES);
    from += length;
    to += BATCH_LENGTH_BYTES + length;
  }
  return body;
}
