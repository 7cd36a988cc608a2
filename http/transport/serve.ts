import {
  type Backoff,
  backoffMs,
  type CertifiedKey,
  type LogLine,
  messageOf,
} from "../../io/mod.ts";
import { isDeno } from "../../io/runtime.ts";
import { canSharePort } from "../../io/socket.ts";
import type { Handler } from "../handler.ts";
import { isSameKey } from "./certificates.ts";
import type { FileHandleMonitor } from "./handle_monitor.ts";
import { claimPort } from "./port_claim.ts";
import { type HttpServer, serve } from "./server.ts";

/** How to listen. */
export interface ListenOptions {
  readonly hostname: string;
  /** 0 selects a free port. */
  readonly port: number;
  /** Whether other shards listen on the same port (`reusePort`). */
  readonly shared: boolean;
  /**
   * Whether another shard of this process already listens on the port, so it is known to be ours.
   */
  readonly joins?: boolean;
  /** Whether this is the port for clients, which can open many connections at once. */
  readonly isForClients?: boolean;
  /** This shard's share of a shared port's connections, relative to other shards. @default 1 */
  readonly weight?: number;
  /** Certificate for HTTPS. By default, HTTP is used. */
  readonly tls?: CertifiedKey | undefined;
  readonly log: LogLine;
  /** Awaited before connections are closed, to give request bodies in flight time to arrive. */
  readonly settle?: () => Promise<void> | undefined;
  /** If file handles are scarce, idle connections are closed. */
  readonly handles?: FileHandleMonitor | undefined;
}

/** A server for HTTP requests. */
export interface Listener {
  readonly hostname: string;
  readonly port: number;
  /** Whether other shards can listen on the same port. */
  readonly shared: boolean;
  /** Uses this certificate for new connections. Existing connections finish their requests. */
  renew(tls: CertifiedKey): Promise<void>;
  /** Stops accepting connections. Resolves when all current requests are finished. */
  stop(): Promise<void>;
}

/** How long `stop()` waits for requests in flight. */
export const GRACE_MS = 5_000;
/** The backoff between attempts to listen on the port again. */
const BACKOFF: Backoff = { minMs: 2, maxMs: 100 };
/**
 * If a server fails after running for at least this many times the current backoff delay, the
 * backoff starts over from its minimum.
 */
const LIFE_PAUSES = 10;
/** When a server is replaced, how long the old and the new one both listen on the port. */
const TAKE_OVER_MS = 50;
/** How often to check whether file handles are scarce. */
const CHECK_MS = 1_000;
/** The minimum time between two warnings in the log. */
const LINE_MS = 60_000;
/**
 * While file handles stay scarce, idle connections are closed less and less often: the number
 * of checks in between doubles, up to this limit.
 */
const CHECKS_MAX = 32;
/**
 * Maximum listening sockets per shard. `SOCKETS_PART` also caps their share of the file handles.
 */
const SOCKETS_MAX = 32;
const SOCKETS_PART = 1 / 1_024;
/**
 * The minimum number of sockets on a shared port for a shard of weight 1. A shard's weight is
 * expressed by its number of sockets, which would be too coarse with fewer.
 */
const SHARED_SOCKETS_MIN = 8;

/** Listens and handles requests. @throws if the address is in use or doesn't exist */
export async function listen(handle: Handler, options: ListenOptions): Promise<Listener> {
  const plane = new RestartingListener(handle, options);
  await plane.begin(options);
  return plane;
}

/**
 * Runs a server, and replaces it when the certificate changes or the server fails. Deno's server
 * fails on any error in accepting a connection, such as a lack of file handles. In both cases,
 * the old server finishes its current requests.
 */
class RestartingListener implements Listener {
  hostname: string;
  port = 0;
  readonly shared: boolean;
  readonly #handle: Handler;
  readonly #log: LogLine;
  readonly #settle: ListenOptions["settle"];
  readonly #handles: FileHandleMonitor | undefined;
  readonly #sockets: number;
  #tls: CertifiedKey | undefined;
  /** The current server. Undefined for moments while it is being replaced. */
  #server: HttpServer | undefined;
  /** The shutdowns of replaced servers that are still finishing their requests. */
  readonly #leaving = new Set<Promise<void>>();
  #handleChecks: ReturnType<typeof setInterval> | undefined;
  #checks = 0;
  #checksDue = 1;
  #saidMs = -Infinity;
  #failures = 1;
  #stopped = false;

  constructor(handle: Handler, options: ListenOptions) {
    this.#handle = handle;
    this.#log = options.log;
    this.#settle = options.settle;
    this.#handles = options.handles;
    this.#sockets = socketCount(options);
    this.#tls = options.tls;
    this.shared = options.shared;
    this.hostname = options.hostname;
  }

