/**
 * A `fetch` that honors the proxy environment variables on both runtimes. Node's own only does so
 * with a flag, and then applies different exceptions than `egress/proxies.ts`.
 *
 * @module
 */

import * as http from "node:http";
import * as https from "node:https";
import process from "node:process";
import type { Readable } from "node:stream";
import { socketLookup } from "./dns.ts";
import { proxyFor } from "./egress/proxies.ts";
import { isDeno } from "./runtime.ts";

const REDIRECTS_MAX = 20;
const WITHOUT_BODY = [204, 205, 304];

/** Like `fetch`. Through a proxy on Node, only redirects of GET and HEAD are followed. */
export function fetchWithProxy(
  input: string | URL | Request,
  init?: RequestInit,
  direct: typeof fetch = fetch,
): Promise<Response> {
  const url = input instanceof Request ? input.url : String(input);
  const proxy = isDeno ? undefined : proxyFor(url, process.env);
  return proxy === undefined ? direct(input, init) : follow(input, init, proxy);
}

/**
 * {@linkcode fetchWithProxy} for a server. Node's own `fetch` would look up a name once for each shard,
 * which delays all other look-ups if it is slow; see `dns.ts`. Each request has a new connection
 * with HTTP/1.1, because one that was kept may have silently died.
 */
export async function fetchFromShard(url: string, init: RequestInit): Promise<Response> {
  if (!isDeno) return await follow(url, init, proxyFor(url, process.env));
  // The body of the response outlives its client.
  using client = Deno.createHttpClient({ http2: false });
  return await fetch(url, { ...init, client });
}

/**
 * Fetches a URL and follows redirects. Prefers `init.signal` to the signal of the `Request`,
 * which stops working once the `Request` is garbage collected.
 */
async function follow(
  input: string | URL | Request,
  init: RequestInit | undefined,
  proxy: string | undefined,
): Promise<Response> {
  const request = new Request(input, init);
  const { method, headers, redirect } = request;
  const signal = init?.signal ?? request.signal;
  const body = request.body === null ? undefined : await request.bytes();
  let url = new URL(request.url);
  try {
    for (let count = 0;; count++) {
      const response = await send(url, { method, headers, body, signal }, proxy);
      const location = response.status >= 300 && response.status < 400
        ? response.headers.get("location")
        : null;
      if (location === null || redirect === "manual") return response;
      await response.body?.cancel();
      const next = new URL(location, url);
      const mayFollow = redirect === "follow" && count < REDIRECTS_MAX &&
        /^(GET|HEAD)$/.test(method);
      if (!mayFollow) throw new Error("unexpected redirect");
      if (next.origin !== url.origin) headers.delete("authorization");
      url = next;
    }
  } catch (cause) {
    signal.throwIfAborted();
    // Node's message can contain the proxy's URL, so strip the password.
    if (cause instanceof Error) cause.message = cause.message.replace(/(?<=:\/\/)\S*@/g, "");
    throw new TypeError("fetch failed", { cause });
  }
}

interface Sent {
  readonly method: string;
  readonly headers: Headers;
  readonly body: Uint8Array | undefined;
  readonly signal: AbortSignal;
}

function send(
  url: URL,
  { method, headers, body, signal }: Sent,
  proxy: string | undefined,
): Promise<Response> {
  const { Agent, request } = url.protocol === "https:" ? https : http;
  // Deno's types don't have this option of Node.
  const proxyEnv = proxy === undefined ? undefined : { HTTP_PROXY: proxy, HTTPS_PROXY: proxy };
  const agent = new Agent({ proxyEnv, lookup: socketLookup() } as http.AgentOptions);
  return new Promise<http.IncomingMessage>((resolve, reject) => {
    const options = { method, headers: Object.fromEntries(headers), agent, signal };
    // Listen for the abort directly, because the request doesn't report one while it waits for
    // the proxy to open the tunnel.
    const abort = () => reject(signal.reason);
    signal.addEventListener("abort", abort);
    request(url, options, resolve)
      .on("error", reject)
      .on("close", () => signal.removeEventListener("abort", abort))
      .end(body);
  }).then((message) => responseOf(message, url, signal));
}

function responseOf(message: http.IncomingMessage, url: URL, signal: AbortSignal): Response {
  const { statusCode: status = 0, headersDistinct } = message;
  const headers = new Headers();
  for (const [name, values] of Object.entries(headersDistinct)) headers.set(name, `${values}`);
  const isEmpty = WITHOUT_BODY.includes(status);
  if (isEmpty) message.resume();
  const response = new Response(isEmpty ? null : bodyOf(message, signal), { status, headers });
  return Object.defineProperty(response, "url", { value: url.href });
}

/** Wraps a body so that it fails with `fetch`'s errors, which readers recognize as retryable. */
function bodyOf(message: Readable, signal: AbortSignal): ReadableStream<Uint8Array> {
  const pieces = message[Symbol.asyncIterator]();
  return new ReadableStream({
    async pull(controller) {
      const { done, value } = await pieces.next().catch((cause) => {
        signal.throwIfAborted();
        throw new TypeError("terminated", { cause });
      });
      if (done) controller.close();
      else controller.enqueue(new Uint8Array(value));
    },
    cancel: () => void message.destroy(),
  });
}
