/**
 * The error of a write that has waited for a token in vain.
 *
 * The program gets what its token function has thrown, so that it can show its login page. Workers
 * and adapters still recognize that error as an outage.
 *
 * @module
 */

import { markTokenFailure } from "./error_kinds.ts";
import { isUrsulaError, type UrsulaError } from "./errors.ts";
import { isRetryable } from "./retry.ts";
import { isNetworkError } from "./runtime.ts";

/** Also works between two copies of the client in one program. */
const WAITED = Symbol.for("ursula.waitedForToken");
const UNMARKABLE_MAX = 100;

/** The client's errors whose `cause` the program should get instead. */
const wrappers = new WeakSet<UrsulaError>();
/** The latest errors that can't be marked, such as strings and frozen objects. */
const unmarkable = new Set<unknown>();

/** Notes that the `cause` of this error is what a token function has thrown. */
export function noteTokenError(error: UrsulaError): void {
  const { cause } = error;
  // Callers would take an `UrsulaError` for the response to their own request.
  if (cause === undefined || isNetworkError(cause) || isUrsulaError(cause)) return;
  wrappers.add(error);
}

/** Returns the token function's own error, unless only the client's can say "maybe applied". */
export function unwrapTokenError(error: unknown): unknown {
  if (!isUrsulaError(error) || !wrappers.has(error) || error.maybeApplied) return error;
  const { cause } = error;
  if (Object.isExtensible(cause)) {
    Reflect.defineProperty(Object(cause), WAITED, {});
  } else {
    const [oldest] = unmarkable.add(cause);
    if (unmarkable.size > UNMARKABLE_MAX) unmarkable.delete(oldest);
  }
  return markTokenFailure(cause);
}

/** Whether this is a token function's error, after a write has waited for it in vain. */
export function hasWaitedForToken(error: unknown): boolean {
  try {
    return WAITED in Object(error) || unmarkable.has(error);
  } catch {
    // A handler can throw anything, even a revoked proxy.
    return false;
  }
}

/** Whether work has failed because the server or the token was unavailable. */
export function isOutage(error: unknown): boolean {
  return isRetryable(error) || hasWaitedForToken(error);
}
