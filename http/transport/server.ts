/**
 * Starts the HTTP server of Deno or Node.
 *
 * @module
 */

import type { CertifiedKey } from "../../io/mod.ts";
import { isDeno } from "../../io/runtime.ts";
import { listenOnHost } from "../../io/socket.ts";
import type { Handler } from "../handler.ts";
import { serveOnDeno } from "./deno_server.ts";
import { serveOnNodejs } from "./nodejs_server.ts";

/** How to listen. */
export interface ServerOptions {
  readonly hostname: string;
  /** 0 selects a free port. */
  readonly port: number;
  /** Whether other threads can listen on the same port. */
  readonly reusePort: boolean;
  /** Number of listening sockets. More than one need `reusePort`. */
  readonly sockets: number;
  /** Certificate for HTTPS; undefined for HTTP. */
  readonly tls: CertifiedKey | undefined;
  /**
   * Whether file handles are scarce, so that connections without a request should be closed. Only
   * used on Node. Deno's server ends when it can't accept a connection.
   */
  readonly isFull: () => boolean;
}

/** A listening server. */
export interface HttpServer {
  readonly hostname: string;
  readonly port: number;
  /** Rejects if the server can't accept connections any more. */
  readonly finished: Promise<void>;
  /** Stops accepting connections. Resolves when all current requests are finished. */
  shutdown(): Promise<void>;
}

/** Listens and handles requests. @throws if the address is in use or doesn't exist */
export function serve(handle: Handler, options: ServerOptions): Promise<HttpServer> {
  const start = isDeno ? serveOnDeno : serveOnNodejs;
  return listenOnHost(
    options.hostname,
    async (hostname) => await start(handle, { ...options, hostname }),
  );
}
