/**
 * Derives a JWT's permissions and limits from its claims and its issuer's entry.
 *
 * @module
 */

import type { JWTPayload } from "jose";
import { UrlPatterns, urlPatterns } from "../../io/egress/mod.ts";
import { isObject } from "../../protocol/mod.ts";
import { isPattern, Pattern } from "../../stream/mod.ts";
import type { IssuerEntry } from "./auth_file.ts";
import { claimIn } from "./claims.ts";
import { AuthFileError } from "./field_reader.ts";
import { readLimits, type TokenLimits, within } from "./limits.ts";
import { canGive, type Lack, type Omission, whyUnusable } from "./omissions.ts";
import { BucketPatterns, type Credentials, type Scope, SCOPES } from "./permissions.ts";
import { PERMISSIONS, STREAM_PATTERNS_MAX, StreamPermissions } from "./stream_permissions.ts";

/** The maximum number of patterns in a list claim. A longer list is treated as empty. */
const CLAIMED_MAX = 256;

/** The default claim with a token's per-stream permissions. */
const STREAMS_CLAIM = "ursula_streams";
/** Claim with the URLs that a token can reach through the proxy. */
const UPSTREAMS_CLAIM = "ursula_upstreams";
/** Claim with the limits of a user. */
export const LIMITS_CLAIM = "ursula_limits";

/**
 * Returns the credentials of a verified JWT; undefined if its claim with limits is invalid.
 *
 * @param isInUrl whether it came from the URL, which only lets it read
 */
export function credentialsOf(
  entry: IssuerEntry,
  payload: JWTPayload,
  isInUrl: boolean,
): Credentials | undefined {
  const limits = limitsOf(entry, payload);
  if (limits === "invalid") return undefined;
  const { source, name, toleranceMs, scopesClaim, bucketsClaim } = entry;
  const { streams, omissions } = streamsOf(entry, payload, isInUrl);
  const expiresAtMs = Number(payload.exp) * 1000 + toleranceMs;
  const common = { source, name, subject: subjectOf(payload), limits, expiresAtMs, omissions };
  const buckets = [new BucketPatterns(entry.buckets)];
  if (isInUrl) {
    const scopes = new Set(entry.scopes.values().filter((scope) => scope === "read"));
    return { ...common, scopes, buckets, streams: streams?.only("read") };
  }
  if (bucketsClaim !== undefined) {
    const claim = claimIn(payload, bucketsClaim);
    const patterns = patternsIn(claim);
    buckets.push(new BucketPatterns(patterns));
    if (patterns.length === 0) omissions.push(withoutBuckets(entry, bucketsClaim, claim));
  }
  let { scopes } = entry;
  if (scopesClaim !== undefined) {
    const claim = claimIn(payload, scopesClaim);
    scopes = scopesIn(claim, entry);
    if (scopes.size === 0) omissions.push(withoutScopes(entry, scopesClaim, claim));
  }
  return {
    ...common,
    scopes,
    buckets,
    streams,
    readOnlyForks: entry.readOnlyForks,
    upstreams: entry.upstreams && upstreamsIn(payload[UPSTREAMS_CLAIM], entry.upstreams),
  };
}

/** Returns what both the issuer's `streams` and the token's claim allow, if either applies. */
function streamsOf(
  { streams: templates, streamsClaim }: IssuerEntry,
  payload: JWTPayload,
  isInUrl: boolean,
): { streams: StreamPermissions | undefined; omissions: Omission[] } {
  const filled = templates?.fill(payload);
  const omissions = [...filled?.omissions ?? []];
  const name = streamsClaim ?? STREAMS_CLAIM;
  const claim = claimIn(payload, name);
  if (claim === undefined) {
    // A token in a URL is never unrestricted.
    const isNeeded = streamsClaim !== undefined || (isInUrl && filled === undefined);
    if (!isNeeded) return { streams: filled?.permissions, omissions };
  }
  omissions.push(...streamOmissions(name, claim));
  const claimed = StreamPermissions.claimed(claim);
  return { streams: filled?.permissions.and(claimed) ?? claimed, omissions };
}

