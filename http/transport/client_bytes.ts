/**
 * Streams long ranges at the client's pace, because buffering them for each client would take too
 * much memory.
 *
 * @module
 */

import { cutSlices, joinSlices } from "../../group/mod.ts";
import { pause } from "../../io/mod.ts";
import {
  type ReadPlan,
  type Slice,
  sliceOf,
  type StreamFacts,
  type StreamKey,
} from "../../stream/mod.ts";
import type { SharedContext } from "../context.ts";
import { offsetText } from "../offsets.ts";
import type { RowsPlan } from "./rows.ts";

/** Maximum attempts for a read while the stream is unavailable, `PAUSE_MS` apart. */
const TRIES_MAX = 30;
const PAUSE_MS = 1_000;

/** The part of a read's plan that is needed to continue reading the same stream. */
export type PlanFacts = Pick<ReadPlan, "facts">;

/**
 * Reads stored bytes from `from` up to `to` at most. The result can end within a message.
 *
 * @throws if they no longer exist, for example because a snapshot has replaced them
 */
export async function readMore(
  context: SharedContext,
  key: StreamKey,
  { facts }: PlanFacts,
  from: number,
  to: number,
): Promise<Uint8Array> {
  const maxBytes = Math.min(context.outgoing.shareBytes, to - from);
  return joinSlices(
    (await planMore(context, facts, { key, from, maxBytes, midMessage: true })).slices,
  );
}

/**
 * Reads the next data for a response that has already begun, and retries while the stream is
 * unavailable. The result may only end within a message if `asked.midMessage` is set.
 */
export async function planMore(
  { streams, clock, outgoing }: SharedContext,
  facts: StreamFacts,
  asked: { key: StreamKey; from: number; maxBytes: number; midMessage: boolean },
): Promise<ReadPlan> {
  const { key, from, maxBytes, midMessage } = asked;
  const { incarnation } = facts;
  const request = { key, from, maxBytes, incarnation, midMessage, touch: false };
  for (let tries = 1;; tries++) {
    const found = streams.read(request);
    const result = found instanceof Promise ? await outgoing.reserveDuring(maxBytes, found) : found;
    if ("plan" in result) {
      // `slices` is a lazy getter. Evaluate it now, because the data could be evicted from memory
      // before the caller resumes.
      void result.plan.slices;
      return result.plan;
    }
    const isTransient = "unavailable" in result && result.unavailable !== "stopping" &&
      result.unavailable !== "cold_damaged";
    if (!isTransient || tries === TRIES_MAX) {
      const reason = "unavailable" in result ? result.unavailable : result.refused;
      throw new Error(`cannot continue reading at ${offsetText(facts, from)}: ${reason}`);
    }
    await pause(clock, PAUSE_MS);
  }
}

/**
 * Shortens a plan to `bytesMax`, so that the rest is read with {@linkcode readMore}. A read returns
 * more than it was asked for if the first message is long. Rows stay whole; see `rows.ts`.
 */
export function shortened(plan: ReadPlan | RowsPlan, bytesMax: number): ReadPlan {
  const { facts, from, next, messageEnd = next, snapshot } = plan;
  if (next - from <= bytesMax || "rows" in plan) return plan;
  const slices = cutSlices(plan.slices, bytesMax);
  return { facts, from, next: from + bytesMax, messageEnd, upToDate: false, snapshot, slices };
}

/** Length of the response body for a part of a stream that isn't empty. */
export function bodyBytes({ facts: { json }, from }: ReadPlan, to: number): number {
  return to - from + (json ? 1 : 0);
}

/**
 * Response body with everything from the beginning of a plan to `to`, which is the end of a
 * message. The response has a `Content-Length`, so clients notice if the body breaks off.
 */
export function stretchBody(
  context: SharedContext,
  key: StreamKey,
  plan: ReadPlan,
  to: number,
): ReadableStream<Uint8Array> {
  // Don't capture the plan or a view of its bytes in the closure. That would keep a large
  // shared buffer in memory for as long as the client takes.
  const { facts, from } = plan;
  let at = from;
  const { outgoing } = context;
  const reservedBytes = outgoing.shareBytes;
  let first: Uint8Array | undefined = ownBytes(joinSlices(cutSlices(plan.slices, reservedBytes)));
  return outgoing.stream(reservedBytes, async () => {
    const piece = first?.length
      ? first
      : ownBytes(await readMore(context, key, { facts }, at, Math.min(to, at + reservedBytes)));
    first = undefined;
    const isFirst = at === from;
    at += piece.length;
    const isLast = at === to;
    return { piece: facts.json ? partOfArray(piece, isFirst, isLast) : piece, isLast };
  });
}

/** Copies a view if its underlying buffer is much larger, so that the buffer can be freed. */
export function ownBytes(bytes: Uint8Array): Uint8Array {
  return bytes.buffer.byteLength > 2 * bytes.length ? new Uint8Array(bytes) : bytes;
}

/**
 * Converts a part of the stored JSON messages to the same part of the array. There is a comma after
 * each stored message.
 */
export function partOfArray(stored: Uint8Array, isFirst: boolean, isLast: boolean): Uint8Array {
  if (!isFirst && !isLast) return stored;
  const array = jsonArray(stored);
  if (!isLast) array[stored.length] = stored[stored.length - 1] as number;
  return isFirst ? array : array.subarray(1);
}

const EMPTY_ARRAY = new Uint8Array([0x5b, 0x5d]);
const OPEN = 0x5b;
const CLOSE = 0x5d;
const OPENING = sliceOf(Uint8Array.of(OPEN));
const CLOSING = sliceOf(Uint8Array.of(CLOSE));

/** Converts a plan's data for the client: JSON messages become an array (protocol §9.1.5). */
export function clientBytes(plan: ReadPlan): Uint8Array {
  return joinSlices(clientSlices(plan));
}

/** Like {@linkcode clientBytes}, without a copy. */
export function clientSlices({ facts, slices }: ReadPlan): readonly Slice[] {
  if (!facts.json) return slices;
  const at = slices.findLastIndex(({ start, end }) => start < end);
  const last = slices[at];
  if (last === undefined) return [sliceOf(EMPTY_ARRAY)];
  return [OPENING, ...slices.slice(0, at), { ...last, end: last.end - 1 }, CLOSING];
}

/** Converts stored JSON messages to an array. `]` replaces the comma after the last one. */
export function jsonArray(stored: Uint8Array): Uint8Array {
  if (stored.length === 0) return EMPTY_ARRAY;
  const array = new Uint8Array(stored.length + 1);
  array[0] = OPEN;
  array.set(stored, 1);
  array[stored.length] = CLOSE;
  return array;
}
