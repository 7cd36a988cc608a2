/**
 * Creates tokens and auth files for tests.
 *
 * @module
 */

import { createHash } from "node:crypto";

/** The permissions of a token in the file. */
export interface GivenToken {
  readonly scopes?: readonly string[];
  readonly buckets?: readonly string[];
  readonly streams?: Readonly<Record<string, readonly string[]>>;
  readonly upstreams?: readonly string[];
  readonly limits?: object;
  readonly expires_at?: string;
}

/** Returns the token for a name in {@linkcode authFileOf}. */
export function tokenOf(name: string): string {
  return `${name}-0123456789abcdef`;
}

/** Returns the headers for this token. */
export function bearer(name: string): { authorization: string } {
  return { authorization: `Bearer ${tokenOf(name)}` };
}

/** Returns the text of an auth file with a token for each name. */
export function authFileOf(
  tokens: Readonly<Record<string, GivenToken>>,
  issuers: readonly object[] = [],
): string {
  const entries = Object.entries(tokens).map(([name, rights]) => {
    const sha256 = createHash("sha256").update(tokenOf(name)).digest("hex");
    return { name, sha256, ...rights };
  });
  return JSON.stringify({ tokens: entries, issuers }, undefined, 2);
}
