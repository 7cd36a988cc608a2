/**
 * Retries a request until it has a definite response.
 *
 * An attempt that fails is retried on the next node, with backoff once all nodes have had a turn. An
 * attempt that stays silent is hedged: another one starts, and the first response wins.
 *
 * @module
 */

import { markTokenFailure, SetupError } from "../error_kinds.ts";
import { type UrsulaError, withMaybeApplied } from "../errors.ts";
import { backoffMs, isRetryable, retryAfterMs } from "../retry.ts";
import {
  isNetworkError,
  isPage,
  isPlatformLimit,
  mayBeSecondTry,
  throwIfAborted,
} from "../runtime.ts";
import { forgetToken, renewToken } from "../token_cache.ts";
import { noteTokenError, unwrapTokenError } from "../token_errors.ts";
import { Attempt } from "./attempt.ts";
import { type Author, userChangeError } from "./author.ts";
import { checkRetryMs, type NoResult, RETRY_MS, RetryBudget } from "./budget.ts";
import type { Connection } from "./connection.ts";
import { isSuccess } from "./reply.ts";
import {
  checkHeaders,
  entriesOf,
  isWrite,
  type Parse,
  queryOf,
  type RequestFields,
  type ServerRequest,
} from "./request.ts";
import { type AttemptFailure, type AttemptResult, resultOf, unreachableError } from "./response.ts";

/** Browsers only have six connections to a server. */
const OPEN_ATTEMPTS_MAX = 2;
/** Refusals that the server only sends after it has accepted the token. */
const AFTER_AUTHENTICATION = [404, 409, 410, 412];

/** A request with all its attempts. */
export class Call<T> {
  readonly #connection: Connection;
  readonly #path: string;
  readonly #request: ServerRequest;
  readonly #parse: Parse<T>;
  readonly #budget: RetryBudget;
  /** Whether its tokens come from the program's function. */
  readonly #usesFunction: boolean;
  /** Set if it writes, or is part of a write, with such tokens. */
  readonly #author: Author | undefined;
  #query: RequestFields | undefined;
  /** The attempts that can still get a response, oldest first. */
  #open: Attempt[] = [];
  #attemptCount = 0;
  #lastStatus = 0;
  /** Whether an attempt may have been applied, or may still be. */
  #maybeApplied = false;
  /** Whether an attempt that failed to connect may have been sent before. */
  #mayHaveBeenSent = false;
  /** The last error of the token function. */
  #tokenFailure: unknown;
  /** Whether a cache has forgotten a token because of this request. */
  #hasForgottenToken = false;

  constructor(connection: Connection, path: string, request: ServerRequest, parse: Parse<T>) {
    const retryMs = request.retryMs ?? connection.options.retryMs ?? RETRY_MS;
    this.#connection = connection;
    this.#path = path;
    this.#request = request;
    this.#parse = parse;
    this.#usesFunction = typeof connection.options.token === "function" &&
      !request.headers?.["authorization"];
    if (this.#usesFunction) {
      const writes = isWrite(request) || connection.isForWrites;
      this.#author = request.author ?? (writes ? connection.author() : undefined);
    }
    this.#query = queryOf(request);
    this.#budget = new RetryBudget(request, request.persistent ? Infinity : retryMs);
  }

