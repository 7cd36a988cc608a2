/**
 * Walks resident and parked streams, without making any resident.
 *
 * @module
 */

import type { GroupData } from "../group_data.ts";
import { Stream } from "../stream.ts";
import { compareUtf8 } from "../text.ts";
import type { Bucket } from "../write/buckets.ts";
import { decodeRow } from "./row.ts";
import type { Row } from "./table.ts";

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
