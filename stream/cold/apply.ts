/**
 * Applies the commands for cold objects: flush, repack, condemn and forget.
 *
 * @module
 */

import type { CommandOf, FlushedRange, ObjectName, RepackedRange } from "../commands.ts";
import type { GroupData } from "../group_data.ts";
import type { Handlers } from "../handlers.ts";
import type { StreamLog } from "../hot/log.ts";
import type { Outcome } from "../outcomes.ts";
import type { Stream } from "../stream.ts";
import type { COLD_COMMANDS } from "./commands.ts";
import { bytesOfRow, rowOf } from "./packed.ts";
import { type ColdRange, type ColdRanges, packedBytes } from "./ranges.ts";
import { logOf, smallObjectIn } from "./small_objects.ts";
import type { ColdState } from "./state.ts";

/** Handlers of the commands for objects in cold storage. */
export const COLD_HANDLERS: Handlers<typeof COLD_COMMANDS> = {
  flush: applyFlush,
  repack: applyRepack,
  condemn: applyCondemn,
  forget: applyForget,
};

/** Replaces hot data with references to an object. */
function applyFlush(state: GroupData, command: CommandOf<"flush">): Outcome {
  return addObject(state, command, (range) => flushRange(state, command.object, range));
}

/** Moves references from the source objects to the repacked object. */
function applyRepack(state: GroupData, command: CommandOf<"repack">): Outcome {
  const sources = new Set(command.sources);
  return addObject(state, command, (range) => {
    return repackRange(state, command.object, sources, range);
  });
}

/**
 * Condemns object numbers: bars them from use by any new object. Also frees the in-memory data of
 * uploads that can therefore no longer be published.
 */
function applyCondemn(state: GroupData, { below, numbers }: CommandOf<"condemn">): Outcome {
  const { cold } = state;
  cold.objects.condemn(below, numbers);
  for (const number of cold.pinnedObjects()) {
    if (isUseless(cold, number, numbers)) cold.unpin(number);
  }
  return { ok: "done" };
}

/**
 * Whether a staged object can no longer be published, so that its data can be unpinned. A complete
 * object may have been published and still have readers, so it only counts if it is in `named`.
 */
function isUseless({ objects }: ColdState, number: number, named: readonly number[]): boolean {
  const object = objects.get(number);
  if (object?.staged === undefined || object.references > 0) return false;
  if (!objects.isCondemned(number)) return false;
  return object.staged < object.length || named.includes(number);
}

/** Removes deleted objects from the state. */
function applyForget(state: GroupData, command: CommandOf<"forget">): Outcome {
  for (const number of command.numbers) {
    if (state.cold.objects.forget(number)) state.cold.unpin(number);
  }
  return { ok: "done" };
}

/**
 * Registers a new object, and calls `useRange` for each stream range that is stored in it. If none
 * of the ranges can be used, the object stays unreferenced and is garbage collected.
 */
function addObject<R extends FlushedRange>(
  state: GroupData,
  { object, ranges, isContinued }: {
    readonly object: ObjectName;
    readonly ranges: readonly R[];
    readonly isContinued?: boolean | undefined;
  },
  useRange: (range: R) => boolean,
): Outcome {
  const { objects } = state.cold, known = objects.get(object.number);
  const isInUse = known?.term === object.term && known.references > 0;
  if (!(isContinued ? isInUse : objects.isFree(object.number))) return { ok: "condemned" };
  if (!isContinued) objects.add(object, state.stampMs);
  const applied: number[] = [];
  let bytes = 0;
  for (const [i, range] of ranges.entries()) {
    if (!useRange(range)) continue;
    applied.push(i);
    bytes += range.to - range.from;
  }
  return { ok: "stored", applied, bytes };
}

/**
 * Returns the stream that a range belongs to. This includes a soft-deleted stream, because its
 * forks still need the data.
 */
function streamOfRange(state: GroupData, range: FlushedRange): Stream | undefined {
  const stream = state.streams.get(range.key);
  return stream?.incarnation === range.incarnation ? stream : undefined;
}

/**
 * Moves a small object into `object`, unless it is gone or has moved meanwhile.
 *
 * @param sources the objects that it must be in; undefined if it must be hot
 */
function moveSmallObject(
  { cold }: GroupData,
  number: number,
  object: ObjectName,
  at: number,
  sources?: ReadonlySet<number>,
): boolean {
  const small = cold.objects.small.get(number);
  if (small === undefined || at + small.length > object.length) return false;
  const { hot, within } = small;
  if (sources === undefined ? hot === undefined : !sources.has(within)) return false;
  // mark: a small object is flushed or repacked
  cold.objects.small.move(small, object.number, at);
  if (hot !== undefined && cold.pinsFlushed) cold.pin(object.number, at, logOf(hot));
  return true;
}

function flushRange(state: GroupData, object: ObjectName, range: FlushedRange): boolean {
  const small = smallObjectIn(range);
  if (small !== undefined) return moveSmallObject(state, small, object, range.at);
  const stream = streamOfRange(state, range);
  const log = stream?.log;
  if (stream === undefined || log === undefined || !beginsHot(log, range)) return false;
  const { from, to, at } = range;
  const rowBytes = bytesOfRow(rowOf(log, from, to));
  const firstMs = log.timeOf(0), lastMs = log.timeOf(log.chunkAt(to - 1));
  const cold = { from, to, number: object.number, at, rowBytes, firstMs, lastMs };
  if (!fits(object, cold)) return false;
  state.cold.flush(stream, cold);
  return true;
}

/** Whether the range starts at the log's first hot byte and ends at a message boundary. */
function beginsHot(log: StreamLog, { from, to }: FlushedRange): boolean {
  return from === log.start && to > from && to <= log.end && log.isBoundary(to);
}

function fits({ length }: ObjectName, range: ColdRange): boolean {
  return range.at >= 0 && range.at + packedBytes(range) <= length;
}

function repackRange(
  state: GroupData,
  object: ObjectName,
  sources: ReadonlySet<number>,
  range: RepackedRange,
): boolean {
  const small = smallObjectIn(range);
  if (small !== undefined) return moveSmallObject(state, small, object, range.at, sources);
  const stream = streamOfRange(state, range);
  const ranges = stream?.log?.cold;
  if (stream === undefined || ranges === undefined) return false;
  const { from, to, at, rowBytes } = range;
  const first = ranges.indexAt(from);
  const count = countCovering(ranges, first, range, sources);
  if (count === 0) return false;
  const { firstMs } = ranges.range(first), lastMs = ranges.lastMsOf(first + count - 1);
  const cold = { from, to, number: object.number, at, rowBytes, firstMs, lastMs };
  if (!fits(object, cold)) return false;
  state.exportHook?.preserve(stream);
  for (let i = first; i < first + count; i++) state.cold.dropRange(ranges.range(i));
  ranges.replace(first, count, cold);
  state.recount(stream);
  state.cold.objects.refer(object.number, packedBytes(cold));
  return true;
}

/**
 * Returns how many consecutive ranges, starting at index `first`, cover exactly the positions
 * `from` to `to`. Returns 0 if the ranges don't line up with these positions,
 * or if one of them isn't in one of the objects `sources`.
 */
function countCovering(
  ranges: ColdRanges,
  first: number,
  { from, to }: FlushedRange,
  sources: ReadonlySet<number>,
): number {
  let at = from;
  for (let i = first; i < ranges.count; i++) {
    const range = ranges.range(i);
    if (range.from !== at || range.to > to || !sources.has(range.number)) return 0;
    at = range.to;
    if (at === to) return i + 1 - first;
  }
  return 0;
}
