/**
 * Classifies the result of an attempt: a complete response of the server, or a kind of failure.
 *
 * @module
 */

import {
  alteredResponseError,
  HELD_BACK,
  isUrsulaError,
  malformedResponseError,
  UrsulaError,
} from "../errors.ts";
import { causeOf, isCutOff, throwIfAborted, wasNotSent, wasRedirected } from "../runtime.ts";
import type { Attempt } from "./attempt.ts";
import { BrokenBody, MonitoredBody, readBody } from "./body.ts";
import { contentTypeOf, isSuccess, NO_BYTES, offsetOf, Reply } from "./reply.ts";
import { isWrite, type Parse, type ServerRequest } from "./request.ts";

/** Why an attempt has failed. */
export type FailureKind =
  /** The token function has thrown. */
  | "token"
  /** There is no response, or no complete error response. */
  | "network"
  /** The body of a successful response is incomplete or malformed. */
  | "body"
  /** Something else has responded, such as a gateway or the login page of a network. */
  | "foreign"
  /** The server has responded with an error. */
  | "server";

/** A failed attempt. */
export interface AttemptFailure {
  readonly kind: FailureKind;
  readonly error: UrsulaError;
}

/** The decoded response of an attempt, or why there is none. */
export type AttemptResult<T> = { readonly kind: "success"; readonly value: T } | AttemptFailure;

/** What earlier attempts have shown. */
export interface Experience {
  /** Whether bodies have taken too long, so that their progress has to be monitored. */
  readonly isSlow: boolean;
  /** The status of the previous attempt. */
  readonly lastStatus: number;
}

/** The response to a HEAD has no body with a code. */
const UNAUTHORIZED = { code: "unauthorized", message: "the token is missing, invalid or expired" };
const NO_TOKEN = "the token function has returned no token";

/** Paths whose responses always have the end of the stream. */
const STREAM_PATH = /^\/v1\/stream\/(?!__ds\/)|^\/[^/]+\/[^/]+\/(bootstrap|checkpoint|state)(\?|$)/;

/**
 * Reads the response of a settled attempt.
 *
 * @throws after an abort, and if a proxy has changed the response so that a retry can't help
 */
export function resultOf<T>(
  attempt: Attempt,
  parse: Parse<T>,
  { isSlow, lastStatus }: Experience,
): AttemptResult<T> | Promise<AttemptResult<T>> {
  const { response, stage, failure } = attempt;
  if (!response) {
    const kind = stage === "needs-token" ? "token" : "network";
    return { kind, error: unreachableError(attempt, failure) };
  }
  return isSuccess(response) && isFromServer(attempt, response)
    ? readSuccess(attempt, response, parse, isSlow)
    : readFailure(attempt, response, lastStatus);
}

/** Creates the error for an attempt without a complete response. Without a cause, it is pending. */
export function unreachableError(attempt: Attempt, cause?: unknown): UrsulaError {
  const isSent = attempt.stage === "sent";
  const silence = attempt.request.staysOpen ? `no response; ${HELD_BACK}` : "no response";
  const why = causeOf(cause ?? (isSent ? silence : "no token"));
  return new UrsulaError("unreachable", `${titleOf(attempt)}: ${why}`, {
    maybeApplied: isSent && isWrite(attempt.request) && !wasNotSent(cause),
    url: isSent ? finalUrlOf(attempt) : undefined,
    cause,
  });
}

async function readSuccess<T>(
  attempt: Attempt,
  response: Response | Reply,
  parse: Parse<T>,
  isSlow: boolean,
): Promise<AttemptResult<T>> {
  const { request } = attempt;
  let reply: Reply | undefined;
  try {
    // An abort just after the arrival of the response has no event any more.
    throwIfAborted(request.signal);
    reply = response instanceof Reply ? response : await replyOf(attempt, response, isSlow);
    return { kind: "success", value: await parse(reply) };
  } catch (cause) {
    reply?.chunks.cancel();
    attempt.control.abort();
    throwIfAborted(request.signal);
    // No response can cause a `ReferenceError`: the runtime lacks a global.
    if (isUrsulaError(cause) || cause instanceof ReferenceError) throw cause;
    const error = cause instanceof BrokenBody
      ? unreachableError(attempt, cause)
      : malformedResponseError(cause, isWrite(request));
    return { kind: "body", error };
  }
}

