/**
 * Finds claims in a JWT, and reads those that the auth file requires.
 *
 * @module
 */

import { isObject } from "../../protocol/mod.ts";

/** A value that a claim can be required to have. */
export type ClaimValue = string | number | boolean;

/** Accepted values, by the name of a claim; see {@linkcode claimIn}. */
export type RequiredClaims = ReadonlyMap<string, readonly ClaimValue[]>;

/** Most levels of objects in the auth file's `claims`. */
const DEPTH_MAX = 8;

/**
 * The value of a claim; undefined if there is none. Dots lead into objects, as in `realm_access.roles`.
 * Names can contain dots, too, such as `https://example.com/roles`, so the longest one is taken.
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
 * Reads `claims` of an issuer. Objects in it are the same as names with dots. Returns undefined if any
 * part isn't valid, or requires nothing.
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
      // One of two requirements for the same claim would be lost.
      if (values.length === 0 || !values.every(isClaimValue) || claims.has(path)) return undefined;
      claims.set(path, values);
    }
  }
  return claims.size === 0 ? undefined : claims;
}

function isClaimValue(value: unknown): value is ClaimValue {
  return typeof value === "string" ? value !== "" : ["number", "boolean"].includes(typeof value);
}
