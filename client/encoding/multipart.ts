/**
 * Parses `multipart/mixed` while it arrives. Browsers only support `multipart/form-data`, and only
 * for complete responses.
 *
 * @module
 */

import { chunksOf } from "../transport/body.ts";
import { type Chunks, contentTypeOf, NO_BYTES, type Reply } from "../transport/reply.ts";
import { toBytes, toText } from "./content.ts";

/** A part of a multipart response. */
export interface Part {
  /** The content type, such as `application/json`, or an empty string without one. */
  readonly contentType: string;
  /** Where the part starts in a stream, if it has this header. */
  readonly offset: string | undefined;
  /** When the part was appended to a stream, if it has this header. */
  readonly time: Date | undefined;
  /** The data of the part. */
  readonly body: Uint8Array<ArrayBuffer>;
}

/** Converts a part. The arguments are views of a larger buffer. Each header follows a line break. */
type PartBuilder<T> = (headers: Uint8Array, body: Uint8Array) => T;

/** Bytes to search for with Horspool's algorithm, which looks at only a few bytes of a part. */
interface Pattern {
  readonly bytes: Uint8Array;
  /** How far the pattern can be moved, by the byte that its end has met. */
  readonly shifts: Uint32Array;
}

const LINE_END = "\r\n";
/** Follows the last boundary. */
const DASHES = toBytes("--");
const TYPE_HEADER = /\ncontent-type:[ \t]*(.*)/i;
const OFFSET_HEADER = /\nstream-first-offset:[ \t]*(.*)/i;
const TIME_HEADER = /\nstream-appended-at:[ \t]*(.*)/i;

/**
 * Returns the parts of a `multipart/mixed` response, such as a bootstrap. Each part is completely
 * in memory, but not the whole response.
 *
 * ```ts
 * const response = await fetch("http://127.0.0.1:4437/demo/events/bootstrap");
 * for await (const { contentType, body } of readMultipart(response)) {
 *   console.log(contentType, body.length);
 * }
 * ```
 *
 * @throws {SyntaxError} if the response isn't multipart
 * @throws {TypeError} if it ends too early or the connection breaks
 */
export async function* readMultipart(response: Response): AsyncGenerator<Part, void, void> {
  const boundary = boundaryOf(contentTypeOf(response));
  for await (const parts of parseParts(boundary, chunksOf(response), partBuilder())) {
    for (const part of parts) yield part;
  }
}

/**
 * Like {@linkcode readMultipart}, but yields the parts that each chunk completes together, because
 * an `await` costs about as much as parsing a part. They are parsed while they are iterated.
 */
export function partsOf(
  { contentType, chunks }: Pick<Reply, "contentType" | "chunks">,
): AsyncIterable<Iterable<Part>> {
  return parseParts(boundaryOf(contentType), chunks, partBuilder());
}

/**
 * Like {@linkcode partsOf}, but several times as fast, for a caller that copies the data itself.
 * `timeMs` is 0 for a part without a time.
 */
export function timedBodiesOf(
  { contentType, chunks }: Pick<Reply, "contentType" | "chunks">,
): AsyncIterable<Iterable<{ readonly body: Uint8Array; readonly timeMs: number }>> {
  // All messages of an append have the same time, which is their last header.
  let line: Uint8Array | undefined, timeMs = 0;
  return parseParts(boundaryOf(contentType), chunks, (headers, body) => {
    if (!line || !isAt(headers, headers.length - line.length, line)) {
      const found = TIME_HEADER.exec(toText(headers));
      line = found ? toBytes(found[0]) : undefined;
      timeMs = found ? Date.parse(found[1] ?? "") : 0;
    }
    return { body, timeMs };
  });
}

/** Returns all parts of a response. */
export async function allPartsOf(reply: Reply): Promise<Part[]> {
  const all: Part[] = [];
  for await (const parts of partsOf(reply)) for (const part of parts) all.push(part);
  return all;
}

function boundaryOf(contentType: string): string {
  const boundary = /;\s*boundary="?([^\s";]+)/i.exec(contentType)?.[1];
  if (!boundary) throw new SyntaxError(`not a multipart response: ${contentType}`);
  return boundary;
}

function partBuilder(): PartBuilder<Part> {
  // The last time that was parsed. All messages of an append have the same.
  let timeText = "", timeMs = NaN;
  return (headerBytes, body) => {
    const headers = toText(headerBytes), time = TIME_HEADER.exec(headers)?.[1];
    if (time !== undefined && time !== timeText) {
      timeText = time;
      timeMs = Date.parse(time);
    }
    return {
      contentType: TYPE_HEADER.exec(headers)?.[1] ?? "",
      offset: OFFSET_HEADER.exec(headers)?.[1],
      time: time === undefined ? undefined : new Date(timeMs),
      // A copy, so that a message that is kept doesn't keep its neighbors in memory.
      body: body.slice(),
    };
  };
}

