/**
 * Chooses a copy's retention. Messages keep their times, so retention can delete them immediately.
 *
 * @module
 */

import { type CopiedSettings, EXEMPT } from "../../../protocol/mod.ts";
import { isJsonType } from "../source/pieces.ts";
import { Conflict, type SourceDescription, type SourceStream } from "../source/source.ts";

/**
 * - `source`: use the source's limits
 * - `longer`: the same, but a larger limit of the target's bucket replaces an inherited one
 * - `drop`: give the stream no limits of its own, but keep its exemptions
 */
export type RetentionRule = "source" | "longer" | "drop";

/** The retention of a stream or a bucket. */
export type Limits = Pick<CopiedSettings, "max_age" | "max_bytes">;

/** A source stream. The checks below only call `read` to get the length of its first message. */
type Candidate = Pick<SourceStream, "description" | "read">;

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
export async function deletingLimit(
  stream: Candidate,
  bucket: Limits,
  rule: RetentionRule,
): Promise<keyof Limits | undefined> {
  const source = stream.description;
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
  const size = tail_position - first_position;
  // The size limit never deletes the newest message.
  return isLower && size > max_bytes && await firstLengthOf(stream) < size
    ? "max_bytes"
    : undefined;
}

/** Returns the length of a stream's oldest message, or 0 if it has none. */
async function firstLengthOf(stream: Candidate): Promise<number> {
  for await (const { lengths: [length] } of stream.read(stream.description.first_offset)) {
    if (length !== undefined) return length;
  }
  return 0;
}

/** Whether a copy inherits a fold with `trim` from `bucket` that deletes its messages at once. */
export async function isTrimmedBy(
  stream: Candidate,
  bucket: CopiedSettings,
  rule: RetentionRule,
): Promise<boolean> {
  const source = stream.description;
  const { fold } = bucket, { content_type, first_position, tail_position = 0 } = source;
  if (!fold?.trim || source.fold !== undefined) return false;
  // Of the built-in folds, only `yjs` is for streams that aren't JSON.
  if (fold.builtin && (fold.builtin === "yjs") === isJsonType(content_type)) return false;
  // Before retention deletes a message, the fold stores its state, and so deletes all of them.
  return tail_position - first_position >= fold.snapshot_every ||
    await deletingLimit(stream, bucket, rule) !== undefined;
}

/**
 * Refuses a copy from a running server that loses messages to a policy which its source lacks.
 *
 * @param target the settings of the target's bucket, or of the finished copy
 * @throws {Conflict}
 */
export async function checkPolicy(stream: Candidate, target: CopiedSettings): Promise<void> {
  const source = stream.description;
  if (source.has_wakes) return;
  const added = (name: keyof Limits): number | undefined =>
    source[name] === undefined ? target[name] : undefined;
  const limits = { max_age: added("max_age"), max_bytes: added("max_bytes") };
  const limit = await deletingLimit(stream, limits, "drop");
  const policy = limit
    ? { max_age: "maximum age", max_bytes: "maximum size" }[limit]
    : await isTrimmedBy(stream, target, "source") && "fold with trim";
  if (!policy) return;
  throw new Conflict(
    `the target bucket's ${policy} deletes messages that the source keeps`,
    "policy",
  );
}
