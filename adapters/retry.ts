/**
 * Applies the client's retry policy to work that lasts as long as its page.
 *
 * @module
 */

import { type Access, backoffMs, hasCode } from "@ursula/client";
import { isGone, isRefusal } from "./errors.ts";

/**
 * A refusal lasts until somebody changes a permission or a limit, so its backoff skips the first
 * steps.
 */
const REFUSAL_STEPS_SKIPPED = 4;
const REFUSAL_MS_MAX = 30_000;
/** A user often waits for a missing stream, such as an answer, so its backoff grows slowly. */
const POLLS_PER_STEP = 20;
const MISSING_STEPS_SKIPPED = 2;

/**
 * Returns the delay before a failed request is repeated.
 *
 * @param retries how many retries have failed in a row
 */
export function retryDelayMs(error: unknown, access: Access, retries: number): number {
  if (isGone(error)) return backoffMs(MISSING_STEPS_SKIPPED + retries / POLLS_PER_STEP);
  if (hasCode(error, "stream_truncated") || !isRefusal(error, access)) return backoffMs(retries);
  return backoffMs(retries + REFUSAL_STEPS_SKIPPED, REFUSAL_MS_MAX);
}