function withoutBuckets({ buckets }: IssuerEntry, name: string, claim: unknown): Omission {
  const offered = new BucketPatterns(buckets);
  return {
    why: whyUnusable(name, claim, `a list of up to ${CLAIMED_MAX} buckets`),
    // A route without a bucket, such as that of a subscription, reports them with its permissions.
    explains: (lack) =>
      lack.type === "bucket"
        ? offered.match(lack.bucket)
        : lack.type === "permission" && !lack.target?.bucket,
  };
}

function withoutScopes({ scopes }: IssuerEntry, name: string, claim: unknown): Omission {
  return {
    why: whyUnusable(name, claim, "a list with a scope of its issuer"),
    explains: (lack) => lack.type === "scope" && lack.scopes.some((scope) => scopes.has(scope)),
  };
}

/** Returns what {@linkcode StreamPermissions.claimed} ignores of a claim. */
function streamOmissions(name: string, claim: unknown): Omission[] {
  const isPermission = (lack: Lack) => lack.type === "permission";
  const entries = isObject(claim) ? Object.entries(claim) : [];
  if (entries.length === 0 || entries.length > STREAM_PATTERNS_MAX) {
    const expected = `an object with 1 to ${STREAM_PATTERNS_MAX} patterns`;
    return [{ why: whyUnusable(name, claim, expected), explains: isPermission }];
  }
  const omissions: Omission[] = [];
  if (!entries.every(([text]) => isPattern(text))) {
    omissions.push({
      why: `the token's ${name} claim has an invalid pattern`,
      explains: isPermission,
    });
  }
  const unknown = entries.filter(([text, permissions]) =>
    isPattern(text) && !arePermissions(permissions)
  );
  if (unknown.length > 0) {
    omissions.push({
      why: `the token's ${name} claim has a pattern without a list of known permissions`,
      explains: (lack) => unknown.some(([text]) => canGive(new Pattern(text), PERMISSIONS, lack)),
    });
  }
  return omissions;
}

function arePermissions(value: unknown): boolean {
  return Array.isArray(value) && value.every((permission) => PERMISSIONS.includes(permission));
}

/**
 * Returns the URL patterns that a token may request through the proxy: the issuer's,
 * narrowed by the token's claim if it has one.
 */
function upstreamsIn(claim: unknown, most: UrlPatterns): readonly UrlPatterns[] {
  if (claim === undefined) return [most];
  return [most, new UrlPatterns(urlPatterns.read(patternsIn(claim)) ?? [])];
}

function limitsOf(
  { limits }: IssuerEntry,
  payload: JWTPayload,
): TokenLimits | "invalid" | undefined {
  const claim = payload[LIMITS_CLAIM];
  try {
    return claim === undefined ? limits : within(readLimits(LIMITS_CLAIM, claim), limits);
  } catch (reason) {
    if (reason instanceof AuthFileError) return "invalid";
    throw reason;
  }
}

/**
 * Returns the `sub` claim as a string. RFC 7519 requires it to be a string, but many
 * backends send a numeric id.
 */
function subjectOf({ sub }: { readonly sub?: unknown }): string | undefined {
  if (typeof sub === "number") return String(sub);
  return typeof sub === "string" && sub !== "" ? sub : undefined;
}

/** The scopes that both the claim and the issuer allow. */
function scopesIn(claim: unknown, { scopes, scopeNames }: IssuerEntry): ReadonlySet<Scope> {
  const named = listIn(claim);
  const isNamed = (scope: Scope) => scopeNames[scope].some((name) => named.includes(name));
  return new Set(SCOPES.filter((scope) => scopes.has(scope) && isNamed(scope)));
}

function patternsIn(claim: unknown): string[] {
  const list = listIn(claim);
  return list.length > CLAIMED_MAX ? [] : list;
}

/** Converts a claim to a list. A string is split at spaces, as in RFC 8693 for `scope`. */
function listIn(claim: unknown): string[] {
  const list = typeof claim === "string" ? claim.split(" ") : claim;
  if (!Array.isArray(list)) return [];
  return list.filter((item): item is string => typeof item === "string" && item !== "");
}
