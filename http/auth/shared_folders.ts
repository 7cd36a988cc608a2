/**
 * Finds issuers whose users would get the same folder. An ID is only unique within its issuer, so
 * user 17 of one login is a stranger to user 17 of another.
 *
 * @module
 */

import type { IssuerEntry } from "./auth_file.ts";
import { AuthFileError } from "./field_reader.ts";
import { BucketPatterns } from "./permissions.ts";
import { COMMON_CLAIMS, type Segment } from "./stream_templates.ts";

/** What a segment of a folder can be: a user's ID, anything, or one of some texts. */
export type Values = "id" | "any" | readonly string[];

/**
 * Issuers with the same name are exempt, because that declares that they have the same users.
 *
 * @throws AuthFileError that names two other issuers whose users would share a folder
 */
export function refuseSharedFolders(issuers: readonly IssuerEntry[]): void {
  for (const [at, one] of issuers.entries()) {
    const twin = issuers.slice(0, at)
      .findIndex((other) => other.name !== one.name && shareFolders(one, other));
    if (twin < 0) continue;
    throw new AuthFileError(
      `issuers[${at}].streams: has the same folders as issuers[${twin}].streams, so strangers with ` +
        "the same ID would share them; give each issuer its own prefix, or give both the same " +
        "name if an ID means the same user at both",
    );
  }
}

function shareFolders(one: IssuerEntry, other: IssuerEntry): boolean {
  const [own, others] = [new BucketPatterns(one.buckets), new BucketPatterns(other.buckets)];
  if (!own.overlap(others)) return false;
  const isReachable = ([bucket = "any"]: readonly Values[]): boolean =>
    typeof bucket === "string" ||
    bucket.some((name) => name === "**" || (own.match(name) && others.match(name)));
  const theirs = foldersOf(other).filter(isReachable);
  return foldersOf(one).filter(isReachable)
    .some((folder) => theirs.some((their) => areNested(folder, their)));
}

function foldersOf(issuer: IssuerEntry): Values[][] {
  const folders = issuer.streams?.folders ?? [];
  return folders.map((folder) => folder.map((segment) => valuesOf(segment, issuer)));
}

/** Returns what a segment of one of the issuer's patterns can be. */
export function valuesOf(segment: Segment, { issuer, audience, claims }: IssuerEntry): Values {
  if (typeof segment === "string") return segment === "*" ? "any" : [segment];
  const { claim } = segment;
  if (!COMMON_CLAIMS.includes(claim)) return "id";
  if (claim === "iss") return [issuer];
  if (claim === "aud" && audience.length > 0) return audience;
  return claims.get(claim)?.map(String) ?? "any";
}

/** Whether, for the same IDs, two folders are the same or one contains the other. */
function areNested(one: readonly Values[], other: readonly Values[]): boolean {
  return one.some((values, at) => values === "id" && other[at] === "id") &&
    one.every((values, at) => canBeSame(values, other[at] ?? "any"));
}

/**
 * An ID differs from a fixed text, because `reserved_names.ts` leaves that value out. So
 * `users/staff/{sub}` is a prefix of its own.
 */
export function canBeSame(one: Values, other: Values): boolean {
  if (one === "any" || other === "any") return true;
  if (one === "id" || other === "id") return one === other;
  return one.some((text) => other.includes(text));
}
