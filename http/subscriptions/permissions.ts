import { creatorName, storedCreator } from "../../node/subscriptions/creators.ts";
import { bucketOf, DEFAULT_BUCKET } from "../../protocol/mod.ts";
import type { StreamKey, SubscriptionView } from "../../stream/mod.ts";
import { coversBucket, type Credentials, ownerOf, respondForbidden } from "../auth/mod.ts";
import { type Reply, respondFailure } from "../reply.ts";
import type { SubscriptionsContext } from "./context.ts";

/** Returns the name under which a token is stored as a subscription's creator. */
export function creatorOf({ source: { type, name, id } }: Credentials): string {
  return type === "token" ? `${name} ${id}` : name;
}

/**
 * Whether a stored creator stands for this token or its user. Earlier releases didn't store the user.
 * A token that replaces another one with the same name has another id.
 */
function isCreator(credentials: Credentials, stored: string | undefined): boolean {
  const { source, subject } = credentials;
  if (source.type === "token") return creatorName(stored)?.replace(/ \S*$/, "") === source.name;
  return subject === undefined
    ? creatorName(stored) === source.name
    : stored === source.name || stored === storedCreator(source.name, ownerOf(credentials));
}

/**
 * Returns the permission that a token lacks to use an existing subscription with these links.
 *
 * Every token would cover a subscription without streams. So that is restricted to its creator,
 * and to tokens that can read its wake stream or dead-letter stream, or that cover all streams.
 */
export function missingPermissionToUse(
  credentials: Credentials | undefined,
  bucket: string,
  settings: SubscriptionView["settings"],
  links: readonly StreamKey[],
): string | undefined {
  const missing = missingPermissionFor(credentials, bucket, settings, links);
  const isEmpty = settings.pattern === undefined && links.length === 0;
  if (missing !== undefined || credentials === undefined || !isEmpty) return missing;
  const { streams } = credentials;
  const isReadable = (key: StreamKey | undefined) =>
    key !== undefined &&
    (!streams || streams.allow("read", key) || streams.allow("subscribe", key));
  const isOwn = isCreator(credentials, settings.creator) || isReadable(settings.wakeStream) ||
    isReadable(settings.parallel?.deadLetters) || coversAll(credentials, bucket);
  return isOwn ? undefined : "has not created this subscription, which has no streams yet";
}

function coversAll(credentials: Credentials, bucket: string): boolean {
  return missingPermissionFor(credentials, bucket, { pattern: "**" }, []) === undefined;
}

/**
 * Checks that a token has access to all streams that a subscription can match. Returns the missing
 * permission, or undefined if there is none.
 */
export function missingPermissionFor(
  credentials: Credentials | undefined,
  bucket: string,
  { pattern, wakeStream, parallel }: {
    readonly pattern?: string | undefined;
    readonly wakeStream?: StreamKey | undefined;
    readonly parallel?: { readonly deadLetters?: StreamKey | undefined } | undefined;
  },
  links: readonly StreamKey[],
): string | undefined {
  if (credentials === undefined) return undefined;
  const { streams } = credentials;
  const isAllowed = streams === undefined ||
    (links.every((key) => streams.allow("subscribe", key)) &&
      (pattern === undefined || streams.allowAllIn(bucket, "subscribe", pattern)));
  if (!isAllowed) return "lacks the permission subscribe for all streams of the subscription";
  if (bucket !== "") return undefined;
  const keys = [parallel?.deadLetters, ...links].filter((key) => key !== undefined);
  const buckets = keys.map(bucketOf);
  if (pattern !== undefined) buckets.push(...bucketsOf(pattern));
  const missing = "does not cover the buckets of all streams of the subscription";
  const uncovered = buckets.find((bucket) => !coversBucket(credentials, bucket));
  if (uncovered === DEFAULT_BUCKET && pattern?.endsWith("/**")) {
    return `${missing}: a/** also matches the stream a in ${DEFAULT_BUCKET}, unlike a/*/**`;
  }
  if (uncovered !== undefined) return missing;
  // Name the bucket of the stream that notifies workers (the wake stream) in the error. A client
  // library may have chosen that bucket without the user knowing.
  if (wakeStream === undefined || coversBucket(credentials, bucketOf(wakeStream))) return undefined;
  return `${missing}: its wake stream is in the bucket ${bucketOf(wakeStream)}`;
}

/**
 * Returns the buckets that a pattern can match. `""` stands for all buckets, which a token only
 * covers with the bucket pattern `*`.
 */
function bucketsOf(pattern: string): string[] {
  const segments = pattern.split("/");
  const [first = ""] = segments;
  const fixed = segments.filter((segment) => segment !== "**").length;
  const buckets: string[] = [];
  // Paths with one segment are streams of the default bucket.
  if (fixed <= 1) buckets.push(DEFAULT_BUCKET);
  if (segments.length > 1 || first === "**") buckets.push(first.includes("*") ? "" : first);
  return buckets;
}

/** Returns an error response if the token may not use the subscription. */
export async function refusalFor(
  { subscriptions }: Pick<SubscriptionsContext, "subscriptions">,
  credentials: Credentials | undefined,
  bucket: string,
  id: string,
  links: readonly StreamKey[] = [],
): Promise<Reply | undefined> {
  if (credentials === undefined) return undefined;
  let found = await subscriptions.find(id, true);
  if ("unavailable" in found) return respondFailure(found);
  if (found.subscription === undefined) return undefined;
  // A token that covers the whole bucket needs no further checks. Return before loading the
  // subscription's list of streams, which can have thousands of entries.
  if (coversAll(credentials, bucket)) return undefined;
  const isCovered = covered.get(credentials)?.get(id) === found.subscription.revision;
  if (!isCovered) {
    found = await subscriptions.find(id);
    if ("unavailable" in found) return respondFailure(found);
    if (found.subscription === undefined) return undefined;
  }
  const { settings, revision } = found.subscription;
  const missing = missingPermissionFor(credentials, bucket, settings, links) ??
    (isCovered ? undefined : missingPermissionToUse(credentials, bucket, settings, found.links));
  if (missing !== undefined) return respondForbidden(missing);
  const known = covered.get(credentials) ?? new Map<string, number>();
  if (known.size >= COVERED_MAX) known.clear();
  covered.set(credentials, known.set(id, revision));
  return undefined;
}

/**
 * Caches successful permission checks. For each token and subscription id, it has the last revision
 * of the subscription that the token was allowed to use.
 */
export const covered: WeakMap<Credentials, Map<string, number>> = new WeakMap();
/** Maximum number of subscriptions whose permission checks are cached for each token. */
const COVERED_MAX = 1_000;

/**
 * Returns an error response if the token may not use the subscription. Doesn't look up the
 * subscription if the token already passed the check for the same revision.
 */
export async function refusalToUse(
  context: SubscriptionsContext,
  credentials: Credentials | undefined,
  bucket: string,
  { id, revision }: SubscriptionView,
): Promise<Reply | undefined> {
  if (credentials === undefined || coversAll(credentials, bucket)) return undefined;
  if (covered.get(credentials)?.get(id) === revision) return undefined;
  return await refusalFor(context, credentials, bucket, id);
}
