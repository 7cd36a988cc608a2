import { isUnavailable, type Unavailable } from "../../group/mod.ts";
import { type CopyChanges, formatLogPosition, parseLogPosition } from "../../protocol/mod.ts";
import type { GroupAccess } from "../../shard/mod.ts";
import { SUBSCRIPTIONS_CHANGE } from "../../stream/mod.ts";
import { allGroups } from "../routing/cluster.ts";

/**
 * Asks all leaders for the changes since `cursor`, including all writes acknowledged so far.
 *
 * @param cursor the cluster's id, and the log index of each group
 */
export async function changesSince(
  access: GroupAccess,
  prefix: string,
  cursor: string,
): Promise<CopyChanges | Unavailable> {
  const { cluster: known, indexes } = parseLogPosition(cursor);
  const results = await Promise.all(
    allGroups(access).map((group) =>
      access.ask(group, "changes", { prefix, after: indexes[group] })
    ),
  );
  const failure = results.find(isUnavailable);
  if (failure !== undefined) return failure;
  const groups = results.filter((result) => "index" in result), cluster = groups[0]?.cluster ?? "";
  const settings = new Set(groups.flatMap(({ settings = [] }) => settings));
  const subscriptions = settings.delete(SUBSCRIPTIONS_CHANGE);
  return {
    cluster,
    cursor: formatLogPosition(cluster, groups.map(({ index }) => index)),
    times: groups.map(({ nowMs }) => nowMs),
    terms: groups.map(({ terms = [] }) =>
      terms.map(({ index, stampMs, previousMs }) => ({
        index,
        ms: stampMs,
        previous_ms: previousMs,
      }))
    ),
    complete: known === cluster && groups.every((one) => one.streams && one.copies && one.settings),
    streams: groups.flatMap(({ streams = [] }) => streams),
    copies: groups.flatMap(({ copies = [] }) => copies),
    buckets: Array.from(settings, (name) => name.slice(0, -1)),
    subscriptions,
  };
}
