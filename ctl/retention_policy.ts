/**
 * Works out the retention policy that results from a change, and describes it.
 *
 * @module
 */

import { EXEMPT } from "../protocol/mod.ts";
import type { Limits } from "./copy/target/retention.ts";

/** The name of a retention limit. */
export type LimitName = keyof Limits;

/** New limits in seconds and bytes. 0 means no limit, and a missing one stays as it is. */
export type LimitChanges = { readonly [name in LimitName]?: number | "inherit" | undefined };

/** The current settings. Each part is undefined if the server didn't reveal it. */
export interface KnownLimits {
  /** The limits that apply to the stream, including inherited ones. */
  readonly stream?: Limits | undefined;
  /** Which of these are the stream's own. */
  readonly isOwn?: Readonly<Record<LimitName, boolean>> | undefined;
  readonly bucket?: Limits | undefined;
  /** The stream's limits once it has been changed. They show what it inherits, without `bucket`. */
  readonly inherited?: Limits | undefined;
}

/** A limit after a change. */
export interface ResultingLimit {
  /** Seconds or bytes; null if nothing is deleted. */
  readonly limit: number | null | "unknown";
  readonly from: "stream" | "bucket" | "unknown";
}

/** Both limits after a change. */
export type Policy = Readonly<Record<LimitName, ResultingLimit>>;

const NAMES: readonly LimitName[] = ["max_age", "max_bytes"];

/** Returns a stream's policy after the changes. */
export function streamPolicy(changes: LimitChanges, known: KnownLimits): Policy {
  const resultOf = (name: LimitName): ResultingLimit => {
    const change = changes[name];
    if (change === "inherit") {
      return { limit: limitIn(known.inherited ?? known.bucket, name), from: "bucket" };
    }
    if (change !== undefined) return { limit: limitOf(name, change), from: "stream" };
    return { limit: limitIn(known.stream, name), from: originOf(name, known) };
  };
  return { max_age: resultOf("max_age"), max_bytes: resultOf("max_bytes") };
}

/** Returns a bucket's policy after the changes. */
export function bucketPolicy(changes: LimitChanges, before: Limits | undefined): Policy {
  const resultOf = (name: LimitName): ResultingLimit => {
    const setting = changes[name] === "inherit" ? 0 : changes[name];
    const limit = setting === undefined ? limitIn(before, name) : limitOf(name, setting);
    return { limit, from: "bucket" };
  };
  return { max_age: resultOf("max_age"), max_bytes: resultOf("max_bytes") };
}

/**
 * Completes the sentence "it keeps its newest messages". Leaves out a limit that is neither set nor
 * changed.
 *
 * @param bucket for a stream: its bucket, to say where each limit comes from
 */
export function policyText(policy: Policy, changes: LimitChanges, bucket?: string): string {
  const isShown = (name: LimitName): boolean =>
    changes[name] !== undefined || policy[name].limit !== null || policy[name].from === "stream";
  return NAMES.filter(isShown).map((name) => {
    const text = limitText(name, policy[name]);
    return bucket === undefined ? text : text + originText(policy[name], bucket);
  }).join(" and ");
}

/** Completes the sentence "it keeps its newest messages", with both limits of a bucket. */
export function limitsText(limits: Limits): string {
  const policy = bucketPolicy({}, limits);
  return NAMES.map((name) => limitText(name, policy[name])).join(" and ");
}

function limitOf(name: LimitName, value: number | undefined): number | null {
  return !value || value === EXEMPT[name] ? null : value;
}

function limitIn(limits: Limits | undefined, name: LimitName): ResultingLimit["limit"] {
  return limits === undefined ? "unknown" : limitOf(name, limits[name]);
}

function originOf(name: LimitName, { stream, isOwn, bucket }: KnownLimits): ResultingLimit["from"] {
  if (isOwn !== undefined) return isOwn[name] ? "stream" : "bucket";
  if (stream === undefined) return "unknown";
  if (stream[name] === undefined) return "bucket";
  // A limit that equals the bucket's may still be the stream's own.
  return bucket === undefined || bucket[name] === stream[name] ? "unknown" : "stream";
}

function limitText(name: LimitName, { limit }: ResultingLimit): string {
  const isAge = name === "max_age";
  if (limit === "unknown") return `up to ${isAge ? "an age" : "a size"} that couldn't be read`;
  if (limit === null) return isAge ? "at any age" : "of any size";
  return isAge ? `for ${limit} s` : `up to ${limit} bytes`;
}

function originText({ limit, from }: ResultingLimit, bucket: string): string {
  if (from === "unknown") return "";
  if (from === "bucket") return ` (inherited from /${bucket})`;
  return limit === null ? ` (exempt from the policy of /${bucket})` : " (its own limit)";
}
