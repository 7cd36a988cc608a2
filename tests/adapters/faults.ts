/**
 * Clients with failures that a test switches on and off. Also runs in browsers.
 *
 * @module
 */

import { type ConnectOptions, type OpenOptions, type Stream, Ursula } from "@ursula/client";

const html = (status: number): Response =>
  new Response("<html>", { status, headers: { "content-type": "text/html" } });
const refusal = (status: number, code: string): Response =>
  Response.json({ error: { code, message: code } }, { status });

const RESPONSES = {
  outage: () => Promise.reject(new TypeError("Failed to fetch")),
  gateway: () => html(502),
  login: () => html(200),
  expired: () => refusal(401, "unauthorized"),
  forbidden: () => refusal(403, "forbidden"),
};

/** `token` makes the token function throw. */
export type Fault = keyof typeof RESPONSES | "token";

/** The faults that pass, each with the code that explains the wait. */
export const TEMPORARY_FAULTS: readonly (readonly [Fault, string])[] = [
  ["outage", "unreachable"],
  ["gateway", "unexpected_response"],
  ["login", "unexpected_response"],
  ["expired", "unauthorized"],
  ["token", "unreachable"],
];

/** The network between some clients and their server. */
export class Network {
  fault: Fault | undefined;
  requests = 0;
  /** Requests wait for this promise. */
  gate: Promise<unknown> | undefined;
  #connections = new AbortController();

  /** Sets a fault, and cuts the open responses. */
  cut(fault: Fault): void {
    this.fault = fault;
    this.#connections.abort(new TypeError("the connection was cut"));
    this.#connections = new AbortController();
  }

  /** Returns a client whose requests give up at once. */
  client(url: string, options: ConnectOptions = {}): Ursula {
    const token = () => this.fault === "token" ? Promise.reject(new Error("no session")) : "token";
    return new Ursula(url, { retryMs: 0, token, fetch: this.#fetch, ...options });
  }

  readonly #fetch: typeof fetch = async (url, init?: RequestInit) => {
    this.requests++;
    await this.gate;
    if (this.fault && this.fault !== "token") return RESPONSES[this.fault]();
    const signal = AbortSignal.any([
      this.#connections.signal,
      ...init?.signal ? [init.signal] : [],
    ]);
    return fetch(url, { ...init, signal });
  };
}

/** Makes the readers of a client skip the matching messages, as if retention had deleted them. */
export function withGaps(ursula: Ursula, isDeleted: (message: unknown) => boolean): Ursula {
  const streamOf = ursula.stream.bind(ursula);
  function addGaps(stream: Stream): Stream {
    const open = stream.open.bind(stream);
    async function* batches(options: OpenOptions) {
      for await (const batch of open(options).batches()) {
        const { messages } = batch, at = messages.findIndex(isDeleted);
        if (at > 0) {
          yield { ...batch, messages: messages.slice(0, at), upToDate: false, closed: false };
        }
        yield at < 0 ? batch : { ...batch, messages: messages.slice(at + 1), skipped: true };
      }
    }
    const openWithGaps = (options: OpenOptions) => ({
      batches: () => batches(options),
      async *[Symbol.asyncIterator]() {
        for await (const { messages } of batches(options)) yield* messages;
      },
    });
    return Object.assign(stream, { open: openWithGaps });
  }
  const stream = (...args: Parameters<Ursula["stream"]>) => addGaps(streamOf(...args));
  return Object.assign(ursula, { stream });
}
