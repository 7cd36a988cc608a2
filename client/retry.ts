/**
 * The retry policy of the client and the adapters: which errors are worth a retry, and how long to
 * wait before it.
 *
 * @module
 */

import { hasCode, isUrsulaError } from "./errors.ts";

const BACKOFF_MS = 200;
const BACKOFF_MS_MAX = 5_000;
/** If a proxy asks for a longer delay, readers retry anyway. */
const RETRY_AFTER_MS_MAX = 60_000;

/**
 * Whether the same request can succeed later, as after an outage or a rate limit. The client has
 * already retried it for `retryMs`. Check `maybeApplied` before you retry a write.
 */
export function isRetryable(error: unknown): boolean {
  if (hasCode(error, "cold_damaged", "bucket_full")) return false;
  if (isUrsulaError(error) && isRetryableStatus(error.status)) return true;
  return hasCode(error, "unreachable", "bucket_busy", "path_reserved", "outcome_unknown");
}

/** Whether an HTTP status reports a timeout, a rate limit or an outage. */
export function isRetryableStatus(status: number): boolean {
  return status === 408 || status === 429 || status >= 500;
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

/** Returns the delay that a `Retry-After` header asks for, in seconds or as a date. */
export function retryAfterMs(value: string | null | undefined): number {
  if (!value) return 0;
  const ms = Number(value) * 1000 || Date.parse(value) - Date.now() || 0;
  return Math.min(Math.max(ms, 0), RETRY_AFTER_MS_MAX);
}
