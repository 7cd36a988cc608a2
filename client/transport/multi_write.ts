/**
 * Sends one multi-write, and falls back to single requests if it fails as a whole.
 *
 * A gateway can refuse the route with any status, so a refusal says nothing about the items. During
 * an outage, however, a thousand single requests would only add load. So after a failure that may be
 * temporary, one item goes alone as a _probe_, and the others follow if it gets through.
 *
 * @module
 */

import { after } from "../abort.ts";
import { BYTES_TYPE, CONTENT_TYPE, toBytes } from "../encoding/content.ts";
import { type ItemResult, readResults, RESULTS_TYPE } from "../encoding/multi_write.ts";
import { isRetryableStatus, retryAfterMs } from "../retry.ts";
import { wasNotSent } from "../runtime.ts";
import type { Attempt } from "./attempt.ts";
import { BrokenBody, chunksOf, readBody } from "./body.ts";
import type { Connection } from "./connection.ts";
import { contentTypeOf, Reply } from "./reply.ts";
import { isWrite } from "./request.ts";
import { hasUnknownOutcome } from "./response.ts";

/** Even at 50 kB/s, this arrives before its items are retried. nginx accepts 1 MiB by default. */
const BYTES_MAX = 128 * 1024;
/** How long to do without multi-writes where they don't work. It doubles each time. */
const BLOCK_MS = 5_000;
const BLOCK_MS_MAX = 300_000;
/** Some proxies never respond for an unknown path. This is just before the items are retried. */
const PROBE_AFTER_MS = 2_500;

/** An attempt that waits for its response. */
export interface CollectedWrite {
  readonly attempt: Attempt;
  readonly resolve: (response: Reply | Promise<Response>) => void;
  readonly reject: (reason: unknown) => void;
}

/** The circuit breaker for multi-writes to one node. */
export class MultiWriteRoute {
  readonly url: string;
  /** How the last multi-write has ended. */
  health: "untested" | "working" | "failing" = "untested";
  bytesMax: number = BYTES_MAX;
  #blockedUntilMs = 0;
  #blockMs = BLOCK_MS;

  constructor(url: string) {
    this.url = url;
  }

  /** Whether all writes go alone for now. */
  get isBlocked(): boolean {
    return this.#blockedUntilMs > 0 && Date.now() < this.#blockedUntilMs;
  }

  noteSuccess(): void {
    this.health = "working";
    this.#blockMs = BLOCK_MS;
  }

  block(): void {
    if (this.isBlocked) return;
    this.#blockedUntilMs = Date.now() + this.#blockMs;
    this.#blockMs = Math.min(2 * this.#blockMs, BLOCK_MS_MAX);
  }
}

/** What a {@linkcode MultiWrite} sends, and whom it informs. */
export interface MultiWriteOptions {
  readonly connection: Connection;
  readonly route: MultiWriteRoute;
  /** All have the same node and token. */
  readonly writes: readonly CollectedWrite[];
  /** Called when the request no longer counts as in flight. */
  readonly onResponse: () => void;
  /** Called with the writes that have to be sent again in smaller requests. */
  readonly onTooLarge: (writes: CollectedWrite[]) => void;
}

/** A request with several writes. */
export class MultiWrite {
  readonly #options: MultiWriteOptions;
  readonly #route: MultiWriteRoute;
  /** The health of the route before this request. */
  readonly #health: MultiWriteRoute["health"];
  readonly #control = new AbortController();
  /** The writes that still depend on this request. */
  readonly #open: Set<CollectedWrite>;
  #hasResults = false;
  /** Whether the request may have reached the server, although it has no results. */
  #isOutcomeUnknown = false;

  constructor(options: MultiWriteOptions) {
    this.#options = options;
    this.#route = options.route;
    this.#health = options.route.health;
    this.#open = new Set(options.writes);
    const backoff = {};
    for (const write of options.writes) {
      write.attempt.backoff = backoff;
      write.attempt.stage = "sent";
      write.attempt.onDrop = () => this.#detach(write);
    }
  }

