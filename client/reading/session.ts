/**
 * Decides how long the requests of a reader are retried, and tells the program why it waits.
 *
 * @module
 */

import type { ErrorCode, UrsulaError } from "../errors.ts";
import type { Connection } from "../transport/connection.ts";
import type { Reply } from "../transport/reply.ts";
import type { OnWait, Parse, RequestOptions, ServerRequest } from "../transport/request.ts";

/** Options of all readers that wait for new messages. */
export interface WaitOptions {
  /**
   * Called with the reason when the reader has to wait, and with undefined when it resumes. The
   * `status` is 429 for a rate limit. The `code` is `unreachable` without a server or a token, and
   * `unauthorized` while the server rejects the tokens of a token function. `follow()`, signals and
   * presence also get `unreachable` while a proxy holds back their streaming response. The reader
   * keeps retrying.
   */
  readonly onWait?: ((reason: UrsulaError | undefined) => unknown) | undefined;
}

/**
 * Sends the requests of one reader. The first one fails like any other, since the address or the token
 * may be wrong. Once the reader was connected, it retries until it is aborted.
 */
export class ReadSession {
  readonly connection: Connection;
  readonly signal: AbortSignal | undefined;
  readonly #onWait: WaitOptions["onWait"];
  #wasConnected = false;
  #waitsFor: ErrorCode | undefined;
  #stall: UrsulaError | undefined;

  constructor(connection: Connection, { signal, onWait }: RequestOptions & WaitOptions) {
    this.connection = connection;
    this.signal = signal;
    this.#onWait = onWait;
  }

  /** See `Connection.call()`. */
  call<T>(path: string, request: ServerRequest, parse: Parse<T>): Promise<T> {
    const own = { signal: this.signal, persistent: this.#wasConnected, onWait: this.report };
    return this.connection.call(path, { ...own, ...request }, parse);
  }

  /** See `Connection.send()`. */
  send(path: string, request: ServerRequest): Promise<Reply> {
    return this.call(path, request, (reply) => reply);
  }

  /** Notes why the reader waits, or that it is connected. The program only hears of changes. */
  readonly report: OnWait = (reason) => {
    if (!reason) this.#wasConnected = true;
    reason ??= this.#stall;
    if (reason?.code === this.#waitsFor) return;
    this.#waitsFor = reason?.code;
    const onWait = this.#onWait;
    // An error of the program must not reach a response that other readers share.
    if (onWait) queueMicrotask(() => onWait(reason));
  };

  /** Like `report`, but the reason outlasts successful requests, until this is called without one. */
  readonly reportStall: OnWait = (reason) => {
    this.#stall = reason;
    this.report(reason);
  };
}
