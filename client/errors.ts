import type { ServerErrorCode } from "./codes.ts";
import { initError, kindOf } from "./error_kinds.ts";
import type { Deletion } from "./resources/bucket.ts";
import { causeOf } from "./runtime.ts";

/** Error codes of the client itself. */
export type ClientErrorCode =
  /** The webhook has no valid signature of the server, or it is too old. */
  | "invalid_signature"
  /** Retention or a snapshot has deleted events before a worker processed them. */
  | "events_lost"
  /** Somebody has deleted the stream whose events a handler processes. */
  | "job_cancelled"
  /** A notice to `onError`: a job runs alone, because it has lost its worker repeatedly. */
  | "job_isolated"
  /** In a 412 of the durable `fetch`: a later step of a tool loop has the key of an earlier one. */
  | "key_reused"
  /** Retention has deleted messages that `load()` needs, or the next ones of a loop without `onGap`. */
  | "messages_skipped"
  /**
   * A worker's output has the results of another subscription for the same events, or the stream for
   * `write()` has other messages.
   */
  | "output_in_use"
  /** Somebody else has stopped this response of the durable `fetch`, so it is incomplete. */
  | "response_stopped"
  /** The stream starts with a snapshot, and `open()` has no `onSnapshot`. */
  | "snapshot_ignored"
  /** The `accepts` of `load()` has rejected a snapshot, whose messages are deleted. */
  | "snapshot_rejected"
  /**
   * The cluster was recovered from a backup. Messages after `offset` are lost, although this
   * program has read them or received an acknowledgement for them.
   * A new append was not sent.
   */
  | "stream_truncated"
  /** More than 10,000 streams match the pattern of `follow()`, or share its prefix. */
  | "too_many_streams"
  /** The response isn't from the server, or a proxy has changed it. */
  | "unexpected_response"
  /** No node has responded, or the connection broke. The message has the address and the cause. */
  | "unreachable"
  /** The webhook belongs to another subscription than the one that the worker requires. */
  | "wrong_subscription";

/** See {@linkcode UrsulaError.code}. Newer servers can have other codes. */
export type ErrorCode =
  | ServerErrorCode
  | ClientErrorCode
  | (string & Record<never, never>);

/** An append that the server has acknowledged. */
export interface Appended {
  /** The end of the stream after the append. */
  readonly offset: string;
}

/** Details of an error. That of `deleteStreams()` also has the fields of its result. */
export interface ErrorDetails extends Partial<Deletion> {
  /** The HTTP status, or 0 without a response. @default 0 */
  readonly status?: number;
  /** Whether the request may have taken effect. @default false */
  readonly maybeApplied?: boolean;
  /** The end of the stream, or the offset at which a recovery truncated it. */
  readonly offset?: string | undefined;
  /** The incarnation of the stream that rejected the request. */
  readonly incarnation?: string | undefined;
  /** The most recent `seq` of that stream. */
  readonly seq?: string | undefined;
  /** The result for each message of a batch. */
  readonly results?: readonly (Appended | UrsulaError)[] | undefined;
  /** Where a request without a response was sent. */
  readonly url?: string | undefined;
  /** The cause of this error. */
  readonly cause?: unknown;
}

/**
 * A failed request.
 *
 * ```ts
 * try {
 *   await stream.append(order, { ifMatch: offset });
 * } catch (error) {
 *   if (!(error instanceof UrsulaError) || error.code !== "offset_mismatch") throw error;
 *   // Somebody else was faster, and `error.offset` is the new end of the stream.
 * }
 * ```
 */
export class UrsulaError extends Error {
  /** The error code, such as `stream_not_found`. */
  declare readonly code: ErrorCode;
  /** HTTP status, or 0 without a response. */
  declare readonly status: number;
  /** Whether the request may have taken effect. If false, it changed nothing and never will. */
  declare readonly maybeApplied: boolean;
  /**
   * The end of the stream, if the response contains it. With `stream_truncated`, where the stream
   * was truncated.
   */
  declare readonly offset: string | undefined;
  /** The incarnation of the stream that `offset` belongs to, if the response contains it. */
  declare readonly incarnation: string | undefined;
  /** For `stream_closed` and `stream_seq_conflict`, the stream's most recent `seq`. */
  declare readonly seq: string | undefined;
  /** The results of `appendBatch()` for each message. Messages without a result were not sent. */
  declare readonly results: readonly (Appended | UrsulaError)[] | undefined;
  /**
   * For `unreachable`, the URL of the request. Undefined if the request was still waiting for its
   * token.
   */
  declare readonly url: string | undefined;
  /** If the server has refused streams of `deleteStreams()`, how many others it has deleted. */
  declare readonly deleted: number | undefined;
  /** With `deleted`, the streams that still exist. Each refused one has an `error`. */
  declare readonly left: Deletion["left"] | undefined;

