import type { ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { Aside, OpenRequest } from "./aside.ts";
import { isGone } from "./nodejs_reply.ts";
import type { Arrival } from "./stalled_clients.ts";

/** The server at which a request has arrived. */
export interface Responder {
  /** Drops all that the server has made for a request, including the promise for its reply. */
  setAside(socket: Socket, to: ServerResponse): void;
  resume(socket: Socket, to: ServerResponse): OpenRequest;
}

/** The client of a request on Node. */
export class NodejsArrival implements Arrival {
  readonly remoteAddr: Arrival["remoteAddr"];
  readonly response: ServerResponse;
  readonly #server: Responder;
  readonly #socket: Socket;

  constructor(server: Responder, socket: Socket, response: ServerResponse) {
    this.remoteAddr = { hostname: socket.remoteAddress, port: socket.remotePort };
    this.response = response;
    this.#server = server;
    this.#socket = socket;
  }

  get httpVersion(): string {
    return this.response.req.httpVersion;
  }

  get hasLeft(): boolean {
    return isGone(this.response);
  }

  get completed(): Promise<void> {
    const to = this.response;
    return new Promise((resolve) => isGone(to) ? resolve() : to.once("close", resolve));
  }

  setAside(): Aside {
    this.#server.setAside(this.#socket, this.response);
    return new NodejsAside(this.#server, this.#socket, this.response);
  }
}

class NodejsAside implements Aside {
  readonly #server: Responder;
  readonly #socket: Socket;
  readonly #to: ServerResponse;

  constructor(server: Responder, socket: Socket, to: ServerResponse) {
    this.#server = server;
    this.#socket = socket;
    this.#to = to;
  }

  resume(): OpenRequest {
    return this.#server.resume(this.#socket, this.#to);
  }
}
