/**
 * Parses `multipart/mixed` while it arrives. Browsers only support `multipart/form-data`, and only
 * for complete responses.
 *
 * @module
 */

import { chunksOf } from "../transport/body.ts";
import { type Chunks, contentTypeOf, type Reply } from "../transport/reply.ts";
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

const CR = 13;
const LINE_END = toBytes("\r\n");
const BLANK_LINE = toBytes("\r\n\r\n");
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
  for await (const parts of parseParts(boundary, chunksOf(response))) {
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
  return parseParts(boundaryOf(contentType), chunks);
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

async function* parseParts(boundary: string, chunks: Chunks): AsyncIterable<Iterable<Part>> {
  const parser = new PartParser(boundary);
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
class PartParser {
  readonly #scanner = new Scanner();
  readonly #delimiter: Uint8Array;
  #next: "preamble" | "headers" | "body" | "nothing" = "preamble";
  /** The headers of the current part, each after a line break. */
  #headers = "";
  /** The last time that was parsed. All messages of an append have the same. */
  #timeText = "";
  #timeMs = NaN;

  constructor(boundary: string) {
    this.#delimiter = toBytes(`\r\n--${boundary}`);
    // The first delimiter may have no line break before it.
    this.#scanner.add(LINE_END);
  }

  get isDone(): boolean {
    return this.#next === "nothing";
  }

  /** Adds a chunk, and yields the parts that are complete. */
  *partsWith(chunk: Uint8Array): Generator<Part, void, void> {
    const scanner = this.#scanner;
    scanner.add(chunk);
    for (;;) {
      if (this.#next !== "headers") {
        const body = scanner.takeUntil(this.#delimiter);
        if (!body) return;
        if (this.#next === "body") yield this.#partWith(body);
        this.#next = "headers";
      }
      if (scanner.startsWith(DASHES)) {
        if (scanner.takeUntil(LINE_END)) this.#next = "nothing";
        return;
      }
      const headers = scanner.takeUntil(BLANK_LINE);
      if (!headers) return;
      this.#headers = toText(headers);
      this.#next = "body";
    }
  }

  #partWith(body: Uint8Array): Part {
    const headers = this.#headers, time = TIME_HEADER.exec(headers)?.[1];
    if (time !== undefined && time !== this.#timeText) {
      this.#timeText = time;
      this.#timeMs = Date.parse(time);
    }
    return {
      contentType: TYPE_HEADER.exec(headers)?.[1] ?? "",
      offset: OFFSET_HEADER.exec(headers)?.[1],
      time: time === undefined ? undefined : new Date(this.#timeMs),
      // A copy, so that a message that is kept doesn't keep its neighbors in memory.
      body: body.slice(),
    };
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

  /**
   * Returns everything before the next `pattern`, which must start with a CR, and skips that.
   * Returns undefined if it hasn't arrived.
   */
  takeUntil(pattern: Uint8Array): Uint8Array | undefined {
    const bytes = this.#bytes, start = this.#start;
    let at = bytes.indexOf(CR, start + this.#searched);
    while (at >= 0 && !isAt(bytes, at, pattern)) at = bytes.indexOf(CR, at + 1);
    if (at < 0) {
      this.#searched = Math.max(0, bytes.length - start - pattern.length);
      return undefined;
    }
    this.#start = at + pattern.length;
    this.#searched = 0;
    return bytes.subarray(start, at);
  }
}

function isAt(bytes: Uint8Array, at: number, pattern: Uint8Array): boolean {
  if (at + pattern.length > bytes.length) return false;
  let same = 0;
  while (same < pattern.length && bytes[at + same] === pattern[same]) same++;
  return same === pattern.length;
}
