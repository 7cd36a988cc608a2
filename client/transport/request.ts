/**
 * Describes requests to the server.
 *
 * @module
 */

import type { Body } from "../encoding/content.ts";
import { SetupError } from "../error_kinds.ts";
import type { UrsulaError } from "../errors.ts";
import { headerValueOf } from "../runtime.ts";
import type { Author } from "./author.ts";
import type { Reply } from "./reply.ts";

/** Headers or parameters. undefined and null are left out. */
export type RequestFields = Readonly<Record<string, string | number | boolean | null | undefined>>;

/** Called with the reason before each pause, and without one when there is a response. */
export type OnWait = (reason?: UrsulaError) => void;

/** A request to the server. */
export interface ServerRequest {
  /** @default "GET" */
  readonly method?: string;
  readonly query?: RequestFields;
  /** Added to the query after an incomplete response, to get a shorter one. */
  readonly shorterQuery?: RequestFields;
  readonly headers?: RequestFields;
  readonly body?: Body | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Whether to send it even if the page is closed. Only for short bodies. */
  readonly keepalive?: boolean;
  /** Whether a closing page sends it without waiting for the token function. It must store nothing. */
  readonly mayBeGoodbye?: boolean;
  /** Whether it may be an item of a multi-write. Sending it twice must be safe. */
  readonly collect?: boolean;
  /** Whether its caller waits with more to write, so that it shouldn't wait for other items. */
  readonly isUrgent?: boolean | undefined;
  /** Whether it changes nothing, although it is a POST. */
  readonly readOnly?: boolean;
  /** Whether a response without the end of the stream is incomplete. */
  readonly needsOffset?: boolean;
  /** Whether to fail, instead of retrying, once it may have been applied or has stayed silent. */
  readonly once?: boolean;
  /** Whether to read the body while it arrives, from `Reply.chunks`. */
  readonly streams?: boolean;
  /** Whether the response stays open, so that it needs a `fetch` that streams. */
  readonly staysOpen?: boolean;
  /** How long the server may wait for new data. @default 0 */
  readonly waitMs?: number;
  /**
   * After this time without a response, the attempt is aborted and retried. By default, a hedged
   * attempt starts earlier, and a late response to the first one still counts.
   */
  readonly silenceMs?: number | undefined;
  /** Overrides `ConnectOptions.retryMs`. */
  readonly retryMs?: number | undefined;
  /** Whether to retry until it is aborted, even while the token function has no valid token. */
  readonly persistent?: boolean;
  /** Who it writes for. A read that is part of a write needs one to wait for a token, too. */
  readonly author?: Author | undefined;
  /** Whether the caller calls `unwrapTokenError()`, once it knows the outcome of the whole write. */
  readonly keepsTokenError?: boolean;
  readonly onWait?: OnWait | undefined;
}

/**
 * Decodes a successful response. If it throws an `UrsulaError`, the request fails. Any other error
 * means that the response is malformed, and the request is retried.
 */
export type Parse<T> = (reply: Reply) => T | Promise<T>;

/** Whether a request can change something. */
export function isWrite({ method = "GET", readOnly }: ServerRequest): boolean {
  return !readOnly && method !== "GET" && method !== "HEAD";
}

/**
 * Returns the parameters of a request. Caches pass a HEAD on as a GET, which only has the same headers
 * with `offset=now`.
 */
export function queryOf({ method, query }: ServerRequest): RequestFields | undefined {
  return method === "HEAD" ? { ...query, offset: query?.["offset"] ?? "now" } : query;
}

/** Returns the fields that have a value, as text. */
export function entriesOf(fields: RequestFields = {}): [string, string][] {
  return Object.entries(fields).filter(([, value]) => value != null).map((
    [name, value],
  ) => [name, `${value}`]);
}

/**
 * Returns the value of a header as `fetch` takes it.
 *
 * @throws {TypeError} if it is invalid. From `fetch`, that would look like an outage.
 */
export function checkHeader(name: string, value: string): string {
  const checked = headerValueOf(value);
  // The message doesn't contain the value, which may be a secret.
  if (checked === undefined) throw new SetupError(`the header ${name} has an invalid character`);
  return checked;
}

/** Returns the headers that have a value, as `fetch` takes them. */
export function headersOf(fields: RequestFields): [string, string][] {
  return entriesOf(fields).map(([name, value]) => [name, checkHeader(name, value)]);
}

/** Calls {@linkcode checkHeader} for all headers of a request. */
export function checkHeaders({ headers = {} }: ServerRequest): void {
  for (const name in headers) {
    const value = headers[name];
    if (typeof value === "string") checkHeader(name, value);
  }
}

/** Options of all requests. */
export interface RequestOptions {
  /** Aborts the request. The promise rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}
