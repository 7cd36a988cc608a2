/**
 * Recognizes errors of the client, also those from another copy of it.
 *
 * @module
 */

const GONE = /^(stream_not_found|stream_gone|bucket_not_found|incarnation_mismatch)$/;

/** Returns the code of an `UrsulaError`. */
export function codeOf(error: unknown): string | undefined {
  return Object(error).code;
}

/** Whether a request has failed because its stream doesn't exist, or is another one now. */
export function isGone(error: unknown): boolean {
  return GONE.test(codeOf(error) ?? "");
}
