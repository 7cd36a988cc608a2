/**
 * Parses `multipart/mixed` while it arrives. Browsers only support `multipart/form-data`, and only
 * for complete responses.
 *
 * @module
 */

import { toBytes } from "./content.ts";
import { typeOf } from "../transport/response.ts";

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
const HEADER_LINE = /^(content-type|stream-first-offset|stream-appended-at):\s*(.*)$/i;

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
  const { body } = response;
  const type = typeOf(response);
  const [, boundary] = /;\s*boundary="?([^\s";]+)/i.exec(type) ?? [];
  if (!boundary || !body) throw new SyntaxError(`not a multipart response: ${type}`);
  const reader: ReadableStreamDefaultReader<Uint8Array> = body.getReader();
  const text = new TextDecoder();
  const delimiter = toBytes(`\r\n--${boundary}`);
  // Data that wasn't parsed yet. The first delimiter may have no line break before it.
  let bytes = LINE_END.slice();
  let start = 0;
  let end = bytes.length;

  /** Returns everything before the next `pattern` and skips it. It must start with a CR. */
  async function takeUntil(pattern: Uint8Array): Promise<Uint8Array<ArrayBuffer>> {
    for (let from = 0;;) {
      const rest = bytes.subarray(start, end);
      const found = rest.indexOf(CR, from);
      const at = found < 0 ? rest.length : found;
      if (at + pattern.length > rest.length) {
        const { done, value } = await reader.read();
        if (done) throw new TypeError("incomplete response");
        if (end + value.length > bytes.length) {
          // Double the size, so that a large part isn't copied again for every chunk.
          bytes = new Uint8Array(2 * (rest.length + value.length));
          bytes.set(rest);
          start = 0;
          end = rest.length;
        }
        bytes.set(value, end);
        end += value.length;
        from = at;
      } else if (pattern.every((byte, index) => rest[at + index] === byte)) {
        start += at + pattern.length;
        return rest.slice(0, at);
      } else from = at + 1;
    }
  }

  try {
    await takeUntil(delimiter);
    while (!text.decode(await takeUntil(LINE_END)).startsWith("--")) {
      let contentType = "";
      let offset: string | undefined;
      let time: Date | undefined;
      for (let line; (line = text.decode(await takeUntil(LINE_END)));) {
        const [, name, value = ""] = HEADER_LINE.exec(line) ?? [];
        if (/^c/i.test(name ?? "")) contentType = value;
        else if (/offset$/i.test(name ?? "")) offset = value;
        else if (name) time = new Date(value);
      }
      yield { contentType, offset, time, body: await takeUntil(delimiter) };
    }
  } finally {
    reader.cancel().catch(() => {});
  }
}
