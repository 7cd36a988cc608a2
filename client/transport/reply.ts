/**
 * The server's answer to a request, from an HTTP response or from a result of a multi-write.
 *
 * @module
 */

import { CONTENT_TYPE, parseObject, toText } from "../encoding/content.ts";

/** The status and headers of a response. A `Response` has this shape, too. */
export interface ReplyHead {
  readonly status: number;
  readonly headers: { get(name: string): string | null | undefined };
}

/** A body that arrives in chunks. */
export interface Chunks {
  /** Returns the next chunk, or undefined at the end. Rejects if the body breaks off. */
  read(): Promise<Uint8Array | undefined>;
  /** Releases the connection. */
  cancel(): void;
}

/** The body of a reply without one. */
export const NO_BYTES: Uint8Array<ArrayBuffer> = new Uint8Array();

/** A response whose body is in memory, unless its request has `streams`. */
export class Reply implements ReplyHead {
  readonly status: number;
  readonly headers: ReplyHead["headers"];
  readonly body: Uint8Array<ArrayBuffer>;
  #chunks: Chunks | undefined;

  constructor(head: ReplyHead, body: Uint8Array<ArrayBuffer> = NO_BYTES, chunks?: Chunks) {
    this.status = head.status;
    this.headers = head.headers;
    this.body = body;
    this.#chunks = chunks;
  }

  /** The body, whether it is in memory or still arrives. */
  get chunks(): Chunks {
    const rest = [this.body];
    return this.#chunks ??= { read: () => Promise.resolve(rest.pop()), cancel() {} };
  }

  /** The end of the stream, or of the data in the body. Empty if the header is missing or garbled. */
  get offset(): string {
    return offsetOf(this);
  }

  get incarnation(): string | undefined {
    return this.header("stream-incarnation");
  }

  get contentType(): string {
    return contentTypeOf(this);
  }

  header(name: string): string | undefined {
    return this.headers.get(name) ?? undefined;
  }

  has(name: string): boolean {
    return this.header(name) !== undefined;
  }

  text(): string {
    return toText(this.body);
  }

  /**
   * Parses a body with a JSON object.
   *
   * @throws {SyntaxError} if it has none, or the object lacks one of these fields
   */
  json<T extends object>(...required: readonly (keyof T & string)[]): T {
    const value = parseObject<T>(this.text());
    const missing = required.find((name) => !(name in value));
    if (missing) throw new SyntaxError(`the field ${missing} is missing`);
    return value;
  }

  /** Returns the error in the body, or undefined if something other than the server has responded. */
  serverError(): { readonly code: string; readonly message: string } | undefined {
    try {
      const { error } = JSON.parse(this.text());
      return typeof error.code === "string" ? error : undefined;
    } catch {
      return undefined;
    }
  }
}

/** Whether a response has a status from 200 to 299. */
export function isSuccess({ status }: ReplyHead): boolean {
  return status >= 200 && status < 300;
}

/** Returns the content type, or an empty string without one. */
export function contentTypeOf({ headers }: ReplyHead): string {
  return headers.get(CONTENT_TYPE) ?? "";
}

/** See {@linkcode Reply.offset}. */
export function offsetOf({ headers }: ReplyHead): string {
  const offset = headers.get("stream-next-offset") ?? "";
  return parseInt(offset) >= 0 ? offset : "";
}