  /** Returns the parsed response. */
  async run(): Promise<T> {
    checkHeaders(this.#request);
    this.#connection.fetcher.check();
    checkRetryMs(this.#connection.options.retryMs);
    try {
      for (;;) {
        let answered = await this.#tryAgain();
        // During a backoff, an earlier attempt can still be answered.
        while (answered instanceof Attempt) {
          if (answered.hasOtherUser) throw this.#giveUp(userChangeError(this.#tokenFailure));
          const result = await this.#receive(answered);
          if (result.kind === "success") return this.#succeed(answered, result.value);
          answered = await this.#budget.wait(this.#results(), this.#planRetry(answered, result));
        }
      }
    } finally {
      this.#dropAllBut(0);
    }
  }

  /** Starts an attempt, and waits until any attempt is answered. */
  async #tryAgain(): Promise<Attempt | NoResult> {
    const { signal, waitMs = 0, silenceMs, once, staysOpen, onWait } = this.#request;
    const { fetcher } = this.#connection;
    throwIfAborted(signal);
    if (staysOpen) fetcher.checkStreaming();
    // A retried long-poll asks for an immediate response, which shows that the connection works.
    const pollMs = this.#attemptCount === 0 ? waitMs : 0;
    const query = entriesOf(waitMs ? { ...this.#query, timeout_ms: pollMs } : this.#query);
    const target = query.length ? `${this.#path}?${new URLSearchParams(query)}` : this.#path;
    const attempt = new Attempt(this.#connection, target, this.#request, this.#author);
    this.#attemptCount++;
    this.#open.push(attempt);
    this.#dropAllBut(silenceMs ? 1 : OPEN_ATTEMPTS_MAX);

    if (once && this.#author?.acceptedToken && this.#budget.leftMs >= 1) {
      const early = await this.#budget.waitForToken(this.#results());
      if (early instanceof Attempt) return early;
      // Nothing was sent, so a token function that hangs can be called again.
      if (attempt.stage === "needs-token") {
        this.#dropAllBut(0);
        this.#budget.noteSilence(early);
        return early;
      }
    }
    const { isLastAttempt } = this.#budget;
    const waiting = this.#budget.waitForAttempt(this.#results(), pollMs);
    const answered = await (staysOpen ? fetcher.awaitOpenResponse(attempt.node, waiting) : waiting);
    if (answered instanceof Attempt) return answered;
    this.#budget.noteSilence(answered);
    const error = unreachableError(attempt);
    this.#note(attempt, error);
    this.#connection.nodes.failOver(attempt.node);
    if (isLastAttempt && answered === "timeout") throw this.#giveUp(error);
    onWait?.(error);
    return answered;
  }

  async #receive(attempt: Attempt): Promise<AttemptResult<T>> {
    const { nodes } = this.#connection;
    this.#open = this.#open.filter((other) => other !== attempt);
    if (attempt.response) nodes.connected.add(attempt.node);
    else if (mayBeSecondTry(attempt.failure)) {
      const wasConnected = nodes.connected.delete(attempt.node) || attempt.mayReuseConnection;
      this.#mayHaveBeenSent ||= wasConnected && isWrite(this.#request);
    }
    if (attempt.response && isSuccess(attempt.response)) this.#dropAllBut(0);
    const startMs = Date.now();
    const experience = { isSlow: nodes.isSlow, lastStatus: this.#lastStatus };
    const result = await resultOf(attempt, this.#parse, experience);
    if (result.kind !== "success") this.#budget.chargeBody(startMs);
    if (result.kind === "body") {
      nodes.isSlow = true;
      this.#query = { ...this.#query, ...this.#request.shorterQuery };
    }
    return result;
  }

  #succeed(attempt: Attempt, value: T): T {
    const { nodes } = this.#connection;
    nodes.hasResponded = true;
    this.#noteAccepted(attempt);
    // The client may have left this node only because it was busy.
    if (this.#attemptCount > 1) nodes.current = attempt.node;
    this.#request.onWait?.();
    return value;
  }

  /** Returns the delay before the next attempt, or throws if there is to be none. */
  #planRetry(attempt: Attempt, failure: AttemptFailure): number {
    const { nodes } = this.#connection;
    const { once, onWait, method } = this.#request;
    const { kind, error } = failure;
    this.#note(attempt, error);
    if (kind === "token") this.#noteTokenFailure(error);
    if (error.status === 403) renewToken(this.#connection.options.token, attempt.token);
    if (AFTER_AUTHENTICATION.includes(error.status)) this.#noteAccepted(attempt);
    const isCacheOutdated = error.status === 401 && this.#forgetToken(attempt);
    const canRetry = this.#canRetry(attempt, failure);
    // Without the cache, this request would have had a new token.
    if (isCacheOutdated) return 0;
    if (!canRetry) {
      if (error.cause instanceof SetupError) throw error.cause;
      if (kind === "token") throw markTokenFailure(error.cause);
      // A node that refuses a request because of its stream is healthy, and the next may be down.
      const isHealthy = error.status >= 404 && (kind === "server" || method === "HEAD");
      if (!isHealthy && !isPlatformLimit(error.cause)) nodes.failOver(attempt.node);
      throw this.#giveUp(error);
    }
    nodes.failOver(attempt.node);
    const askedMs = retryAfterMs(attempt.response?.headers.get("retry-after"));
    const drawnMs = backoffMs(this.#attemptCount - 1), { leftMs } = this.#budget;
    const ownMs = askedMs > 0 ? attempt.backoff.ms ??= drawnMs : drawnMs;
    if (Math.max(ownMs, askedMs) > leftMs || (once && this.#maybeApplied)) {
      const isOutage = this.#connection.isEstablished && !isRetryable(error);
      throw this.#giveUp(isOutage ? unreachableError(attempt, error) : error);
    }
    if (this.#attemptCount < nodes.urls.length) return 0;
    onWait?.(error);
    // Many clients get the same `Retry-After`, and only the backoff keeps them from returning together.
    return Math.min(askedMs + ownMs, leftMs);
  }

  #canRetry(attempt: Attempt, { kind, error }: AttemptFailure): boolean {
    // That error couldn't say that an earlier attempt may have been applied.
    if (error.cause instanceof SetupError) return kind === "token" && this.#maybeApplied;
    switch (kind) {
      case "network":
        return !isPlatformLimit(error.cause);
      case "body":
        return true;
      case "token":
        // In a page, bind the write to its user even if the error would be retried anyway.
        if (isPage() && this.#waitsForToken(attempt)) return true;
        // The program's own error couldn't say that the write may have been applied.
        return isNetworkError(error.cause) || this.#maybeApplied || this.#waitsForToken(attempt);
      case "foreign":
      case "server":
        if (error.status === 401) return this.#waitsForToken(attempt);
        // The login page of a network goes away, but a wrong address doesn't.
        return error.status < 400 ? this.#connection.nodes.hasResponded : isRetryable(error);
    }
  }

  /** Whether to keep asking the token function while it has no valid token. */
  #waitsForToken({ token }: Attempt): boolean {
    if (!this.#usesFunction) return false;
    if (this.#request.persistent || this.#connection.isEstablished) return true;
    const author = this.#author;
    if (!author?.wait(token)) return false;
    this.#budget.charge(author.queuedMs);
    author.queuedMs = 0;
    return true;
  }

  #noteTokenFailure(error: UrsulaError): void {
    this.#tokenFailure = error.cause;
    // A worker's own requests only ever see an outage.
    if (!this.#connection.isEstablished) noteTokenError(error);
  }

  #noteAccepted({ token }: Attempt): void {
    if (!token || !this.#usesFunction) return;
    this.#connection.tokenRecord.acceptedToken = token;
    this.#author?.noteAccepted(token);
  }

  /** Takes a rejected token out of the program's cache. Returns true the first time. */
  #forgetToken({ token }: Attempt): boolean {
    if (!token || !forgetToken(this.#connection.options.token, token)) return false;
    const isFirst = !this.#hasForgottenToken;
    this.#hasForgottenToken = true;
    return isFirst;
  }

  #note(attempt: Attempt, error: UrsulaError): void {
    this.#lastStatus = error.status;
    this.#maybeApplied ||= error.maybeApplied || attempt.wasInLostWrite;
  }

  /** Returns the error for the caller, whose `maybeApplied` covers all attempts. */
  #giveUp(error: UrsulaError): unknown {
    this.#dropAllBut(0);
    // This doubt follows each restart of a node, so it neither stops a failover nor taints a refusal.
    withMaybeApplied(error, this.#maybeApplied || (this.#mayHaveBeenSent && isRetryable(error)));
    return this.#request.keepsTokenError ? error : unwrapTokenError(error);
  }

  /** Aborts the open attempts, except for the newest ones. */
  #dropAllBut(count: number): void {
    if (this.#open.length <= count) return;
    for (const attempt of this.#open.splice(0, this.#open.length - count)) {
      this.#maybeApplied ||= attempt.stage === "sent" && isWrite(this.#request);
      attempt.drop();
    }
  }

  #results(): Promise<Attempt>[] {
    return this.#open.map(({ settled }) => settled);
  }
}
