/**
 * The checks of a JWT that need no key (RFC 7519 section 4.1, RFC 8725).
 *
 * @module
 */

import type { JWTPayload, ProtectedHeaderParameters } from "jose";
import type { IssuerEntry } from "./auth_file.ts";
import { claimIn, type ClaimValue } from "./claims.ts";
import type { Credentials } from "./permissions.ts";

/** The `typ` header of URL tokens. No other tokens are accepted in a URL. */
const URL_TOKEN_TYPE = "ursula-url+jwt";
/** The longest lifetime of a token in a URL, because URLs can leak, for example into proxy logs. */
export const URL_TOKEN_MS_MAX = 3_600_000;

/** The result of one check of a token. */
export interface Check {
  /** What was checked, such as `aud` or `signature`. */
  readonly name: string;
  /**
   * Why it failed, as the rest of the sentence "the access token …"; undefined if it passed. Callers
   * and the log get this, so it has no value from the token or the auth file.
   */
  readonly problem: string | undefined;
  /** The token's value. Only `ursulactl` shows it. */
  readonly found?: unknown;
  /** The values that the auth file accepts. Only `ursulactl` shows them. */
  readonly accepted?: readonly unknown[];
}

/** What is known about a token after its checks. */
export interface Inspection {
  readonly checks: readonly Check[];
  /** The entry of the auth file that the token claims to belong to. */
  readonly source?: Credentials["source"];
  /** Only set if all checks have passed. */
  readonly credentials?: Credentials;
  /** Why the signature can't be checked yet. */
  readonly keysProblem?: string;
}

/** A decoded JWT. */
export interface Jwt {
  readonly header: ProtectedHeaderParameters;
  readonly payload: JWTPayload;
}

/** Returns the first problem that these checks have found. */
export function firstProblem(checks: readonly Check[]): string | undefined {
  return checks.find(({ problem }) => problem !== undefined)?.problem;
}

/**
 * Checks a JWT's header and claims against its issuer's entry.
 *
 * @param isInUrl whether it came from the URL. A URL only accepts URL tokens, and a header never does
 */
export function claimChecks(
  entry: IssuerEntry,
  { header, payload }: Jwt,
  isInUrl: boolean,
  wallMs: number,
): Check[] {
  const { algorithms, audience, claims, toleranceMs } = entry;
  const audiences = audience.length === 0 ? [] : [["aud", audience] as const];
  return [
    { name: "alg", problem: algProblem(header, entry), found: header.alg, accepted: algorithms },
    { name: "typ", problem: typProblem(header, isInUrl), found: header.typ },
    { name: "exp", problem: expProblem(payload, entry, isInUrl, wallMs), found: payload.exp },
    { name: "nbf", problem: nbfProblem(payload, wallMs + toleranceMs), found: payload.nbf },
    ...[...audiences, ...claims].map(([name, accepted]) => requiredClaim(payload, name, accepted)),
  ];
}

/** Whether a token can only be used in URLs (RFC 8725 section 3.11). */
export function isForUrl({ typ }: { readonly typ?: unknown }): boolean {
  return typeof typ === "string" &&
    typ.toLowerCase().replace(/^application\//, "") === URL_TOKEN_TYPE;
}

function algProblem({ alg = "" }: Jwt["header"], { algorithms }: IssuerEntry): string | undefined {
  if (algorithms.includes(alg)) return undefined;
  return ["HS256", "HS384", "HS512"].includes(alg)
    ? "is signed with a shared secret (alg), but only public keys are supported"
    : "has an alg that is not among its issuer's algorithms";
}

function typProblem(header: Jwt["header"], isInUrl: boolean): string | undefined {
  if (isForUrl(header) === isInUrl) return undefined;
  return isInUrl
    ? `is in the URL, but its typ is not ${URL_TOKEN_TYPE}`
    : `has the typ ${URL_TOKEN_TYPE}, which only works in a URL`;
}

function expProblem(
  { exp }: JWTPayload,
  { toleranceMs }: IssuerEntry,
  isInUrl: boolean,
  wallMs: number,
): string | undefined {
  if (typeof exp !== "number") return "has no exp claim with a number";
  const leftMs = exp * 1000 - wallMs;
  if (leftMs + toleranceMs <= 0) return "has expired (exp)";
  const isLong = isInUrl && leftMs > URL_TOKEN_MS_MAX + toleranceMs;
  return isLong ? "is in the URL, but valid for more than an hour (exp)" : undefined;
}

function nbfProblem({ nbf }: JWTPayload, latestMs: number): string | undefined {
  const isValid = nbf === undefined || (typeof nbf === "number" && nbf * 1000 <= latestMs);
  return isValid ? undefined : "is not valid yet (nbf)";
}

function requiredClaim(payload: JWTPayload, name: string, accepted: readonly ClaimValue[]): Check {
  const found = claimIn(payload, name);
  const isAccepted = (value: unknown) => value !== null && accepted.includes(value as ClaimValue);
  const isRight = found === undefined ? accepted.includes(null) : [found].flat().some(isAccepted);
  const wrong = found === undefined
    ? `has no ${name} claim`
    : `has a value in its ${name} claim that the server doesn't accept`;
  return { name, problem: isRight ? undefined : wrong, found, accepted };
}
