/**
 * Sends the requests of the durable `fetch` to the server's proxy.
 *
 * @module
 */

import { raceWithTimeout } from "../abort.ts";
import { connect, type Connection, type ConnectOptions } from "../transport/connection.ts";
import type { UrsulaError } from "../errors.ts";
import type { Known } from "./storage.ts";
import { discard, offsetOf, typeOf, wasNotSent } from "../transport/response.ts";

/** The header with the name of an attempt. */
export const ATTEMPT = "stream-attempt";
/** The path of the proxy. */
export const PROXY = "/v1/proxy";
/** How long one request waits for new data. */
const POLL_MS = 20_000;
/** How often to look whether an attempt has its response. */
const FIND_MS = 500;

/** The proxy of a server. */
export class ProxyClient {
  /** For signed URLs, which need no token. */
  readonly #signed: Connection;
  readonly #withToken: Connection;

  constructor(url: Parameters<typeof connect>[0], { token, fetch }: ConnectOptions) {
    this.#signed = connect(url, { fetch });
    this.#withToken = connect(url, { token, fetch });
  }

  /**
   * Sends a request to one node after the other. Returns the response of the proxy.
   *
   * @param replaced an interrupted response that begins anew
   */
  async ask(
    request: Request,
    body: ArrayBuffer,
    attempt: string | undefined,
    replaced?: Known,
  ): Promise<Response> {
    const { urls, options: { fetch = globalThis.fetch } } = this.#withToken, { signal } = request;
    const headers = await this.#headersFor(request, attempt, replaced);
    for (let node = 0;; node++) {
      const isLast = node === urls.length - 1;
      let response: Response | undefined, failure: unknown;
      try {
        response = await fetch(urls[node] + PROXY, { method: "POST", headers, body, signal });
      } catch (reason) {
        if (signal.aborted) throw reason;
        failure = reason;
      }
      // Load balancers and runtimes don't wait as long as a model can think.
      const isCut = response ? isFromGateway(response) : !wasNotSent(failure);
      const found = isCut && attempt && await this.find(attempt, signal).catch(() => {});
      if (response && !found && (isLast || !(isCut || response.status === 503))) return response;
      discard(response);
      signal.throwIfAborted();
      if (found) return found;
      if (isLast) throw failure;
    }
  }

  /** Waits until the response of an attempt begins. Returns undefined if there won't be one. */
  async find(attempt: string, signal: AbortSignal): Promise<Response | undefined> {
    for (let retryMs: number | undefined;; retryMs = Infinity) {
      const request = { headers: { [ATTEMPT]: attempt }, signal, retryMs };
      const response = await this.#withToken.send(PROXY, request).catch((reason) => {
        const { status, code, message } = reason as UrsulaError;
        if (status === 410) return Response.json({ error: { code, message } }, { status });
        // Older servers have no such route.
        if (status !== 404 && status !== 405) throw reason;
      });
      if (response?.status !== 202) return response;
      await raceWithTimeout(FIND_MS, [], signal);
    }
  }

  /** Ends a response at its source. */
  stop({ attempt, path, signed }: Known): void {
    const request = { method: "PATCH", query: { ...signed, action: "abort" }, keepalive: true };
    const sent = signed.signature
      ? this.#signed.send(path, request)
      : this.#withToken.send(PROXY, { ...request, headers: { [ATTEMPT]: attempt } });
    sent.catch(() => {});
  }

  /** How a response has ended, or `gone` if it can't be read any more. */
  async outcomeOf({ path, signed }: Known, signal: AbortSignal): Promise<string | null> {
    try {
      const { headers } = await this.#signed.send(path, {
        query: { ...signed, offset: "now" },
        signal,
      });
      return headers.get("upstream-end");
    } catch (reason) {
      if ((reason as UrsulaError).status) return "gone";
      throw reason;
    }
  }

  /** Yields the body of a response from its start. Returns how it has ended. */
  async *read({ path, signed }: Known, signal: AbortSignal): AsyncGenerator<Uint8Array, string> {
    let query: Record<string, string | null> = { offset: "-1", live: "long-poll" };
    for (let retryMs: number | undefined;; retryMs = Infinity) {
      const waitMs = query.live ? POLL_MS : 0;
      const request = { query: { ...signed, ...query }, signal, waitMs, retryMs };
      const response = await this.#signed.send(path, request), { headers } = response;
      query = {
        offset: offsetOf(response),
        incarnation: headers.get("stream-incarnation"),
        ...!headers.has("stream-closed") &&
          { live: "long-poll", cursor: headers.get("stream-cursor") },
      };
      const bytes = new Uint8Array(await response.arrayBuffer());
      // Only a request after the end says how it was.
      const outcome = headers.get("upstream-end");
      if (bytes.length) yield bytes;
      else if (outcome) return outcome;
    }
  }

  async #headersFor(
    { url, method, headers: own }: Request,
    attempt: string | undefined,
    replaced: Known | undefined,
  ): Promise<Headers> {
    const headers = new Headers(own), { token } = this.#withToken.options;
    if (attempt) headers.set(ATTEMPT, attempt);
    if (replaced) {
      headers.set("stream-replace", `${replaced.path}?${new URLSearchParams(replaced.signed)}`);
    }
    headers.set("upstream-url", url);
    headers.set("upstream-method", method);
    const authorization = headers.get("authorization");
    headers.delete("authorization");
    if (authorization) headers.set("upstream-authorization", authorization);
    if (token) {
      headers.set("authorization", `Bearer ${typeof token === "string" ? token : await token()}`);
    }
    return headers;
  }
}

/** Whether something between us and the proxy has given up. The proxy's own errors are JSON. */
function isFromGateway(response: Response): boolean {
  const { status, headers } = response;
  return /^(408|50[24]|52.)/.test(`${status}`) && !headers.has("upstream-status") &&
    !/json/.test(typeOf(response));
}

/** Where the response is, if the proxy says that it has begun. */
export function begunIn({ ok, headers }: Response, known: Known): Known | undefined {
  // The server's URL can have a prefix.
  const [, path, query] = /(\/v1\/proxy\/[^?]+)\?(.+)/.exec(headers.get("location") ?? "") ?? [];
  if (!ok || !path) return;
  const signed = Object.fromEntries(new URLSearchParams(query));
  const type = headers.get("upstream-content-type") ?? "";
  return { ...known, path, signed, type, head: headers.get("upstream-response") ?? undefined };
}

/** The status and headers of the other server. Older servers only tell the type. */
export function initOf({ type, head }: Pick<Known, "type" | "head">): ResponseInit {
  return head ? JSON.parse(head) : { headers: { "content-type": type } };
}

/** The error of the other server that a response of the proxy contains, or else that response. */
export function errorIn(response: Response): Response {
  const { body, headers } = response, head = headers.get("upstream-response");
  const status = Number(headers.get("upstream-status"));
  // A `Response` can't have other statuses.
  if (!(status >= 400 && status < 600)) return response;
  return new Response(body, head ? JSON.parse(head) : { status, headers });
}
