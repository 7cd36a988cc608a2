/**
 * Deletes subscriptions that have outlived their bucket, as happens before command version 6.
 * From that version on, the bucket is deleted last; see `Buckets` in `node/streams/buckets.ts`.
 *
 * @module
 */

import { isUnavailable, type Unavailable } from "../../group/mod.ts";
import type { Clock } from "../../io/mod.ts";
import { bucketOf } from "../../protocol/mod.ts";
import { type GroupAccess, groupOf } from "../../shard/mod.ts";
import type { BucketView, Leftover } from "../../stream/mod.ts";
import { askAll } from "../routing/cluster.ts";
import { submitToGroups } from "../routing/retry.ts";
import type { SubscriptionChanges } from "./changes.ts";

/** Deletes the subscriptions that have outlived a bucket. Idempotent. */
export async function removeLeftoversOf(
  access: GroupAccess,
  clock: Clock,
  bucket: string,
): Promise<Unavailable | undefined> {
  const results = await askAll(access, "errands", {});
  if (!Array.isArray(results)) return results;
  const found = results.flatMap(({ leftovers = [] }) => leftovers);
  return await removeLeftovers(access, clock, found.filter((one) => one.bucket === bucket));
}

/**
 * Deletes subscriptions that have outlived their bucket. First checks that the bucket is really
 * gone, because a delete is undone if the bucket turns out not to be empty.
 */
export async function removeLeftovers(
  access: GroupAccess,
  clock: Clock,
  leftovers: readonly Leftover[],
): Promise<Unavailable | undefined> {
  const { groupCount } = access;
  for (const [bucket, subscriptions] of Map.groupBy(leftovers, ({ bucket }) => bucket)) {
    const result = await access.ask(groupOf(bucket, groupCount), "bucket", { bucket });
    if (isUnavailable(result)) return result;
    if (!isGone(result.view)) continue;
    // Only tell each subscription's home group, whose leader tells the other groups. Passing the
    // revision protects a newer subscription with the same id.
    const commands = subscriptions.map(({ id, revision }) =>
      [groupOf(id, groupCount), { type: "unsubscribe", id, revision }] as const
    );
    const results = await submitToGroups(access, clock, commands);
    if (!Array.isArray(results)) return results;
  }
  return undefined;
}

/**
 * Whether a bucket is deleted, according to its home group. It isn't if its pending change has
 * an odd version: such a change reopens the bucket after a failed delete.
 */
function isGone(view: BucketView | undefined): boolean {
  if (view === undefined) return true;
  const { phase, intent } = view;
  return phase === "closed" && intent?.action === "create" && intent.version % 2 === 0;
}

/** Unlinks a bucket's streams from the subscriptions that aren't limited to one bucket. */
export async function unlinkBucket(
  access: GroupAccess,
  changes: Pick<SubscriptionChanges, "change">,
  bucket: string,
): Promise<void> {
  const homes = await askAll(access, "subscriptions", {});
  if (!Array.isArray(homes)) return;
  const ids = homes.flatMap(({ subscriptions }) => subscriptions.map(({ id }) => id));
  await Promise.all(
    ids.filter((id) => bucketOf(id) === "").map(async (id) => {
      const found = await access.ask(groupOf(id, access.groupCount), "subscription", { id });
      if (isUnavailable(found)) return;
      const links = found.links.filter((key) => bucketOf(key) === bucket)
        .map((key) => ({ key, linked: false }));
      if (links.length > 0) await changes.change({ type: "relink", id, links });
    }),
  );
}
