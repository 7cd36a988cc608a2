/**
 * A client that sends each request to any node that responds.
 *
 * @module
 */

import { pause } from "../../http/expect.ts";
import { broken } from "../../writers/requests.ts";
import type { Cluster } from "../cluster.ts";

/** An attempt without a response is aborted after this time and repeated on the next node. */
const ATTEMPT_MS_MAX = 4_000;
const RETRY_MS = 50;
/** A request without a result after this time fails the test. */
const REQUEST_MS_MAX = 180_000;

/** A complete response. */
export interface NodeAnswer {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
}

/** Headers and body of a request. */
export interface NodeRequest {
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  /** Sent as JSON instead of `body`. */
  readonly json?: unknown;
}

/** Sends requests, and repeats them on the next node until their result is known. */
export class AnyNode {
  readonly #cluster: Cluster;
  #at: number;
  /** Number of repeated requests. */
  repeated = 0;

  /** @param at index of the first node */
  constructor(cluster: Cluster, at = 0) {
    this.#cluster = cluster;
    this.#at = at;
  }

  /** Resolves to the first response that isn't a temporary error. */
  async send(method: string, path: string, request: NodeRequest = {}): Promise<NodeAnswer> {
    const { json, body = json === undefined ? undefined : JSON.stringify(json) } = request;
    const headers = { "content-type": "application/json", ...request.headers };
    const deadline = performance.now() + REQUEST_MS_MAX;
    let trouble = "";
    while (performance.now() < deadline) {
      const node = this.#cluster.nodes[this.#at % this.#cluster.nodes.length];
      try {
        const response = await fetch(`${node?.url}${path}`, {
          method,
          headers,
          body,
          signal: AbortSignal.timeout(ATTEMPT_MS_MAX),
        });
        const { status } = response;
        const text = await response.text();
        if (status !== 503 && status !== 424) return { status, headers: response.headers, text };
        trouble = `${status} ${text}`;
      } catch (error) {
        if (!broken(error)) throw error;
        trouble = String(error);
      }
      this.repeated++;
      this.#at++;
      await pause(RETRY_MS);
    }
    throw new Error(`${method} ${path} got no answer: ${trouble}`);
  }
}
