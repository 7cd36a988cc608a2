/**
 * Turns what a handler returns into the body of an append.
 *
 * @module
 */

import {
  arrayOf,
  type Body,
  isJson,
  isSource,
  joinBytes,
  type JsonMode,
  toBytes,
  toJson,
  toText,
} from "../encoding/content.ts";

/** Memory for a message besides its content. */
const MESSAGE_BYTES = 32;

/** Text fits into any stream, bytes only into a byte stream, and other values only into JSON. */
type Message = string | Uint8Array | { readonly json: string } | Invalid;

/** A value that no stream can store. */
interface Invalid {
  readonly error: unknown;
  /** Whether the error only explains that it isn't JSON. */
  readonly isAboutJson: boolean;
}

/** Waits for what a handler returns, and for the promises in it. Returns the messages. */
export async function messagesOf(answer: unknown): Promise<unknown[]> {
  const found = await answer;
  if (Array.isArray(found)) return await Promise.all([found].flat());
  return found === undefined ? [] : [found];
}

/** A copy of the messages that a handler has returned, which it can no longer change. */
export class Results {
  readonly #messages: readonly Message[];

  constructor(messages: readonly unknown[], mode: JsonMode) {
    this.#messages = messages.map((message) => copyOf(message, mode));
  }

  /** About how many bytes of memory they take. */
  get size(): number {
    return this.#messages.reduce((sum, one) => sum + MESSAGE_BYTES + lengthOf(one), 0);
  }

  /** Returns undefined if there are no messages. @throws if they don't fit the type */
  bodyFor(contentType: string, mode: JsonMode): Body | undefined {
    const messages = this.#messages;
    if (messages.length === 0) return undefined;
    return isJson(contentType)
      ? arrayOf(messages.map((message) => jsonOf(message, mode)))
      : joinBytes(messages.map(bytesOf));
  }
}

function copyOf(message: unknown, mode: JsonMode): Message {
  if (typeof message === "string") return message;
  if (message instanceof ArrayBuffer) return new Uint8Array(message.slice(0));
  if (ArrayBuffer.isView(message)) {
    return new Uint8Array(message.buffer, message.byteOffset, message.byteLength).slice();
  }
  if (isSource(message) || isIterator(message)) {
    const what = "an output can't store a stream, generator or function";
    const error = new TypeError(`${what}: return an array of its values, or pass it to write()`);
    return { error, isAboutJson: false };
  }
  try {
    return { json: toJson(message, mode) };
  } catch (error) {
    return { error, isAboutJson: true };
  }
}

function lengthOf(message: Message): number {
  if (typeof message === "string" || message instanceof Uint8Array) return message.length;
  return "json" in message ? message.json.length : 0;
}

function bytesOf(message: Message): Uint8Array {
  if (typeof message === "object" && "error" in message && !message.isAboutJson) {
    throw message.error;
  }
  return toBytes(message);
}

function jsonOf(message: Message, mode: JsonMode): string {
  if (typeof message === "string") return toJson(message, mode);
  if ("json" in message) return message.json;
  if ("error" in message) throw message.error;
  if (mode) return toJson(toText(message), mode);
  throw new TypeError("a JSON stream can't hold bytes: create the output anew, with a contentType");
}

/** Whether this is a generator, or the result of a method such as `values()`. */
function isIterator(message: unknown): boolean {
  return ["next", Symbol.iterator].every((name) => name in Object(message));
}
