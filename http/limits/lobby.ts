/**
 * Lets small writes enter the queue for writes before their handler is called.
 *
 * Minor collections copy whatever waits twice, and a major one then has to mark and sweep it. For a
 * write with its exchange, command and closures, that takes as long as the write itself. So while
 * writes have to wait, a small one waits as its request and its body alone.
 *
 * Any other write goes to its handler, and then joins the same queue. So it can't overtake a waiting
 * write of its caller and stream.
 *
 * @module
 */

import type { Clock } from "../../io/mod.ts";
import { parseDecimal } from "../../protocol/mod.ts";
import { SMALL_BYTES_MAX } from "../../shard/mod.ts";
import type { Credentials, Gate } from "../auth/mod.ts";
import type { Reply } from "../reply.ts";
import type { HttpRequest } from "../request.ts";
import type { BodyReader } from "../transport/body.ts";
import type { Arrival } from "../transport/stalled_clients.ts";
import type { Limiter } from "./mod.ts";
import type { EarlyWrite, Turn, WriteQueue } from "./write_queue.ts";

/** A request that the lobby has taken. */
export interface HeldRequest {
  readonly request: HttpRequest;
  readonly arrival: Arrival;
  /** Undefined without an auth file. */
  readonly credentials: Credentials | undefined;
  /** When the request arrived, by the monotonic clock. */
  readonly startMs: number;
  readonly resolve: (reply: Reply) => void;
}

/** Options of {@linkcode Lobby}. */
export interface LobbyOptions {
  readonly clock: Clock;
  readonly writes: WriteQueue;
  readonly bodies: BodyReader;
  readonly limiter: Limiter;
  readonly gate?: Gate | undefined;
  /** Returns the stream of a request whose route uses the queue for writes. */
  readonly streamOf: (request: HttpRequest) => string | undefined;
  /** Calls a request's handler. There is no turn if its body couldn't be read. Must not throw. */
  readonly handle: (held: HeldRequest, turn: Turn | undefined) => void;
}

/** Decides which requests wait before their handler; see the module comment. */
export class Lobby {
  readonly #options: LobbyOptions;

  constructor(options: LobbyOptions) {
    this.#options = options;
  }

  /** Returns whether a request waits here. If so, it is handled later, and must be left alone. */
  takes(
    request: HttpRequest,
    arrival: Arrival | undefined,
    resolve: (reply: Reply) => void,
  ): boolean {
    const options = this.#options, { writes, gate, limiter } = options;
    if (!writes.isCrowded || arrival === undefined || arrival.isEmbedded) return false;
    const key = isSmallWrite(request) ? options.streamOf(request) : undefined;
    if (key === undefined) return false;
    // A token that isn't verified could claim to be any caller.
    const credentials = gate?.recognize(request.headers);
    if (gate !== undefined && credentials === undefined) return false;
    // Limits have to count a write when it arrives. Writes that were sent within a rate limit would
    // exceed it if they were counted in the bursts in which they leave the queue.
    if (limiter.limitsWritesOf(credentials)) return false;
    // Deno can't tell the address once the client has left, so have the arrival remember it.
    void arrival.remoteAddr;
    new HeldWrite(options, key, request, arrival, credentials, resolve).enter();
    return true;
  }
}

/** Whether a request's body is short, and comes without being asked for. */
function isSmallWrite({ method, headers }: HttpRequest): boolean {
  if (method !== "POST" && method !== "PUT") return false;
  const length = parseDecimal(headers.get("content-length") ?? "");
  return length !== undefined && length <= SMALL_BYTES_MAX && !headers.has("expect");
}

/** All that the server keeps of a waiting write, in one object. */
class HeldWrite implements HeldRequest, EarlyWrite {
  readonly key: string;
  readonly request: HttpRequest;
  readonly arrival: Arrival;
  readonly credentials: Credentials | undefined;
  readonly startMs: number;
  readonly resolve: (reply: Reply) => void;
  bytes = 0;
  readonly #options: LobbyOptions;

  constructor(
    options: LobbyOptions,
    key: string,
    request: HttpRequest,
    arrival: Arrival,
    credentials: Credentials | undefined,
    resolve: (reply: Reply) => void,
  ) {
    this.#options = options;
    this.key = key;
    this.request = request;
    this.arrival = arrival;
    this.credentials = credentials;
    this.startMs = options.clock.monotonicMs();
    this.resolve = resolve;
  }

  get waitedMs(): number {
    return this.#options.bodies.waitedMs(this.request);
  }

  /** Reads the body, and then enters the queue. */
  enter(): void {
    const { bodies, writes, limiter, handle } = this.#options;
    const caller = limiter.callerOf(this);
    bodies.readThen(this.request, SMALL_BYTES_MAX, (body) => {
      this.request.arrived = body;
      if (typeof body === "string") return handle(this, undefined);
      this.bytes = body.length;
      bodies.budget.add(this.bytes);
      writes.addEarly(caller, this);
    });
  }

  handle(turn: Turn): void {
    this.#options.bodies.budget.remove(this.bytes);
    this.#options.handle(this, turn);
  }
}