async function* parseParts<T>(
  boundary: string,
  chunks: Chunks,
  build: PartBuilder<T>,
): AsyncIterable<Iterable<T>> {
  const parser = new PartParser(boundary, build);
  try {
    while (!parser.isDone) {
      const chunk = await chunks.read();
      if (!chunk) throw new TypeError("incomplete response");
      yield parser.partsWith(chunk);
    }
  } finally {
    chunks.cancel();
  }
}

/** Turns the chunks of a body into parts. */
class PartParser<T> {
  readonly #scanner = new Scanner();
  readonly #lineEnd = patternOf(LINE_END);
  readonly #blankLine = patternOf(LINE_END + LINE_END);
  readonly #delimiter: Pattern;
  readonly #build: PartBuilder<T>;
  #next: "preamble" | "headers" | "body" | "nothing" = "preamble";
  /** The headers of the current part. */
  #headers: Uint8Array = NO_BYTES;

  constructor(boundary: string, build: PartBuilder<T>) {
    this.#delimiter = patternOf(`${LINE_END}--${boundary}`);
    this.#build = build;
    // The first delimiter may have no line break before it.
    this.#scanner.add(this.#lineEnd.bytes);
  }

  get isDone(): boolean {
    return this.#next === "nothing";
  }

  /** Adds a chunk, and yields the parts that are complete. */
  *partsWith(chunk: Uint8Array): Generator<T, void, void> {
    const scanner = this.#scanner;
    scanner.add(chunk);
    for (;;) {
      if (this.#next !== "headers") {
        const body = scanner.takeUntil(this.#delimiter);
        if (!body) return;
        if (this.#next === "body") yield this.#build(this.#headers, body);
        this.#next = "headers";
      }
      if (scanner.startsWith(DASHES)) {
        if (scanner.takeUntil(this.#lineEnd)) this.#next = "nothing";
        return;
      }
      const headers = scanner.takeUntil(this.#blankLine);
      if (!headers) return;
      this.#headers = headers;
      this.#next = "body";
    }
  }
}

/** Finds delimiters in a body while it arrives. */
class Scanner {
  #buffer = new Uint8Array(0);
  /** The filled part of the buffer. */
  #bytes = this.#buffer;
  /** Where the bytes begin that weren't taken yet. */
  #start = 0;
  /** How many of those were searched in vain. */
  #searched = 0;

  add(chunk: Uint8Array): void {
    let end = this.#bytes.length;
    if (end + chunk.length > this.#buffer.length) {
      const rest = this.#bytes.subarray(this.#start);
      // Double the size, so that a large part isn't copied again for every chunk.
      this.#buffer = new Uint8Array(2 * rest.length + chunk.length);
      this.#buffer.set(rest);
      this.#start = 0;
      end = rest.length;
    }
    this.#buffer.set(chunk, end);
    this.#bytes = this.#buffer.subarray(0, end + chunk.length);
  }

  startsWith(pattern: Uint8Array): boolean {
    return isAt(this.#bytes, this.#start, pattern);
  }

  /** Returns everything before the next `pattern`, and skips that; undefined if it hasn't arrived. */
  takeUntil({ bytes: pattern, shifts }: Pattern): Uint8Array | undefined {
    const bytes = this.#bytes, start = this.#start, last = pattern.length - 1;
    let at = start + this.#searched;
    while (at + last < bytes.length && !isAt(bytes, at, pattern)) {
      at += shifts[bytes[at + last] as number] as number; // both in bounds
    }
    if (at + last >= bytes.length) {
      this.#searched = at - start;
      return undefined;
    }
    this.#start = at + pattern.length;
    this.#searched = 0;
    return bytes.subarray(start, at);
  }
}

function patternOf(text: string): Pattern {
  const bytes = toBytes(text), shifts = new Uint32Array(256).fill(bytes.length);
  bytes.subarray(0, -1).forEach((byte, at) => shifts[byte] = bytes.length - 1 - at);
  return { bytes, shifts };
}

function isAt(bytes: Uint8Array, at: number, pattern: Uint8Array): boolean {
  if (at < 0 || at + pattern.length > bytes.length) return false;
  let same = 0;
  while (same < pattern.length && bytes[at + same] === pattern[same]) same++;
  return same === pattern.length;
}
