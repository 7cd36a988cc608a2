/**
 * Calls the program's `fetch`, and finds out what it can't do.
 *
 * @module
 */

import { after } from "../abort.ts";
import { SetupError } from "../error_kinds.ts";
import { streamOf } from "../runtime.ts";
import { discard } from "./body.ts";
import { withHttp1 } from "./http1.ts";

/** A short response that needs no token. Its status doesn't matter. */
const PROBE_PATH = "/healthz";
const PROBE_AFTER_MS = 1_000;
const NO_STREAMING = "follow() and signals need a fetch() that streams its responses, and this " +
  'one doesn\'t: pass one as the option fetch, in React Native that of "expo/fetch"';

/** Whether a `fetch` streams. Only its responses show that, and one stream is proof for good. */
const streaming = new WeakMap<typeof fetch, boolean>();

/** The program's own `fetch`, or else the global one of the moment. */
export class Fetcher {
  readonly #own: typeof fetch | undefined;

  constructor(own: typeof fetch | undefined) {
    this.#own = own;
  }

  get #fetch(): typeof fetch {
    return this.#own ?? globalThis.fetch;
  }

  /** @throws {TypeError} if no request can be sent. From {@linkcode send}, that would be an outage. */
  check(): void {
    if (typeof this.#fetch !== "function") {
      const problem = this.#own
        ? "the option fetch must be a function"
        : "this runtime has no fetch()";
      throw new SetupError(`${problem}: pass one that works like the standard fetch()`);
    }
    if (typeof AbortController !== "function") {
      throw new SetupError("this runtime has no AbortController: install a polyfill");
    }
  }

  /** @throws {TypeError} if responses have shown that `fetch` only returns them once they end */
  checkStreaming(): void {
    if (streaming.get(this.#fetch) === false) throw new SetupError(NO_STREAMING);
  }

  /** Sends a request, without a token or retries. */
  async send(url: string, init: RequestInit): Promise<Response> {
    // Browsers refuse a call of `fetch` as a method.
    const fetch = this.#fetch;
    const response = await fetch(url, this.#own ? init : withHttp1(init));
    if (typeof response?.status !== "number" || !response.headers) {
      throw new SetupError("fetch() must return a Response");
    }
    if (!streaming.get(fetch)) {
      const stream = streamOf(response);
      if (stream !== null) streaming.set(fetch, stream !== undefined);
    }
    return response;
  }

  /**
   * Waits for a response that stays open. Without streams, `fetch` would never return it, which looks
   * like an outage. So if it takes a while, a short response shows whether that is the reason.
   *
   * @throws {TypeError} if it is
   */
  async awaitOpenResponse<T>(node: string, waiting: Promise<T>): Promise<T> {
    const control = new AbortController();
    const cancel = after(PROBE_AFTER_MS, () => {
      if (streaming.has(this.#fetch)) return;
      // After a failure, the next attempt probes again.
      this.send(node + PROBE_PATH, { signal: control.signal }).then(discard, () => {});
    });
    try {
      const result = await waiting;
      this.checkStreaming();
      return result;
    } finally {
      cancel();
      control.abort();
    }
  }
}
