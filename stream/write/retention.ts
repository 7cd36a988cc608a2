/**
 * Deletes the oldest messages of streams that have reached a limit.
 *
 * A stream has its own limits, and those of its bucket where it has none. The leader looks for
 * streams above their limits (`retention_queue.ts`), and proposes where to cut them. Only the command
 * deletes something, so all replicas do the same, whatever their clocks say.
 *
 * @module
 */

import type { CommandOf, Retention } from "../commands.ts";
import { continueFold, isStuck, neededFrom } from "../folds/folds.ts";
import { tidySpare } from "../folds/spare_states.ts";
import type { GroupData } from "../group_data.ts";
import type { Outcome } from "../outcomes.ts";
import { earliestOf, factsOf, rareOf, retentionOf, Stream, updateSize } from "../stream.ts";
import { countLosses } from "../subscriptions/losses.ts";
import { dropDeletedRetries } from "../subscriptions/retries.ts";
import type { Bucket } from "./buckets.ts";
import { pendingBeforeCut } from "./pending_snapshots.ts";
import { promote } from "./snapshot_commands.ts";

/** Changes the limits of a stream. */
export function applyRetain(state: GroupData, command: CommandOf<"retain">): Outcome {
  const stream = state.streamFor(command.key, command.incarnation);
  if (!(stream instanceof Stream)) return stream;
  state.exportHook?.preserve(stream);
  setRetention(state, stream, command.retention);
  return { ok: "retained", facts: factsOf(stream) };
}

/** Returns changed limits. 0 removes a limit, and a missing one stays as it is. */
export function changedRetention(
  old: Retention | undefined,
  change: Retention | undefined,
): Retention | undefined {
  const maxAgeSeconds = change?.maxAgeSeconds ?? old?.maxAgeSeconds;
  const maxBytes = change?.maxBytes ?? old?.maxBytes;
  if (!maxAgeSeconds && !maxBytes) return undefined;
  return { maxAgeSeconds: maxAgeSeconds || undefined, maxBytes: maxBytes || undefined };
}

/** Changes the limits of a stream, see {@linkcode changedRetention}. */
export function setRetention(
  { retention: queue }: GroupData,
  stream: Stream,
  change: Retention | undefined,
): void {
  if (change === undefined) return;
  rareOf(stream).retention = changedRetention(stream.rare?.retention, change);
  queue.isUsed = true;
  queue.refresh(stream, true);
}

/** Sets the limits of a bucket in this group. */
export function retainBucket(
  { retention: queue, streams }: GroupData,
  bucket: Bucket,
  retention: Retention | undefined,
): void {
  const old = bucket.retention;
  bucket.retention = retention;
  if (retention?.maxAgeSeconds === old?.maxAgeSeconds && retention?.maxBytes === old?.maxBytes) {
    return;
  }
  queue.isUsed = true;
  if (bucket.streams > 0) streams.noteSettingsChange();
  for (const stream of bucket.resident()) queue.refresh(stream, true);
}

/** Deletes the oldest messages of streams, unless their limits were removed in the meantime. */
export function applyTrim(state: GroupData, { cuts }: CommandOf<"trim">): Outcome {
  for (const { key, incarnation, to } of cuts) {
    const stream = state.streams.get(key);
    if (stream?.incarnation !== incarnation || stream.softDeleted) continue;
    if (retentionOf(stream) === undefined) continue;
    const cut = allowedCut(state, stream, to);
    if (cut > earliestOf(stream)) promote(state, stream, pendingBeforeCut(stream, cut));
    // After a promotion, a fold needs all messages that follow the snapshot.
    deleteBefore(state, stream, allowedCut(state, stream, to));
    state.retention.refresh(stream);
    state.recount(stream);
  }
  return { ok: "done" };
}

function allowedCut({ folds }: GroupData, stream: Stream, to: number): number {
  // Normally, keep the messages that the fold still needs. A failed fold sets no such limit,
  // because logs of older releases contain cuts beyond the message on which it failed.
  return Math.min(to, stream.tail, isStuck(stream) ? Infinity : neededFrom(folds, stream));
}

function deleteBefore(state: GroupData, stream: Stream, to: number): void {
  if (to <= earliestOf(stream)) return;
  state.exportHook?.preserve(stream);
  countLosses(state, stream, to);
  state.cursorSets.trimmed(stream, to, state.index);
  const rare = rareOf(stream);
  if (rare.snapshot !== undefined) {
    state.cold.setSnapshot(stream, undefined);
    rare.snapshot = undefined;
  }
  state.cold.setCheckpoint(stream, undefined);
  rare.earliest = to;
  updateSize(stream);
  state.cold.trimUpwards(stream);
  continueFold(state.folds, stream);
  tidySpare(state, stream);
  dropDeletedRetries(state, stream);
}