  /** Creates an error, for example in a mock of the client. */
  constructor(code: ErrorCode, message: string, details?: ErrorDetails) {
    super(message);
    initError(this, "UrsulaError", { status: 0, maybeApplied: false, ...details, code });
  }
}

/** Whether this is an error of the client, even of another copy of it in the same program. */
export function isUrsulaError(error: unknown): error is UrsulaError {
  return kindOf(error) === "UrsulaError";
}

/**
 * Returns whether `error` is an {@linkcode UrsulaError} with one of these codes. A misspelled code
 * is a type error.
 */
export function hasCode<Code extends ServerErrorCode | ClientErrorCode>(
  error: unknown,
  ...codes: readonly Code[]
): error is UrsulaError & { readonly code: Code } {
  return isUrsulaError(error) && codes.includes(error.code as Code);
}

/** Whether this is an {@linkcode UrsulaError} with one of these HTTP statuses. */
export function hasStatus(error: unknown, ...statuses: readonly number[]): boolean {
  return isUrsulaError(error) && statuses.includes(error.status);
}

/** Whether this is an {@linkcode UrsulaError} with a status from 400 to 499. */
export function isRefusal(error: unknown): boolean {
  return isUrsulaError(error) && error.status >= 400 && error.status < 500;
}

/** Whether a failed request may have taken effect. After an abort, it always may. */
export function mayBeApplied(error: unknown): boolean {
  return !isUrsulaError(error) || error.maybeApplied;
}

/** The stream was deleted. Another one may have its name by now. */
export const STREAM_DELETED = ["stream_not_found", "stream_gone", "incarnation_mismatch"] as const;

/** Returns the result, or undefined after an error with one of these codes or HTTP statuses. */
export async function ignoreErrors<T>(
  expected: readonly (ServerErrorCode | number)[],
  result: Promise<T>,
): Promise<T | undefined> {
  try {
    return await result;
  } catch (error) {
    const matches = (one: ServerErrorCode | number) =>
      typeof one === "number" ? hasStatus(error, one) : hasCode(error, one);
    if (!expected.some(matches)) throw error;
  }
}

/**
 * Creates the error for a response that a proxy has changed, or that belongs to another request.
 * Another attempt can't help.
 *
 * @param missing a header that it must have
 */
export function alteredResponseError(missing?: string, maybeApplied = false): UrsulaError {
  const problem = missing ? `has no ${missing}` : "belongs to another request";
  return new UrsulaError(
    "unexpected_response",
    `the response ${problem}: look for a login or block page of the network, and check that ` +
      "proxies and caches respect the query and all headers",
    { status: 200, maybeApplied },
  );
}

/** Ends the message of an error if nothing comes of a response that stays open. */
export const HELD_BACK: string = "maybe a proxy holds it back until it is complete: " +
  "exempt this host from its buffering and scanning";

/** Creates the error for a response that should stay open, but has ended without any event. */
export function noEventsError(): UrsulaError {
  return new UrsulaError("unreachable", `the response has no events; ${HELD_BACK}`);
}

/** Creates the error after a recovery. @param offset where the stream was cut off */
export function truncationError(offset: string): UrsulaError {
  const message = `messages after offset ${offset} are lost: the cluster was recovered from a ` +
    "backup, or its disk was put back to an earlier state";
  return new UrsulaError("stream_truncated", message, { offset });
}

/** Creates the error of a plain loop that retention has overtaken. */
export function skippedError(stream: string): UrsulaError {
  const message = `retention has deleted messages of ${stream} before they were read: ` +
    "to continue with those that are left, pass onGap";
  return new UrsulaError("messages_skipped", message);
}

/** Creates the error for a response whose body can't be parsed. */
export function malformedResponseError(cause: unknown, maybeApplied = false): UrsulaError {
  const message = `the response is incomplete or malformed: ${causeOf(cause)}`;
  return new UrsulaError("unexpected_response", message, { status: 200, maybeApplied, cause });
}

/** Corrects what an error says about the outcome. Errors of the program stay as they are. */
export function withMaybeApplied(error: unknown, maybeApplied: boolean): unknown {
  if (isUrsulaError(error)) Reflect.set(error, "maybeApplied", maybeApplied);
  return error;
}
