/**
 * `node.fetch`, which is both a handler for an app's HTTP server and a `fetch` for its clients.
 *
 * @module
 */

import { type Clock, pause } from "../../io/mod.ts";
import type { Handler } from "../handler.ts";
import { passOn } from "../location.ts";
import { type Reply, respondError, respondFailure } from "../reply.ts";
import type { HttpRequest } from "../request.ts";
import { fetchLocally, type LocalServer } from "./local_fetch.ts";
import { responseOf } from "./response.ts";
import { GRACE_MS } from "./serve.ts";

/** What servers pass to a handler after the request. Hono passes it on as its `env`. */
interface ConnectionInfo {
  /** From `Deno.serve()`. A Unix socket has no host name. */
  readonly remoteAddr?: { readonly hostname?: unknown };
  /** From `@hono/node-server`. */
  readonly incoming?: {
    readonly httpVersion?: string;
    readonly socket?: { readonly remoteAddress?: unknown };
  };
}

/** On a Unix socket, Deno gives requests the scheme `http+unix`. */
const SOCKET_SCHEME = /^(https?)\+\w+/;
const CONNECTION_FIELDS = ["remoteAddr", "incoming"];
/** The options of `fetch()` that have an effect without a network. */
const INIT_FIELDS = ["method", "headers", "body", "signal", "redirect"];

/** The counterpart of a `Listener` for the requests of an embedding app. */
export class EmbeddedServer implements LocalServer {
  readonly publicUrl: string | undefined;
  readonly #handle: Handler;
  readonly #clock: Pick<Clock, "setTimer">;
  /** For each request without a response, the function that gives up on it. */
  readonly #pending = new Set<() => void>();
  readonly #drained = new AbortController();
  #isStopped = false;

  constructor(handle: Handler, clock: Pick<Clock, "setTimer">, publicUrl: string | undefined) {
    this.#handle = handle;
    this.#clock = clock;
    this.publicUrl = publicUrl;
  }

  readonly fetch = (input: Request | string | URL, extra?: unknown): Promise<Response> =>
    typeof input === "string" || input instanceof URL || isInit(extra)
      ? fetchLocally(this, input, extra as RequestInit | undefined)
      : this.respond(input, extra as ConnectionInfo | undefined);

  async respond(request: Request, info?: ConnectionInfo): Promise<Response> {
    if (this.#isStopped) return responseOf(respondError("shutting_down"));
    const { promise, resolve, reject } = Promise.withResolvers<Reply>();
    const isRead = request.method === "GET" || request.method === "HEAD";
    const giveUp = (): void =>
      resolve(
        isRead ? respondError("shutting_down") : respondFailure({ unavailable: "outcome_unknown" }),
      );
    // Without the port, `StalledClients` leaves the connection alone, which belongs to the app.
    const remoteAddr = { hostname: hostnameOf(info) };
    const arrival = { remoteAddr, httpVersion: info?.incoming?.httpVersion, isEmbedded: true };
    this.#handle(passOn(withHttpScheme(request)), arrival).then(resolve, reject);
    this.#pending.add(giveUp);
    try {
      return responseOf(await promise);
    } finally {
      this.#pending.delete(giveUp);
      if (this.#isStopped && this.#pending.size === 0) this.#drained.abort();
    }
  }

  /** Rejects new requests, and gives the current ones some time to finish. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    if (this.#pending.size > 0) await pause(this.#clock, GRACE_MS, this.#drained.signal);
    this.abandon();
  }

  /** Rejects new requests, and ends the current ones at once. */
  abandon(): void {
    this.#isStopped = true;
    for (const giveUp of this.#pending) giveUp();
  }
}

function withHttpScheme(request: Request): HttpRequest {
  if (!SOCKET_SCHEME.test(request.url)) return request;
  return {
    url: request.url.replace(SOCKET_SCHEME, "$1"),
    method: request.method,
    headers: request.headers,
    body: request.body,
    bytes: () => request.bytes(),
    get signal() {
      return request.signal;
    },
  };
}

function isInit(extra: unknown): boolean {
  if (typeof extra !== "object" || extra === null) return false;
  const has = (name: string) => name in extra;
  return !CONNECTION_FIELDS.some(has) && INIT_FIELDS.some(has);
}

function hostnameOf(info: ConnectionInfo | undefined): string | undefined {
  try {
    const hostname = info?.remoteAddr?.hostname ?? info?.incoming?.socket?.remoteAddress;
    return typeof hostname === "string" ? hostname : undefined;
  } catch {
    // Deno's getter throws once the app has responded to the visitor.
    return undefined;
  }
}
