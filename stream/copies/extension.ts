/**
 * An _extension_ is a draft that begins at the tail of a published copy. It collects an update that is
 * too large for one step, and its last step appends all of it to the copy.
 *
 * @module
 */

import type { GroupData } from "../group_data.ts";
import { StreamLog } from "../hot/log.ts";
import type { Outcome } from "../outcomes.ts";
import { earliestOf, rareOf, refuse, sameMediaType, Stream, updateSize } from "../stream.ts";
import { finalKeyOf } from "./drafts.ts";
import type { Manifest } from "./manifest.ts";

/** Returns the copy that a draft extends, or a refusal if that isn't as the sender has seen it. */
export function extendedBy(
  state: GroupData,
  draft: Stream,
  { incarnation, revision, tail }: NonNullable<Manifest["extends"]>,
): Stream | Outcome {
  const copy = state.streamFor(finalKeyOf(draft.key), incarnation);
  if (!(copy instanceof Stream)) return "refused" in copy ? copy : { refused: "stream_not_found" };
  if (!sameMediaType(copy.type, draft.type.text)) return refuse("content_type_mismatch", copy);
  const isSame = copy.tail === tail && (copy.rare?.copy?.revision ?? 0) === revision;
  const isAdjacent = draft.tail === 0 || earliestOf(draft) === tail;
  // Cold data can't follow hot data, so the leader flushes the copy first.
  const isInOrder = !(copy.log?.chunks && draft.log?.cold?.count);
  return copy !== draft && isSame && isAdjacent && isInOrder
    ? copy
    : refuse("offset_mismatch", copy);
}

/** Moves the start of an empty draft to the tail of its copy. */
export function beginExtension(draft: Stream, { tail }: Stream): void {
  if (draft.tail > 0 || tail === 0) return;
  draft.log = StreamLog.from(tail);
  draft.tail = rareOf(draft).earliest = tail;
}

/** Returns a manifest with the rows that earlier steps have stored in a draft before its own. */
export function withRowsOf(state: GroupData, draft: Stream, manifest: Manifest): Manifest {
  const { producers, inputs = [] } = draft.rare ?? {};
  const scheduled = Array.from(
    state.waiting.of(draft),
    ({ atMs: at_ms, index, key, sender, data: body, lengthsBytes: lengths_bytes }) => (
      { at_ms, index, key, sender, body, lengths_bytes }
    ),
  );
  const positions = new Map(inputs);
  for (const { input, position } of manifest.inputs ?? []) positions.set(input, position);
  return {
    ...manifest,
    producers: [...producers?.inOrder(state.commandVersion) ?? [], ...manifest.producers ?? []],
    inputs: Array.from(positions, ([input, position]) => ({ input, position })),
    scheduled: [...scheduled, ...manifest.scheduled ?? []],
  };
}

/** Appends the messages of an extension to its copy, and removes the extension. */
export function splice(state: GroupData, draft: Stream, copy: Stream): Stream {
  state.exportHook?.preserve(copy);
  const { log = new StreamLog() } = draft, { cold } = log;
  if (cold?.count) {
    for (let i = 0; i < cold.count; i++) state.cold.refer(copy, cold.range(i));
    copy.log?.skipTo(copy.tail = log.start);
    updateSize(copy);
    state.folds.refresh(copy);
    state.retention.refresh(copy);
  }
  for (let i = 0; i < log.chunks; i++) {
    const start = log.positionOf(i), end = start + log.endOf(i) - log.startOf(i);
    state.addBytes(copy, { slab: log.slabOf(i), start, end }, log.endsOf(i), log.timeOf(i));
  }
  if (log.chunks > 0) state.hotFootprint += copy.log?.countTexts(log.textBytes()) ?? 0;
  state.endStream(draft);
  return copy;
}
