/**
 * Bodies of responses whose events have offsets.
 *
 * @module
 */

import { joinSlices } from "../../group/mod.ts";
import type { ReadPlan, StreamKey } from "../../stream/mod.ts";
import type { SharedContext } from "../context.ts";
import { offsetText } from "../offsets.ts";
import { jsonArray, partOfArray, planMore, shortened } from "../transport/client_bytes.ts";
import type { Piece } from "../transport/outgoing.ts";
import { longRows, RowParts, type RowsPlan } from "../transport/rows.ts";
import { EventOffsets } from "./event_offsets.ts";

/**
 * Maximum stored bytes to annotate with offsets in one step, so that other requests aren't blocked.
 * Reads never ask for more, so a larger result is a single message.
 */
export const STATE_PART_BYTES: number = 64 * 1024;
/** Adding the offsets to a part takes about this many times as long as sending it. */
const COST_PER_BYTE = 16;

/**
 * Creates the object that adds an offset to each event of a read. The rows of a compacted stream
 * all get the same offset: that of the end of the read.
 */
export function eventOffsetsOf(plan: Pick<ReadPlan, "facts" | "from"> | RowsPlan): EventOffsets {
  const { facts, from } = plan;
  const rowsEnd = "rows" in plan ? plan.next : undefined;
  return new EventOffsets(from, (position) => offsetText(facts, rowsEnd ?? position));
}

/**
 * Returns the messages from the start of a plan to the position `to`, as a JSON array. A long array
 * is streamed, so its length isn't known in advance.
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
    const part = shortened(await planMore(context, facts, asked), partBytes);
    if (!midMessage) messageEnd = part.messageEnd ?? part.next;
    at = part.next;
    const events = offsets.add(joinSlices(part.slices), messageEnd), isLast = at === to;
    return { piece: partOfArray(events, isFirst, isLast), isLast };
  }, COST_PER_BYTE * partBytes);
}

/** Returns a compacted stream's rows with offsets, as a JSON array. */
export function rowsBody(
  { outgoing }: SharedContext,
  plan: RowsPlan,
): Uint8Array | ReadableStream<Uint8Array> {
  const offsets = eventOffsetsOf(plan), rows = longRows(plan, STATE_PART_BYTES);
  if (rows === undefined) return jsonArray(offsets.add(joinSlices(plan.slices)));
  const parts = new RowParts(outgoing, rows);
  const partBytes = Math.min(STATE_PART_BYTES, outgoing.shareBytes);
  let isFirst = true;
  const next = (): Piece => {
    const events = offsets.add(parts.next(partBytes));
    const piece = partOfArray(events, isFirst, parts.isDone);
    isFirst = false;
    return { piece, isLast: parts.isDone };
  };
  const cost = COST_PER_BYTE * partBytes;
  return outgoing.stream(partBytes, next, cost, { onEnd: () => parts.release() });
}
