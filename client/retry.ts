/**
 * The retry policy of the client and the adapters: which errors are worth a retry, and how long to
 * wait before it.
 *
 * @module
 */

import { hasCode, hasStatus, isUrsulaError } from "./errors.ts";

const BACKOFF_MS = 200;
const BACKOFF_MS_MAX = 5_000;

/**
 * Whether the same request can succeed later, as after an outage or a rate limit. The client has
 * already retried it for `retryMs`. Check `maybeApplied` before you repeat a write.
 */
export function isRetryable(error: unknown): boolean {
  if (hasCode(error, "cold_damaged", "bucket_full")) return false;
  return hasCode(error, "unreachable", "bucket_busy", "path_reserved", "outcome_unknown") ||
    hasStatus(error, 408, 429) || (isUrsulaError(error) && error.status >= 500);
}

/**
 * Returns the delay before a retry: exponential backoff from 200 ms, with full jitter.
 *
 * @param retries how many retries have failed in a row; 0 before the first
 * @param maxMs the longest delay; five seconds by default
 */
export function backoffMs(retries: number, maxMs: number = BACKOFF_MS_MAX): number {
  return Math.random() * Math.min(BACKOFF_MS * 2 ** retries, maxMs);
}
