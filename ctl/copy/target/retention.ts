/**
 * Chooses a copy's retention. Messages keep their times, so retention can delete them immediately.
 *
 * @module
 */

import { type CapturedStream, type CopiedSettings, EXEMPT } from "../../../protocol/mod.ts";
import { isJsonType } from "../source/pieces.ts";
import { Conflict, type SourceDescription, type SourceStream } from "../source/source.ts";
import { isCopyOf } from "./plan.ts";

/** How far the target's clock may be ahead of this machine's. */
const CLOCK_SKEW_MS = 60_000;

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
 * Returns the name of a policy that deletes messages of a stream, and that its source lacks.
 *
 * @param target the settings of the target's bucket, or of the finished copy
 */
export async function deletingPolicy(
  stream: Candidate,
  target: CopiedSettings,
): Promise<string | undefined> {
  const source = stream.description;
  if (source.has_wakes) return;
  const added = (name: keyof Limits): number | undefined =>
    source[name] === undefined ? target[name] : undefined;
  const limits = { max_age: added("max_age"), max_bytes: added("max_bytes") };
  const limit = await deletingLimit(stream, limits, "drop");
  if (limit) return { max_age: "maximum age", max_bytes: "maximum size" }[limit];
  return await isTrimmedBy(stream, target, "source") ? "fold with trim" : undefined;
}

/**
 * Refuses a copy from a running server that has a {@linkcode deletingPolicy}.
 *
 * @throws {Conflict}
 */
export async function checkPolicy(stream: Candidate, target: CopiedSettings): Promise<void> {
  const policy = await deletingPolicy(stream, target);
  if (policy === undefined) return;
  throw new Conflict(
    `the target bucket's ${policy} deletes messages that the source keeps`,
    "policy",
  );
}

/**
 * Whether a bucket can have a {@linkcode deletingPolicy} for streams from the bucket `source`. A
 * lower limit doesn't count, because each copy then gets the source's limit as its own.
 */
export function isStricter(target: CopiedSettings, source: CopiedSettings): boolean {
  return target.max_age !== undefined && source.max_age === undefined ||
    target.max_bytes !== undefined && source.max_bytes === undefined ||
    target.fold?.trim === true && source.fold === undefined;
}

/**
 * Whether the target has deleted messages of a copy that the source keeps. That stays so after the
 * policy is gone. If the source's own policy is at work, either side can be ahead in deleting.
 */
export function hasLostMessages(copy: CapturedStream, source: SourceDescription): boolean {
  const { first_position, tail_position = Infinity, oldest_ms = 0, base, fold } = source;
  const { max_age = EXEMPT.max_age, max_bytes = EXEMPT.max_bytes } = source;
  const kept = base?.content_type === undefined ? first_position : base.position;
  if (copy.first_position <= Math.max(first_position, kept) || source.has_wakes) return false;
  // After a failback, the target's stream is the original, and its own app has deleted them.
  if (!isCopyOf(copy, source) || isCopyOf(source, copy)) return false;
  const mayAge = max_age !== EXEMPT.max_age &&
    (first_position > 0 || oldest_ms + max_age * 1_000 <= Date.now() + CLOCK_SKEW_MS);
  return !fold?.trim && !mayAge && (max_bytes === EXEMPT.max_bytes || tail_position <= max_bytes);
}
