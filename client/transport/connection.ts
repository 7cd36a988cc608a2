/**
 * The way from a client to its server. All other folders send their requests through it.
 *
 * @module
 */

import { hasStatus, ignoreErrors } from "../errors.ts";
import { isCloudflare } from "../runtime.ts";
import type { TokenFunction } from "../token_cache.ts";
import type { Addresses } from "./address.ts";
import { Author, type ClientTokens, type TokenRecord } from "./author.ts";
import { Call } from "./call.ts";
import { watchPage } from "./closing_page.ts";
import { Collector } from "./collector.ts";
import { Fetcher } from "./fetcher.ts";
import { callingJobs } from "./job_context.ts";
import { Nodes } from "./nodes.ts";
import type { Reply } from "./reply.ts";
import type { Parse, ServerRequest } from "./request.ts";

/** The connection, authentication and retry options of a client. */
export interface ConnectOptions {
  /**
   * A bearer token for authentication, or a function that returns the current token. The function
   * is called for each request, so wrap one that fetches its token in `cacheToken()`.
   * For a function that fails, see `docs/reference/client-behavior.md#token-functions`.
   */
  readonly token?: string | TokenFunction | undefined;
  /**
   * How long to retry a request, with exponential backoff, while the server is unavailable. Time
   * that the machine spends asleep doesn't count. Readers that have connected retry until they are
   * aborted.
   *
   * @default 30_000
   */
  readonly retryMs?: number | undefined;
  /** Replaces the global `fetch`, for example to add headers. */
  readonly fetch?: typeof fetch | undefined;
  /**
   * Whether to batch writes to different streams into one multi-write request. While other writes
   * are in flight, batching adds about 15 ms of latency and uses a fraction of the CPU time. Only
   * writes with the same token are batched. With a custom `fetch`, this option also controls
   * whether server-side readers share responses.
   *
   * @default true, unless you set `fetch`, which may depend on its caller or the URL, or the
   * program runs on Cloudflare Workers, where one invocation can't send the request of another
   */
  readonly collect?: boolean | undefined;
}

/** A client's server URLs and token. Adapters compare them to detect a change of server or user. */
export interface Access {
  /** The URLs of the nodes. */
  readonly urls: readonly string[];
  /** The client's option `token`, unchanged. */
  readonly token: ConnectOptions["token"];
}

/** What a connection has from the one that it is derived from. */
type Derivation = Partial<Pick<Connection, "isEstablished" | "isForWrites" | "tokenRecord">>;

/** Sends requests with the program's options. */
export class Connection {
  readonly nodes: Nodes;
  readonly options: ConnectOptions;
  readonly fetcher: Fetcher;
  /** Undefined if writes may not share a request. */
  readonly collector: Collector | undefined;
  /**
   * Whether its user was connected before. Requests then wait for a valid token from a function, and
   * whatever they have retried in vain, such as a login page, becomes a retryable error.
   */
  readonly isEstablished: boolean;
  /** Whether its reads are steps of writes, and wait for a token like them. */
  readonly isForWrites: boolean;
  /** Shared by all connections of a client that use its token function. */
  readonly tokenRecord: ClientTokens;
  /** The last result of {@linkcode withRetryMs}, so that its streams can share requests. */
  #sibling: Connection | undefined;
  #forWrites: Connection | undefined;

  constructor(
    nodes: Nodes,
    options: ConnectOptions,
    { isEstablished = false, isForWrites = false, tokenRecord = {} }: Derivation = {},
  ) {
    const { collect = !options.fetch && !isCloudflare() } = options;
    this.nodes = nodes;
    this.options = options;
    this.fetcher = new Fetcher(options.fetch);
    this.collector = collect ? new Collector(this) : undefined;
    this.isEstablished = isEstablished;
    this.isForWrites = isForWrites;
    this.tokenRecord = tokenRecord;
  }

  /** A new object each time, by which hooks tell one render from the next. */
  get access(): Access {
    return { urls: this.nodes.urls, token: this.options.token };
  }

  /** Returns a connection to the same nodes with a fixed token. */
  withToken(token: string | undefined): Connection {
    return new Connection(this.nodes, { ...this.options, token });
  }

