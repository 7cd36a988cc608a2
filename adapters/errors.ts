/**
 * Classifies errors of the client, also those from another copy of it.
 *
 * @module
 */

import { type Access, hasCode, isRetryable, platform, UrsulaError } from "@ursula/client";

/** Whether a request has failed because its stream doesn't exist. */
export function isMissing(error: unknown): boolean {
  return hasCode(error, "stream_not_found", "bucket_not_found");
}

/** Whether a request has failed because its stream doesn't exist, or is another one now. */
export function isGone(error: unknown): boolean {
  return isMissing(error) || hasCode(error, "stream_gone", "incarnation_mismatch");
}

/** Wraps other errors of a request, such as that of a token function, as `unreachable`. */
export function asUrsulaError(error: unknown): UrsulaError {
  if (platform.isUrsulaError(error)) return error;
  return new UrsulaError("unreachable", String(error), { cause: error });
}

/**
 * Whether a page should wait for a failure to pass. Besides the errors that the client retries, these
 * are a proxy's own responses, such as a login page, and all trouble with a token function.
 */
export function isTemporary(error: unknown, { token }: Access): boolean {
  if (hasCode(error, "unauthorized")) return typeof token === "function";
  // A proxy will always refuse a request that is too large for it.
  if (hasCode(error, "unexpected_response")) return error.status !== 413;
  return platform.isUrsulaError(error) ? isRetryable(error) : platform.isTokenFailure(error);
}

/** Whether the server has rejected a request for a reason that won't pass by itself. */
export function isRefusal(error: unknown, access: Access): boolean {
  return platform.isUrsulaError(error) && !isTemporary(error, access);
}

/** Whether neither a request nor its token has failed, but an option is wrong or a function missing. */
export function isProgramError(error: unknown): boolean {
  return !platform.isUrsulaError(error) && !platform.isTokenFailure(error);
}

/** Creates the error of a reader that needs every message, and has found a gap. */
export function gapError(stream: string): UrsulaError {
  return new UrsulaError(
    "offset_trimmed",
    `messages of ${stream} were deleted before they were read`,
  );
}
