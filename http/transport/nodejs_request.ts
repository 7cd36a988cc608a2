import { Buffer } from "node:buffer";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { HttpHeaders, HttpRequest } from "../request.ts";
import { isGone } from "./nodejs_reply.ts";
import { headersOnNode } from "./read_headers.ts";

const BODY_EVENTS = ["data", "end", "error", "close"];

/**
 * A request that has arrived at a server of Node. Creating a `Request` would take longer than an
 * append.
 */
export class NodejsRequest implements HttpRequest {
  readonly method: string;
  readonly headers: HttpHeaders;
  arrived: HttpRequest["arrived"];
  readonly #message: IncomingMessage;
  readonly #scheme: string;
  readonly #to: ServerResponse;
  #isAwaited: boolean;
  #failBody: ((reason: Error) => void) | undefined;
  #leaving: AbortController | undefined;
  #url: string | undefined;
  #body: ReadableStream<Uint8Array<ArrayBuffer>> | null | undefined;

  /** @param expectsContinue whether the client waits for `100 Continue` before it sends the body */
  constructor(
    message: IncomingMessage,
    scheme: string,
    to: ServerResponse,
    expectsContinue: boolean,
  ) {
    this.#message = message;
    this.#scheme = scheme;
    this.#to = to;
    this.#isAwaited = expectsContinue;
    this.method = message.method ?? "GET";
    this.headers = headersOnNode(message);
  }

  /** Removes the listeners that have read a message's body, which refer to its whole request. */
  static forgetBody(message: IncomingMessage): void {
    // `removeAllListeners()` would turn the message's table of listeners into a slow dictionary.
    for (const event of BODY_EVENTS) {
      for (const listener of message.listeners(event)) message.off(event, listener as () => void);
    }
  }

  /** Aborts when the client disconnects before it has the whole response. */
  get signal(): AbortSignal {
    if (this.#leaving === undefined) {
      const leaving = this.#leaving = new AbortController();
      const to = this.#to;
      // With HTTP/2, a response also counts as finished if the client has cancelled it.
      const abortIfUnfinished = () => (to.writableEnded && to.writableFinished) || leaving.abort();
      if (isGone(to)) abortIfUnfinished();
      else to.once("close", abortIfUnfinished);
    }
    return this.#leaving.signal;
  }

  /** Fails a body that is still arriving, so that the handler can respond during shutdown. */
  breakOff(): void {
    if (!this.#message.complete) this.#failBody?.(new Error("the server stops"));
  }

  get url(): string {
    return this.#url ??= this.#findUrl();
  }

  get body(): ReadableStream<Uint8Array<ArrayBuffer>> | null {
    if (this.#body !== undefined) return this.#body;
    const { headers } = this, { httpVersionMajor } = this.#message;
    const isSent = headers.has("content-length") || headers.has("transfer-encoding") ||
      (httpVersionMajor === 2 && this.method !== "GET" && this.method !== "HEAD");
    if (!isSent) return this.#body = null;
    return this.#body = this.#stream();
  }

  bytes(): Promise<Uint8Array<ArrayBuffer>> {
    const message = this.#message, pieces: Buffer<ArrayBuffer>[] = [];
    this.#askForBody();
    // A request that has waited is in V8's old generation. Listeners on it would keep everything
    // that they refer to alive until the next major collection.
    if (message.complete && message.httpVersionMajor === 1 && !message.destroyed) {
      for (let piece = message.read(); piece !== null; piece = message.read()) pieces.push(piece);
      return Promise.resolve(join(pieces));
    }
    return new Promise((resolve, reject) => {
      message.on("data", (piece: Buffer<ArrayBuffer>) => pieces.push(piece));
      this.#onEnd(() => resolve(join(pieces)), reject);
    });
  }

  #askForBody(): void {
    if (this.#isAwaited) this.#to.writeContinue();
    this.#isAwaited = false;
  }

  /**
   * The stream doesn't touch the message before its first read. Its listener pauses the message,
   * which would keep the body of a rejected request from being drained.
   */
  #stream(): ReadableStream<Uint8Array<ArrayBuffer>> {
    const message = this.#message;
    let isStarted = false, isOver = false;
    const start = (controller: ReadableStreamDefaultController<Uint8Array<ArrayBuffer>>) => {
      isStarted = true;
      this.#askForBody();
      message.on("data", (piece: Buffer<ArrayBuffer>) => {
        if (isOver) return;
        controller.enqueue(new Uint8Array(piece.buffer, piece.byteOffset, piece.length));
        message.pause();
      });
      const end = (finish: () => void) => {
        if (!isOver) finish();
        isOver = true;
      };
      this.#onEnd(
        () => end(() => controller.close()),
        (reason) => end(() => controller.error(reason)),
      );
    };
    return new ReadableStream(
      {
        pull: (controller) => {
          if (!isStarted) start(controller);
          message.resume();
        },
        cancel: () => {
          // Discard the rest of the body. Destroying `message` instead would end the connection
          // before the response is sent.
          isOver = true;
          message.resume();
        },
      },
      { highWaterMark: 0 },
    );
  }

  /** Calls `done` when the body is complete, or `fail` if it breaks off. */
  #onEnd(done: () => void, fail: (reason: Error) => void): void {
    const message = this.#message;
    const broken = () => fail(new Error("the client has disconnected"));
    // The client may have left while the request was queued. No further events would arrive.
    if (message.destroyed) return broken();
    this.#failBody = fail;
    // With HTTP/2, a truncated body also emits `end`, so check whether the request was aborted.
    // These events only occur once anyway, and `on()` is cheaper than `once()`.
    message.on("end", () => message.aborted ? broken() : done());
    message.on("error", fail);
    message.on("close", () => message.complete || broken());
  }

  #findUrl(): string {
    const { headers } = this, { url = "/" } = this.#message;
    // Clients can send an absolute URL, as they would to a proxy.
    if (!url.startsWith("/")) return url;
    const authority = headers.get("host") ?? headers.get(":authority") ?? "localhost";
    return `${this.#scheme}://${authority}${url}`;
  }
}

function join(pieces: Buffer<ArrayBuffer>[]): Uint8Array<ArrayBuffer> {
  const all = pieces.length === 1 ? pieces[0] as Buffer<ArrayBuffer> : Buffer.concat(pieces);
  return new Uint8Array(all.buffer, all.byteOffset, all.length);
}
