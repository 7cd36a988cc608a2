/**
 * Sends the requests of the durable `fetch` to the server's proxy.
 *
 * @module
 */

import { abortable, sleep } from "../abort.ts";
import { CONTENT_TYPE, JSON_TYPE, toBytes } from "../encoding/content.ts";
import {
  alteredResponseError,
  hasStatus,
  ignoreErrors,
  isRefusal,
  isUrsulaError,
  UrsulaError,
} from "../errors.ts";
import { isGatewayFailure } from "../gateways.ts";
import { StreamCursor } from "../reading/cursor.ts";
import { follow } from "../reading/loop.ts";
import { ReadSession } from "../reading/session.ts";
import { isRetryable } from "../retry.ts";
import {
  createResponse,
  newId,
  readResponse,
  streamOf,
  throwIfAborted,
  wasNotSent,
} from "../runtime.ts";
import { tryToken } from "../sharing/by_token.ts";
import type { Addresses } from "../transport/address.ts";
import type { TokenRecord } from "../transport/author.ts";
import { discard } from "../transport/body.ts";
import { connect, type Connection, type ConnectOptions } from "../transport/connection.ts";
import { contentTypeOf, isSuccess, Reply, type ReplyHead } from "../transport/reply.ts";
import { checkHeader } from "../transport/request.ts";
import type { Known } from "./storage.ts";

/** The header with the name of an attempt. */
export const ATTEMPT = "stream-attempt";
/** The path of the proxy. */
export const PROXY = "/v1/proxy";
/** How often to look whether an attempt has its response. */
const FIND_MS = 500;

/** Where the response of an attempt is, or why it won't have one. */
export type Found = Reply | UrsulaError;

/** What became of a stored response. A `readable` one is complete, or still being written. */
export type ResponseState = "readable" | "interrupted" | "gone";

/** A request for the proxy to send. */
export interface Question {
  readonly request: Request;
  readonly body: ArrayBuffer;
  /** The caller's token for the server, or an empty one. */
  readonly token: string;
}

/** The proxy of a server. */
export class ProxyClient {
  /** For signed URLs, which need no token. */
  readonly #signed: Connection;
  readonly #withToken: Connection;

  constructor(url: Addresses, { token, fetch }: ConnectOptions) {
    this.#withToken = connect(url, { token, fetch });
    this.#signed = this.#withToken.withToken(undefined);
  }

  /** Returns the caller's token, or an empty one. Once one has worked, this waits like a write. */
  async token(signal: AbortSignal): Promise<string> {
    const connection = this.#withToken;
    if (!connection.tokenRecord.acceptedToken) {
      return await abortable(signal, async () => await connection.token()) ?? "";
    }
    return await abortable(signal, () => tryToken(connection)) || await this.#acceptedToken(signal);
  }

  /**
   * After the server has refused a token, or couldn't check it yet, waits like a write for one that
   * it accepts. Returns undefined if there is none for the same user.
   */
  async nextToken(refused: string, signal: AbortSignal): Promise<string | undefined> {
    try {
      return await this.#acceptedToken(signal, refused);
    } catch {
      throwIfAborted(signal);
    }
  }

  /** Whether the proxy has refused a request because of its token, and another try may work. */
  async lacksToken(response: Response | Found): Promise<boolean> {
    if (response instanceof UrsulaError || response instanceof Reply) return false;
    if (response.headers.has("upstream-status")) return false;
    if (response.status === 401) return typeof this.#withToken.options.token === "function";
    const body = response.status === 503 && await response.clone().json().catch(() => {});
    return body?.error?.code === "keys_unavailable";
  }

