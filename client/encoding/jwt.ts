/**
 * Reads JWTs. Nothing is verified, so only trust a claim once the server has accepted its token.
 *
 * @module
 */

import { fromBase64Url, parseObject, toText } from "./content.ts";

/** Returns the claims of a JWT, or undefined for any other token. */
export function claimsOf(token: string | undefined): Record<string, unknown> | undefined {
  // Some issuers use plain Base64, with padding.
  const [, payload] = /^[\w+/=-]+\.([\w+/=-]+)\.[\w+/=-]+$/.exec(token?.trim() ?? "") ?? [];
  try {
    return payload ? parseObject(toText(fromBase64Url(payload))) : undefined;
  } catch {
    return undefined;
  }
}
