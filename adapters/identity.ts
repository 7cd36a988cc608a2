/**
 * Tells whether two clients stand for the same user of the same server. The results only decide when
 * data is loaded anew, so tokens aren't verified.
 *
 * @module
 */

import type { Access } from "@ursula/client";

/** The claims that change when a JWT is renewed. */
const RENEWED_CLAIMS = ["iat", "nbf", "exp", "jti"];

/** Identifies the user of a token: by the subject or the lasting claims of a JWT, or by its text. */
export function userOf(token: string): string {
  // Outside the `try`, so that a missing function doesn't look like a token that isn't a JWT.
  const decode = atob;
  try {
    const [, payload = ""] = token.split(".");
    const claims = JSON.parse(decode(payload.replaceAll("-", "+").replaceAll("_", "/")));
    for (const name of RENEWED_CLAIMS) delete claims[name];
    return JSON.stringify(claims.sub === undefined ? claims : [claims.iss, claims.sub]);
  } catch {
    return token;
  }
}

/** Identifies a server and the user of a fixed token. All token functions count as one user. */
export function identityOf({ urls, token }: Access): string {
  const user = typeof token === "function" ? "function" : hashOf(userOf(token ?? ""));
  return `${[...urls].sort().join()} ${user}`;
}

/** Begins the result of {@linkcode ownerOf} for a JWT with a subject. */
export const SUBJECT = "subject ";

/** Identifies the user of a token in a form that can be stored. */
export function ownerOf(token = ""): string {
  const user = userOf(token);
  return `${user !== token && user.startsWith("[") ? SUBJECT : ""}${hashOf(user)}`;
}

/** FNV-1a, which keeps tokens out of ids that other libraries may log. */
function hashOf(text: string): number {
  let hash = 0x811c9dc5;
  for (const character of text) hash = Math.imul(hash ^ character.charCodeAt(0), 0x01000193);
  return hash >>> 0;
}
