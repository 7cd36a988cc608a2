/**
 * One call of the durable `fetch`, from its request to the end of its response.
 *
 * @module
 */

import { after, onAbort } from "../abort.ts";
import { hasCode } from "../errors.ts";
import { Heartbeat } from "../heartbeat.ts";
import { abort, createResponse, isCloudflare, reasonOf } from "../runtime.ts";
import { begunIn, initOf, type ProxyClient, type ResponseState } from "./proxy.ts";
import type { Known, Unfinished } from "./storage.ts";

/** React mounts a view twice during development, and aborts its request for a moment then. */
const REMOUNT_MS = 500;

/** What all exchanges of one durable `fetch` share. */
export interface Exchanges {
  readonly proxy: ProxyClient;
  readonly unfinished: Unfinished;
  /** By name: the exchange that waits for a response or reads it now. */
  readonly active: Map<string, Exchange>;
}

/** What an exchange is for. */
export interface ExchangeOptions {
  /** The chat, or a hash of the request. Outside of a page, it begins with a hash of the credentials. */
  readonly name: string;
  readonly known: Known;
  /** The signal of the program's request. */
  readonly signal: AbortSignal;
  /** Whether a chat continues the response after a reload. */
  readonly isJoining?: boolean;
}

/** Follows one stored response, and keeps the storage up to date. */
export class Exchange {
  readonly #all: Exchanges;
  readonly #options: ExchangeOptions;
  /** Aborted when the program has stopped the response. */
  readonly #stopped = new AbortController();
  readonly #forgetAbort: () => void;
  /** Only Cloudflare Workers drop an invocation's response without cancelling it. */
  readonly #heartbeat = isCloudflare() ? new Heartbeat() : undefined;
  #known: Known;
  #cancelStop: (() => void) | undefined;

  constructor(all: Exchanges, options: ExchangeOptions) {
    this.#all = all;
    this.#options = options;
    this.#known = options.known;
    this.#forgetAbort = onAbort(options.signal, () => this.#stop());
    all.active.set(options.name, this);
  }

  get known(): Known {
    return this.#known;
  }

  /** Whether its invocation still runs. */
  get isAlive(): boolean {
    return this.#heartbeat?.isAlive ?? true;
  }

  /** Remembers where the response is. */
  begin(known: Known): void {
    this.#all.unfinished.update(this.#options.name, this.#known, known);
    this.#known = known;
  }

  /** Finds the response of an earlier request. */
  async locate(): Promise<ResponseState> {
    const { proxy } = this.#all;
    const { signal } = this.#stopped;
    const { attempt, signed } = this.#known;
    try {
      if (attempt && !signed.signature) {
        const found = await proxy.find(attempt, signal);
        const begun = found && begunIn(found, this.#known);
        if (!begun) return "gone";
        this.begin(begun);
      }
      return await proxy.stateOf(this.#known, signal);
    } catch (reason) {
      return this.fail(reason);
    }
  }

  /** Returns the response for the program, from its start. It must have begun. */
  read(): Response {
    const init = initOf(this.#known);
    if (init.status === 204 || init.status === 205) {
      this.end();
      return createResponse(null, init);
    }
    const chunks = this.#all.proxy.read(this.#known, this.#stopped.signal);
    const body = new ReadableStream<Uint8Array>(
      {
        pull: async (controller) => {
          const { done, value } = await chunks.next().catch((reason) => this.fail(reason));
          if (!done) return controller.enqueue(value);
          this.end();
          controller.close();
        },
        cancel: () => this.#stop(),
      },
      { highWaterMark: 0 },
    );
    return createResponse(body, init);
  }

  /** Another exchange continues the response, so a stop that is still pending is dropped. */
  handOver(): void {
    this.#cancelStop?.();
  }

  /** Ends the exchange. The response stays known, so that the same request can continue or replace it. */
  leave(): void {
    const { active } = this.#all;
    this.#forgetAbort();
    this.#heartbeat?.stop();
    if (active.get(this.#options.name) === this) active.delete(this.#options.name);
  }

  /** Ends the exchange, and forgets the response. */
  end(): void {
    this.leave();
    this.#all.unfinished.update(this.#options.name, this.#known);
  }

  /** Throws an error, and leaves unless a stop takes care of that. */
  fail(reason: unknown): never {
    // A stopped response can be neither continued nor replaced.
    if (hasCode(reason, "response_stopped")) this.end();
    else if (!this.#stopped.signal.aborted) this.leave();
    throw reason;
  }

  /** Ends the response, also at its source. */
  #stop(): void {
    if (this.#stopped.signal.aborted) return;
    abort(this.#stopped, reasonOf(this.#options.signal));
    const stopSource = () => {
      this.end();
      this.#all.proxy.stop(this.#known);
    };
    if (this.#options.isJoining) this.#cancelStop = after(REMOUNT_MS, stopSource);
    else stopSource();
  }
}
