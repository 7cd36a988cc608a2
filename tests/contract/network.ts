/**
 * The proxy of one scenario, with the faults that the scenario has injected.
 *
 * @module
 */

import assert from "node:assert/strict";
import { eventually } from "../http/expect.ts";
import { bodyOf, type Handler, HttpProxy, type ProxyRequest } from "../proxy.ts";
import { WAIT_MS_MAX } from "./call.ts";

/** Chooses the requests that a fault applies to. */
export type Match = (request: ProxyRequest) => boolean;

export const anyRequest: Match = () => true;
export const multiWrites: Match = ({ path }) => path === "/__ursula/writes";
export const sharedReads: Match = ({ path }) => path === "/__ursula/live";
export const reads: Match = (request) => request.method === "GET" || sharedReads(request);
export const heads: Match = ({ method }) => method === "HEAD";
export const writes: Match = (request) => request.method !== "HEAD" && !reads(request);
export const claims: Match = ({ path }) => path.endsWith("/claim");
export const acknowledgements: Match = ({ path }) => path.endsWith("/ack");
export const callbacks: Match = ({ path }) => path.endsWith("/callback");

/** Matches the requests whose body contains a text. */
export function containing(text: string): Match {
  return ({ body }) => body.includes(text);
}

/** After this time without a response, each client repeats its request. */
const SILENCE_MS = 3_000;

function isRepeat(request: ProxyRequest, earlier: ProxyRequest): boolean {
  return request.method === earlier.method && request.path === earlier.path &&
    request.query === earlier.query && request.body.equals(earlier.body);
}

/** A fault in a network. */
export class Injection {
  /** The requests that the fault has applied to. */
  readonly requests: ProxyRequest[] = [];
  readonly fault: Handler;
  /** Whether a correct client may never run into the fault. */
  isOptional = false;
  /** Whether the server may compress its response. Most faults edit bodies as text. */
  keepsEncoding = false;
  readonly #match: Match;
  readonly #startMs = performance.now();
  #times: number;

  constructor(match: Match, fault: Handler, times: number) {
    this.fault = fault;
    this.#match = match;
    this.#times = times;
  }

  get count(): number {
    return this.requests.length;
  }

  /**
   * The requests without those that have timed out and were repeated, because other scenarios have
   * stalled the proxy. Within {@linkcode SILENCE_MS}, these are all requests.
   */
  get withoutTimeouts(): ProxyRequest[] {
    let timeouts = Math.floor((performance.now() - this.#startMs) / SILENCE_MS);
    return this.requests.filter((request, index) => {
      const next = this.requests[index + 1];
      return !(next && isRepeat(next, request) && timeouts-- > 0);
    });
  }

  /** Checks how many requests the client has needed. */
  assertCount(expected: number): void {
    const lines = this.requests.map(({ method, path, query }) => `${method} ${path}${query}`);
    const count = this.withoutTimeouts.length;
    assert.equal(count, expected, `${count} requests instead of ${expected}: ${lines.join(", ")}`);
  }

  appliesTo(request: ProxyRequest): boolean {
    return this.count < this.#times && this.#match(request);
  }

  /** Waits for the first request that the fault applies to. */
  fired(): Promise<ProxyRequest> {
    return eventually(() => this.requests[0], "the fault fires", WAIT_MS_MAX);
  }

  end(): void {
    this.#times = 0;
  }
}

/** The way from a client to the server. */
export class Network implements AsyncDisposable {
  readonly #proxy: HttpProxy;
  readonly #injections: Injection[];

  private constructor(proxy: HttpProxy, injections: Injection[]) {
    this.#proxy = proxy;
    this.#injections = injections;
  }

  static async open(serverUrl: string): Promise<Network> {
    const injections: Injection[] = [];
    const proxy = await HttpProxy.start(serverUrl, (request, forward) => {
      // A browser's preflight must not use up the fault of the request after it.
      if (request.method === "OPTIONS") return forward(request);
      const injection = injections.find((one) => one.appliesTo(request));
      if (!injection) return forward(request);
      injection.requests.push(request);
      if (injection.keepsEncoding) return injection.fault(request, forward);
      const headers = { ...request.headers, "accept-encoding": "identity" };
      return injection.fault({ ...request, headers }, forward);
    });
    return new Network(proxy, injections);
  }

  get url(): string {
    return this.#proxy.url;
  }

  /** Applies a fault to the next `times` matching requests. Earlier injections go first. */
  inject(match: Match, fault: Handler, times = Infinity): Injection {
    const injection = new Injection(match, fault, times);
    this.#injections.push(injection);
    return injection;
  }

  /** Breaks all open connections. */
  disconnect(): void {
    this.#proxy.disconnect();
  }

  /** Delivers a request that its client has given up on. */
  async deliverLate(request: ProxyRequest): Promise<void> {
    await bodyOf(await this.#proxy.forward({ ...request, signal: new AbortController().signal }));
  }

  /** A scenario whose fault never fires would pass without testing anything. */
  assertAllFired(): void {
    const unused = this.#injections.findIndex(({ count, isOptional }) => !count && !isOptional);
    assert.ok(unused < 0, `fault ${unused + 1} never fired`);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#proxy[Symbol.asyncDispose]();
  }
}
