/**
 * Turns the state of a source's stream into the steps that give it to the target.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import type {
  CopiedCursor,
  CopiedMessage,
  CopyStep,
  ScheduledId,
  WorkState,
} from "../../../protocol/mod.ts";
import { isJsonType, PIECE_BYTES } from "../source/pieces.ts";
import type { SourceDescription } from "../source/source.ts";

/**
 * The most producers, inputs and scheduled messages in one write to the target (a "step"). The
 * limit exists because a node applies a step without yielding to the event loop.
 */
const ROWS_PER_STEP = 2_000;

/** How the scheduled messages of the target have to change. */
export interface ScheduleChange {
  readonly cancelled: readonly CopiedMessage[];
  readonly scheduled: readonly CopiedMessage[];
  /** Whether changes made by the target's own users are preserved. */
  readonly keepsOwn?: boolean;
}

/** The part of a stream's state that is sent to the target in one write. */
export type StatePart = Pick<CopyStep, "cancelled" | "producers" | "inputs" | "scheduled">;

/** Returns a digest of a stream's copied state, so that an unchanged stream needs no write. */
export function digestOf(
  source: SourceDescription,
  scheduled: readonly CopiedMessage[],
  cursors: readonly object[],
): string {
  const { incarnation, tail_offset, closed, written_ms, touched_ms, seq, work } = source;
  const facts = [incarnation, tail_offset, closed, written_ms, touched_ms, seq, work !== undefined];
  const ids = scheduled.map((message) => [idOf(message), message.held]);
  const fold = source.fold_version ? [source.fold_version] : [];
  return createHash("sha256").update(JSON.stringify([facts, ids, cursors, ...fold]))
    .digest("base64url").slice(0, 12);
}

/** The id of a scheduled message, as clients see it. */
export function idOf({ at_ms, index }: ScheduledId): string {
  return `${at_ms.toString(36)}-${index.toString(36)}`;
}

export function idsOf(messages: readonly ScheduledId[]): ScheduledId[] {
  return messages.map(({ at_ms, index }) => ({ at_ms, index }));
}

/** Returns the `messages` that aren't in `others`. */
export function without(
  messages: readonly CopiedMessage[],
  others: readonly CopiedMessage[],
): CopiedMessage[] {
  const bodies = new Map(others.map((message) => [idOf(message), message.body]));
  return messages.filter((message) => bodies.get(idOf(message)) !== message.body);
}

/** How many bytes scheduled messages add to their stream. */
export function storedBytesOf(messages: readonly CopiedMessage[], contentType: string): number {
  // A JSON body is an array. The stream stores it without the two brackets, but with a trailing
  // comma, which makes it one byte shorter.
  const saved = isJsonType(contentType) ? 1 : 0;
  return messages.reduce((sum, { body }) => sum + Buffer.byteLength(body, "base64") - saved, 0);
}

/** Whether a subscription still has something to do in a stream. */
export function hasWork({ position, letters }: CopiedCursor, source: SourceDescription): boolean {
  return position < (source.tail_position ?? 0) || letters.length > 0;
}

/**
 * Splits the state into at least one part. The first goes with the last messages, so it has the
 * scheduled messages that were delivered among them.
 */
export function partsOf(work: WorkState | undefined, change: ScheduleChange): StatePart[] {
  const tables = {
    cancelled: idsOf(change.cancelled),
    producers: work?.producers ?? [],
    inputs: work?.inputs ?? [],
    scheduled: change.scheduled,
  };
  let part: Record<string, object[]> = {}, rows = 0, bytes = 0;
  const parts = [part];
  for (const [name, table] of Object.entries(tables)) {
    for (const row of table) {
      if (rows >= ROWS_PER_STEP || bytes >= PIECE_BYTES) {
        part = {};
        parts.push(part);
        rows = bytes = 0;
      }
      (part[name] ??= []).push(row);
      rows++;
      if ("body" in row) bytes += row.body.length;
    }
  }
  return parts;
}
