/**
 * Decides whether a request of the durable `fetch` continues a stored response, or gets a new one.
 *
 * @module
 */

import { abortable } from "../abort.ts";
import { toText } from "../encoding/content.ts";
import { UrsulaError } from "../errors.ts";
import { isPage, newId, wasNotSent } from "../runtime.ts";
import { discard } from "../transport/body.ts";
import { claimsOf, credentialsOf, digestOf, hashOf } from "./callers.ts";
import { idIn } from "./chats.ts";
import { Exchange, type Exchanges } from "./exchange.ts";
import { ATTEMPT, begunIn, errorIn, type Found, PROXY, type ProxyClient } from "./proxy.ts";
import type { Known, Unfinished } from "./storage.ts";

const PROXY_OFF = "the server has no proxy: start it with --proxy-allow";
const NOT_BEGUN = { path: PROXY, signed: {}, type: "" };

/** The requests of one durable `fetch`. */
export class DurableRequests {
  readonly #all: Exchanges;

  constructor(proxy: ProxyClient, unfinished: Unfinished) {
    this.#all = { proxy, unfinished, active: new Map() };
  }

  /** Returns the unfinished response of a chat, if it has one. */
  async join(chat: string, request: Request): Promise<Response | undefined> {
    const { signal } = request;
    const { name, known } = await this.#lookUp(chat, request);
    signal.throwIfAborted();
    if (!known) return undefined;
    this.#all.active.get(name)?.handOver();
    const exchange = new Exchange(this.#all, { name, known, signal, isJoining: true });
    if (await exchange.locate() !== "gone") return exchange.read();
    exchange.leave();
  }

  /** Returns the unfinished response to the same request, or else a new one. */
  async send(request: Request): Promise<Response> {
    const { unfinished, active } = this.#all;
    const { method, url, headers, signal } = request;
    const body = await request.arrayBuffer();
    const text = toText(new Uint8Array(body));
    const hash = hashOf(`${method} ${url} ${text}`);
    const givenAttempt = headers.get(ATTEMPT);
    const { name, known: stored } = await this.#lookUp(idIn(text) ?? hash, request);
    signal.throwIfAborted();
    let replaced: Known | undefined;
    // The same request twice at a time is for two responses.
    if (stored?.request === hash && !givenAttempt && !active.has(name)) {
      const earlier = new Exchange(this.#all, { name, known: stored, signal });
      const state = await earlier.locate();
      if (state === "readable") return earlier.read();
      if (state === "interrupted") replaced = earlier.known;
      earlier.leave();
      signal.throwIfAborted();
    }
    const attempt = givenAttempt ?? replaced?.attempt ?? newId();
    const known = { ...NOT_BEGUN, request: hash, attempt };
    const exchange = new Exchange(this.#all, { name, known, signal });
    // From now on, a reload finds this response, and no earlier one.
    await unfinished.set(name, known);
    return await this.#ask(exchange, request, body, replaced).catch((reason) => {
      if (wasNotSent(reason)) exchange.end();
      return exchange.fail(reason);
    });
  }

  /** Returns the name under which a caller's response is remembered, and the unfinished one. */
  async #lookUp(
    id: string,
    request: Request,
  ): Promise<{ name: string; known?: Known | undefined }> {
    const { proxy, unfinished } = this.#all, { signal } = request;
    // In a page, all callers are one user.
    if (isPage()) return { name: id, known: await unfinished.get(id) };
    const token = await abortable(signal, () => proxy.token()), claims = claimsOf(token);
    const nameFor = async (user: unknown) =>
      `${await digestOf(credentialsOf(request, user))}:${id}`;
    const name = await nameFor(claims ?? token), known = await unfinished.get(name);
    if (!claims || !known?.attempt) return { name, known };
    // Anyone can write claims, but the server only finds an attempt for its user.
    const isOwn = await proxy.hasAttempt(known.attempt, signal);
    return isOwn ? { name, known } : { name: isOwn === false ? name : await nameFor(token) };
  }

  /** @param replaced the interrupted response that the request had before */
  async #ask(
    exchange: Exchange,
    request: Request,
    body: ArrayBuffer,
    replaced?: Known,
  ): Promise<Response> {
    const { proxy } = this.#all;
    const { attempt } = exchange.known;
    let response = await proxy.ask(request, body, attempt, replaced);
    // The token may not replace anything.
    if (replaced && response.status === 403) {
      release(response);
      response = await proxy.ask(request, body, attempt);
    }
    // 409 or 412: another device has already restarted this response.
    const begun = [409, 412].includes(response.status)
      ? replaced
      : begunIn(response, exchange.known);
    if (!begun) exchange.end();
    if (!begun && response.status !== 404) return errorIn(response);
    release(response);
    if (!begun) throw new TypeError(PROXY_OFF);
    exchange.begin({ ...begun, attempt });
    return exchange.read();
  }
}

function release(response: Response | Found): void {
  if (!(response instanceof UrsulaError)) discard(response);
}
