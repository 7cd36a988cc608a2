/**
 * Chooses the streams that the description of a subscription lists.
 *
 * Streams are spread evenly, so each group is first asked for a share of the list. Only the groups
 * that may have left out something that belongs into it are then asked for a whole list.
 *
 * @module
 */

import type { ResultOf } from "../../shard/mod.ts";
import type { OfferedStream, StreamKey } from "../../stream/mod.ts";

/** The streams of a subscription, by group. */
type Results = ReadonlyMap<number, ResultOf<"linked">>;

/** The order of the list. `asked` is the stream whose key is the whole prefix. */
const RANK = { asked: 0, failing: 1, waiting: 2, idle: 3 } as const;

/** Returns how many streams to get from each group at first, for a list of `limit`. */
export function shareOf(limit: number, groups: number): number {
  return Math.min(limit, 2 * Math.ceil(limit / groups));
}

/** Returns the groups whose first `share` streams may lack some that a list of `limit` needs. */
export function groupsToAskAgain(results: Results, share: number, limit: number): number[] {
  const ranks = [...results.values()].flatMap(({ streams }) => streams.map(rankOf));
  const lastRank = ranks.length > limit ? ranks.sort((a, b) => a - b)[limit - 1] : undefined;
  return Array.from(results)
    .filter(([, result]) => bestRankLeftOut(result, share) < (lastRank ?? Infinity))
    .map(([group]) => group);
}

/** Returns the groups' streams, and the `links` that they lack, in the order of the list. */
export function sortedStreams(
  results: Results,
  links: readonly StreamKey[],
  prefix: string = "",
): OfferedStream[] {
  const known = new Map<StreamKey, OfferedStream>();
  for (const { streams } of results.values()) {
    for (const stream of streams) known.set(stream.key, stream);
  }
  for (const key of links) {
    if (!known.has(key)) known.set(key, { key, explicit: true, acked: 0, tail: 0 });
  }
  const placeOf = (stream: OfferedStream) => stream.key === prefix ? RANK.asked : rankOf(stream);
  return [...known.values()].filter(({ key }) => key.startsWith(prefix))
    .sort((one, other) => placeOf(one) - placeOf(other) || (one.key < other.key ? -1 : 1));
}

/** Relies on a group's order: failing streams, those with new events, links, and then the rest. */
function bestRankLeftOut({ streams, failing = 0 }: ResultOf<"linked">, share: number): number {
  const last = streams[share - 1];
  if (last === undefined) return Infinity;
  if (failing >= share) return RANK.failing;
  // Links come before idle streams here, because one that is left out would be listed as empty.
  return last.explicit || rankOf(last) < RANK.idle ? RANK.waiting : RANK.idle;
}

function rankOf({ error, acked, tail }: OfferedStream): number {
  return error ? RANK.failing : acked < tail ? RANK.waiting : RANK.idle;
}
