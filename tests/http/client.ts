/**
 * A simple HTTP client for tests. It reads every body completely and never retries.
 *
 * @module
 */

import { isLong } from "../long.ts";
import {
  isOwnProgram,
  serverFixture,
  type ServerOptions,
  type ServerProcess,
  startServer,
} from "../server.ts";
import { assertDescribed } from "./described.ts";
import { nodeFixture, NodeWithin } from "./node.ts";

/** Headers and body of a request. */
export interface RequestParts {
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: BodyInit;
  readonly redirect?: RequestRedirect;
}

/** A response with its body. */
export interface Answer {
  readonly status: number;
  readonly headers: Headers;
  readonly bytes: Uint8Array;
  /** The body as UTF-8. */
  readonly text: string;
}

/** Requests without a response fail after this time, so that the test run doesn't hang. */
export const ANSWER_MS_MAX = 60_000;

/** A server for tests: a process, or a node in the test process. */
export interface Served {
  /** URL of the client API without a slash at the end. */
  readonly url: string;
  /** URL of the admin API without a slash at the end. */
  readonly adminUrl: string;
  /** Host and port of the client API, for raw connections. */
  readonly address: { readonly hostname: string; readonly port: number };
  /** Handles requests without a connection. Default: requests go to `url`. */
  readonly fetch?: (request: Request) => Promise<Response>;
}

/** Origins whose responses must be as OpenAPI describes them. Tests also call other programs. */
const described = new Set<string>();

/** Has {@linkcode send} check all responses of a server. */
export function checked<Server extends Pick<Served, "url" | "adminUrl">>(server: Server): Server {
  described.add(server.url).add(server.adminUrl);
  return server;
}

/** Sends a request and reads the whole response. */
export async function send(
  url: string,
  method: string,
  parts: RequestParts = {},
  answer: (request: Request) => Promise<Response> = fetch,
): Promise<Answer> {
  const request = new Request(url, {
    method,
    headers: parts.headers,
    body: parts.body,
    redirect: parts.redirect ?? "manual",
    signal: AbortSignal.timeout(ANSWER_MS_MAX),
  });
  const response = await answer(request);
  const bytes = await response.bytes();
  const { status, headers, redirected } = response;
  const received = { status, headers, bytes, text: new TextDecoder().decode(bytes) };
  if (described.has(new URL(url).origin)) {
    // Only `fetch()` decompresses a body.
    const isReadable = answer === fetch || !headers.has("content-encoding");
    const known = isReadable ? received : { status, headers };
    assertDescribed(method, redirected ? response.url : url, known);
  }
  return received;
}

/** Sends requests to the server of a test file. */
export class Api<Server extends Served = Served> {
  readonly #server: () => Server;

  /** Use {@linkcode serve}. */
  constructor(server: () => Server) {
    this.#server = server;
  }

  get server(): Server {
    return checked(this.#server());
  }

  /** URL without a slash at the end. */
  get url(): string {
    return this.server.url;
  }

  /** Sends any request. `path` starts with a slash. */
  send(method: string, path: string, parts?: RequestParts): Promise<Answer> {
    return send(this.url + path, method, parts, this.server.fetch);
  }

  get(path: string, headers?: Record<string, string>): Promise<Answer> {
    return this.send("GET", path, { headers });
  }

  head(path: string, headers?: Record<string, string>): Promise<Answer> {
    return this.send("HEAD", path, { headers });
  }

  delete(path: string, headers?: Record<string, string>): Promise<Answer> {
    return this.send("DELETE", path, { headers });
  }

  /** Sends a PUT for a stream. */
  put(
    path: string,
    contentType: string | undefined,
    body?: BodyInit,
    headers: Record<string, string> = {},
  ): Promise<Answer> {
    return this.send("PUT", path, { body, headers: typed(contentType, headers) });
  }

  /** Sends a POST to a stream. */
  post(
    path: string,
    contentType: string | undefined,
    body?: BodyInit,
    headers: Record<string, string> = {},
  ): Promise<Answer> {
    return this.send("POST", path, { body, headers: typed(contentType, headers) });
  }

  /** Creates a new stream and returns its path, `/v1/stream/…`. */
  async create(
    contentType: string,
    body?: BodyInit,
    headers?: Record<string, string>,
  ): Promise<string> {
    const path = fresh();
    const answer = await this.put(path, contentType, body, headers);
    if (answer.status !== 201) throw new Error(`PUT ${path}: ${answer.status} ${answer.text}`);
    return path;
  }

  /** Appends to a stream and returns the new tail. */
  async append(
    path: string,
    contentType: string,
    body: BodyInit,
    headers?: Record<string, string>,
  ): Promise<string> {
    const answer = await this.post(path, contentType, body, headers);
    if (answer.status !== 204 && answer.status !== 200) {
      throw new Error(`POST ${path}: ${answer.status} ${answer.text}`);
    }
    return answer.headers.get("stream-next-offset") ?? "";
  }
}

/** The methods that most tests need of a server. */
export interface Server extends Served, AsyncDisposable {
  readonly dataDir: string;
  stderr(): Promise<string>;
  /** Starts it again with the same data. `args` replace the previous ones. */
  restart(args?: readonly string[]): Promise<void>;
  stop(): Promise<unknown>;
}

/** Whether tests start processes. Nodes in the test process take only a tenth of the time. */
const startsProcesses = isLong || isOwnProgram;

/** Starts a server for one test. */
export async function start(options: ServerOptions = { memory: true }): Promise<Server> {
  return checked(await (startsProcesses ? startServer(options) : NodeWithin.start(options)));
}

/**
 * Starts a server in memory for all tests of the calling file.
 *
 * @param args its flags
 */
export function serve(...args: string[]): Api<Server> {
  return new Api<Server>(
    startsProcesses ? serverFixture({ memory: true, args }) : nodeFixture(args),
  );
}

/** Starts a process for all tests of the calling file, for what can only be seen from outside. */
export function serveProcess(options: ServerOptions = { memory: true }): Api<ServerProcess> {
  return new Api(serverFixture(options));
}

let made = 0;

/** Returns a new path, `/v1/stream/…`. */
export function fresh(): string {
  return `/v1/stream/tests/stream-${++made}`;
}

/** Returns a new bucket id. */
export function freshBucket(): string {
  return `bucket-${++made}`;
}

/** Returns an offset in the format of the server, with 20 digits. */
export function offset(position: number): string {
  return String(position).padStart(20, "0");
}

function typed(
  contentType: string | undefined,
  headers: Record<string, string>,
): Record<string, string> {
  return contentType === undefined ? headers : { "content-type": contentType, ...headers };
}
