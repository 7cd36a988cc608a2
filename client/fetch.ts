/**
 * A `fetch` with resumable responses, for LLM SDKs and for chats in the browser.
 *
 * ```ts
 * import { createDurableFetch } from "@ursula/client/fetch";
 *
 * const openai = new OpenAI({ fetch: createDurableFetch("http://127.0.0.1:4437") });
 * ```
 *
 * The server sends the request and stores the response (`docs/proxy.md`). After a reload, the
 * same request resumes the same response.
 *
 * @module
 */

import { askBackend, chatOf } from "./fetch/chats.ts";
import { ProxyClient } from "./fetch/proxy.ts";
import { DurableRequests } from "./fetch/requests.ts";
import { type ResponseStorage, Unfinished } from "./fetch/storage.ts";
import { readRequest } from "./runtime.ts";
import type { ConnectOptions } from "./transport/connection.ts";
import { withHttp1 } from "./transport/http1.ts";

export { type CachedToken, cacheToken, type TokenFunction } from "./token_cache.ts";
export type { ConnectOptions } from "./transport/connection.ts";
export { type ResponseStorage, storageIn } from "./fetch/storage.ts";

/** Options of {@linkcode createDurableFetch}. */
export interface DurableFetchOptions extends Pick<ConnectOptions, "token" | "fetch"> {
  /**
   * Where to track unfinished responses. With `localStorage`, any tab can resume them. With
   * {@linkcode storageIn}, any device can.
   *
   * @default `sessionStorage`, or memory if there is none or in an extension's content script
   */
  readonly storage?: ResponseStorage | undefined;
}

/** Requests with these methods go through the proxy. */
const DURABLE_METHODS = ["POST", "PUT", "PATCH", "DELETE"];

/** On Node, the signal of a request no longer aborts once the request is garbage collected. */
const REQUESTS = new WeakMap<AbortSignal, unknown>();

/**
 * Returns a `fetch` that sends requests through the server. Its responses have the status and
 * headers of the upstream response. Aborting the signal also cancels the upstream request. Its
 * other readers then get the body so far, and the error `response_stopped`. If a node fails, reading
 * the response fails, and a retry starts from the beginning. If a network's login or block page
 * comes with a success status, the call throws `unexpected_response`.
 *
 * Outside of a browser or an app, a request only resumes a response that was requested with the same
 * token, headers and query parameters, apart from headers such as those for tracing. A JWT may be
 * renewed, as long as its `iss` and `sub` stay the same.
 *
 * Requests with the same name in the header `Stream-Attempt` get the same response for a day,
 * whichever process sends them. A request with more tool results than the first that this `fetch`
 * sent with its name gets 412 instead, unless it is a run of AG-UI.
 *
 * After a reload, chats of the AI SDK and TanStack AI ask for the response to their last request,
 * and get it. Other `GET` requests, and those with `HEAD` or `OPTIONS`, are sent as usual.
 *
 * @param url URL of the server, or of several nodes
 */
export function createDurableFetch(
  url: string | URL | readonly (string | URL)[],
  { token, fetch: own, storage }: DurableFetchOptions = {},
): typeof globalThis.fetch {
  // The global of this moment, because the result may replace it.
  const fetch = own ?? globalThis.fetch;
  const toServer: typeof fetch = (url, init = {}) => fetch(url, withHttp1(init));
  const durable = new DurableRequests(
    new ProxyClient(url, {
      token,
      fetch: own ?? (typeof fetch === "function" ? toServer : undefined),
    }),
    new Unfinished(storage),
  );
  return async (input, init) => {
    const request = new Request(input, init);
    REQUESTS.set(request.signal, [request, input]);
    const chat = request.method === "GET" ? chatOf(request) : undefined;
    if (!chat && !DURABLE_METHODS.includes(request.method.toUpperCase())) {
      return await fetch(request);
    }
    const response = chat
      ? await durable.join(chat, request)
      : await durable.send(request, await readRequest(request, init));
    if (!response) return await askBackend(request, () => fetch(request));
    return Object.defineProperty(response, "url", { value: request.url.replace(/#.*/, "") });
  };
}
