/**
 * Shares a shard's memory for hot data between StreamSnapshots and appends.
 *
 * A snapshot that goes through the log stays in memory until all of it has arrived, and this node
 * has written its copy. Its pieces come much faster than appends, and would take the room that
 * those need. So they wait, while flushes and the copies of earlier snapshots free memory.
 *
 * @module
 */

import type { Group } from "../../group/mod.ts";
import type { GroupState, StageObject } from "../../stream/mod.ts";
import { FLUSH_FROM } from "../load/hot_bytes.ts";
import type { ArrivingSnapshot } from "../load/hot_pool.ts";
import { STAGED_AT_ONCE, STAGED_BYTES_MAX } from "./new_object.ts";

/** The part of the memory beside the snapshots that stays free for appends that arrive meanwhile. */
const FREE_PART = 1 / 4;

/** A StreamSnapshot in memory. */
interface Staged {
  readonly number: number;
  readonly length: number;
  /** How many of its bytes have arrived. */
  readonly staged: number;
}

function* stagedIn({ cold }: GroupState): Generator<Staged> {
  for (const number of cold.pinnedObjects()) {
    const { staged, length = 0 } = cold.objects.get(number) ?? {};
    if (staged !== undefined) yield { number, length, staged };
  }
}

/**
 * Returns the bytes of a group's StreamSnapshots in memory: `staged` counts the pieces that have
 * arrived, `announced` the full lengths.
 */
export function stagedBytes(
  state: GroupState,
): { readonly staged: number; readonly announced: number } {
  let staged = 0, announced = 0;
  for (const object of stagedIn(state)) {
    staged += object.staged;
    announced += object.length;
  }
  return { staged, announced };
}

/** Returns the incomplete snapshot with the most bytes in memory, if there is one. */
export function furthestSnapshot(groups: Iterable<Group>): ArrivingSnapshot | undefined {
  let furthest: ArrivingSnapshot | undefined;
  for (const { state } of groups) {
    if (state.cold.pinnedBytes === 0) continue;
    for (const { staged, length } of stagedIn(state)) {
      const isFurther = staged < length && staged > (furthest?.staged ?? 0);
      if (isFurther) furthest = { staged, rest: length - staged };
    }
  }
  return furthest;
}

/**
 * Whether a piece and the rest of its snapshot leave room for appends. Of several snapshots, the one with the
 * most bytes in memory goes first, so they can't block each other.
 *
 * The first pieces tell every node to flush early, so they only wait behind a backlog of snapshots. A
 * repeated piece takes no room.
 *
 * @param groups all groups of the shard
 * @param bytesMax the limit for their hot data
 */
export function hasRoomForRest(
  groups: Iterable<Group>,
  bytesMax: number,
  group: Group,
  { at, object: { number } }: StageObject,
): boolean {
  const own = group.state.cold.objects.get(number)?.staged;
  if (own === undefined) return backlogOf(groups) <= bytesMax * FLUSH_FROM;
  if (at < own || at < STAGED_AT_ONCE * STAGED_BYTES_MAX) return true;
  let snapshotBytes = 0, otherBytes = 0;
  for (const { id, state } of groups) {
    otherBytes += state.hotFootprint;
    for (const one of stagedIn(state)) {
      const isBehind = (one.staged - own || group.id - id || number - one.number) < 0;
      snapshotBytes += isBehind ? one.staged : one.length;
      otherBytes -= one.staged;
    }
  }
  const leftBytes = bytesMax - snapshotBytes;
  return otherBytes + Math.min(leftBytes, snapshotBytes) * FREE_PART <= leftBytes;
}

/** Returns the bytes of the snapshots in memory, without the largest, which has waited for its room. */
function backlogOf(groups: Iterable<Group>): number {
  let bytes = 0, largest = 0;
  for (const { staged } of Iterator.from(groups).flatMap(({ state }) => stagedIn(state))) {
    bytes += staged;
    largest = Math.max(largest, staged);
  }
  return bytes - largest;
}
