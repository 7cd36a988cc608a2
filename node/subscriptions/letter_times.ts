/**
 * Finds out when dead letters were written, from the append times of their stream.
 *
 * @module
 */

import type { RangeReadRequest } from "../../group/mod.ts";
import type { Streams } from "../streams/streams.ts";

/** Consecutive messages of a dead-letter stream. */
export type LetterRange = Required<Omit<RangeReadRequest, "touch">>;

/**
 * Returns the append time of each message in ms, or 0 if its release stored none. The list ends
 * early if the messages are deleted or become unavailable meanwhile.
 */
export async function readTimes(
  streams: Pick<Streams, "beginRangeRead">,
  range: LetterRange,
): Promise<number[]> {
  const read = await streams.beginRangeRead({ ...range, touch: false }), found: number[] = [];
  if (!("next" in read)) return found;
  try {
    while (true) {
      const stretch = await read.next();
      if (!("ends" in stretch)) return found;
      const { ends, times, isLast } = stretch;
      let at = 0;
      for (const end of ends) {
        while ((times[at] ?? Infinity) < end) at += 2;
        found.push(times[at + 1] ?? 0);
      }
      if (isLast) return found;
    }
  } finally {
    read.end();
  }
}
