import { isDraft } from "../copies/drafts.ts";
import type { GroupData } from "../group_data.ts";
import { hasOwnFold } from "../parking/matching.ts";
import { sizesOfRow } from "../parking/row.ts";
import { inKeyOrder, streamOf } from "../parking/scans.ts";
import type { Stream } from "../stream.ts";
import type { StreamKey } from "../types.ts";
import { inputBytes } from "./inputs.ts";
import { keptForForks } from "./overhead.ts";

/** Most streams that are measured at once, which takes about a millisecond. */
export const MEASURED_MAX = 10_000;

/** A parked stream counts as this many. */
const ROW_COST = 5;

/** What some streams take for a quota. */
export interface Measurement {
  /** Their size, and the positions of their inputs, which can be appended without any data. */
  readonly bytes: number;
  /** See `overhead.ts`. */
  readonly overhead: number;
  /** How many they are, without drafts. Only for a folder. */
  readonly streams?: number;
  /** Where to go on, if there may be more streams. */
  readonly last?: StreamKey | undefined;
}

/**
 * Measures the streams and drafts whose keys begin with a prefix. In a folder, what stays for forks
 * only counts if one of them is in that folder, because its user can't delete the others.
 *
 * @param after the `last` of the previous result, or empty
 */
export function measureStreams(
  state: GroupData,
  id: string,
  prefix: string,
  after: string,
): Measurement {
  const { buckets, folds } = state, bucket = buckets.get(id);
  if (bucket === undefined) return { bytes: 0, overhead: 0 };
  if (prefix === `${id}/`) {
    const overhead = bucket.overhead + folds.bytesOf(folds.ownModulesIn(id));
    return { bytes: bucket.bytes + bucket.inputBytes, overhead };
  }
  const sources = new Set<Stream>(), modules = new Set<string>();
  let bytes = 0, overhead = 0, streams = 0, count = 0, last: StreamKey | undefined;
  const hasModules = folds.bytesOf(folds.ownModulesIn(id)) > 0;
  for (const found of inKeyOrder(state, bucket, prefix, after || undefined)) {
    if ("value" in found && !(hasModules && hasOwnFold(found.value))) {
      const sizes = sizesOfRow(found.value);
      streams++;
      bytes += sizes.bytes;
      overhead += sizes.overhead;
      count += ROW_COST;
    } else {
      const stream = streamOf(state, found), { rare } = stream;
      if (!stream.softDeleted) {
        if (!isDraft(stream.key)) streams++;
        bytes += stream.bytes + inputBytes(stream);
        overhead += stream.overhead - (rare?.forks ? keptForForks(stream) : 0);
      }
      if (rare?.fork?.source.key.startsWith(prefix)) sources.add(rare.fork.source);
      if (rare?.fold !== undefined) modules.add(rare.fold.settings.fold);
      count += stream.isParked ? ROW_COST : 1;
    }
    if (count < MEASURED_MAX) continue;
    last = found.key;
    break;
  }
  for (const source of sources) overhead += keptForForks(source);
  return { bytes, overhead: overhead + folds.bytesOf(modules), streams, last };
}
