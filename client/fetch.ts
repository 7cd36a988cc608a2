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
import { connect, type ConnectOptions } from "./connection.ts";
import type { UrsulaError } from "./errors.ts";
import type { Ursula } from "./mod.ts";
import { discard, offsetOf } from "./response.ts";

export type { ConnectOptions } from "./connection.ts";

/** Remembers unfinished responses, such as `sessionStorage`. */
export interface ResponseStorage {
  /** Returns null if there is no such name. */
  getItem(name: string): string | null | Promise<string | null>;
  /** Also replaces an earlier value. */
  setItem(name: string, value: string): unknown;
  /** Forgets a name. */
  removeItem(name: string): unknown;
}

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

/**
 * Remembers unfinished responses in streams, for all who can read these.
 *
 * @param path first part of their names, such as `answers`
 */
export function storageIn(ursula: Pick<Ursula, "stream">, path: string): ResponseStorage {
  const streamOf = (name: string) => ursula.stream<string>(`${path}/${name}`);
  const setItem = async (name: string, value: string) => {
    await streamOf(name).create({ ttlSeconds: DAY_SECONDS });
    await streamOf(name).append(value);
  };
  return {
    async getItem(name) {
      if (!await streamOf(name).info()) return null;
      return (await streamOf(name).last(1)).messages[0] || null;
    },
    setItem,
    removeItem: (name) => setItem(name, ""),
  };
}

/** An unfinished response. */
interface Known {
  /** Path of its signed URL, and what signs it. */
  readonly path: string;
  readonly signed: Readonly<Record<string, string>>;
  readonly type: string;
  /** Identifies the request. */
  readonly request: string;
}

const PREFIX = "ursula:";
/** Signed URLs are valid for as long. */
const DAY_SECONDS = 86_400;
/** How long one request waits for new data. */
const POLL_MS = 20_000;
/** React shows a view twice during development, and has closed it for a moment then. */
const RETURN_MS = 500;
const PROXY_OFF = "the server has no proxy: start it with --proxy-allow";
const INTERRUPTED = "interrupted";

/**
 * Returns a `fetch` that sends requests through the server. Aborting the signal also ends the response at
 * its source. If a node fails, reading the response fails, and the same request begins anew.
 *
 * After a reload, chats of the AI SDK and TanStack AI ask for the response to their last request, and get
 * it. Other `GET` requests are sent as usual.
 *
 * @param url URL of the server, or of several nodes
 */
