/**
 * A `fetch` that reaches the handlers of simulated machines, and never a socket.
 *
 * By default, each request has its own connection. Both directions deliver in order, on the
 * simulated clock, and bodies are streams in memory, so a seed decides when everything arrives. Errors
 * have the texts of Deno, by which the client and `ursulactl` know whether a request was sent.
 *
 * @module
 */

import type { Reply } from "../../http/reply.ts";
import { SharedBody } from "../../http/transport/shared_body.ts";
import { type Clock, pause } from "../../io/mod.ts";
import { SimProcess } from "./globals.ts";
import type { SimHost, SimServer } from "./host.ts";
import type { SimRandom } from "./random.ts";
import type { Trace } from "./trace.ts";

/** Random faults. Their probabilities are between 0 and 1, and 0 by default. */
export interface SimHttpFaults {
  /** The connection breaks before the server has the request. */
  lostRequest: number;
  /** The connection breaks after the server has responded. */
  lostResponse: number;
  /** The sender doesn't notice one of these two, and waits until it gives up. */
  silent: number;
}

/** A request that has reached a server. */
export interface SeenRequest {
  /** Counts the requests of a run. */
  readonly id: number;
  /** The name of the {@linkcode SimProcess}, or `client` without one. */
  readonly sender: string;
  readonly method: string;
  readonly url: URL;
  readonly headers: Headers;
}

/** What a handler has responded, even if the sender never gets it. */
export interface SeenResponse {
  readonly status: number;
  /** The code in the body of an error. */
  readonly code: string | undefined;
  readonly headers: Headers;
}

/** Called just before the handler. The result is called when the handler responds, if it does. */
export type HttpObserver = (request: SeenRequest) => ((response: SeenResponse) => void) | void;

/** Options of a {@linkcode SimHttp}. */
export interface SimHttpOptions {
  readonly clock: Clock;
  readonly random: SimRandom;
  /** Finds a machine. Undefined if there is none with this name. */
  readonly hostOf: (hostname: string) => SimHost | undefined;
  readonly trace?: Pick<Trace, "line">;
  /** Maximum time for one direction. @default 2 */
  readonly latencyMsMax?: number;
}

/** The network between programs and the HTTP ports of a cluster. */
export class SimHttp {
  readonly faults: SimHttpFaults = { lostRequest: 0, lostResponse: 0, silent: 0 };
  /** Names of machines that can't be reached. Open connections break when they carry something. */
  readonly unreachable = new Set<string>();
  /** What one of them throws is an unhandled rejection. */
  readonly observers = new Set<HttpObserver>();
  readonly options: SimHttpOptions;
  readonly #addresses = new Map<string, string>();
  readonly #connections = new WeakMap<Promise<void>, Set<() => void>>();
  #count = 0;

  constructor(options: SimHttpOptions) {
    this.options = options;
  }

  /** Like the global one, but it follows no redirects and asks for no compression. */
  readonly fetch: typeof fetch = (input, init) => this.#fetch(input, init);

