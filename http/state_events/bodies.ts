/**
 * Bodies of responses whose events have offsets.
 *
 * @module
 */

import { joinSlices } from "../../group/mod.ts";
import type { ReadPlan, StreamKey } from "../../stream/mod.ts";
import type { SharedContext } from "../context.ts";
import { offsetText } from "../offsets.ts";
import {
  jsonArray,
  partOfArray,
  planOn,
  type RowsPlan,
  shortened,
} from "../transport/client_bytes.ts";
import { EventOffsets } from "./event_offsets.ts";

/**
 * Most stored bytes that get their offsets at once, so that other requests don't wait. No more is
 * asked for, so a read that returns more has a single message.
 */
export const STATE_PART_BYTES: number = 64 * 1024;

/** Adds offsets from the start of a plan on. All rows of a compacted stream get that of their end. */
export function eventOffsetsOf(plan: Pick<ReadPlan, "facts" | "from"> | RowsPlan): EventOffsets {
  const { facts, from } = plan;
  const rowsEnd = "isRows" in plan ? plan.next : undefined;
  return new EventOffsets(from, (position) => offsetText(facts, rowsEnd ?? position));
}

/**
 * The messages from the start of a plan to the position `to`, as a JSON array. A long one is read
 * while the client takes it, so its length isn't known.
 */
export function eventsBody(
  context: SharedContext,
  key: StreamKey,
  plan: ReadPlan,
  to: number,
): Uint8Array | ReadableStream<Uint8Array> {
  const { facts, from } = plan;
  const offsets = eventOffsetsOf(plan);
  if (to - from <= STATE_PART_BYTES) {
    const stored = joinSlices(plan.slices);
    if (stored.length === to - from) return jsonArray(offsets.add(stored));
  }
  const partBytes = Math.min(STATE_PART_BYTES, context.outgoing.shareBytes);
  let at = from, messageEnd = from;
  return context.outgoing.stream(partBytes, async () => {
    const isFirst = at === from, midMessage = at < messageEnd;
    const maxBytes = Math.min(partBytes, (midMessage ? messageEnd : to) - at);
    const asked = { key, from: at, maxBytes, midMessage };
    const part = shortened(await planOn(context, facts, asked), partBytes);
    if (!midMessage) messageEnd = part.messageEnd ?? part.next;
    at = part.next;
    const events = offsets.add(joinSlices(part.slices), messageEnd), isLast = at === to;
    return { piece: partOfArray(events, isFirst, isLast), isLast };
  });
}

/** The rows of a compacted stream. @param array the rows without offsets, as a JSON array */
export function rowsBody(
  { outgoing }: SharedContext,
  plan: RowsPlan,
  array: Uint8Array,
): Uint8Array | ReadableStream<Uint8Array> {
  const offsets = eventOffsetsOf(plan);
  if (array.length <= STATE_PART_BYTES) return jsonArray(offsets.add(joinSlices(plan.slices)));
  let at = "[".length;
  return outgoing.stream(array.length, () => {
    const isFirst = at === "[".length;
    const events = offsets.add(array.subarray(at, at + STATE_PART_BYTES));
    at += STATE_PART_BYTES;
    const isLast = at >= array.length;
    return { piece: partOfArray(events, isFirst, isLast), isLast };
  });
}
