/**
 * Looks up claims in a JWT, and parses the auth file's required claims.
 *
 * @module
 */

import { isObject } from "../../protocol/mod.ts";

/** A value that a claim can be required to have. Null accepts a token without the claim. */
export type ClaimValue = string | number | boolean | null;

/**
 * The claims that a JWT must have: maps each claim's name to its accepted values.
 * Dots in a name select nested fields; see {@linkcode claimIn}.
 */
export type RequiredClaims = ReadonlyMap<string, readonly ClaimValue[]>;

/** The maximum nesting depth of the auth file's `claims`. */
const DEPTH_MAX = 8;

/**
 * Returns the value of a claim, or undefined. Dots select nested fields (`realm_access.roles`).
 * Keys can contain dots, too (`https://example.com/roles`), so the longest matching key wins.
 */
export function claimIn(claims: unknown, name: string): unknown {
  if (!isObject(claims)) return undefined;
  if (Object.hasOwn(claims, name)) return claims[name];
  for (let dot = name.lastIndexOf("."); dot > 0; dot = name.lastIndexOf(".", dot - 1)) {
    const outer = name.slice(0, dot);
    if (Object.hasOwn(claims, outer)) return claimIn(claims[outer], name.slice(dot + 1));
  }
  return undefined;
}

/**
 * Parses an issuer's `claims`, and flattens nested objects to dotted names. Returns undefined if
 * any part is invalid or empty.
 */
export function readRequiredClaims(raw: unknown, depth: number = 0): RequiredClaims | undefined {
  if (!isObject(raw) || depth >= DEPTH_MAX) return undefined;
  const claims = new Map<string, readonly ClaimValue[]>();
  for (const [name, value] of Object.entries(raw)) {
    const inner = readRequiredClaims(value, depth + 1);
    const rows = inner === undefined
      ? [[name, Array.isArray(value) ? value : [value]] as const]
      : Array.from(inner, ([rest, values]) => [`${name}.${rest}`, values] as const);
    for (const [path, values] of rows) {
      if (!areClaimValues(values)) return undefined;
      // Reject a claim that is listed twice (nested, and with a dotted name), because one
      // requirement would overwrite the other.
      if (claims.has(path)) return undefined;
      claims.set(path, values);
    }
  }
  return claims.size === 0 ? undefined : claims;
}

/** Whether a token without any of these claims is refused. */
export function requiresAny(claims: RequiredClaims | undefined): boolean {
  return claims?.values().some((values) => !values.includes(null)) ?? false;
}

function areClaimValues(values: readonly unknown[]): values is readonly ClaimValue[] {
  const present = values.filter((value) => value !== null);
  return present.length > 0 && present.every(isPresentValue);
}

function isPresentValue(value: unknown): boolean {
  return typeof value === "string" ? value !== "" : ["number", "boolean"].includes(typeof value);
}
