/**
 * Live readers and writers on raw sockets, for the loads that measure deliveries.
 *
 * @module
 */

import { headerOf, ResponseReader } from "./http_response.ts";
import { receive, sendText } from "./libc.ts";
import { appendRequest, readRequest } from "./requests.ts";
import { type Latencies, StampScanner } from "./stamp.ts";

/** A connection that handles the bytes that it receives. */
export interface Connection {
  take(bytes: Uint8Array, length: number): void;
}

const buffer = new Uint8Array(1 << 16);

/** Passes what has arrived on a socket to its connection. @throws if the server has closed it */
export function receiveInto(fd: number, connection: Connection | undefined): void {
  const length = receive(fd, buffer);
  if (length === 0) throw new Error("the server closed a live connection");
  if (length > 0) connection?.take(buffer, length);
}

/** The last chunk of a response. An event's chunk ends with two line feeds instead. */
const LAST_CHUNK = new TextEncoder().encode("0\r\n\r\n");

/** An SSE reader, which only scans for stamps. When its response ends, it repeats the request. */
export class SseReader implements Connection {
  hasBegun = false;
  readonly #scanner = new StampScanner();
  readonly #latencies: Latencies;
  readonly #ask: () => void;

  constructor(fd: number, request: string, latencies: Latencies) {
    this.#latencies = latencies;
    this.#ask = () => sendText(fd, request);
    this.#ask();
  }

  take(bytes: Uint8Array, length: number): void {
    if (!this.hasBegun) {
      const status = new TextDecoder().decode(bytes.subarray(9, 12));
      if (status !== "200") throw new Error(`SSE was answered with ${status}`);
      this.hasBegun = true;
    } else if (LAST_CHUNK.every((byte, at) => bytes[length - LAST_CHUNK.length + at] === byte)) {
      this.hasBegun = false;
      this.#ask();
    }
    this.#scanner.scan(bytes, 0, length, this.#latencies);
  }
}

/** A long-poll reader. After each response, it at once asks for the next offset. */
export class LongPollReader implements Connection {
  readonly hasBegun = true;
  readonly #scanner = new StampScanner();
  readonly #responses: ResponseReader;

  constructor(fd: number, path: string, offset: string, latencies: Latencies) {
    let cursor: string | undefined;
    const ask = (): void => {
      const more = cursor === undefined ? "" : `&cursor=${cursor}`;
      sendText(fd, readRequest(path, `offset=${offset}&live=long-poll${more}`));
    };
    this.#responses = new ResponseReader({
      onHead(status, head) {
        if (status !== 200 && status !== 204) throw new Error(`long-poll: ${head.slice(0, 200)}`);
        offset = headerOf(head, "stream-next-offset") ?? offset;
        cursor = headerOf(head, "stream-cursor");
      },
      onBody: (bytes, from, to) => this.#scanner.scan(bytes, from, to, latencies),
      onEnd: ask,
    });
    ask();
  }

  take(bytes: Uint8Array, length: number): void {
    this.#responses.feed(bytes, length);
  }
}

/** Starts to read a stream from an offset, such as `-1` or `now`. */
export function startReader(
  fd: number,
  mode: "sse" | "long-poll",
  path: string,
  offset: string,
  latencies: Latencies,
): SseReader | LongPollReader {
  return mode === "sse"
    ? new SseReader(fd, readRequest(path, `offset=${offset}&live=sse`), latencies)
    : new LongPollReader(fd, path, offset, latencies);
}

/** Appends, whether or not the last append was answered. */
export class Writer implements Connection {
  readonly #fd: number;
  readonly #responses: ResponseReader;

  constructor(fd: number, onResponse: () => void = () => {}) {
    this.#fd = fd;
    this.#responses = new ResponseReader({
      onHead(status, head) {
        if (status >= 300) throw new Error(`an append was answered ${head.slice(0, 200)}`);
      },
      onBody() {},
      onEnd: onResponse,
    });
  }

  write(path: string, message: string): void {
    sendText(this.#fd, appendRequest(path, message));
  }

  take(bytes: Uint8Array, length: number): void {
    this.#responses.feed(bytes, length);
  }
}