  async begin(options: ListenOptions): Promise<void> {
    const start = (): Promise<HttpServer> => this.#serve(options.port);
    const isFirst = this.#reusesPort && options.joins !== true;
    const server = this.#server = await (isFirst ? claimPort(options, start) : start());
    this.hostname = server.hostname;
    this.port = server.port;
    if (this.#handles !== undefined) {
      this.#handleChecks = setInterval(() => this.#checkHandles(), CHECK_MS);
    }
  }

  async renew(tls: CertifiedKey): Promise<void> {
    const before = this.#tls;
    if (before !== undefined && isSameKey(before, tls)) return;
    this.#tls = tls;
    await this.#replace().catch((reason) => {
      this.#tls = before;
      throw reason;
    });
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    clearInterval(this.#handleChecks);
    let timer: ReturnType<typeof setTimeout> | undefined;
    const grace = new Promise<void>((resolve) => timer = setTimeout(resolve, GRACE_MS));
    if (this.#server !== undefined) this.#leave(this.#server);
    await Promise.race([Promise.all(this.#leaving), grace]);
    clearTimeout(timer);
  }

  async #replace(): Promise<void> {
    if (this.#stopped || this.#server === undefined) return;
    if (this.#reusesPort) {
      // Start the new server before stopping the old one, so that the port always has a listener.
      const before = this.#server;
      this.#server = await this.#serve(this.port);
      // Give the old server time to accept the connections that the kernel has queued for it.
      await sleep(TAKE_OVER_MS);
      this.#leave(before);
    } else {
      await this.#listenAgain();
    }
  }

  /** Closes idle connections, and listens again as soon as possible. */
  async #listenAgain(): Promise<void> {
    if (this.#server !== undefined) this.#leave(this.#server);
    this.#server = undefined;
    while (this.#server === undefined) {
      await sleep(this.#pauseMs);
      if (this.#stopped) return;
      try {
        this.#server = await this.#serve(this.port);
      } catch (reason) {
        if (this.#pauseMs === BACKOFF.maxMs) {
          this.#warn(`cannot listen on port ${this.port}`, reason);
        }
        this.#failures++;
      }
    }
  }

  get #pauseMs(): number {
    return backoffMs(BACKOFF, this.#failures);
  }

  #leave(server: HttpServer): void {
    const left = this.#shutDown(server).finally(() => this.#leaving.delete(left));
    this.#leaving.add(left);
  }

  async #shutDown(server: HttpServer): Promise<void> {
    await this.#settle?.();
    await server.shutdown();
  }

  get #reusesPort(): boolean {
    return this.shared || this.#sockets > 1 || (this.#tls !== undefined && canSharePort());
  }

  async #serve(port: number): Promise<HttpServer> {
    const { hostname } = this;
    const isFull = () => this.#isFull;
    const reusePort = this.#reusesPort;
    const options = { hostname, port, reusePort, sockets: this.#sockets, tls: this.#tls, isFull };
    const sinceMs = performance.now();
    const server = await serve(this.#handle, options);
    server.finished.catch((reason) => {
      this.#warn(`cannot accept connections on port ${this.port}`, reason);
      if (performance.now() - sinceMs < LIFE_PAUSES * this.#pauseMs) this.#failures++;
      else this.#failures = 1;
      if (server === this.#server && !this.#stopped) void this.#listenAgain();
    });
    return server;
  }

  get #isFull(): boolean {
    if (!this.#handles?.scarce) return false;
    this.#warn(
      `closing idle connections to port ${this.port}`,
      "the process is running out of file handles",
    );
    return true;
  }

  #checkHandles(): void {
    if (!this.#isFull) {
      this.#checks = 0;
      this.#checksDue = 1;
      return;
    }
    if (++this.#checks < this.#checksDue) return;
    this.#checks = 0;
    this.#checksDue = Math.min(2 * this.#checksDue, CHECKS_MAX);
    this.#replace().catch((reason) =>
      this.#warn(`cannot close idle connections to port ${this.port}`, reason)
    );
  }

  #warn(line: string, reason: unknown): void {
    if (performance.now() - this.#saidMs < LINE_MS) return;
    this.#saidMs = performance.now();
    this.#log(`${line}: ${messageOf(reason)}`, "warn");
  }
}

/**
 * Node accepts one connection per listening socket in each turn of the event loop. Under load, turns
 * take milliseconds and clients open more connections, which would wait for seconds on one socket.
 *
 * The kernel spreads connections evenly over the sockets of a port, so their number is also a weight.
 * Even a shard of weight 0 has one, so the others need many on Deno, too.
 */
function socketCount({ isForClients, shared, weight = 1, handles }: ListenOptions): number {
  if (!isForClients || !canSharePort()) return 1;
  const most = isDeno && !shared
    ? 1
    : Math.min(SOCKETS_MAX, Math.ceil((handles?.limit ?? 1) * SOCKETS_PART));
  return Math.max(1, Math.round(weight * Math.max(most, shared ? SHARED_SOCKETS_MIN : 1)));
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
