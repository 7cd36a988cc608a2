/**
 * Finds the values of claims that would open other users' folders. Beside `users/staff/{sub}/**`, the
 * pattern `users/{sub}/**` would give the folders of all staff to a user who is named `staff`.
 *
 * @module
 */

import type { IssuerEntry } from "./auth_file.ts";
import { canBeSame, type Values, valuesOf } from "./shared_folders.ts";
import type { Segment } from "./stream_templates.ts";

/** The beginning of a pattern. For each segment, all that it can be. */
type Path = readonly (readonly Values[])[];

/** A folder that a pattern names, and in which a claim selects a user's own. */
interface SharedFolder {
  readonly parent: Path;
  readonly names: readonly string[];
}

/** Returns the issuers with patterns that leave such values out. */
export function withReservedNames(issuers: readonly IssuerEntry[]): IssuerEntry[] {
  const shared = issuers.flatMap(sharedFoldersOf);
  return issuers.map((issuer) => {
    const streams = issuer.streams?.reserving((parent, claim) => {
      const path = pathOf(parent, issuer), required = requiredOf({ claim }, issuer);
      return shared.filter((folder) => canMeet(path, folder.parent)).flatMap(({ names }) => names)
        .filter((name) => !required.includes(name));
    });
    // If another issuer reserves a further name, this one's tokens may lose a folder.
    const text = issuer.source.text + JSON.stringify(streams?.reservedNames ?? []);
    return { ...issuer, streams, source: { ...issuer.source, text } };
  });
}

function sharedFoldersOf(issuer: IssuerEntry): SharedFolder[] {
  return (issuer.streams?.patterns ?? []).flatMap((segments) => {
    const lastClaim = segments.findLastIndex((segment) => typeof segment === "object");
    return segments.slice(0, Math.max(0, lastClaim)).flatMap((segment, at) => {
      const names = valuesOf(segment, issuer);
      return typeof names === "string"
        ? []
        : { parent: pathOf(segments.slice(0, at), issuer), names };
    });
  });
}

/** An ID differs from every fixed text, because that is reserved, unless its issuer requires it. */
function pathOf(segments: readonly Segment[], issuer: IssuerEntry): Path {
  return segments.map((segment) => [valuesOf(segment, issuer), requiredOf(segment, issuer)]);
}

/** The values of a segment that the operator has chosen, rather than a user. */
function requiredOf(segment: Segment, issuer: IssuerEntry): readonly string[] {
  const fixed = valuesOf(segment, issuer);
  if (typeof fixed !== "string") return fixed;
  const listed = typeof segment === "object" ? issuer.claims.get(segment.claim) : undefined;
  return listed?.filter((value) => value !== null).map(String) ?? [];
}

/** Whether two paths can be the same. From a `**` on, they are taken to be. */
function canMeet([one, ...rest]: Path, [other, ...othersRest]: Path): boolean {
  if ([one, other].some((options) => options?.flat().includes("**"))) return true;
  if (one === undefined || other === undefined) return one === other;
  return one.some((values) => other.some((theirs) => canBeSame(values, theirs))) &&
    canMeet(rest, othersRest);
}
