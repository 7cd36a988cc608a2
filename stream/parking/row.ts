/**
 * A parked stream as the value of a row. Numbers are big-endian.
 *
 * | at | bytes | |
 * | --- | --- | --- |
 * | 0 | 36 | the summary, see `summary.ts` |
 * | 36 | 8 | its size for quotas, as a double |
 * | 44 | 8 | its overhead, as a double |
 * | 52 | 4 | the number of the last recovery before it was parked |
 * | 56 | | its items, as in an export, but with the state of its bucket's fold as a spare one |
 *
 * @module
 */

import { CborWriter, decodeCbor } from "../codec/cbor.ts";
import { ITEM_HEADER_BYTES, readItems, TAG_RECORD } from "../export/framing.ts";
import { array, damaged } from "../export/layout.ts";
import { freeze } from "../export/stream_fields.ts";
import { StreamReader } from "../export/stream_reader.ts";
import { foldedTo } from "../folds/folds.ts";
import { catchUp, lastingStateOf } from "../folds/spare_states.ts";
import type { GroupData } from "../group_data.ts";
import { earliestOf, rareOf, sizeOf, type Stream } from "../stream.ts";
import { deadlineOf } from "../write/deadlines.ts";
import { inputBytes } from "../write/inputs.ts";
import { overheadOfStream } from "../write/overhead.ts";
import { isTooLarge } from "../write/retention_queue.ts";
import { lowerTo, raiseTo, SUMMARY, SUMMARY_BYTES } from "./summary.ts";

const BYTES_AT = SUMMARY_BYTES;
const OVERHEAD_AT = BYTES_AT + 8;
const RECOVERY_AT = OVERHEAD_AT + 8;
const ITEMS_AT = RECOVERY_AT + 4;

const out = new CborWriter(64 * 1024);

/** Encodes a stream as a row for a table of parked streams. The stream must have no hot data. */
export function encodeRow(state: GroupData, resident: Stream): Uint8Array {
  const spare = lastingStateOf(state, resident);
  const stream = spare
    ? { ...resident, rare: { ...rareOf(resident), folded: undefined, spare } }
    : resident;
  const { record, items = [] } = freeze(stream, state.commandVersion);
  out.restart(ITEMS_AT);
  for (const item of [record, ...items]) {
    if (item instanceof Uint8Array) throw new Error("invariant: a parked stream has no hot data");
    out.reserve(ITEM_HEADER_BYTES);
    out.bytes[out.at] = TAG_RECORD;
    out.at += ITEM_HEADER_BYTES;
    const start = out.at;
    out.value(item);
    viewOf(out.bytes).setUint32(start - 4, out.at - start);
  }
  const value = out.bytes.slice(0, out.at), view = viewOf(value);
  summarize(stream, value.fill(0xff, 0, SUMMARY_BYTES));
  view.setFloat64(BYTES_AT, stream.bytes + inputBytes(stream));
  view.setFloat64(OVERHEAD_AT, stream.overhead);
  view.setUint32(RECOVERY_AT, state.recoveries.number);
  return value;
}

/**
 * Decodes a parked stream without changing the group's state. Adds the offset gaps of any
 * recoveries that happened after the stream was parked.
 */
export function decodeRow(state: GroupData, value: Uint8Array): Stream {
  const before = viewOf(value).getUint32(RECOVERY_AT);
  const recoveries = state.recoveries.all.map(({ number }) => number).filter((one) => one > before);
  const records: unknown[][] = [];
  readItems(itemsOfRow(value), {
    record: (content) => records.push(array.read(decodeCbor(content))),
    raw() {
      throw damaged("a parked stream with hot data");
    },
  });
  const reader = new StreamReader(state, records.shift() ?? [], recoveries);
  for (const record of records) reader.add(record);
  const stream = reader.finish();
  catchUp(state, stream);
  stream.bytes = sizeOf(stream);
  stream.overhead = overheadOfStream(stream);
  stream.isParked = true;
  return stream;
}

/** Returns the part of a row that is encoded like an export. */
export function itemsOfRow(value: Uint8Array): Uint8Array {
  return value.subarray(ITEMS_AT);
}

/** Returns the size and overhead that a parked stream counts toward a quota. */
export function sizesOfRow(
  value: Uint8Array,
): { readonly bytes: number; readonly overhead: number } {
  const view = viewOf(value);
  return { bytes: view.getFloat64(BYTES_AT), overhead: view.getFloat64(OVERHEAD_AT) };
}

function summarize(stream: Stream, summary: Uint8Array): void {
  const { rare, tail, log } = stream,
    { maxAgeSeconds = Infinity, maxBytes } = rare?.retention ?? {};
  const deadline = rare?.expiresAtMs === undefined ? SUMMARY.idleUntil : SUMMARY.expiresAt;
  lowerTo(summary, deadline, deadlineOf(rare) / 1_000);
  lowerTo(summary, SUMMARY.maxAge, maxAgeSeconds);
  if (maxBytes === undefined) raiseTo(summary, SUMMARY.limitedBytes, tail - earliestOf(stream));
  else if (isTooLarge(stream)) lowerTo(summary, SUMMARY.idleUntil, 0);
  if (rare?.fold === undefined) raiseTo(summary, SUMMARY.unfoldedBytes, tail - foldedTo(stream));
  else lowerTo(summary, SUMMARY.ownFold, 0);
  for (let i = 0; log?.cold && i < log.cold.count; i++) {
    const { number, firstMs } = log.cold.range(i);
    lowerTo(summary, SUMMARY.oldestAt, firstMs / 1_000);
    lowerTo(summary, SUMMARY.firstObject, number);
    raiseTo(summary, SUMMARY.lastObject, number);
  }
}

function viewOf({ buffer, byteOffset, length }: Uint8Array): DataView {
  return new DataView(buffer, byteOffset, length);
}