  /**
   * Sends a request to each node at most once, since the program's SDK has its own retries. Returns
   * the response of the proxy.
   *
   * @param replaced an interrupted response that begins anew
   */
  async ask(
    { request, body, token }: Question,
    attempt: string | undefined,
    replaced?: Known,
  ): Promise<Response | Found> {
    const { fetcher, nodes: { urls } } = this.#withToken;
    const { signal } = request;
    const headers = headersFor(request, token, attempt, replaced);
    fetcher.check();
    for (let node = 0;; node++) {
      const sent = fetcher.send(urls[node] + PROXY, {
        method: "POST",
        headers,
        body,
        signal,
      });
      const outcome = await sent.then(
        sendOutcomeOf,
        (reason) => wasNotSent(reason) ? "refused" : "unknown",
      );
      if (outcome === "answered" && locationIn(await sent)) this.#noteAccepted(token);
      const found = outcome === "unknown" && attempt &&
        await this.find(attempt, signal).catch(() => {});
      const isFinal = outcome === "answered" || (!found && node === urls.length - 1);
      if (isFinal && !signal.aborted) return await sent;
      await sent.then(discard, () => {});
      throwIfAborted(signal);
      if (found) return found;
    }
  }

  /** Waits until the response of an attempt begins. Returns undefined if the attempt is unknown. */
  async find(attempt: string, signal: AbortSignal): Promise<Found | undefined> {
    const session = new ReadSession(this.#withToken.forWrites(), { signal });
    try {
      for (;;) {
        const reply = await session.call(PROXY, { headers: { [ATTEMPT]: attempt } }, checkFound);
        if (reply.status !== 202) return reply;
        await sleep(FIND_MS, signal);
      }
    } catch (error) {
      if (isUrsulaError(error) && error.status === 410) return error;
      if (!hasStatus(error, 404)) throw error;
    }
  }

  /** Whether the user of a token has an attempt with this name; undefined if it is rejected. */
  async hasAttempt(
    token: string,
    attempt: string,
    signal: AbortSignal,
  ): Promise<boolean | undefined> {
    const headers = { [ATTEMPT]: attempt, authorization: `Bearer ${token}` };
    try {
      await this.#withToken.call(PROXY, { headers, signal }, checkFound);
      this.#noteAccepted(token);
      return true;
    } catch (error) {
      if (hasStatus(error, 401, 403)) return undefined;
      if (hasStatus(error, 404, 410)) return hasStatus(error, 410);
      throw error;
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

  /** Returns whether a response can be continued. */
  async stateOf({ path, signed }: Known, signal: AbortSignal): Promise<ResponseState> {
    try {
      const query = { ...signed, offset: "now" };
      const reply = await this.#signed.send(path, { query, signal, needsOffset: true });
      return reply.header("upstream-end") === "interrupted" ? "interrupted" : "readable";
    } catch (error) {
      // After an outage or a login page, the response is still there, and must not be requested a
      // second time.
      if (isRefusal(error) && !isRetryable(error)) return "gone";
      throw error;
    }
  }

  /**
   * Yields the body of a response from its start.
   *
   * @throws {TypeError} at the end of an interrupted one
   * @throws {UrsulaError} `response_stopped` at the end of a stopped one
   */
  read({ path, signed }: Known, signal: AbortSignal): AsyncGenerator<Uint8Array, void, void> {
    const cursor = new StreamCursor(new ReadSession(this.#signed, { signal }), path, {
      query: signed,
    });
    let isClosed = false;
    return follow({
      async *read() {
        const wasClosed = isClosed;
        const { payload: { data }, reply } = await cursor.next(!isClosed);
        isClosed = reply?.has("stream-closed") ?? false;
        if (data.length > 0) {
          yield toBytes(data);
          return "continue";
        }
        // Only a request after the end says how it was.
        const end = reply?.header("upstream-end");
        if (end === "interrupted") throw new TypeError("the response was interrupted");
        // Not an `AbortError`, which SDKs take for a normal end.
        if (end === "stopped") {
          throw new UrsulaError("response_stopped", "the response was stopped");
        }
        if (!end && wasClosed) throw alteredResponseError("Upstream-End");
        return end ? "done" : "continue";
      },
    }, signal);
  }

  /** Asks for an attempt that doesn't exist, which needs a valid token and changes nothing. */
  async #acceptedToken(signal: AbortSignal, boundToken?: string): Promise<string> {
    const own: TokenRecord = {};
    const author = this.#withToken.author(own);
    author.boundToken = boundToken;
    const headers = { [ATTEMPT]: newId() };
    await ignoreErrors([404], this.#withToken.call(PROXY, { headers, signal, author }, checkFound));
    const { token } = this.#withToken.options;
    return (typeof token === "function" ? own.acceptedToken : token) ?? "";
  }

  #noteAccepted(token: string): void {
    if (token) this.#withToken.tokenRecord.acceptedToken = token;
  }
}

function headersFor(
  { url, method, headers: own }: Request,
  token: string,
  attempt: string | undefined,
  replaced: Known | undefined,
): Headers {
  const headers = new Headers(own);
  if (attempt) headers.set(ATTEMPT, attempt);
  if (replaced) {
    headers.set("stream-replace", `${replaced.path}?${new URLSearchParams(replaced.signed)}`);
  }
  // React Native's `Request` doesn't encode its URL.
  headers.set("upstream-url", new URL(url).href);
  headers.set("upstream-method", method);
  const authorization = headers.get("authorization");
  headers.delete("authorization");
  if (authorization) headers.set("upstream-authorization", authorization);
  if (token) headers.set("authorization", `Bearer ${token}`);
  for (const [name, value] of [...headers]) headers.set(name, checkHeader(name, value));
  return headers;
}

/** Load balancers don't wait as long as a model can think. The proxy's own errors are JSON. */
function sendOutcomeOf(response: Response): "answered" | "refused" | "unknown" {
  const { status, headers } = response;
  if (status === 503) return "refused";
  const isFromProxy = headers.has("upstream-status") || contentTypeOf(response).includes("json");
  return isGatewayFailure(status) && !isFromProxy ? "unknown" : "answered";
}

/** Returns the signed URL in a successful response of the proxy. A login or block page has none. */
function locationIn(response: ReplyHead): Pick<Known, "path" | "signed"> | undefined {
  const location = isSuccess(response) && response.headers.get("location");
  // The server's URL can have a prefix.
  const [, path, query] = /(\/v1\/proxy\/[^?]+)\?(.+)/.exec(location || "") ?? [];
  return path ? { path, signed: Object.fromEntries(new URLSearchParams(query)) } : undefined;
}

/**
 * Checks that the reply to a search for an attempt has one of the server's headers. It has none with
 * status 202, while the response hasn't begun.
 */
function checkFound(reply: Reply): Reply {
  const isOurs = reply.status === 202 || locationIn(reply) || reply.offset;
  if (!isOurs) throw alteredResponseError("Location");
  return reply;
}

/**
 * Where the response is, or undefined for an error status.
 *
 * @throws {UrsulaError} for a successful response that isn't the proxy's, such as a login page
 */
export function begunIn(response: Response | Found, known: Known): Known | undefined {
  if (response instanceof UrsulaError || !isSuccess(response)) return undefined;
  const location = locationIn(response);
  if (!location) {
    discard(response);
    throw alteredResponseError("Location", true);
  }
  const { headers } = response;
  const type = headers.get("upstream-content-type") ?? "";
  return { ...known, ...location, type, head: headers.get("upstream-response") ?? undefined };
}

/** The status and headers of the other server. A saved response may only have the type. */
export function initOf({ type, head }: Pick<Known, "type" | "head">): ResponseInit {
  return head ? JSON.parse(head) : { headers: { "content-type": type } };
}

/** Returns what the program gets if no response has begun: the other server's error, or the proxy's. */
export async function errorIn(response: Response | Found): Promise<Response> {
  if (response instanceof Reply) throw alteredResponseError("Location");
  if (response instanceof UrsulaError) {
    const { code, message, status } = response;
    const body = toBytes(JSON.stringify({ error: { code, message } }));
    return createResponse(body, { status, headers: { [CONTENT_TYPE]: JSON_TYPE } });
  }
  const { headers } = response;
  const head = headers.get("upstream-response");
  const status = Number(headers.get("upstream-status"));
  // A `Response` can't have other statuses.
  if (!(status >= 400 && status < 600)) return response;
  const stream = streamOf(response);
  const body = stream === undefined ? await readResponse(response) : stream;
  return createResponse(body, head ? JSON.parse(head) : { status, headers });
}
