/**
 * Claims that can't be used, and the refusals that each of them explains.
 *
 * @module
 */

import { DEFAULT_BUCKET } from "../../protocol/mod.ts";
import { pathIn, type Pattern } from "../../stream/mod.ts";
import type { Scope } from "./permissions.ts";
import type { Permission } from "./stream_permissions.ts";

/** What a request is about. Without a stream, it is about many, in this bucket or in any. */
export interface Target {
  readonly bucket?: string | undefined;
  readonly stream?: string | undefined;
  /** One of these permissions would do; undefined if that isn't known. */
  readonly permissions?: readonly Permission[] | undefined;
}

/** What the token of a refused request lacks. The default `target` is that of the route. */
export type Lack =
  | { readonly type: "scope"; readonly scopes: readonly Scope[] }
  | { readonly type: "bucket"; readonly bucket: string }
  | { readonly type: "permission"; readonly target?: Target | undefined };

/** Why a token gets less than its issuer's entry offers. */
export interface Omission {
  /** Names the claim. It can quote the auth file, but not the token. */
  readonly why: string;
  /** Whether a usable claim could have given the token what it lacks. */
  explains(lack: Lack): boolean;
}

/** Returns why a claim has no usable value. */
export function whyUnusable(name: string, claim: unknown, expected: string): string {
  if (claim === undefined || claim === null) return `the token has no ${name} claim`;
  const isEmpty = claim === "" || (Array.isArray(claim) && claim.length === 0);
  return `the token's ${name} claim ${isEmpty ? "is empty" : `isn't ${expected}`}`;
}

/** Whether a pattern with these permissions can give what is lacking. */
export function canGive(pattern: Pattern, permissions: readonly Permission[], lack: Lack): boolean {
  if (lack.type !== "permission") return false;
  const { bucket, stream, permissions: needed = permissions } = lack.target ?? {};
  if (!needed.some((permission) => permissions.includes(permission))) return false;
  if (stream !== undefined) return pattern.matches(pathIn("", stream) ?? stream);
  if (!bucket || pattern.first === undefined) return true;
  return bucket === (pattern.text.includes("/") ? pattern.first : DEFAULT_BUCKET);
}