  /** Sends the request, and settles its writes. Never rejects. */
  async send(body: Uint8Array<ArrayBuffer>): Promise<void> {
    const cancelProbe = after(PROBE_AFTER_MS, () => this.#onSilence());
    try {
      const refusal = await this.#exchange(body).finally(cancelProbe);
      if (refusal) await this.#onRefusal(refusal, body.length);
    } catch (reason) {
      this.#control.abort();
      // In a browser, a response without headers for CORS looks like a broken connection.
      if (!wasNotSent(reason)) await this.#onSilence();
      for (const { reject } of this.#open) reject(reason);
    } finally {
      this.#options.onResponse();
    }
  }

  /** Passes the results on to the writes. Returns the response if it has no results. */
  async #exchange(body: Uint8Array<ArrayBuffer>): Promise<Reply | undefined> {
    const { connection, writes, onResponse } = this.#options;
    const authorization = writes[0]?.attempt.authorization;
    const response = await connection.fetcher.send(this.#route.url, {
      method: "POST",
      headers: { [CONTENT_TYPE]: BYTES_TYPE, ...(authorization && { authorization }) },
      body,
      signal: this.#control.signal,
    }).finally(onResponse);
    if (response.status !== 200 || !contentTypeOf(response).startsWith(RESULTS_TYPE)) {
      return new Reply(response, await readBody(response, this.#control.signal));
    }
    await readResults(chunksOf(response), (result) => this.#onResult(result));
    if (this.#open.size > 0) throw new BrokenBody();
  }

  #onResult({ item, status, headers, body }: ItemResult): void {
    const write = this.#options.writes[item];
    if (!write) throw new SyntaxError(`there is no item ${item}`);
    this.#hasResults = true;
    this.#route.noteSuccess();
    this.#open.delete(write);
    const head = { status, headers: { get: (name: string) => headers[name] } };
    write.resolve(new Reply(head, body ? toBytes(body) : undefined));
  }

  /** Handles a request that has failed or timed out without a result. */
  async #onSilence(): Promise<void> {
    if (this.#hasResults || this.#open.size === 0) return;
    this.#route.health = "failing";
    this.#isOutcomeUnknown = true;
    if (this.#health !== "working") await this.#probe();
  }

  async #onRefusal(reply: Reply, bytes: number): Promise<void> {
    const { status } = reply;
    if (status === 413) {
      this.#route.bytesMax = Math.min(this.#route.bytesMax, Math.floor(bytes / 2));
      return this.#options.onTooLarge([...this.#open]);
    }
    this.#isOutcomeUnknown = hasUnknownOutcome(reply);
    if (status < 400) this.#route.block();
    if (!isRetryableStatus(status)) return this.#sendSingly(status);
    this.#route.health = "failing";
    if (!this.#isOutage(reply)) await this.#probe();
    for (const { resolve } of this.#open) resolve(reply);
  }

  /** Whether a temporary refusal needs no probe, because it is the first, and looks like an outage. */
  #isOutage(reply: Reply): boolean {
    const delayMs = retryAfterMs(reply.header("retry-after"));
    if (this.#health === "failing" || delayMs > PROBE_AFTER_MS) return false;
    return this.#health === "working" || (delayMs > 0 && reply.serverError() !== undefined);
  }

  /** Sends one write alone, and all others if that one gets a definite response. */
  async #probe(): Promise<void> {
    const [first] = this.#open;
    const status = first && await this.#sendAlone(first);
    if (!status || isRetryableStatus(status) || this.#hasResults) return;
    this.#route.block();
    for (const write of this.#open) this.#sendAlone(write);
  }

  /** If the writes are refused in the same way, their token is the problem, and not the route. */
  #sendSingly(refusedWith: number): void {
    for (const write of this.#open) {
      this.#sendAlone(write).then((status) => {
        if (status && status !== refusedWith) this.#route.block();
      });
    }
  }

  /** Returns the status of the response, or undefined if there is none. */
  #sendAlone(write: CollectedWrite): Promise<number | undefined> {
    const { attempt } = write;
    attempt.wasInLostWrite = this.#isOutcomeUnknown && isWrite(attempt.request);
    const response = attempt.sendAlone();
    write.resolve(response);
    this.#detach(write);
    return response.then(({ status }) => status, () => undefined);
  }

  #detach(write: CollectedWrite): void {
    if (!this.#open.has(write)) return;
    this.#open.delete(write);
    if (this.#open.size === 0) this.#control.abort();
  }
}
