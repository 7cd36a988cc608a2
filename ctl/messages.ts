import { Buffer } from "node:buffer";
import { endOfCharacters, joinBytes } from "../client/encoding/content.ts";
import { readableText } from "./binary.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/**
 * Messages that arrived together, as the client library returns them with the option
 * `json: "text"`: unparsed JSON texts, or bytes.
 */
export interface Messages {
  readonly messages: readonly (string | Uint8Array)[];
  readonly offsets?: readonly string[] | undefined;
  readonly times?: readonly (Date | undefined)[] | undefined;
  /** Whether the read has reached the current end of the stream. */
  readonly upToDate: boolean;
}

/** Formats messages for the output of `cat` and `tail`. */
export interface Format {
  encode(messages: Messages): Uint8Array;
  /** Returns any output that is still buffered. */
  end(): Uint8Array;
}

/** Prints the bytes as they are stored, except that JSON messages get one line each. */
export const AS_STORED: Format = {
  encode: ({ messages }) =>
    joinBytes(
      messages.map((message) =>
        typeof message === "string" ? encoder.encode(`${message}\n`) : message
      ),
    ),
  end: () => new Uint8Array(),
};

/**
 * Prints one JSON object per line: one for each message of a JSON stream, and for other streams,
 * one for each chunk of bytes received.
 */
export class AsObjects implements Format {
  /** The bytes of an incomplete UTF-8 character. A message can end in the middle of one. */
  #rest = new Uint8Array();
  #restFrom = 0;
  readonly #stream: string | undefined;
  /** When the latest message was appended, if that is known. */
  #time: Date | undefined;

  /** @param stream if given, each object has this name, and the time of its message */
  constructor(stream?: string) {
    this.#stream = stream;
  }

  encode({ messages, offsets = [], times = [], upToDate }: Messages): Uint8Array {
    const lines = messages.map((message, at) => {
      this.#time = times[at];
      const from = Number(offsets[at]);
      if (typeof message !== "string") return this.#bytes(message, from, upToDate);
      // The server stores a comma after each message.
      const next = from + encoder.encode(message).length + 1;
      // Insert the message as text, because parsing it would change numbers such as 1.0.
      return this.#lineOf(from, next, `"value":${message}`);
    });
    return encoder.encode(lines.join(""));
  }

  end(): Uint8Array {
    const line = this.#rest.length === 0
      ? ""
      : this.#lineOf(this.#restFrom, this.#restFrom + this.#rest.length, base64(this.#rest));
    return encoder.encode(line);
  }

  #bytes(bytes: Uint8Array, from: number, isEnd: boolean): string {
    const all = joinBytes([this.#rest, bytes]);
    const start = this.#rest.length === 0 ? from : this.#restFrom;
    let end = endOfCharacters(all);
    let data: string;
    try {
      data = `"text":${JSON.stringify(decoder.decode(all.subarray(0, end)))}`;
    } catch {
      // The data isn't UTF-8. So at the end of the stream, or of a message with a time, also print
      // the last bytes, even if they look like the start of a UTF-8 character.
      if (isEnd || this.#stream !== undefined) end = all.length;
      data = base64(all.subarray(0, end));
      const text = readableText(all.subarray(0, end));
      if (text !== undefined) data = `"text":${JSON.stringify(text)},${data}`;
    }
    this.#rest = all.slice(end);
    const next = from + bytes.length - this.#rest.length;
    this.#restFrom = end === 0 ? start : next;
    return end === 0 ? "" : this.#lineOf(start, next, data);
  }

  #lineOf(from: number, next: number, data: string): string {
    const origin = this.#stream === undefined
      ? ""
      : `"stream":${JSON.stringify(this.#stream)},"time":${JSON.stringify(this.#time ?? null)},`;
    return `{${origin}"offset":${from},"next_offset":${next},${data}}\n`;
  }
}

function base64(bytes: Uint8Array): string {
  return `"base64":"${Buffer.from(bytes).toString("base64")}"`;
}
