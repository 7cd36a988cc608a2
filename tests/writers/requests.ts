/**
 * Sends requests to servers that restart, and retries them on the next node after temporary errors
 * and unknown outcomes.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { pause } from "../http/expect.ts";

const RETRY_MS = 10;

/** A node of a cluster, or a single server. */
export interface Server {
  readonly url: string;
  /** Only a node of a cluster has an address for its peers. */
  readonly peer?: unknown;
}

/** A cluster, or some servers. */
export interface Servers {
  readonly nodes: readonly Server[];
  /** Those that are up. By default, all. */
  readonly running?: readonly Server[];
}

/** A request without its node. Each character of a body is one byte. */
export interface Asked {
  readonly method: string;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
}

/** The final response. */
export interface Answer {
  readonly status: number;
  readonly headers: Headers;
  readonly bytes: Uint8Array;
  readonly text: string;
  /** Whether an earlier attempt has an unknown outcome. */
  readonly isRepeat: boolean;
  /** The node that has responded, for error messages. */
  readonly node: Server;
}

/** Options of {@linkcode Requests}. */
export interface RequestOptions {
  /** The timeout of one attempt. @default 15_000 */
  readonly attemptMs?: number;
  /** A request without a result after this time is an error. @default 60_000 */
  readonly patienceMs?: number;
  /** The index of the first node. @default 0 */
  readonly firstNode?: number;
  /** Requests in a row that go to one node. @default 1 */
  readonly requestsPerNode?: number;
}

/** The requests of one or more clients. */
export class Requests {
  /** Number of retries. */
  repeated = 0;
  /** The reason for the last retry. */
  lastTrouble = "";
  /** The failures of the request with the most retries, since this was cleared. */
  worstLuck: readonly string[] = [];
  /** Once this is aborted, a request throws its reason instead of retrying. */
  stop: AbortSignal | undefined;
  readonly #servers: Servers;
  readonly #options: RequestOptions;
  #nodeAt: number;
  #count = 0;

  constructor(servers: Servers, options: RequestOptions = {}) {
    this.#servers = servers;
    this.#options = options;
    this.#nodeAt = (options.firstNode ?? 0) % servers.nodes.length;
  }

  /** Sends a request until there is a final response. @throws Error if there is none */
  async send(asked: Asked, only?: Server): Promise<Answer> {
    const { patienceMs = 60_000, requestsPerNode = 1 } = this.#options;
    const { nodes, running = nodes } = this.#servers;
    const deadline = performance.now() + patienceMs, troubles: string[] = [];
    if (++this.#count % requestsPerNode === 0) this.#moveOn(running);
    for (let isRepeat = false;; this.#moveOn(nodes)) {
      const node = only ?? nodes[this.#nodeAt] as Server; // the index is below the length
      try {
        const answer = await this.#attempt(node, asked);
        // With a producer, an unknown outcome must be a 503, because a retry is safe.
        const isUnknown = answer.status === 424 && asked.headers?.["producer-id"] === undefined;
        if (answer.status !== 503 && !isUnknown) return { ...answer, isRepeat };
        isRepeat ||= answer.text.includes("outcome_unknown");
        this.lastTrouble = `${answer.status} ${answer.text} (${node.url})`;
      } catch (error) {
        if (!broken(error)) throw error;
        isRepeat = true;
        this.lastTrouble = `${error} (${node.url})`;
      }
      this.repeated++;
      if (troubles.push(this.lastTrouble) > this.worstLuck.length) this.worstLuck = troubles;
      if (performance.now() > deadline) {
        throw new Error(`${asked.method} ${asked.path}: at last ${this.lastTrouble}`);
      }
      // A single server needs its CPU to start again.
      await pause(nodes.length === 1 ? 5 * RETRY_MS : RETRY_MS);
      this.stop?.throwIfAborted();
    }
  }

  /** Changes to the next node that is among these, if any. */
  #moveOn(among: readonly Server[]): void {
    const { nodes } = this.#servers;
    const places = among.map((node) => nodes.indexOf(node));
    this.#nodeAt = places.find((at) => at > this.#nodeAt) ?? places[0] ?? this.#nodeAt;
  }

  async #attempt(node: Server, { path, body, ...init }: Asked): Promise<Omit<Answer, "isRepeat">> {
    const response = await fetch(node.url + path, {
      ...init,
      body: body === undefined ? undefined : Buffer.from(body, "latin1"),
      redirect: "manual",
      signal: AbortSignal.timeout(this.#options.attemptMs ?? 15_000),
    });
    const { status, headers } = response, bytes = Buffer.from(await response.arrayBuffer());
    return { status, headers, bytes, text: bytes.toString("latin1"), node };
  }
}

/** Whether this is the error of a broken connection, not of a wrong response. */
export function broken(error: unknown): boolean {
  return error instanceof TypeError ||
    (error instanceof DOMException && error.name === "TimeoutError");
}
