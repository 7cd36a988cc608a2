/**
 * A `fetch` whose responses don't break off: for SDKs of language models, and for chats in web pages.
 *
 * ```ts
 * import { createDurableFetch } from "@ursula/client/fetch";
 *
 * const openai = new OpenAI({ fetch: createDurableFetch("http://127.0.0.1:4437") });
 * ```
 *
 * The server sends the request and stores the response (`docs/answers.md`). After a reload, the same request
 * continues with the same response.
 *
 * @module
 */

import { onAbort } from "./abort.ts";
import type { ConnectOptions } from "./transport/connection.ts";
import { askBackend, chatOf, idIn } from "./fetch/chats.ts";
import { ATTEMPT, begunIn, errorIn, initOf, PROXY, ProxyClient } from "./fetch/proxy.ts";
import { type Known, type ResponseStorage, Unfinished } from "./fetch/storage.ts";
import { newId } from "./writing/known.ts";
import { discard, wasNotSent } from "./transport/response.ts";

export type { ConnectOptions } from "./transport/connection.ts";
export { type ResponseStorage, storageIn } from "./fetch/storage.ts";

/** Options of {@linkcode createDurableFetch}. */
export interface DurableFetchOptions extends Pick<ConnectOptions, "token" | "fetch"> {
  /**
   * Remembers unfinished responses. With `localStorage`, all tabs continue them, and with
   * {@linkcode storageIn}, all devices.
   *
   * @default `sessionStorage`, or memory if there is none
   */
  readonly storage?: ResponseStorage | undefined;
}

/** A call of the `fetch`, from its request to the end of its response. */
interface Call {
  /** Aborted when the program has stopped it. */
  readonly signal: AbortSignal;
  readonly known: Known;
  /** Remembers where the response is. */
  begin(known: Known): void;
  /** Also ends the response at its source. */
  stop(): void;
  /** Ends the call. The response stays known, so that the same request can continue or replace it. */
  leave(): void;
  /** Ends the call, and forgets the response. */
  end(): void;
}

/** Requests that go through the proxy. */
const DURABLE = /^(POST|PUT|PATCH|DELETE)$/i;
/** React shows a view twice during development, and has closed it for a moment then. */
const RETURN_MS = 500;
const PROXY_OFF = "the server has no proxy: start it with --proxy-allow";
const INTERRUPTED = "interrupted";
const NOT_BEGUN = { path: PROXY, signed: {}, type: "" };

/**
 * Returns a `fetch` that sends requests through the server. Its responses have the status and headers of
 * their source. Aborting the signal also ends the response there. If a node fails, reading the response
 * fails, and the same request begins anew.
 *
 * Requests with the same name in the header `Stream-Attempt` get the same response for a day, in whichever
 * process they are sent.
 *
 * After a reload, chats of the AI SDK and TanStack AI ask for the response to their last request, and get
 * it. Other `GET` requests, and those with `HEAD` or `OPTIONS`, are sent as usual.
 *
 * @param url URL of the server, or of several nodes
 */
