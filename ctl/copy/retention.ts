/**
 * Chooses a copy's retention. Messages keep their times, so retention can delete them immediately.
 *
 * @module
 */

import { type CopiedSettings, EXEMPT } from "../../protocol/mod.ts";
import type { SourceDescription } from "./source.ts";

/**
 * - `source`: use the source's limits
 * - `longer`: the same, but a larger limit of the target's bucket replaces an inherited one
 * - `drop`: give the stream no limits of its own, but keep its exemptions
 */
export type RetentionRule = "source" | "longer" | "drop";

/** The retention of a stream or a bucket. */
export type Limits = Pick<CopiedSettings, "max_age" | "max_bytes">;

/**
 * Returns the retention limits to set on the copied stream itself. A limit is undefined if the
 * stream should inherit it from `bucket`, its bucket in the target.
 */
export function ownLimitsOf(
  source: SourceDescription,
  bucket: Limits,
  rule: RetentionRule,
): Limits {
  const limitOf = (name: keyof Limits): number | undefined => {
    const wanted = source[name], inherited = bucket[name];
    if (wanted === EXEMPT[name] && source[`has_own_${name}`]) return wanted;
    if (wanted === undefined || rule === "drop") return undefined;
    if (source[`has_own_${name}`] || inherited === undefined) return wanted;
    return inherited === wanted || rule === "longer" && inherited > wanted ? undefined : wanted;
  };
  return { max_age: limitOf("max_age"), max_bytes: limitOf("max_bytes") };
}

/**
 * Returns the retention limit, if any, that would delete some of a stream's messages as soon as
 * they are copied.
 */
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
  // A stream can be slightly larger than its `max_bytes` allows. So the size only counts if the
  // copy gets another limit than the source has.
  const isLower = max_bytes !== undefined && max_bytes !== source.max_bytes;
  return isLower && tail_position - first_position > max_bytes ? "max_bytes" : undefined;
}
