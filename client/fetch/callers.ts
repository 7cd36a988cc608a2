/**
 * Identifies the requests of a durable `fetch` and their callers, so that no caller resumes the
 * response of another.
 *
 * @module
 */

import { fromBase64Url, toBytes, toText } from "../encoding/content.ts";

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

/** Claims that differ between two JWTs for the same user with the same permissions. */
const OF_ISSUING = ["iat", "nbf", "exp", "jti"];

/**
 * Returns the lasting claims of a JWT, or undefined for any other token. Nothing is verified, so only
 * trust them once the server has accepted the token.
 */
export function claimsOf(token: string | undefined): unknown[] | undefined {
  const [, payload = ""] = /^[\w-]+\.([\w-]+)\.[\w-]+$/.exec(token ?? "") ?? [];
  try {
    const bytes = fromBase64Url(payload);
    const claims = Object.entries(JSON.parse(toText(bytes)));
    return claims.some(([name]) => name === "sub")
      ? claims.filter(([name]) => !OF_ISSUING.includes(name)).sort(([a], [b]) => a < b ? -1 : 1)
      : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Returns a text that is only equal for requests to the same origin with the same credentials.
 *
 * @param user the token for Ursula, or its claims
 */
export function credentialsOf({ url, headers }: Request, user: unknown): string {
  const { origin, searchParams } = new URL(url);
  return JSON.stringify([
    origin,
    user,
    [...searchParams].filter(([name]) => !OF_RESUMING.includes(name)),
    [...headers].filter(([name]) => !NO_CREDENTIAL.test(name)),
  ]);
}

/** Returns a hash that can be stored in place of credentials. */
export async function digestOf(text: string): Promise<string> {
  // React Native has no `crypto`, but also only one user.
  if (!globalThis.crypto?.subtle) return hashOf(text);
  const bytes = new Uint8Array(await crypto.subtle.digest("SHA-256", toBytes(text)));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** Only tells the requests of one user apart. `crypto.subtle` isn't available to all pages. */
export function hashOf(text: string): string {
  let [one, other] = [0x811c9dc5, 0x9747b28c];
  for (let at = 0; at < text.length; at++) {
    const unit = text.charCodeAt(at);
    one = Math.imul(one ^ unit, 0x01000193);
    other = Math.imul(other ^ unit, 0x85ebca6b);
  }
  return [one, other, text.length].map((part) => (part >>> 0).toString(36)).join("-");
}
