/**
 * An HTTP proxy on loopback, in which a test decides what becomes of each request.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import {
  Agent,
  createServer,
  type IncomingHttpHeaders,
  type IncomingMessage,
  request as send,
  type Server,
  type ServerResponse,
} from "node:http";
import type { AddressInfo } from "node:net";

/** A client's request, with its whole body. */
export interface ProxyRequest {
  readonly method: string;
  readonly path: string;
  /** Empty, or with its `?`. */
  readonly query: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
  /** Aborted when the client has its response, or has left. */
  readonly signal: AbortSignal;
}

/** A response. A body that throws breaks the connection after its earlier chunks. */
export interface ProxyResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Iterable<Buffer> | AsyncIterable<Buffer>;
}

/** Sends a request to the server. */
export type Forward = (request: ProxyRequest) => Promise<ProxyResponse>;

/** Returns the response for a client. A handler that throws breaks the connection. */
export type Handler = (
  request: ProxyRequest,
  forward: Forward,
) => ProxyResponse | Promise<ProxyResponse>;

/** Waits for the whole body of a response. */
export async function bodyOf({ body }: ProxyResponse): Promise<Buffer> {
  return Buffer.concat(await Array.fromAsync(body));
}

/** Returns a correctly framed response with another body. */
export function withBody(response: ProxyResponse, body: ProxyResponse["body"]): ProxyResponse {
  const { "content-length": _, ...headers } = response.headers;
  return { status: response.status, headers, body };
}

/** The proxy. */
export class HttpProxy implements AsyncDisposable {
  readonly #target: string;
  readonly #handler: Handler;
  readonly #server: Server;
  readonly #agent = new Agent({ keepAlive: true });

  private constructor(target: string, handler: Handler) {
    this.#target = target;
    this.#handler = handler;
    // Closing an idle connection could break a request, in a test that hasn't asked for that.
    this.#server = createServer({ keepAliveTimeout: 0 }, (incoming, outgoing) => {
      this.#serve(incoming, outgoing).catch(() => outgoing.destroy());
    });
  }

  /** Starts a proxy for the server at the URL `target`. */
  static async start(target: string, handler: Handler): Promise<HttpProxy> {
    const proxy = new HttpProxy(target, handler);
    await new Promise<void>((resolve) => proxy.#server.listen(0, "127.0.0.1", resolve));
    return proxy;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Breaks all connections of clients. They can open new ones. */
  disconnect(): void {
    this.#server.closeAllConnections();
  }

  /** Sends a request to the server. */
  readonly forward: Forward = ({ method, path, query, headers, body, signal }) =>
    new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const request = send(this.#target + path + query, { method, headers, agent: this.#agent });
      signal.addEventListener("abort", () => request.destroy());
      request.on("error", reject).on("response", (response) => {
        resolve({ status: response.statusCode ?? 502, headers: response.headers, body: response });
      }).end(body);
    });

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    this.disconnect();
    this.#agent.destroy();
    await closed;
  }

  async #serve(incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> {
    const end = new AbortController();
    outgoing.on("close", () => end.abort());
    const { method = "GET", url = "", headers } = incoming;
    const { pathname: path, search: query } = new URL(url, this.#target);
    const body = Buffer.concat(await Array.fromAsync(incoming));
    const request = { method, path, query, headers, body, signal: end.signal };
    const response = await this.#handler(request, this.forward);
    outgoing.writeHead(response.status, response.headers);
    for await (const chunk of response.body) {
      await new Promise((resolve) => outgoing.write(chunk, resolve));
    }
    outgoing.end();
  }
}
