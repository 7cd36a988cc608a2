/**
 * Parses `multipart/mixed` while it arrives. Browsers only support `multipart/form-data`, and only
 * for complete responses.
 *
 * @module
 */

import { chunksOf } from "../transport/body.ts";
import { type Chunks, contentTypeOf, type Reply } from "../transport/reply.ts";
import { CONTENT_TYPE, toBytes, toText } from "./content.ts";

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
  yield* parseParts(boundary, chunksOf(response));
}

/** Like {@linkcode readMultipart}, for a response that the client has requested. */
export function partsOf({ contentType, chunks }: Reply): AsyncGenerator<Part, void, void> {
  return parseParts(boundaryOf(contentType), chunks);
}

/** Returns all parts of a response. */
export async function allPartsOf(reply: Reply): Promise<Part[]> {
  const parts: Part[] = [];
  for await (const part of partsOf(reply)) parts.push(part);
  return parts;
}

function boundaryOf(contentType: string): string {
  const boundary = /;\s*boundary="?([^\s";]+)/i.exec(contentType)?.[1];
  if (!boundary) throw new SyntaxError(`not a multipart response: ${contentType}`);
  return boundary;
}

async function* parseParts(boundary: string, chunks: Chunks): AsyncGenerator<Part, void, void> {
  const scanner = new Scanner(chunks);
  const delimiter = toBytes(`\r\n--${boundary}`);
  try {
    await scanner.takeUntil(delimiter);
    while (!(await scanner.takeLine()).startsWith("--")) {
      const headers = new Map<string, string>();
      for (let line = await scanner.takeLine(); line; line = await scanner.takeLine()) {
        const colon = line.indexOf(":");
        headers.set(line.slice(0, colon).toLowerCase(), line.slice(colon + 1).trimStart());
      }
      const time = headers.get("stream-appended-at");
      yield {
        contentType: headers.get(CONTENT_TYPE) ?? "",
        offset: headers.get("stream-first-offset"),
        time: time === undefined ? undefined : new Date(time),
        body: await scanner.takeUntil(delimiter),
      };
    }
  } finally {
    chunks.cancel();
  }
}

/** Finds delimiters in a body while it arrives. */
class Scanner {
  readonly #chunks: Chunks;
  /** The first delimiter may have no line break before it, so the buffer begins with one. */
  #buffer = LINE_END.slice();
  /** The part of the buffer that wasn't taken yet. */
  #start = 0;
  #end = LINE_END.length;

  constructor(chunks: Chunks) {
    this.#chunks = chunks;
  }

  async takeLine(): Promise<string> {
    return toText(await this.takeUntil(LINE_END));
  }

  /** Returns everything before the next `pattern`, which must start with a CR, and skips that. */
  async takeUntil(pattern: Uint8Array): Promise<Uint8Array<ArrayBuffer>> {
    for (let from = 0;;) {
      const rest = this.#buffer.subarray(this.#start, this.#end);
      const found = rest.indexOf(CR, from);
      const at = found < 0 ? rest.length : found;
      if (at + pattern.length > rest.length) {
        await this.#readMore();
        from = at;
      } else if (pattern.every((byte, index) => rest[at + index] === byte)) {
        this.#start += at + pattern.length;
        return rest.slice(0, at);
      } else from = at + 1;
    }
  }

  async #readMore(): Promise<void> {
    const chunk = await this.#chunks.read();
    if (!chunk) throw new TypeError("incomplete response");
    if (this.#end + chunk.length > this.#buffer.length) {
      const rest = this.#buffer.subarray(this.#start, this.#end);
      // Double the size, so that a large part isn't copied again for every chunk.
      this.#buffer = new Uint8Array(2 * (rest.length + chunk.length));
      this.#buffer.set(rest);
      this.#start = 0;
      this.#end = rest.length;
    }
    this.#buffer.set(chunk, this.#end);
    this.#end += chunk.length;
  }
}
