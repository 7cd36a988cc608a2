/**
 * Which retention a copy gets. Messages keep their times, so it can delete them at once.
 *
 * @module
 */

import type { CopiedSettings } from "../../protocol/mod.ts";
import type { SourceDescription } from "./source.ts";

/** `source`: as there. `longer`: a longer limit of the bucket replaces an inherited one. `drop`: none. */
export type RetentionRule = "source" | "longer" | "drop";

/** The retention of a stream or a bucket. */
export type Limits = Pick<CopiedSettings, "max_age" | "max_bytes">;

/** Returns the limits that a copy needs for itself, in a bucket with these. */
export function ownLimitsOf(
  source: SourceDescription,
  bucket: Limits,
  rule: RetentionRule,
): Limits {
  const limitOf = (name: keyof Limits): number | undefined => {
    const wanted = source[name], inherited = bucket[name];
    if (wanted === undefined || rule === "drop") return undefined;
    if (source[`has_own_${name}`] || inherited === undefined) return wanted;
    return inherited === wanted || rule === "longer" && inherited > wanted ? undefined : wanted;
  };
  return { max_age: limitOf("max_age"), max_bytes: limitOf("max_bytes") };
}

/** Returns the limit that would delete messages of a new copy right away, if any. */
export function deletingLimit(
  source: SourceDescription,
  bucket: Limits,
  rule: RetentionRule,
): keyof Limits | undefined {
  const { max_age = bucket.max_age, max_bytes = bucket.max_bytes } = ownLimitsOf(
    source,
    bucket,
    rule,
  );
  const { oldest_ms = Infinity, first_position, tail_position = 0 } = source;
  if (oldest_ms + (max_age ?? Infinity) * 1_000 <= Date.now()) return "max_age";
  // A stream can be a little above its own limit.
  const isLower = max_bytes !== undefined && max_bytes !== source.max_bytes;
  return isLower && tail_position - first_position > max_bytes ? "max_bytes" : undefined;
}
