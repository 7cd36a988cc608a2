/**
 * Identifies the callers of a durable `fetch`, so that none resumes the response of another.
 *
 * @module
 */

import { claimsOf } from "../encoding/jwt.ts";
import { lastingClaims, tenantUserOf } from "../users.ts";

/**
 * Headers that identify no user, and that differ between a request, its retry, and the `GET` that
 * resumes it. Any other header counts as a credential, because each API has its own.
 */
const NO_CREDENTIAL = new RegExp(`^(${
  [
    "accept(-.+)?|content-.+|cache-control|user-agent|last-event-id|stream-attempt",
    "x-stainless-.+|x-run-id|(.+-)?(idempotency-key|request-id|correlation-id)",
    "traceparent|tracestate|baggage|sentry-trace|newrelic|b3|x-b3-.+|x-datadog-.+",
    "x-amzn-trace-id|x-cloud-trace-context",
  ].join("|")
})$`);

/** TanStack AI adds these parameters to resume a run. Any other one can be an API key. */
const OF_RESUMING = ["runId", "offset"];

/**
 * Returns a text that is only equal for requests to the same origin with the same credentials. It
 * stays the same when the JWT of a user is renewed. Anyone can write claims, so only trust it once the
 * server has accepted the token.
 *
 * @param token the token for Ursula
 */
export function callerOf(request: Request, token: string): string {
  const user = tenantUserOf(token);
  if (!user) return exactCallerOf(request, token);
  // Ursula can't verify the JWT of anybody else, so that counts with its whole text.
  const withoutJwt = (value: string) =>
    tenantUserOf(value.replace(/^Bearer +/i, "")) === user ? { user } : value;
  return credentialsOf(request, { user }, withoutJwt);
}

/** Like {@linkcode callerOf}, but every token is another caller. */
export function exactCallerOf(request: Request, token: string): string {
  return credentialsOf(request, token || undefined);
}

/** Like {@linkcode callerOf}, as release 0.8 has saved it for a JWT. */
export function formerCallerOf(request: Request, token: string): string {
  const claims = Object.entries(lastingClaims(claimsOf(token) ?? {}))
    .sort(([one], [other]) => one < other ? -1 : 1);
  return credentialsOf(request, claims);
}

function credentialsOf(
  { url, headers }: Request,
  user: unknown,
  identify: (header: string) => unknown = (header) => header,
): string {
  const { origin, searchParams } = new URL(url);
  return JSON.stringify([
    origin,
    user,
    [...searchParams].filter(([name]) => !OF_RESUMING.includes(name)),
    [...headers].filter(([name]) => !NO_CREDENTIAL.test(name))
      .map(([name, value]) => [name, identify(value)]),
  ]);
}