  /** Returns a `fetch` whose requests arrive in order and from one port, as with HTTP/2. */
  multiplexed(): typeof fetch {
    const session = { id: ++this.#count, arrivalMs: 0 };
    return (input, init) => this.#fetch(input, init, session);
  }

  #fetch(input: RequestInfo | URL, init?: RequestInit, session?: Session): Promise<Response> {
    return new Promise((resolve, reject) => {
      const owner = SimProcess.current;
      if (owner?.isKilled) return;
      // A `Request` follows a signal through weak references, which the garbage collector ends.
      const signal = init?.signal ?? (input instanceof Request ? input.signal : undefined);
      signal?.throwIfAborted();
      const request = new Request(input, { ...init, signal: null });
      const isChunked = init?.body instanceof ReadableStream;
      const call = { id: ++this.#count, owner, request, isChunked, signal, resolve, reject };
      SimProcess.outside(() => void new Connection(this, { ...call, session }).run());
    });
  }

  /** The IP address of a sender. Each name has its own. */
  addressOf(sender: string): string {
    const number = this.#addresses.size + 1;
    const address = this.#addresses.get(sender) ?? `10.1.${number >> 8}.${number & 255}`;
    this.#addresses.set(sender, address);
    return address;
  }

  /** Functions to call when a server closes. Unlike reactions to a promise, they can be removed. */
  onClose({ closed }: SimServer): Set<() => void> {
    const known = this.#connections.get(closed);
    if (known !== undefined) return known;
    const calls = new Set<() => void>();
    this.#connections.set(closed, calls);
    closed.then(() => {
      this.#connections.delete(closed);
      for (const call of calls) call();
    });
    return calls;
  }
}

/** What the requests of a multiplexed connection share. */
interface Session {
  readonly id: number;
  /** When its latest request reaches the server. */
  arrivalMs: number;
}

/** A call of `fetch`. */
interface Call {
  readonly id: number;
  readonly session: Session | undefined;
  readonly owner: SimProcess | undefined;
  readonly request: Request;
  /** Whether the length of the body is unknown. */
  readonly isChunked: boolean;
  readonly signal: AbortSignal | undefined;
  readonly resolve: (response: Response) => void;
  readonly reject: (reason: unknown) => void;
}

const REFUSED = "client error (Connect): tcp connect error: Connection refused (os error 111)";
const NO_ROUTE = "client error (Connect): tcp connect error: No route to host (os error 113)";
const NO_NAME = "client error (Connect): dns error: failed to lookup address information";
const LOST = "client error (SendRequest): connection closed before message completed";
const BROKEN_BODY = "error reading a body from connection";

/** How much of a body is under way before its writer has to wait for the reader. */
const WINDOW_BYTES = 256 * 1024;
const NO_BODY = [204, 205, 304];
const EPHEMERAL_PORT = 32_768;

/** One request and its response. */
class Connection {
  readonly #http: SimHttp;
  readonly #call: Call;
  readonly #url: URL;
  readonly #sender: string;
  /** Aborted when the server has noticed that the connection is gone. */
  readonly #atServer = new AbortController();
  /** Aborted when the sender has noticed it, or has given up. */
  readonly #atSender = new AbortController();
  #server: SimServer | undefined;
  #onClose: Set<() => void> | undefined;
  /** Whether nothing more can be sent. */
  #isOver = false;
  #hasArrived = false;
  #hasResponse = false;
  /** When the last thing that is under way to the sender arrives. */
  #arrivalMs = 0;
  /** Lets a body continue that waits for its reader. */
  #onRoom = () => {};

