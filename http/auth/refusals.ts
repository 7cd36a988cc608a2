/**
 * The responses to callers whose token is invalid or doesn't allow their request.
 *
 * @module
 */

import { WWW_AUTHENTICATE } from "../../protocol/mod.ts";
import { type Reply, respondError } from "../reply.ts";
import type { AuthResult } from "./gate.ts";
import type { Lack } from "./omissions.ts";
import { type Credentials, lackOf, missingPermission, type Need } from "./permissions.ts";

/** Why a request without a token is refused. */
export const NO_TOKEN = "the access token is missing: send Authorization: Bearer TOKEN";

/** Returns an error response unless the caller meets all `needs`. */
export function refusalOf(visitor: AuthResult, needs: readonly Need[]): Reply | undefined {
  if (typeof visitor === "string") return needs.length === 0 ? undefined : respondUnknown(visitor);
  for (const need of needs) {
    const missing = missingPermission(visitor, need);
    if (missing !== undefined) return respondForbidden(missing, lackOf(visitor, need));
  }
}

/** Responds to a failed authentication, with `WWW-Authenticate` as in RFC 6750 section 3. */
function respondUnknown(visitor: Exclude<AuthResult, Credentials>): Reply {
  if (visitor === "no keys") return respondError("keys_unavailable");
  const challenge = 'Bearer realm="ursula"';
  if (visitor === "no token") {
    const headers = { [WWW_AUTHENTICATE]: challenge };
    return { ...respondError("unauthorized", headers, { message: NO_TOKEN }), denial: NO_TOKEN };
  }
  // The gate has logged this one, because only the gate knows the token's issuer.
  const headers = { [WWW_AUTHENTICATE]: `${challenge}, error="invalid_token"` };
  return respondError("unauthorized", headers, { message: visitor });
}

/**
 * Returns the 403 response for a valid token that lacks a permission.
 *
 * @param missing completes the sentence "the access token …"; see {@linkcode missingPermission}
 * @param lack selects the claims that the log names. By default, a permission for the
 *   route's streams
 */
export function respondForbidden(missing: string, lack: Lack = { type: "permission" }): Reply {
  const headers = { [WWW_AUTHENTICATE]: 'Bearer realm="ursula", error="insufficient_scope"' };
  const message = `the access token ${missing}`;
  return { ...respondError("forbidden", headers, { message }), denial: message, lack };
}
