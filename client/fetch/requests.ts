/**
 * Decides whether a request of the durable `fetch` continues a stored response, or gets a new one.
 *
 * @module
 */

import { toText } from "../encoding/content.ts";
import { UrsulaError } from "../errors.ts";
import { isPage, newId, throwIfAborted, wasNotSent } from "../runtime.ts";
import { discard } from "../transport/body.ts";
import { userOf } from "../users.ts";
import { callerOf, exactCallerOf, formerCallerOf } from "./callers.ts";
import { idIn } from "./chats.ts";
import { Exchange, type Exchanges } from "./exchange.ts";
import { digestOf, hashOf } from "./hashes.ts";
import {
  ATTEMPT,
  begunIn,
  errorIn,
  type Found,
  PROXY,
  type ProxyClient,
  type Question,
} from "./proxy.ts";
import type { Known, Unfinished } from "./storage.ts";
import { ToolLoops } from "./tool_loops.ts";

const PROXY_OFF = "the server has no proxy: start it with --proxy-allow";
const KEY_REUSED =
  "this Stream-Attempt belongs to an earlier step: send a key for each step of a tool loop";
const NOT_BEGUN = { path: PROXY, signed: {}, type: "" };

/** What the storage has for a caller. */
interface Entry {
  readonly name: string;
  readonly known?: Known | undefined;
  /** The caller's token, if it was needed. */
  readonly token: string | undefined;
  /** The same, if the server has refused it. That may hide a response. */
  readonly refusedToken?: string;
}

/** The result of a request with one token. */
interface Outcome {
  readonly response: Response;
  /** Set if it was refused because of this token, and another try may work. */
  readonly refusedToken?: string | undefined;
}

/** The requests of one durable `fetch`. */
export class DurableRequests {
  readonly #all: Exchanges;
  readonly #toolLoops = new ToolLoops();

  constructor(proxy: ProxyClient, unfinished: Unfinished) {
    this.#all = { proxy, unfinished, active: new Map() };
  }

  /** Returns the unfinished response of a chat, if it has one. */
  async join(chat: string, request: Request): Promise<Response | undefined> {
    const { signal } = request;
    let entry = await this.#lookUp(chat, request);
    const next = entry.refusedToken && await this.#all.proxy.nextToken(entry.refusedToken, signal);
    if (next) entry = await this.#lookUp(chat, request, next);
    const { name, known } = entry;
    throwIfAborted(signal);
    if (!known) return undefined;
    this.#all.active.get(name)?.handOver();
    const exchange = new Exchange(this.#all, { name, known, signal, isJoining: true });
    if (await exchange.locate() !== "gone") return exchange.read();
    exchange.leave();
  }

  /** Returns the unfinished response to the same request, or else a new one. */
  async send(request: Request, body: ArrayBuffer): Promise<Response> {
    const { response, refusedToken } = await this.#trySend(request, body);
    if (refusedToken === undefined) return response;
    const next = await this.#all.proxy.nextToken(refusedToken, request.signal);
    if (next === undefined) return response;
    discard(response);
    // With this token, there may be a response to resume.
    return (await this.#trySend(request, body, next)).response;
  }

  /** Uses one token throughout, or a renewal between two steps could hide a stored response. */
  async #trySend(request: Request, body: ArrayBuffer, givenToken?: string): Promise<Outcome> {
    const { proxy, unfinished, active } = this.#all;
    const { method, url, headers, signal } = request;
    const text = toText(new Uint8Array(body));
    const hash = hashOf(`${method} ${url} ${text}`);
    const givenAttempt = headers.get(ATTEMPT);
    const entry = await this.#lookUp(idIn(text) ?? hash, request, givenToken);
    const { name, known: stored } = entry;
    throwIfAborted(signal);
    let replaced: Known | undefined;
    // The same request twice at a time is for two responses.
    if (stored?.request === hash && !givenAttempt && !active.get(name)?.isAlive) {
      const earlier = new Exchange(this.#all, { name, known: stored, signal });
      const state = await earlier.locate();
      if (state === "readable") return { response: earlier.read() };
      if (state === "interrupted") replaced = earlier.known;
      earlier.leave();
      throwIfAborted(signal);
    }
    const attempt = givenAttempt ?? replaced?.attempt ?? newId();
    const known = { ...NOT_BEGUN, request: hash, attempt };
    const exchange = new Exchange(this.#all, { name, known, signal });
    // From now on, a reload finds this response, and no earlier one.
    await unfinished.set(name, known);
    try {
      const token = entry.token ?? await proxy.token(signal);
      return await this.#ask(exchange, { request, body, token }, replaced);
    } catch (reason) {
      if (wasNotSent(reason)) exchange.end();
      return exchange.fail(reason);
    }
  }

  /** Returns the name under which a caller's response is remembered, and the unfinished one. */
  async #lookUp(id: string, request: Request, givenToken?: string): Promise<Entry> {
    const { proxy, unfinished } = this.#all;
    const { signal } = request;
    // In a page, all callers are one user.
    if (isPage()) return { name: id, known: await unfinished.get(id), token: givenToken };
    const token = givenToken ?? await proxy.token(signal);
    const nameBy = async (identify: typeof callerOf) =>
      `${await digestOf(identify(request, token))}:${id}`;
    const name = await nameBy(callerOf);
    const current = await unfinished.get(name);
    if (!userOf(token)) return { name, known: current, token };

    const storedName = current ? name : await nameBy(formerCallerOf);
    const known = current ?? await unfinished.get(storedName);
    if (!known) return { name, token };
    if (!known.attempt) return { name: storedName, known, token };
    // Anyone can write claims, but the server only finds an attempt for its user.
    const isOwn = await proxy.hasAttempt(token, known.attempt, signal);
    if (isOwn === undefined) {
      return { name: await nameBy(exactCallerOf), token, refusedToken: token };
    }
    if (!isOwn) return { name, token };
    if (storedName !== name) {
      await unfinished.set(name, known);
      unfinished.update(storedName, known);
    }
    return { name, known, token };
  }

  /** @param replaced the interrupted response that the request had before */
  async #ask(exchange: Exchange, question: Question, replaced?: Known): Promise<Outcome> {
    const { proxy } = this.#all;
    const { attempt } = exchange.known;
    let response = await proxy.ask(question, attempt, replaced);
    // The token may not replace anything.
    if (replaced && response.status === 403) {
      release(response);
      response = await proxy.ask(question, attempt);
    }
    // 409 or 412: another device has already restarted this response.
    const begun = [409, 412].includes(response.status)
      ? replaced
      : begunIn(response, exchange.known);
    if (!begun) exchange.end();
    if (!begun && response.status !== 404) {
      const refusedToken = await proxy.lacksToken(response) ? question.token : undefined;
      return { response: await errorIn(response), refusedToken };
    }
    release(response);
    if (!begun) throw new TypeError(PROXY_OFF);
    if (this.#isLaterStep(question, begun, response.status === 201)) {
      exchange.end();
      const refusal = new UrsulaError("key_reused", KEY_REUSED, { status: 412 });
      return { response: await errorIn(refusal) };
    }
    exchange.begin({ ...begun, attempt });
    return { response: exchange.read() };
  }

  /** Whether the program's own key has led to the response of an earlier step of a tool loop. */
  #isLaterStep({ request, body }: Question, { path }: Known, isNew: boolean): boolean {
    return request.headers.has(ATTEMPT) &&
      this.#toolLoops.isLaterStep(path, toText(new Uint8Array(body)), isNew);
  }
}

function release(response: Response | Found): void {
  if (!(response instanceof UrsulaError)) discard(response);
}