  constructor(http: SimHttp, call: Call) {
    this.#http = http;
    this.#call = call;
    this.#url = new URL(call.request.url);
    this.#sender = call.owner?.name ?? "client";
    call.signal?.addEventListener("abort", this.#onAbort);
    call.owner?.onKill.add(this.#hangUp);
  }

  async run(): Promise<void> {
    const { request, isChunked, session } = this.#call;
    const { faults, options: { clock, random, hostOf } } = this.#http;
    const { hostname, port } = this.#url;
    this.#note(`${this.#sender} ${request.method} ${request.url}`);
    const delayMs = session && this.#delayIn(session);
    const bytes = isChunked || request.body === null ? undefined : await request.bytes();
    await pause(clock, delayMs ?? this.#latencyMs());
    const host = hostOf(hostname);
    if (host === undefined) return this.#break(NO_NAME);
    if (this.#http.unreachable.has(hostname)) return this.#break(NO_ROUTE);
    const server = this.#server = host.serverAt(Number(port || 80));
    if (server === undefined) return this.#break(REFUSED);
    if (random.chance(faults.lostRequest)) return this.#break(LOST, random.chance(faults.silent));
    // A request that was under way when its sender gave up still arrives, also after a pause.
    let isClosed = false;
    const onClose = () => {
      isClosed = true;
    };
    const closing = this.#onClose = this.#http.onClose(server).add(onClose);
    if (!this.#isOver) closing.add(this.#onServerClosed);
    await server.awake();
    closing.delete(onClose);
    if (isClosed) return;
    this.#hasArrived = true;
    if (this.#isOver) this.#tellServer();
    const reply = await this.#handle(server, bytes);
    if (!this.#isOver && random.chance(faults.lostResponse)) {
      this.#break(LOST, random.chance(faults.silent));
    }
    this.#respond(reply);
  }

  async #handle(server: SimServer, bytes: Uint8Array<ArrayBuffer> | undefined): Promise<Reply> {
    const { id, request: { method, url, headers: given, body: stream }, isChunked } = this.#call;
    const headers = new Headers(given);
    headers.set("host", this.#url.host);
    if (isChunked) headers.set("transfer-encoding", "chunked");
    else if (bytes !== undefined || method === "POST" || method === "PUT") {
      headers.set("content-length", `${bytes?.length ?? 0}`);
    }
    headers.delete("accept-encoding");
    const body = isChunked && stream !== null ? this.#upload(stream) : bytes;
    const received = new Request(url, { method, body });
    const seen = { id, sender: this.#sender, method, url: this.#url, headers };
    const observers = Array.from(this.#http.observers, (observer) => observer(seen));
    const remoteAddr = {
      hostname: this.#http.addressOf(this.#sender),
      port: EPHEMERAL_PORT + (this.#call.session?.id ?? id) % EPHEMERAL_PORT,
    };
    const { signal } = this.#atServer;
    const reply = await server.handle(
      { method, url, headers, signal, body: received.body, bytes: () => received.bytes() },
      { remoteAddr },
    );
    const { status } = reply;
    const code = status >= 400 ? codeOf(reply.body) : undefined;
    this.#note(code === undefined ? `${status}` : `${status} ${code}`);
    for (const observer of observers) {
      observer?.({ status, code, headers: new Headers(reply.headers) });
    }
    return reply;
  }

  /** Returns the stream in which the server gets a body of unknown length. */
  #upload(source: ReadableStream<Uint8Array>): ReadableStream<Uint8Array> {
    const reader = source.getReader();
    const { signal } = this.#atServer;
    return new ReadableStream(
      {
        start: (controller) =>
          whenAborted(signal, () => {
            controller.error(new TypeError(BROKEN_BODY));
            reader.cancel().catch(() => {});
          }),
        pull: async (controller) => {
          const part = await reader.read().catch((reason) => this.#giveUp(reason));
          await pause(this.#http.options.clock, this.#latencyMs());
          await this.#server?.awake();
          if (part === undefined || !this.#canCarry()) {
            return await new Promise(() => {});
          }
          if (part.done) controller.close();
          else controller.enqueue(part.value.slice());
        },
        cancel: (reason) => reader.cancel(reason),
      },
      { highWaterMark: 0 },
    );
  }

  #respond({ status, headers: given, body: content }: Reply): void {
    const headers = new Headers(given);
    const isStream = content instanceof ReadableStream;
    const hasBody = this.#call.request.method !== "HEAD" && !NO_BODY.includes(status);
    if (hasBody && !isStream) headers.set("content-length", `${bytesOf(content).length}`);
    const isSent = this.#canCarry();
    if (isStream && !(hasBody && isSent)) content.cancel().catch(() => {});
    if (!isSent) return;
    const source = isStream ? content : ReadableStream.from([bytesOf(content)]);
    this.#deliver(() => {
      const response = new Response(body, { status, headers });
      this.#hasResponse = true;
      this.#call.resolve(Object.defineProperty(response, "url", { value: this.#url.href }));
      if (body === null) this.#release();
    });
    const body = hasBody ? this.#download(source) : null;
    if (body === null) this.#isOver = true;
  }

  /** Returns the stream in which the sender gets a body. */
  #download(source: ReadableStream<Uint8Array>): ReadableStream<Uint8Array> {
    return new ReadableStream(
      {
        start: (controller) => void this.#copy(source.getReader(), controller),
        pull: () => this.#onRoom(),
        cancel: (reason) => this.#giveUp(reason),
      },
      { highWaterMark: WINDOW_BYTES, size: (bytes) => bytes.length },
    );
  }

  async #copy(
    from: ReadableStreamDefaultReader<Uint8Array>,
    to: ReadableStreamDefaultController<Uint8Array>,
  ): Promise<void> {
    const { signal } = this.#atSender;
    whenAborted(signal, () => to.error(signal.reason));
    whenAborted(this.#atServer.signal, () => void from.cancel().catch(() => {}));
    let bytesUnderWay = 0;
    for (;;) {
      const part = await from.read().catch(() => this.#break(LOST));
      if (part === undefined || !this.#canCarry()) return;
      if (part.done) break;
      // The server may use its buffer again.
      const bytes = new Uint8Array(part.value);
      bytesUnderWay += bytes.length;
      this.#deliver(() => {
        bytesUnderWay -= bytes.length;
        if (bytes.length > 0) to.enqueue(bytes);
        this.#onRoom();
      });
      while (bytesUnderWay >= (to.desiredSize ?? 0)) {
        await new Promise<void>((resolve) => this.#onRoom = resolve);
        await this.#server?.awake();
      }
    }
    this.#isOver = true;
    this.#deliver(() => {
      to.close();
      this.#release();
    });
  }

  #canCarry(): boolean {
    if (this.#http.unreachable.has(this.#url.hostname)) this.#break(LOST);
    return !this.#isOver;
  }

  /** Calls `arrive` at the sender, after everything that was sent before. */
  #deliver(arrive: () => void): void {
    const { clock } = this.#http.options;
    const nowMs = clock.monotonicMs();
    // With equal times, rounding could change the order.
    this.#arrivalMs = Math.max(this.#arrivalMs + 0.001, nowMs + this.#latencyMs());
    clock.setTimer(this.#arrivalMs - nowMs, () => {
      if (!this.#atSender.signal.aborted && !this.#call.owner?.isKilled) arrive();
    });
  }

  /** The network or the server ends the connection. What is under way still arrives. */
  #break(why: string, isSilent = false): void {
    if (this.#isOver) return;
    this.#note(isSilent ? "lost silently" : why);
    this.#tellServer();
    if (isSilent) return;
    this.#deliver(() => {
      const cause = new Error(`error sending request for url (${this.#url}): ${why}`);
      const error = new TypeError("fetch failed", { cause });
      this.#fail(this.#hasResponse ? new TypeError(BROKEN_BODY) : error);
    });
  }

  #giveUp(reason: unknown): void {
    this.#hangUp();
    if (!this.#call.owner?.isKilled) this.#fail(reason);
  }

  readonly #onAbort = () => this.#giveUp(this.#call.signal?.reason);

  readonly #onServerClosed = () => this.#break(LOST);

  readonly #hangUp = () => {
    if (this.#isOver) return;
    this.#note("closed by its sender");
    this.#tellServer();
  };

  #tellServer(): void {
    this.#isOver = true;
    this.#onClose?.delete(this.#onServerClosed);
    // The end of a connection can't overtake its request.
    if (!this.#hasArrived) return;
    this.#http.options.clock.setTimer(this.#latencyMs(), async () => {
      await this.#server?.awake();
      this.#atServer.abort();
    });
  }

