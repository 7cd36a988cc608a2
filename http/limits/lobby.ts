/**
 * Lets small writes enter the queue for writes before their handler is called.
 *
 * Minor collections copy whatever waits twice, and a major one then has to mark and sweep it. So
 * while writes have to wait, a small one waits as its request and its body alone.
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
import { type Aside, type OpenRequest, setAside } from "../transport/aside.ts";
import type { BodyReader } from "../transport/body.ts";
import type { Arrival } from "../transport/stalled_clients.ts";
import type { Limiter } from "./mod.ts";
import type { EarlyWrite, Turn, WriteQueue } from "./write_queue.ts";

/** What the lobby has found out about a request. */
export interface Held {
  /** Undefined without an auth file. */
  readonly credentials: Credentials | undefined;
  /** When the request arrived, by the monotonic clock. */
  readonly startMs: number;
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
  readonly handle: (open: OpenRequest, held: Held, turn: Turn | undefined) => void;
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
    // With HTTP/2, Deno only reports that a client has left if the signal was in use by then.
    if (request.sharesWindow) void request.signal;
    this.#enter({ request, arrival, resolve }, key, credentials);
    return true;
  }

  /** Reads a write's body, and then adds the write to the queue. */
  #enter(open: OpenRequest, key: string, credentials: Credentials | undefined): void {
    const options = this.#options, { clock, bodies, writes, limiter } = options;
    const { request, arrival } = open, held = { credentials, startMs: clock.monotonicMs() };
    const caller = limiter.callerOf({ credentials, request, arrival });
    bodies.readThen(request, SMALL_BYTES_MAX, (body) => {
      if (typeof body === "string") {
        request.arrived = body;
        return options.handle(open, held, undefined);
      }
      const write = new HeldWrite(options, held, setAside(open), body);
      bodies.budget.add(body.length);
      writes.addEarly(caller, key, body.length, bodies.waitedMs(request), write);
    });
  }
}

/** Whether a request's body is short, and comes without being asked for. */
function isSmallWrite({ method, headers }: HttpRequest): boolean {
  if (method !== "POST" && method !== "PUT") return false;
  const length = parseDecimal(headers.get("content-length") ?? "");
  return length !== undefined && length <= SMALL_BYTES_MAX && !headers.has("expect");
}

/** A waiting write. It isn't a closure, whose scope would keep the request's wrappers alive. */
class HeldWrite implements Held, EarlyWrite {
  readonly credentials: Credentials | undefined;
  readonly startMs: number;
  readonly #options: LobbyOptions;
  readonly #aside: Aside;
  readonly #body: Uint8Array;

  constructor(options: LobbyOptions, held: Held, aside: Aside, body: Uint8Array) {
    this.credentials = held.credentials;
    this.startMs = held.startMs;
    this.#options = options;
    this.#aside = aside;
    this.#body = body;
  }

  handle(turn: Turn): void {
    const open = this.#aside.resume();
    open.request.arrived = this.#body;
    this.#options.bodies.budget.remove(this.#body.length);
    this.#options.handle(open, this, turn);
  }
}
