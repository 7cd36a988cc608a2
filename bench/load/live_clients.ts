/**
 * Live readers and writers on raw sockets, for the loads that measure deliveries.
 *
 * @module
 */

import { ResponseReader } from "./http_response.ts";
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

  /** @param offset where to start, such as `-1` or `now` */
  constructor(fd: number, path: string, offset: string, latencies: Latencies) {
    this.#latencies = latencies;
    const request = readRequest(path, `offset=${offset}&live=sse`);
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
