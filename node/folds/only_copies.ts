import { isUnavailable, type Unavailable } from "../../group/mod.ts";
import { type Clock, pause } from "../../io/mod.ts";
import type { GroupAccess, ResultOf } from "../../shard/mod.ts";
import type { FoldSettings, StreamKey } from "../../stream/mod.ts";
import { findBucket } from "../streams/buckets.ts";

/** How long the streams of a bucket are searched, in ms. */
const SEARCH_MS_MAX = 10_000;

/**
 * Whether one of a bucket's streams may lose the only copy of deleted messages if `next` became the
 * bucket's fold. Returns that stream's key, or true if there are too many streams to search.
 */
export async function mayLoseOnlyCopy(
  access: Pick<GroupAccess, "groupCount" | "ask">,
  clock: Clock,
  bucket: string,
  next: FoldSettings | undefined,
): Promise<StreamKey | boolean | Unavailable> {
  const untilMs = clock.monotonicMs() + SEARCH_MS_MAX;
  const search = async (group: number): Promise<StreamKey | boolean | Unavailable> => {
    let after: string | undefined;
    while (clock.monotonicMs() < untilMs) {
      const found: ResultOf<"only_copy"> | Unavailable = await access
        .ask(group, "only_copy", { bucket, next, after });
      if (isUnavailable(found)) return found;
      if (found.last === undefined) return found.key ?? false;
      after = found.last;
      await pause(clock, 0);
    }
    return true;
  };
  const found = await findBucket(access, bucket);
  if (isUnavailable(found)) return found;
  const results = await Promise.all(found.groups.map(search));
  return results.find((result) => typeof result === "string") ??
    results.find((result) => result !== false) ?? false;
}
