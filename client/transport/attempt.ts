/**
 * Sends a request once, to one node.
 *
 * @module
 */

import { revalidation, revalidationHeaders } from "../runtime.ts";
import { isOtherUser } from "../users.ts";
import type { Author } from "./author.ts";
import { discard } from "./body.ts";
import { isPageClosing, tokenForGoodbye } from "./closing_page.ts";
import type { Connection } from "./connection.ts";
import type { Reply } from "./reply.ts";
import { checkHeader, headersOf, isWrite, type ServerRequest } from "./request.ts";

/** How far an attempt has got. Only a `sent` one can have reached the server. */
export type AttemptStage = "needs-token" | "queued" | "sent";

/** One try of a request. It starts when it is created. */
export class Attempt {
  readonly request: ServerRequest;
  /** The URL of the node. */
  readonly node: string;
  /** The path and query. */
  readonly target: string;
  /** Resolves when `response` or `failure` is set. Rejects for any other error. */
  readonly settled: Promise<Attempt>;
  /** Whether `fetch` may have had an open connection to the node. */
  readonly mayReuseConnection: boolean;
  stage: AttemptStage = "needs-token";
  /** Undefined if it has none, or if the request has its own header. */
  token: string | undefined;
  /** The header with that token. */
  authorization: string | undefined;
  /** Whether the token function has returned nothing. */
  lacksToken = false;
  /** Whether it wasn't sent, because its write has waited for the token of another user. */
  hasOtherUser = false;
  response: Response | Reply | undefined;
  /** The error of the token function or of `fetch`. */
  failure: unknown;
  /** Whether it was in a multi-write with an unknown outcome, before it was sent alone. */
  wasInLostWrite = false;
  /**
   * The backoff after a `Retry-After`, once it is drawn. The writes of a multi-write share this
   * object, so that they return in one request, and don't add load to a server that is busy.
   */
  backoff: { ms?: number } = {};
  /** Whether nobody needs its response any more. */
  isDropped = false;
  /** Tells its multi-write that it was dropped. */
  onDrop: (() => void) | undefined;
  readonly #connection: Connection;
  #control: AbortController | undefined;

  constructor(
    connection: Connection,
    target: string,
    request: ServerRequest,
    author: Author | undefined,
  ) {
    this.#connection = connection;
    this.node = connection.nodes.current;
    this.mayReuseConnection = connection.nodes.connected.has(this.node);
    this.target = target;
    this.request = request;
    this.settled = this.#run(author);
  }

  /** Aborts its own HTTP request. Created on demand, since an item of a multi-write has none. */
  get control(): AbortController {
    this.#control ??= new AbortController();
    return this.#control;
  }

  get url(): string {
    return this.node + this.target;
  }

  /** Sends it as an HTTP request of its own. */
  async sendAlone(): Promise<Response> {
    const { request, authorization, target } = this;
    const { method = "GET", body, headers, keepalive } = request;
    // Without the incarnation in the URL, a cache can have data of an earlier stream.
    const mustRevalidate = (method === "GET" || method === "HEAD") &&
      !/[?&]incarnation=/.test(target);
    const fields = { authorization, ...mustRevalidate && revalidationHeaders(), ...headers };
    this.stage = "sent";
    return await this.#connection.fetcher.send(this.url, {
      method,
      body,
      keepalive: isPageClosing() && isWrite(request) ? true : keepalive,
      headers: headersOf(fields),
      ...mustRevalidate && revalidation(),
      signal: this.control.signal,
    });
  }

  /** Aborts it, even if its response has just arrived. */
  drop(): void {
    this.isDropped = true;
    this.onDrop?.();
    this.control.abort();
    this.settled.then(() => discard(this.response), () => {});
  }

  async #run(author: Author | undefined): Promise<Attempt> {
    const { collector, options } = this.#connection;
    // A worker's acknowledgement has its own token, and must not depend on the program's.
    const needsToken = options.token && !this.request.headers?.["authorization"];
    try {
      // It is sent even without a token, since the server may need none.
      this.token = await (needsToken ? this.#askForToken() : undefined) || undefined;
      this.authorization = this.token && checkHeader("authorization", `Bearer ${this.token}`);
    } catch (reason) {
      this.failure = reason;
      this.token = undefined;
      this.#noteToken(author);
      return this;
    }
    this.lacksToken = !!needsToken && !this.token;
    if (needsToken) this.#noteToken(author);
    if (this.isDropped || this.hasOtherUser) return this;
    this.stage = "queued";
    const isCollected = collector && this.request.collect && !isPageClosing();
    try {
      this.response = await (isCollected ? collector.send(this) : this.sendAlone());
    } catch (reason) {
      this.failure = reason;
    }
    return this;
  }

  #askForToken(): ReturnType<Connection["token"]> {
    const isGoodbye = this.request.mayBeGoodbye && isPageClosing();
    return isGoodbye ? tokenForGoodbye(this.#connection) : this.#connection.token();
  }

  /** Call this when the token function has answered or thrown. */
  #noteToken(author: Author | undefined): void {
    const { token } = this;
    this.#connection.tokenRecord.latestToken = token;
    if (this.isDropped) return;
    this.hasOtherUser = author?.acceptsToken?.(token) === false ||
      isOtherUser(author?.boundToken, token);
  }
}
