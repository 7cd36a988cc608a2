/**
 * Sends all HTTP requests of `ursulactl`, without retries. See `retry.ts` for those.
 *
 * @module
 */

import { joinBytes, toText } from "../client/encoding/content.ts";
import { chunksOf } from "../client/transport/body.ts";
import { withHttp1 } from "../client/transport/http1.ts";
import { entriesOf, type RequestFields } from "../client/transport/request.ts";
import { type AdminError, type ErrorCode, ERRORS, type FormationProblem } from "../protocol/mod.ts";
import { CliError } from "./errors.ts";
import { failureOf, type FetchFailure } from "./fetch_errors.ts";

/** Only a proxy sends this status. */
export const PROXY_NEEDS_LOGIN = 407;
const SILENT_MS_MAX = 30_000;
/**
 * The slowest supported upload rate, 100 kB/s. It determines how much a request's timeout grows
 * with the size of its body.
 */
const BYTES_PER_MS = 100;

/** A request. */
export interface Call {
  readonly method?: string;
  readonly headers?: RequestFields;
  readonly body?: Uint8Array | string | undefined;
  /** Timeout for the response headers, and for each chunk of the body. @default 30_000 */
  readonly silentMs?: number;
  /** @default "manual" */
  readonly redirect?: RequestRedirect;
  /**
   * Keeps `fetch` from repeating a request without a body. Deno does that if a connection that was
   * used before breaks, and then only reports the second failure, which looks like "not sent".
   */
  readonly once?: boolean;
}

/** A successful response. The caller must read its body, or stop iterating over it. */
export interface Reply {
  readonly headers: Headers;
  readonly body: AsyncGenerator<Uint8Array>;
}

/** What an error response contains besides its message. */
export interface Refusal {
  readonly code?: ErrorCode;
  /** With `not_leader`: the leader that the node knows. */
  readonly leaderId?: number;
  /** With `not_ready`: why the cluster has not formed. */
  readonly formation?: FormationProblem | undefined;
}

/** A node refused a request, or did not respond. */
export class CallError extends CliError {
  /** Status of the response; 0 if there was none. */
  readonly status: number;
  readonly code: ErrorCode | undefined;
  readonly refusal: Refusal;
  /** Why there is no response; undefined with a response. */
  readonly #failure: FetchFailure | undefined;

  constructor(message: string, status: number, refusal: Refusal = {}, failure?: FetchFailure) {
    super(message);
    this.#failure = failure;
    this.status = status;
    this.code = refusal.code;
    this.refusal = refusal;
  }

  /** There is no response because the node's certificate could not be verified. */
  get isUntrusted(): boolean {
    return this.#failure?.isUntrusted === true;
  }

  /** There was no response within the time limit. */
  get isLate(): boolean {
    return this.#failure?.isLate === true;
  }

  /** Whether the node may have executed the request. */
  get mayBeDone(): boolean {
    if (this.status === 0) return this.#failure?.isUnsent !== true;
    if (this.code !== undefined) return ERRORS[this.code]?.nothingApplied !== true;
    // A 503 doesn't count, because a proxy sends it when it has no node to forward to.
    return this.status >= 500 && this.status !== 503;
  }

  /** Whether the same request may succeed in a moment. */
  get isTransient(): boolean {
    if (this.status === 0 || this.status === 503 || this.code === "outcome_unknown") return true;
    return this.code !== undefined && ERRORS[this.code]?.retryable === true;
  }
}

/** Calls `fetch` with the token. `fetch` drops the token on a redirect to another origin. */
export function request(
  url: string,
  token: string | undefined,
  init: RequestInit,
): Promise<Response> {
  const headers = new Headers(init.headers);
  if (token !== undefined) headers.set("authorization", `Bearer ${token}`);
  return fetch(url, withHttp1({ ...init, headers, redirect: init.redirect ?? "manual" }));
}

/**
 * Sends a request with a timeout, and throws unless the status is a success.
 *
 * @param onFailure maps each error, including one while reading the body, to the one to throw
 * @throws {CallError}
 */
export async function open(
  url: string,
  token: string | undefined,
  { method = "GET", headers, body, redirect, once, silentMs = SILENT_MS_MAX }: Call = {},
  onFailure = (error: CallError): CallError => error,
): Promise<Reply> {
  const stop = new AbortController(), { signal } = stop;
  async function soon<T>(pending: Promise<T>, ms: number = silentMs): Promise<T> {
    const timer = setTimeout(() => stop.abort(), ms);
    try {
      return await pending;
    } catch (error) {
      throw onFailure(noResponse(url, error, signal.aborted ? ms : undefined));
    } finally {
      clearTimeout(timer);
    }
  }
  // A stream can only be sent once.
  const content = once ? { body: new Blob().stream(), duplex: "half" } : { body: body as BodyInit };
  const init = { method, headers: entriesOf(headers), ...content, redirect, signal };
  const uploadMs = (body?.length ?? 0) / BYTES_PER_MS;
  const response = await soon(request(url, token, init), silentMs + uploadMs);
  if (!response.ok) throw onFailure(refusal(response.status, await soon(response.text())));
  async function* read(): AsyncGenerator<Uint8Array> {
    const chunks = chunksOf(response);
    try {
      for (let chunk; (chunk = await soon(chunks.read())) !== undefined;) yield chunk;
    } finally {
      chunks.cancel();
    }
  }
  return { headers: response.headers, body: read() };
}

/** Reads a whole body. @throws {CallError} */
export async function bytesOf({ body }: Reply): Promise<Uint8Array> {
  return joinBytes(await Array.fromAsync(body));
}

/** Explains an error of `fetch`. @param lateMs the timeout, if it has expired */
export function noResponse(url: string, error: unknown, lateMs?: number): CallError {
  const isLate = lateMs !== undefined;
  const failure = { ...failureOf(error ?? "no response"), isLate };
  const why = isLate ? `no response within ${Math.round(lateMs / 1000)} s` : failure.reason;
  return new CallError(`${new URL(url).origin}: ${why}`, 0, {}, failure);
}

/** Converts an error response to a `CallError`. */
export function refusal(status: number, text: string = ""): CallError {
  if (status === PROXY_NEEDS_LOGIN) {
    const advice = "put a valid user and password into its URL, or add the node to NO_PROXY";
    return new CallError(`a proxy responded with status ${status}: ${advice}`, status);
  }
  const error = parseJson<Partial<AdminError> | null>(text)?.error;
  if (!error) return new CallError(`the node responded with status ${status}`, status);
  const { code, message, leader_id, formation } = error;
  return new CallError(message, status, { code, leaderId: leader_id ?? undefined, formation });
}

/** Returns undefined if a body is not JSON. */
export function parseJson<T>(body: string | Uint8Array): T | undefined {
  try {
    return JSON.parse(typeof body === "string" ? body : toText(body));
  } catch {
    return undefined;
  }
}
