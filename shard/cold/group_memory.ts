import type { Group } from "../../group/mod.ts";
import type { LogLine } from "../../io/mod.ts";
import type { Command, GroupState, StageObject } from "../../stream/mod.ts";
import { addsBytes } from "../load/hot_bytes.ts";
import type { ColdCounters } from "./facts.ts";
import { stagedBytes } from "./snapshot_room.ts";

/** Maximum size of a StreamSnapshot if `--max-snapshot-bytes` has its default value. */
const SNAPSHOT_BYTES_MAX = 128 * 1024 * 1024;
/** Below this fraction of the limit, a full group is logged as having room again. */
const ROOM_AGAIN = 7 / 8;

/**
 * Limits the bytes that a group has in memory: those that wait to be flushed, and those of which
 * this node has no copy in its store yet. Above the limit, a node that leads the group refuses
 * commands that add bytes. Other groups go on.
 *
 * Pieces of StreamSnapshots don't count, because publishing one must not hold up appends. They have
 * a limit of their own, which is higher by one largest snapshot. It is checked for the whole
 * snapshot before the first piece. So it never stops a snapshot halfway, and wherever appends are
 * accepted there is room for one. The command that publishes it adds no bytes and is never refused.
 */
export class GroupMemory {
  readonly bytesMax: number;
  private readonly counters: ColdCounters;
  private readonly log: LogLine;
  /** Groups that have been logged as full. */
  readonly #full = new Set<Group>();

  constructor(
    bytesMax: number,
    counters: ColdCounters,
    log: LogLine,
  ) {
    this.bytesMax = bytesMax;
    this.counters = counters;
    this.log = log;
  }

  /** Whether there is room for the command's data in a group that this node leads. */
  admits(group: Group, command: Command): boolean {
    if (!addsBytes(command)) return true;
    if (command.type !== "stage") return this.admitsAppend(group);
    if (this.#admitsSnapshot(group.state, command)) return true;
    this.counters.refusals++;
    return false;
  }

  /** Whether appends to the group are refused if this node leads it. */
  isFull({ state }: Group): boolean {
    return bytesOf(state) > this.bytesMax;
  }

  /** Logs which groups have room again. */
  tick(): void {
    for (const group of this.#full) {
      const bytes = bytesOf(group.state);
      if (bytes > this.bytesMax * ROOM_AGAIN) continue;
      this.#full.delete(group);
      this.log(`group ${group.id} has room again: ${bytes} bytes in memory; it accepts writes`);
    }
  }

  #admitsSnapshot(state: GroupState, { at, object: { number, length } }: StageObject): boolean {
    if (at > 0 || state.cold.objects.get(number) !== undefined) return true;
    const { staged, announced } = stagedBytes(state);
    const usedBytes = state.hotBytes + state.cold.pinnedBytes - staged + announced;
    return usedBytes + length <= this.bytesMax + Math.max(length, SNAPSHOT_BYTES_MAX);
  }

  /** Whether the group has room for an append with a body. Counts and logs a refusal. */
  admitsAppend(group: Group): boolean {
    const bytes = bytesOf(group.state);
    if (bytes <= this.bytesMax) return true;
    this.counters.refusals++;
    if (!this.#full.has(group)) {
      this.#full.add(group);
      this.log(
        `group ${group.id} waits for cold storage and refuses writes: ${bytes} bytes in memory, ` +
          `the limit is ${this.bytesMax}`,
        "warn",
      );
    }
    return false;
  }
}

/**
 * Returns the bytes of messages in memory: hot ones, and flushed ones whose object isn't stored on
 * this node yet. StreamSnapshots don't count.
 */
function bytesOf(state: GroupState): number {
  return state.hotBytes + state.cold.pinnedBytes - stagedBytes(state).staged;
}
