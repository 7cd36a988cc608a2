import type { GroupData } from "../group_data.ts";
import type { StreamKey } from "../types.ts";
import { inputBytes } from "./inputs.ts";

/** Most streams that are measured at once, which takes about a millisecond. */
export const MEASURED_MAX = 10_000;

/**
 * What the streams whose keys begin with a prefix take for a limit: their size, and the positions of
 * their inputs, which can be appended without any data.
 *
 * @param after the `last` of the previous result, or empty
 * @returns with `last` if there may be more streams
 */
export function measureStreams(
  { buckets }: GroupData,
  id: string,
  prefix: string,
  after: string,
): { readonly bytes: number; readonly last?: StreamKey | undefined } {
  const bucket = buckets.get(id);
  if (bucket === undefined) return { bytes: 0 };
  if (prefix === `${id}/`) return { bytes: bucket.bytes + bucket.inputBytes };
  const streams = bucket.list(prefix, after || undefined, MEASURED_MAX);
  let bytes = 0;
  for (const stream of streams) bytes += stream.bytes + inputBytes(stream);
  return { bytes, last: streams[MEASURED_MAX - 1]?.key };
}
