import { creatorName, storedCreator } from "../../node/subscriptions/creators.ts";
import { bucketOf, DEFAULT_BUCKET } from "../../protocol/mod.ts";
import type { StreamKey, SubscriptionView } from "../../stream/mod.ts";
import { coversBucket, type Credentials, ownerOf, respondForbidden } from "../auth/mod.ts";
import { type Reply, respondFailure } from "../reply.ts";
import type { SubscriptionsContext } from "./context.ts";

/** The name of the token that creates a subscription. */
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
 * What a token lacks for a subscription that exists, and has these links.
 *
 * Every token would cover one without streams. That one is for its creator, for those who can read its
 * wakes or failures, and for those who cover all streams.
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

/** What a token lacks for a subscription. It must cover all streams that can ever be in it. */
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
  if (!isAllowed) return "lacks the right subscribe for all streams of the subscription";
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
  // Clients can choose the wake stream, so their users may not know of it.
  if (wakeStream === undefined || coversBucket(credentials, bucketOf(wakeStream))) return undefined;
  return `${missing}: its wake stream is in the bucket ${bucketOf(wakeStream)}`;
}

/** Buckets of the streams that a pattern can match. For all, the name is empty: `*` covers it. */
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

/** Returns why a token doesn't allow using a subscription, if there is a reason. */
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
  // A subscription can name thousands of streams. Only read them if the token may not cover them.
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

/** By token, the subscriptions that it covers, with the last revision whose streams were checked. */
export const covered: WeakMap<Credentials, Map<string, number>> = new WeakMap();
/** Maximum number of subscriptions in {@linkcode covered} for each token. */
const COVERED_MAX = 1_000;

/** Like {@linkcode refusalFor}, but asks nobody if the token is known to cover this revision. */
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
