/**
 * The data of a stream as items of an export: its ranges in objects, then its own chunks. Chunks are
 * either a list of lengths, or the length and message ends of one batch, followed by the data.
 * Inherited data of a fork isn't repeated, since its source comes first.
 *
 * @module
 */

import { ColdRanges } from "../cold/ranges.ts";
import { chunkBytes, type StreamLog } from "../hot/log.ts";
import {
  CHUNKS_PER_RECORD,
  type Item,
  RAW_BYTES_MAX,
  type RecordOf,
  recordOf,
  recordsOf,
} from "./records.ts";

/**
 * Returns the current data of a log as items. A flush changes a copy of the log's rows, and other
 * changes only append to them, so a view and the number of chunks are a stable snapshot.
 */
export function logItems(live: StreamLog): Iterable<Item> {
  const log = live.view();
  const isHot = log.cold === undefined && log.start === log.inherited;
  return isHot ? chunkItems(log, log.chunks) : coldAndHotItems(log, log.chunks);
}

function* coldAndHotItems(log: StreamLog, chunks: number): Generator<Item, void, void> {
  yield* coldItems(log);
  yield* chunkItems(log, chunks);
}

/** Yields the records for a log's cold ranges. Each also says where the hot data starts. */
function* coldItems(log: StreamLog): Generator<Item, void, void> {
  const { start, inherited } = log;
  const cold = log.cold ?? new ColdRanges();
  if (cold.count > 0) {
    const ranges = Array.from({ length: cold.count }, (_, i) => cold.range(i));
    const untimed = ranges.filter(({ lastMs }) => lastMs === 0);
    yield* recordsOf("cold", { start }, untimed);
    yield* recordsOf("timedCold", { start }, ranges.slice(untimed.length));
  } else if (start !== inherited) {
    yield recordOf("cold", { start, rows: [] });
  }
}

/** Yields the export items, including the data, for a log's hot chunks before the index `to`. */
export function* chunkItems(log: StreamLog, to: number): Generator<Item, void, void> {
  let i = 0;
  while (i < to) {
    const ends = log.endsOf(i);
    if (ends !== undefined) {
      const length = log.endOf(i) - log.startOf(i);
      yield recordOf("batch", { length, count: ends.length, timeMs: log.timeOf(i) });
      // Write the array's memory as it is: the format is little-endian, like all machines that Deno
      // supports.
      yield* rawItems(new Uint8Array(ends.buffer, ends.byteOffset, ends.byteLength));
      yield* rawItems(chunkBytes(log, i));
      i++;
      continue;
    }
    // Appends from before command version 6 have no time, and precede all that have one.
    const isTimed = log.timeOf(i) > 0;
    const lengths: number[] = [];
    const rows: RecordOf<"timedChunks">["rows"][number][] = [];
    let last = i, timeMs = 0;
    for (; last < to && last - i < CHUNKS_PER_RECORD && log.endCount(last) === 0; last++) {
      const length = log.endOf(last) - log.startOf(last);
      const nextMs = log.timeOf(last);
      if (nextMs > 0 !== isTimed) break;
      if (isTimed) rows.push({ length, afterMs: nextMs - timeMs });
      else lengths.push(length);
      timeMs = nextMs;
    }
    yield isTimed ? recordOf("timedChunks", { rows }) : recordOf("chunks", { rows: lengths });
    for (; i < last; i++) {
      const bytes = chunkBytes(log, i);
      // Fast path: most chunks are small, and nested generators are slow.
      if (bytes.length <= RAW_BYTES_MAX) yield bytes;
      else yield* rawItems(bytes);
    }
  }
}

/** Yields bytes as the items of an export. */
export function* rawItems(bytes: Uint8Array): Generator<Item, void, void> {
  for (let at = 0; at < bytes.length; at += RAW_BYTES_MAX) {
    yield bytes.subarray(at, at + RAW_BYTES_MAX);
  }
}
