/**
 * A server on this machine whose responses are written by the test, as a language model would.
 *
 * @module
 */

import { createServer, type IncomingHttpHeaders, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";

/** A request that has arrived. */
export interface ReceivedRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
  /** The response, whose headers are not sent yet. */
  readonly response: ServerResponse;
  /** Resolves when the connection ends. */
  readonly over: Promise<void>;
}

/** The server, see {@linkcode givenUpstream}. */
export interface GivenUpstream extends AsyncDisposable {
  /** `http://localhost:PORT` */
  readonly url: string;
  /** Number of requests that have arrived. */
  readonly count: number;
  /** Waits for the next request. */
  next(): Promise<ReceivedRequest>;
}

/** Starts a server. It responds to nothing by itself. */
export async function givenUpstream(): Promise<GivenUpstream> {
  const arrived: ReceivedRequest[] = [];
  const waiting: ((asked: ReceivedRequest) => void)[] = [];
  let count = 0;
  const server = createServer(async (request, response) => {
    const over = new Promise<void>((resolve) => response.on("close", resolve));
    const pieces: Uint8Array[] = [];
    for await (const piece of request) pieces.push(piece);
    const body = await new Blob(pieces as BlobPart[]).text();
    const { method = "", url: path = "", headers } = request;
    const asked = { method, path, headers, body, response, over };
    count++;
    const deliver = waiting.shift();
    if (deliver === undefined) arrived.push(asked);
    else deliver(asked);
  });
  await new Promise<void>((resolve) => server.listen(0, "localhost", resolve));
  return {
    url: `http://localhost:${(server.address() as AddressInfo).port}`,
    get count() {
      return count;
    },
    next: async () => arrived.shift() ?? await new Promise((resolve) => waiting.push(resolve)),
    async [Symbol.asyncDispose]() {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}
