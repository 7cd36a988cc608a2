/**
 * Decides whether two tokens belong to the same user, for the client and the adapters. Nothing is
 * verified, so only trust a result once the server has accepted the token.
 *
 * A user is the `iss` and `sub` of a JWT, as in the server. The three functions agree on that, and
 * only differ where a wrong guess would cost their callers something else:
 *
 * | The token changes to one with | {@linkcode isOtherUser} | {@linkcode holderOf} | {@linkcode tenantUserOf} |
 * | --- | --- | --- | --- |
 * | another `iss` or `sub` | another user | another | another |
 * | the same `sub`, as a number or a string | the same | the same | the same |
 * | the same `sub`, another tenant or other permissions | the same | the same | another |
 * | no `sub`, and only new times and ids | the same | the same | unknown |
 * | no `sub`, and other claims, or another text | the same | another | unknown |
 *
 * - `isOtherUser()` fails a write, so it needs proof: an opaque token changes with each renewal.
 * - `holderOf()` decides whose unsent text and loaded data a page shows, so any doubt hides them.
 * - `tenantUserOf()` decides who may resume a response of the durable `fetch`. There, one subject,
 *   such as a backend, serves several tenants. If it is unknown, each token is another caller.
 *
 * @module
 */

import { claimsOf } from "./encoding/jwt.ts";

/** The claims that change when a JWT is renewed. */
const RENEWED_CLAIMS = ["iat", "nbf", "exp", "jti"];
/** The claims with a caller's permissions or tenant. */
const TENANT_CLAIM = /^(ursula_.+|org_id|tenant(_id)?|tid)$/;

/** Identifies the user of a JWT. Returns undefined for a token that names no user. */
export function userOf(token: string | undefined): string | undefined {
  const { iss, sub } = claimsOf(token) ?? {};
  const hasSubject = typeof sub === "number" || (typeof sub === "string" && sub !== "");
  return hasSubject ? JSON.stringify([iss, `${sub}`]) : undefined;
}

/** Whether both tokens name a user, and not the same one. */
export function isOtherUser(one: string | undefined, other: string | undefined): boolean {
  if (one === undefined || one === other) return false;
  const first = userOf(one);
  const second = userOf(other);
  return first !== undefined && second !== undefined && first !== second;
}

/** Identifies the holder of any token: by its user, or else by its lasting claims, or its text. */
export function holderOf(token: string): string {
  const claims = claimsOf(token);
  if (claims === undefined) return token;
  return userOf(token) ?? JSON.stringify(lastingClaims(claims));
}

/** Identifies a JWT's user, permissions and tenant. Returns undefined if it names no user. */
export function tenantUserOf(token: string): string | undefined {
  const user = userOf(token);
  const claims = claimsOf(token) ?? {};
  const names = Object.keys(claims).filter((name) => TENANT_CLAIM.test(name)).sort();
  // Clerk has the organization in `o`, beside fields that a renewal can change.
  return user &&
    JSON.stringify([user, Object(claims.o).id, names.map((name) => [name, claims[name]])]);
}

/** Returns the claims that a renewal doesn't change. */
export function lastingClaims(claims: Record<string, unknown>): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(claims).filter(([name]) => !RENEWED_CLAIMS.includes(name)),
  );
}

/**
 * Like {@linkcode holderOf}, except for a `sub` that is no string, and for claims that aren't ASCII,
 * which this reads as Latin-1. Chats store ids that are computed from it, so it must not change.
 */
export function latin1HolderOf(token: string): string {
  // Outside the `try`, so that a missing function doesn't look like a token that isn't a JWT.
  const decode = atob;
  try {
    const [, payload = ""] = token.split(".");
    const claims = JSON.parse(decode(payload.replaceAll("-", "+").replaceAll("_", "/")));
    return JSON.stringify(
      claims.sub === undefined ? lastingClaims(claims) : [claims.iss, claims.sub],
    );
  } catch {
    return token;
  }
}