export function createDurableFetch(
  url: string | URL | readonly (string | URL)[],
  { token, fetch = globalThis.fetch, storage = ownStorage() }: DurableFetchOptions = {},
): typeof globalThis.fetch {
  // Responses have signed URLs, which need no token.
  const { urls, send } = connect(url, { fetch });
  /** By name: cancels the end of a response that is read now. */
  const reading = new Map<string, () => void>();
  /** What the storage may not have forgotten yet. */
  const ended = new Set<string>();

  /** Asks one node after the other. If a connection breaks, its node ends what it has begun. */
  async function ask(
    { url, method, headers: own, signal }: Request,
    body: ArrayBuffer,
    interrupted: Known | undefined,
  ): Promise<Response> {
    const headers = new Headers(own);
    if (interrupted) {
      const { path, signed } = interrupted;
      headers.set("stream-replace", `${path}?${new URLSearchParams(signed)}`);
    }
    headers.set("upstream-url", url);
    headers.set("upstream-method", method);
    const authorization = headers.get("authorization");
    headers.delete("authorization");
    if (authorization) headers.set("upstream-authorization", authorization);
    if (token) {
      headers.set("authorization", `Bearer ${typeof token === "string" ? token : await token()}`);
    }
    for (let node = 0;; node++) {
      const isLast = node === urls.length - 1;
      try {
        const init = { method: "POST", headers, body, signal };
        const response = await fetch(`${urls[node]}/v1/proxy`, init);
        if (response.status !== 503 || isLast) return response;
        discard(response);
      } catch (reason) {
        if (signal.aborted || isLast) throw reason;
      }
    }
  }

  /** Reads a response from its start. @param joins whether a chat continues it */
  function read(name: string, known: Known, signal: AbortSignal, joins: boolean): Response {
    const { path, signed, type } = known;
    const text = JSON.stringify(known);
    const left = new AbortController();
    let offset = "-1";
    let cursor: string | undefined;
    let incarnation: string | undefined;
    let isClosed = false;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const keep = () => clearTimeout(timer);

    function leave(): void {
      forget();
      if (reading.get(name) === keep) reading.delete(name);
    }

    function end(): void {
      leave();
      ended.add(text);
      void forgetStored().catch(() => {});
    }

    async function forgetStored(): Promise<void> {
      // Another request may have replaced it.
      if (await storage.getItem(PREFIX + name) === text) await storage.removeItem(PREFIX + name);
    }

    /** Also ends the response at its source. */
    function stop(): void {
      left.abort(signal.reason);
      const notify = () => {
        end();
        send(path, { method: "PATCH", query: { ...signed, action: "abort" } }).catch(() => {});
      };
      if (joins) timer = setTimeout(notify, RETURN_MS);
      else notify();
    }

    const forget = onAbort(signal, stop);
    reading.set(name, keep);
    if (signal.aborted) stop();
    const body = new ReadableStream<Uint8Array>({
      async pull(controller) {
        for (;;) {
          const { headers, bytes } = await next();
          if (bytes.length) return controller.enqueue(bytes);
          // Only a request after the end says how it was.
          const outcome = headers.get("upstream-end");
          if (!outcome) continue;
          if (outcome === INTERRUPTED) {
            // It stays known, so that the same request can replace it.
            leave();
            throw new TypeError("the response was interrupted");
          }
          end();
          return controller.close();
        }
      },
      cancel: stop,
    }, { highWaterMark: 0 });

    async function next(): Promise<{ headers: Headers; bytes: Uint8Array }> {
      const response = await send(path, {
        query: {
          ...signed,
          offset,
          incarnation,
          ...(isClosed ? {} : { live: "long-poll", cursor }),
        },
        signal: left.signal,
        waitMs: isClosed ? 0 : POLL_MS,
        retryMs: offset === "-1" ? undefined : Infinity,
      });
      const { headers } = response;
      offset = offsetOf(response);
      cursor = headers.get("stream-cursor") ?? undefined;
      incarnation = headers.get("stream-incarnation") ?? undefined;
      isClosed = headers.has("stream-closed");
      return { headers, bytes: new Uint8Array(await response.arrayBuffer()) };
    }

    return new Response(body, { headers: { "content-type": type } });
  }

  /** How a response has ended, or `gone` if it can't be read any more. */
  async function outcomeOf({ path, signed }: Known, signal: AbortSignal): Promise<string | null> {
    try {
      const { headers } = await send(path, { query: { ...signed, offset: "now" }, signal });
      return headers.get("upstream-end");
    } catch (reason) {
      if ((reason as UrsulaError).status) return "gone";
      throw reason;
    }
  }

  return async (input, init) => {
    const request = new Request(input, init);
    const { method, signal } = request;
    const joined = method === "GET" ? chatOf(request.url) : undefined;
    if (method === "GET" && !joined) return await fetch(request);
    const body = await request.arrayBuffer();
    const text = new TextDecoder().decode(body);
    const asked = hashOf(`${method} ${request.url} ${text}`);
    const name = joined ?? idIn(text) ?? asked;
    const stored = await storage.getItem(PREFIX + name);
    const known: Known | null = stored && !ended.has(stored) ? JSON.parse(stored) : null;
    const keep = reading.get(name);
    if (joined) keep?.();
    let interrupted: Known | undefined;
    // The same request twice at a time is for two responses.
    if (known && (joined || (known.request === asked && !keep))) {
      const outcome = await outcomeOf(known, signal);
      if (outcome === INTERRUPTED && !joined) interrupted = known;
      else if (outcome !== "gone") return read(name, known, signal, !!joined);
    }
    // The AI SDK expects this if there is nothing to continue.
    if (joined) return new Response(null, { status: 204 });
    let response = await ask(request, body, interrupted);
    // The token can't replace anything.
    if (interrupted && response.status === 403) {
      discard(response);
      response = await ask(request, body, undefined);
    }
    const { status, headers } = response;
    const upstreamStatus = Number(headers.get("upstream-status"));
    if (upstreamStatus) return new Response(response.body, { status: upstreamStatus, headers });
    // Another device was faster.
    const replaced = /409|412/.test(`${status}`) ? interrupted : undefined;
    if (!replaced && status !== 201 && status !== 404) return response;
    discard(response);
    if (replaced) return read(name, replaced, signal, false);
    if (status === 404) throw new TypeError(PROXY_OFF);
    // The server's URL can have a prefix.
    const [, path = "", query] = /(\/v1\/proxy\/[^?]+)\?(.+)/.exec(headers.get("location") ?? "") ??
      [];
    const signed = Object.fromEntries(new URLSearchParams(query));
    const type = headers.get("upstream-content-type") ?? "";
    const begun = { path, signed, type, request: asked };
    // Doesn't wait, because the answer has begun.
    Promise.resolve(storage.setItem(PREFIX + name, JSON.stringify(begun))).catch(() => {});
    return read(name, begun, signal, false);
  };
}

/** The chat of a request to continue it, as the AI SDK or TanStack AI sends it. */
function chatOf(url: string): string | undefined {
  const { pathname, searchParams } = new URL(url);
  const [, id] = /\/([^/]+)\/stream$/.exec(pathname) ?? [];
  return searchParams.get("runId") ?? (id && decodeURIComponent(id));
}

/** The name that these send with the first request. */
function idIn(text: string): string | undefined {
  try {
    const { runId, id } = JSON.parse(text);
    return [runId, id].find((name) => typeof name === "string");
  } catch {
    return undefined;
  }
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

function ownStorage(): ResponseStorage {
  try {
    if (globalThis.sessionStorage) return sessionStorage;
  } catch {
    // The page must not use it.
  }
  const values = new Map<string, string>();
  return {
    getItem: (key) => values.get(key) ?? null,
    setItem: (key, value) => void values.set(key, value),
    removeItem: (key) => void values.delete(key),
  };
}