  /** Returns a connection to the same nodes that retries for this long. */
  withRetryMs(retryMs: number | undefined): Connection {
    if (retryMs === undefined) return this;
    if (this.#sibling?.options.retryMs === retryMs) return this.#sibling;
    const { nodes, options, tokenRecord } = this;
    return this.#sibling = new Connection(nodes, { ...options, retryMs }, { tokenRecord });
  }

  /** Returns a connection to the same nodes that {@linkcode isEstablished}. */
  established(): Connection {
    const { nodes, options, tokenRecord } = this;
    return new Connection(nodes, options, { isEstablished: true, tokenRecord });
  }

  /** Returns a connection to the same nodes that {@linkcode isForWrites}. */
  forWrites(): Connection {
    const { nodes, options, tokenRecord } = this;
    if (typeof options.token !== "function") return this;
    return this.#forWrites ??= new Connection(nodes, options, { isForWrites: true, tokenRecord });
  }

  /** Returns an author for a new write. @param stream where its stream's last token is noted */
  author(stream?: TokenRecord): Author {
    return new Author(this.tokenRecord, stream);
  }

  /** Returns the caller's current token. */
  token(): ReturnType<TokenFunction> {
    const { token } = this.options;
    return typeof token === "function" ? token() : token;
  }

  /**
   * Sends a request until there is a definite response that `parse` accepts.
   *
   * @param path the path after the server's URL
   * @throws {UrsulaError} if the server refuses the request, or can't answer for too long
   */
  call<T>(path: string, request: ServerRequest, parse: Parse<T>): Promise<T> {
    return new Call(this, path, request, parse).run();
  }

  /** Like {@linkcode call}, for a response that needs no parsing. */
  send(path: string, request: ServerRequest = {}): Promise<Reply> {
    return this.call(path, request, (reply) => reply);
  }

  /** Like {@linkcode call}, for a JSON object with at least the `required` fields. */
  json<T extends object>(
    path: string,
    request: ServerRequest,
    ...required: readonly (keyof T & string)[]
  ): Promise<T> {
    return this.call(path, request, (reply) => reply.json<T>(...required));
  }

  /** Sends a PUT. Returns false if the resource already exists. */
  async put(path: string, request: ServerRequest): Promise<boolean> {
    return (await this.send(path, { ...request, method: "PUT" })).status === 201;
  }

  /** Sends a DELETE. Returns false if the resource doesn't exist. */
  remove(
    path: string,
    { signal }: Pick<ServerRequest, "signal"> = {},
    headers: ServerRequest["headers"] = {},
  ): Promise<boolean> {
    return wasDeleted(path, this.send(path, { method: "DELETE", headers, signal }));
  }

  /**
   * Deletes the current incarnation of a stream, so that a retry spares a stream that was recreated
   * meanwhile. Only a caller that may read the stream can look the incarnation up.
   */
  async removeStream(
    path: string,
    { signal }: Pick<ServerRequest, "signal"> = {},
  ): Promise<boolean> {
    const request = { signal, author: this.author() };
    const head = this.send(path, { ...request, method: "HEAD" }).catch((error) => {
      // Only the DELETE gets the reason of a 401, but that isn't worth a second wait for a token.
      if (!hasStatus(error, 401, 403) || request.author.isWaiting) throw error;
      return undefined;
    });
    const reply = head.then((found) =>
      this.send(path, { ...request, method: "DELETE", query: { incarnation: found?.incarnation } })
    );
    return await ignoreErrors([410, "incarnation_mismatch"], wasDeleted(path, reply)) ?? false;
  }
}

/** Tells the calling jobs about a deletion, and returns false if there was nothing to delete. */
async function wasDeleted(path: string, reply: Promise<Reply>): Promise<boolean> {
  for (const job of callingJobs()) job.noteDeletion(path, reply);
  return await ignoreErrors([404], reply) !== undefined;
}

/** Creates a {@linkcode Connection} without sending a request. */
export function connect(addresses: Addresses, options: ConnectOptions): Connection {
  watchPage();
  return new Connection(new Nodes(addresses), options);
}
