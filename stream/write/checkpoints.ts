/**
 * A _checkpoint_ is an application's state at a position. Unlike a StreamSnapshot, it is only a
 * cache: it can always be computed from what its stream still has, and nothing in the server reads
 * it. So it can be replaced and deleted, and it goes whenever messages go that no snapshot covers.
 *
 * @module
 */

import { adoptObject } from "../cold/new_objects.ts";
import type { CommandOf } from "../commands.ts";
import { cutBefore, positionAt } from "../gaps.ts";
import type { GroupData } from "../group_data.ts";
import type { Outcome } from "../outcomes.ts";
import { earliestOf, factsOf, refuse, retentionOf, Stream } from "../stream.ts";
import { copyText } from "../text.ts";
import { outcomeOffBoundary, type PublishPlan } from "./snapshot_commands.ts";

/** The limits that `unlimited` sets, see `protocol/exemption.ts`. Results of entries depend on them. */
const UNLIMITED = { maxAgeSeconds: 3_155_760_000, maxBytes: 2 ** 53 - 1 } as const;

/** Whether a stream's snapshot and messages still give its whole state. */
export function isComplete(stream: Stream): boolean {
  return earliestOf(stream) === 0 || !!stream.rare?.snapshot?.length;
}

function isLimited(stream: Stream): boolean {
  const { maxAgeSeconds = Infinity, maxBytes = Infinity } = retentionOf(stream) ?? {};
  return maxAgeSeconds < UNLIMITED.maxAgeSeconds || maxBytes < UNLIMITED.maxBytes;
}

/** Checks a `checkpoint` without changing anything. Returns its outcome if it would have no effect. */
export function planCheckpoint(
  state: GroupData,
  command: CommandOf<"checkpoint">,
): PublishPlan | Outcome {
  const stream = state.streamFor(command.key, command.incarnation);
  if (!(stream instanceof Stream)) return stream;
  if (isLimited(stream) || !isComplete(stream)) return refuse("history_limited", stream);
  const position = positionAt(stream.gaps, command.offset), old = stream.rare?.checkpoint;
  if (position < earliestOf(stream)) return refuse("offset_trimmed", stream);
  // The state of a lost offset includes messages that a recovery has cut off.
  if (position > stream.tail || cutBefore(stream.gaps, command.offset) !== undefined) {
    return refuse("snapshot_beyond_tail", stream);
  }
  const plan = { stream, position, waits: false };
  if (old === undefined || old.offset < position) {
    return outcomeOffBoundary(stream, position, command) ?? plan;
  }
  if (old.offset > position) return refuse("snapshot_conflict", stream);
  const isSame = old.digest === command.digest && old.contentType === command.contentType;
  return isSame ? { ok: "published", facts: factsOf(stream), repeated: true } : plan;
}

/** Stores a checkpoint in place of the previous one. */
export function applyCheckpoint(state: GroupData, command: CommandOf<"checkpoint">): Outcome {
  const plan = planCheckpoint(state, command);
  if (!("waits" in plan)) return plan;
  const { stream, position: offset } = plan;
  const object = adoptObject(state, command.object, command.body);
  if (object === undefined) return { ok: "condemned" };
  const texts = { contentType: copyText(command.contentType), digest: copyText(command.digest) };
  state.cold.setCheckpoint(stream, { offset, ...texts, ...object });
  return { ok: "published", facts: factsOf(stream), repeated: false };
}

/** Deletes the checkpoint of a stream, if it has one. */
export function applyDropCheckpoint(
  state: GroupData,
  { key, incarnation }: CommandOf<"drop_checkpoint">,
): Outcome {
  const stream = state.streamFor(key, incarnation);
  if (!(stream instanceof Stream)) return stream;
  state.cold.setCheckpoint(stream, undefined);
  return { ok: "done" };
}