export function createDurableFetch(
  url: string | URL | readonly (string | URL)[],
  { token, fetch = globalThis.fetch, storage }: DurableFetchOptions = {},
): typeof globalThis.fetch {
  const proxy = new ProxyClient(url, { token, fetch });
  const unfinished = new Unfinished(storage);
  /** By name: cancels the end of a response that a call waits for or reads now. */
  const calls = new Map<string, () => void>();

  /** @param joins whether a chat continues the response */
  function callFor(name: string, known: Known, signal: AbortSignal, joins: boolean): Call {
    const left = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const keep = () => clearTimeout(timer);
    const call: Call = {
      signal: left.signal,
      get known() {
        return known;
      },
      begin(begun) {
        unfinished.update(name, known, begun);
        known = begun;
      },
      stop() {
        if (left.signal.aborted) return;
        left.abort(signal.reason);
        const notify = () => {
          call.end();
          proxy.stop(known);
        };
        if (joins) timer = setTimeout(notify, RETURN_MS);
        else notify();
      },
      leave() {
        forget();
        if (calls.get(name) === keep) calls.delete(name);
      },
      end() {
        call.leave();
        unfinished.update(name, known);
      },
    };
    const forget = onAbort(signal, call.stop);
    calls.set(name, keep);
    return call;
  }

  /** Reads a response that has begun, from its start. */
  function read(call: Call): Response {
    const init = initOf(call.known);
    if (init.status === 204 || init.status === 205) {
      call.end();
      return new Response(null, init);
    }
    const parts = proxy.read(call.known, call.signal);
    const body = new ReadableStream<Uint8Array>({
      async pull(controller) {
        const { done, value } = await parts.next().catch(leaving(call));
        if (!done) return controller.enqueue(value);
        if (value === INTERRUPTED) leaving(call)(new TypeError("the response was interrupted"));
        call.end();
        controller.close();
      },
      cancel: call.stop,
    }, { highWaterMark: 0 });
    return new Response(body, init);
  }

  /** Returns how a known response has ended: null if it hasn't, `gone` if there is none. */
  async function locate(call: Call): Promise<string | null> {
    const { attempt, signed } = call.known;
    if (attempt && !signed.signature) {
      const found = await proxy.find(attempt, call.signal);
      const begun = found && begunIn(found, call.known);
      if (!begun) return "gone";
      call.begin(begun);
    }
    return await proxy.outcomeOf(call.known, call.signal);
  }

  /** Sends a request. @param replaced the interrupted response that it had before */
  async function ask(call: Call, request: Request, body: ArrayBuffer, replaced?: Known) {
    const { attempt } = call.known;
    let response = await proxy.ask(request, body, attempt, replaced);
    // The token can't replace anything.
    if (replaced && response.status === 403) {
      discard(response);
      response = await proxy.ask(request, body, attempt);
    }
    // With these, another device was faster.
    const begun = /409|412/.test(`${response.status}`) ? replaced : begunIn(response, call.known);
    if (!begun) {
      call.end();
      if (response.status !== 404) return errorIn(response);
      discard(response);
      throw new TypeError(PROXY_OFF);
    }
    discard(response);
    call.begin({ ...begun, attempt });
    return read(call);
  }

  async function join(chat: string, request: Request): Promise<Response | undefined> {
    const known = await unfinished.get(chat);
    request.signal.throwIfAborted();
    if (!known) return;
    calls.get(chat)?.();
    const call = callFor(chat, known, request.signal, true);
    if (await locate(call).catch(leaving(call)) !== "gone") return read(call);
    call.leave();
  }

  async function send(request: Request): Promise<Response> {
    const { method, url, headers, signal } = request;
    const body = await request.arrayBuffer();
    const text = new TextDecoder().decode(body);
    const asked = hashOf(`${method} ${url} ${text}`);
    const name = idIn(text) ?? asked;
    const given = headers.get(ATTEMPT);
    const known = await unfinished.get(name);
    signal.throwIfAborted();
    let replaced: Known | undefined;
    // The same request twice at a time is for two responses.
    if (known?.request === asked && !given && !calls.has(name)) {
      const call = callFor(name, known, signal, false);
      const outcome = await locate(call).catch(leaving(call));
      if (outcome === INTERRUPTED) replaced = call.known;
      else if (outcome !== "gone") return read(call);
      call.leave();
      signal.throwIfAborted();
    }
    const attempt = given ?? replaced?.attempt ?? newId();
    const call = callFor(name, { ...NOT_BEGUN, request: asked, attempt }, signal, false);
    // From now on, a reload finds this response, and no earlier one.
    await unfinished.set(name, call.known);
    return await ask(call, request, body, replaced).catch((reason) => {
      if (wasNotSent(reason)) call.end();
      return leaving(call)(reason);
    });
  }

  return async (input, init) => {
    const request = new Request(input, init);
    const chat = request.method === "GET" ? chatOf(request) : undefined;
    if (!chat && !DURABLE.test(request.method)) return await fetch(request);
    const response = await (chat ? join(chat, request) : send(request));
    if (!response) return await askBackend(request, () => fetch(request));
    return Object.defineProperty(response, "url", { value: request.url.replace(/#.*/, "") });
  };
}

/** Returns a function that passes on an error, and leaves the call unless it is being stopped. */
function leaving(call: Call): (reason: unknown) => never {
  return (reason) => {
    if (!call.signal.aborted) call.leave();
    throw reason;
  };
}

/** Only tells the requests of a page apart. `crypto.subtle` isn't available to all pages. */
function hashOf(text: string): string {
  let [one, other] = [0x811c9dc5, 0x9747b28c];
  for (let at = 0; at < text.length; at++) {
    const unit = text.charCodeAt(at);
    one = Math.imul(one ^ unit, 0x01000193);
    other = Math.imul(other ^ unit, 0x85ebca6b);
  }
  return [one, other, text.length].map((part) => (part >>> 0).toString(36)).join("-");
}
