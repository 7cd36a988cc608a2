import type { Group } from "../group/mod.ts";
import type { Command } from "../stream/mod.ts";
import type { Lane } from "./lane.ts";
import type { Wall } from "./wall_clock.ts";

/** How often all groups are checked, also those in which nothing happens. */
const CHECK_MS = 100;

/** Calls the ticks of a shard's groups when they are due, and adds up the bytes of their streams. */
export class GroupTicks {
  /** Bytes of all groups' streams in memory. */
  hotBytes = 0;
  /** Bytes of each group's streams in memory, as last counted. */
  readonly #hotBytes = new Map<Group, number>();
  readonly #lanes: readonly Lane[];
  readonly #wall: Wall;
  readonly #isSingle: () => boolean;
  readonly #submitTouch: (group: number, command: Command) => void;
  #checkedMs = -Infinity;
  #hasRoom = true;

  /** @param isSingle returns whether there are no other nodes whose clocks agree */
  constructor(
    lanes: readonly Lane[],
    wall: Wall,
    isSingle: () => boolean,
    submitTouch: (group: number, command: Command) => void,
  ) {
    this.#lanes = lanes;
    this.#wall = wall;
    this.#isSingle = isSingle;
    this.#submitTouch = submitTouch;
  }

  /** Call this every 20 ms. Returns whether it has checked all groups. */
  tick(nowMs: number): boolean {
    const wallMs = this.#wall.nowMs();
    const all = nowMs - this.#checkedMs >= CHECK_MS;
    if (all) this.#checkedMs = nowMs;
    for (const { groups, active } of this.#lanes) {
      for (const group of all ? groups : active) {
        const { hotFootprint } = group.state;
        this.hotBytes += hotFootprint - (this.#hotBytes.get(group) ?? 0);
        this.#hotBytes.set(group, hotFootprint);
        if (group.tickDueMs <= nowMs) this.#tickGroup(group, nowMs, wallMs);
        if (group.tickDueMs < nowMs + CHECK_MS) active.add(group);
        else active.delete(group);
      }
    }
    return all;
  }

  /**
   * Sets whether replicas get entries of other leaders. A leader decides this for each command.
   *
   * @param exceptions groups that get entries even without room
   */
  setRoom(hasRoom: boolean, exceptions: ReadonlySet<number>): void {
    if (hasRoom && this.#hasRoom) return;
    this.#hasRoom = hasRoom;
    for (const { groups } of this.#lanes) {
      for (const group of groups) {
        group.acceptEntries(hasRoom || group.leads || exceptions.has(group.id));
      }
    }
  }

  #tickGroup(group: Group, nowMs: number, wallMs: number | undefined): void {
    if (wallMs !== undefined) group.time.follow(wallMs, this.#isSingle());
    group.tick(nowMs);
    for (const keys of group.deadlines.takeTouched()) {
      this.#submitTouch(group.id, { type: "touch", keys });
    }
  }
}