async function replyOf(attempt: Attempt, response: Response, isSlow: boolean): Promise<Reply> {
  const { request: { streams, signal }, control } = attempt;
  if (streams) return new Reply(response, NO_BYTES, new MonitoredBody(response, control, signal));
  return new Reply(response, await wholeBodyOf(attempt, response, isSlow));
}

/** @throws {BrokenBody} */
async function wholeBodyOf(
  { request: { method, signal }, control }: Attempt,
  response: Response,
  isSlow: boolean,
): Promise<Uint8Array<ArrayBuffer>> {
  const body = isSlow
    ? await new MonitoredBody(response, control, signal).readAll()
    : await readBody(response, signal);
  if (method !== "HEAD" && isCutOff(response, body.length)) throw new BrokenBody();
  return body;
}

async function readFailure(
  attempt: Attempt,
  response: Response | Reply,
  lastStatus: number,
): Promise<AttemptFailure> {
  const { request, control } = attempt;
  const body = response instanceof Reply
    ? response.body
    : await wholeBodyOf(attempt, response, false).catch(() => undefined);
  control.abort();
  throwIfAborted(request.signal);
  const reply = new Reply(response, body);
  const { status, offset, incarnation } = reply;
  if (hasLostOffset(reply)) throw alteredResponseError("Stream-Next-Offset", isWrite(request));
  const details = {
    status,
    offset: offset || undefined,
    incarnation,
    seq: reply.header("stream-seq"),
  };
  const found = request.method === "HEAD" && status === 401 ? UNAUTHORIZED : reply.serverError();
  if (found) {
    const maybeApplied = isWrite(request) && hasUnknownOutcome(reply);
    const message = status === 401 && attempt.lacksToken ? NO_TOKEN : found.message;
    const error = new UrsulaError(found.code, message, { ...details, maybeApplied });
    return { kind: "server", error };
  }
  const isCut = !body || mayEndInHeaders(request, reply, lastStatus);
  const message = `${titleOf(attempt)}: unexpected response with status ${status}`;
  const error = new UrsulaError("unexpected_response", message, {
    ...details,
    maybeApplied: isWrite(request) && hasUnknownOutcome(reply),
    cause: isCut ? new BrokenBody() : undefined,
  });
  return { kind: isCut ? "network" : "foreign", error };
}

/** Whether a write may have been applied, although this response isn't the server's confirmation. */
export function hasUnknownOutcome(reply: Reply): boolean {
  const { status } = reply;
  const code = reply.serverError()?.code;
  if (code === "internal" || code === "outcome_unknown") return true;
  // The server refuses with 503 and 507. A gateway can use the same JSON for its own errors.
  if (code !== undefined && (status === 503 || status === 507)) return false;
  // 424 is the status of `outcome_unknown`, whose body may be cut.
  return status < 300 || status >= 500 || status === 424;
}

/** Whether a proxy has removed the offset. A login page has none either, but is HTML. */
function hasLostOffset(reply: Reply): boolean {
  const { offset, contentType } = reply;
  return isSuccess(reply) && !offset && contentType !== "" && !contentType.includes("html");
}

/** Chromium accepts a response that ends within its headers. An empty error is real if it repeats. */
function mayEndInHeaders(request: ServerRequest, reply: Reply, lastStatus: number): boolean {
  if (reply.body.length > 0) return false;
  if (isSuccess(reply)) return !!request.needsOffset && !reply.offset;
  return reply.status >= 400 && reply.status !== lastStatus && request.method !== "HEAD";
}

/** Whether a successful response is the server's, and has the headers that it needs. */
function isFromServer(attempt: Attempt, response: Response | Reply): boolean {
  const { status, headers } = response;
  const { method = "GET" } = attempt.request;
  // After some redirects, fetch() sends a GET instead of a POST.
  const mayBeRead = method === "POST" && !(response instanceof Reply) && headers.get("etag");
  if (mayBeRead && wasRedirected(response, attempt.url)) return false;
  if (offsetOf(response)) return true;
  if (attempt.request.needsOffset) return false;
  if (status === 204 && method !== "GET") return true;
  return !STREAM_PATH.test(attempt.target) && !contentTypeOf(response).includes("html");
}

/** Returns the URL after all redirects. */
function finalUrlOf({ response, url }: Attempt): string {
  return (response && "url" in response && response.url) || url;
}

function titleOf(attempt: Attempt): string {
  return `${attempt.request.method ?? "GET"} ${finalUrlOf(attempt)}`;
}