  #fail(reason: unknown): void {
    this.#release();
    this.#atSender.abort(reason);
    this.#call.reject(reason);
  }

  #release(): void {
    this.#call.signal?.removeEventListener("abort", this.#onAbort);
    this.#call.owner?.onKill.delete(this.#hangUp);
    this.#onClose?.delete(this.#onServerClosed);
  }

  /** Returns a latency with which this request arrives after the earlier ones of its session. */
  #delayIn(session: Session): number {
    const nowMs = this.#http.options.clock.monotonicMs();
    session.arrivalMs = Math.max(session.arrivalMs + 0.001, nowMs + this.#latencyMs());
    return session.arrivalMs - nowMs;
  }

  #latencyMs(): number {
    const { random, latencyMsMax = 2 } = this.#http.options;
    return random.next() * latencyMsMax;
  }

  #note(text: string): void {
    this.#http.options.trace?.line(`http ${this.#call.id} ${text}`);
  }
}

function whenAborted(signal: AbortSignal, call: () => void): void {
  if (signal.aborted) call();
  else signal.addEventListener("abort", call);
}

function bytesOf(body: Exclude<Reply["body"], ReadableStream>): Uint8Array {
  if (body instanceof SharedBody) return body.bytes;
  return body instanceof Uint8Array ? body : new TextEncoder().encode(body ?? "");
}

function codeOf(body: Reply["body"]): string | undefined {
  if (body instanceof ReadableStream) return undefined;
  try {
    return JSON.parse(new TextDecoder().decode(bytesOf(body))).error.code;
  } catch {
    return undefined;
  }
}
