/**
 * Subscriptions that begin with existing messages of existing streams.
 *
 * A group can have a million of these streams, so its leader goes through them in portions, in the
 * order of their creation. An append to a stream that comes later creates its cursor early.
 *
 * @module
 */

import { SINCE } from "../codec/codec.ts";
import type { CommandOf } from "../commands.ts";
import type { GroupData } from "../group_data.ts";
import type { Outcome } from "../outcomes.ts";
import type { Stream } from "../stream.ts";
import type { CursorSet, Past } from "./cursor_set.ts";
import { beginningFor } from "./cursor_table.ts";

/** Number of streams to look at for one command. */
const PORTION = 500;

/** The next streams of a cursor set, so that each portion doesn't begin with all of those before. */
const iterators = new WeakMap<Past, Iterator<Stream>>();

/** Goes on through the streams from a mark, unless that has happened. */
export function applyBackfill(
  state: GroupData,
  { id, version, mark }: CommandOf<"backfill">,
): Outcome {
  const cursorSet = state.cursorSets.get(id);
  const past = cursorSet?.past;
  if (cursorSet?.version !== version || past?.mark !== mark) return { ok: "done" };
  const streams = iterators.get(past) ?? state.streams.values();
  iterators.set(past, streams);
  for (let scanned = 0; scanned < PORTION;) {
    const { done, value: stream } = streams.next();
    if (done || stream.index > past.end) {
      cursorSet.past = undefined;
      state.cursorSets.backfilling.delete(cursorSet);
      break;
    }
    if (stream.index <= past.mark) continue;
    scanned++;
    const from = beginningFor(cursorSet, stream);
    if (
      from !== undefined && !stream.softDeleted && state.cursorSets.of(stream).includes(cursorSet)
    ) {
      state.cursorSets.beginAt(cursorSet, stream, from, state.index, state.stampMs);
      dropIdleCursor(state, cursorSet, stream);
      state.noteChange(stream);
    }
    past.mark = stream.index;
  }
  return { ok: "done" };
}

/** Removes a cursor that only says that a worker was faster than the search. */
function dropIdleCursor({ commandVersion }: GroupData, cursorSet: CursorSet, stream: Stream): void {
  if (commandVersion >= SINCE.retriesDuringBackfill && cursorSet.queue?.retries.has(stream)) return;
  const cursor = cursorSet.cursors.get(stream);
  if (cursor?.claimedBy === 0 && cursor.position >= stream.tail) cursorSet.cursors.delete(stream);
}
