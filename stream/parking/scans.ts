/**
 * Walks resident and parked streams, without making any resident.
 *
 * @module
 */

import type { GroupData } from "../group_data.ts";
import { firstOf } from "../read/times.ts";
import { Stream } from "../stream.ts";
import { compareUtf8 } from "../text.ts";
import type { Bucket } from "../write/buckets.ts";
import { decodeRow } from "./row.ts";
import type { StreamMap } from "./stream_map.ts";
import { lowerBound, SUMMARY, upperBound } from "./summary.ts";
import { mergeRows, type Row, type SummaryTest } from "./table.ts";

/** Yields the streams of a bucket with a prefix, sorted by key. Don't change the state meanwhile. */
export function* inKeyOrder(
  { streams }: GroupData,
  bucket: Bucket,
  prefix: string,
  after?: string,
): Generator<Stream | Row, void, void> {
  const rows = streams.parkedRows({ prefix, after });
  let row = rows.next().value;
  for (const stream of bucket.inOrder(prefix, after)) {
    for (; row && compareUtf8(row.key, stream.key) < 0; row = rows.next().value) yield row;
    yield stream;
  }
  for (; row; row = rows.next().value) yield row;
}

/** Returns a result of {@linkcode inKeyOrder} as a stream for reading. */
export function streamOf(state: GroupData, found: Stream | Row): Stream {
  return found instanceof Stream ? found : decodeRow(state, found.value);
}

/**
 * Yields the streams that have a row whose summary passes a test, as they are now. For other rows that it
 * reads, it yields undefined. The caller can pause at any time, and the state can change meanwhile.
 */
export function* matchingStreams(
  streams: StreamMap,
  test: SummaryTest,
): Generator<Stream | undefined, void, void> {
  let after: string | undefined, tables: StreamMap["tables"] = [];
  // A merge can delete the tables, so the scan then goes on in the new ones.
  while (tables !== streams.tables) {
    tables = streams.tables;
    for (const { key, value } of mergeRows(tables, { after, blocks: test })) {
      yield test(value) ? streams.peek(key) : undefined;
      after = key;
      if (tables !== streams.tables) break;
    }
  }
}

/** Finds the streams with a fold of their own. */
export const hasOwnFold: SummaryTest = (summary) => lowerBound(summary, SUMMARY.ownFold) === 0;

/** Finds the streams with a range in one of these objects. */
export function usingObjects(numbers: ReadonlySet<number>): SummaryTest {
  const sorted = Float64Array.from(numbers).sort();
  return (summary) => {
    const first = lowerBound(summary, SUMMARY.firstObject);
    const next = sorted[firstOf(sorted.length, (i) => (sorted[i] ?? first) >= first)];
    return next !== undefined && next <= upperBound(summary, SUMMARY.lastObject);
  };
}
