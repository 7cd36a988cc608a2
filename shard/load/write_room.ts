import type { CommandResult, Group, Unavailable } from "../../group/mod.ts";
import type { LogLine } from "../../io/mod.ts";
import { FITNESS, type Fitness } from "../../peer/mod.ts";
import { carriesObject, type Command } from "../../stream/mod.ts";
import { furthestSnapshot, hasRoomForRest } from "../cold/snapshot_room.ts";
import type { ColdWork } from "../cold/work.ts";
import type { ShardOwnFacts } from "../facts.ts";
import type { FitnessMonitor } from "../fitness/mod.ts";
import type { GroupTicks } from "../group_ticks.ts";
import type { LeaderBalancer } from "../replication/leader_balancer.ts";
import type { Peers } from "../rpc/peers.ts";
import type { DiskRoom } from "./disk.ts";
import { addsBytes, HotBytes } from "./hot_bytes.ts";
import type { HotPool } from "./hot_pool.ts";
import { MemoryGuard } from "./memory_guard.ts";
import { MemoryReserve } from "./reserve.ts";
import { smallObjectGrowth } from "./small_objects.ts";
import type { StateMemory } from "./state_memory.ts";

export const DIRECTORY_GONE: Unavailable = { unavailable: "overloaded", isDirectoryGone: true };

type Done = (result: CommandResult) => void;

/**
 * Decides whether a shard's writes have room in memory and on disk. Only ask it about groups that
 * the shard leads, because another leader may have room.
 */
export class WriteRoom {
  readonly hot: HotBytes;
  /** Whether some group may be too full to accept writes, as of the last update. */
  mayLack = false;
  /** Whether the node's data directory has vanished, as of the last update. */
  isGone = false;
  readonly #groups: ReadonlyMap<number, Group>;
  readonly #ticks: GroupTicks;
  readonly #memory: StateMemory;
  readonly #hotPool: HotPool | undefined;
  readonly #memoryGuard: MemoryGuard;
  readonly #reserve: MemoryReserve;
  readonly #disk: DiskRoom | undefined;
  readonly #cold: ColdWork | undefined;
  readonly #fitness: FitnessMonitor;
  #diskRefusals = 0;
  #ownDiskRefusals = 0;
  /** Groups that this shard leads, and in which no majority of the voters has free disk space. */
  #groupsOutOfDisk: ReadonlySet<number> = new Set();
  /** Groups that this shard leads, and in which no majority of the voters has its data directory. */
  #groupsGone: ReadonlySet<number> = new Set();

  constructor(options: {
    /** The shard's groups. `groupCount` also counts those of other shards. */
    groups: ReadonlyMap<number, Group>;
    groupCount: number;
    ticks: GroupTicks;
    hotBytesMax: number;
    hotPool: HotPool | undefined;
    memory: StateMemory;
    disk: DiskRoom | undefined;
    cold: ColdWork | undefined;
    fitness: FitnessMonitor;
    peers: Peers;
    log: LogLine;
  }) {
    this.#groups = options.groups;
    this.#ticks = options.ticks;
    this.#memory = options.memory;
    this.#disk = options.disk;
    this.#cold = options.cold;
    this.#fitness = options.fitness;
    this.#hotPool = options.hotPool;
    this.hot = new HotBytes(options.hotBytesMax, options.log, options.hotPool);
    this.#memoryGuard = new MemoryGuard(options.memory, options.peers, options.groupCount);
    const hotBytesPart = this.hot.evenBytes / Math.max(1, options.groups.size);
    this.#reserve = new MemoryReserve(Math.min(hotBytesPart, this.#hotBytesPerGroupMax));
  }

  /** The highest memory use of any node, as a fraction of its limit for state. */
  get fullestPart(): number {
    return this.#memoryGuard.fullestPart;
  }

  /** Whether a group can't store commands, for lack of data directories. */
  isGoneFor(group: number): boolean {
    return this.isGone || this.#groupsGone.has(group);
  }

  /** Whether a group has more hot data than the cold tier allows. */
  isGroupFull({ state }: Group): boolean {
    return state.hotBytes + state.cold.pinnedBytes > this.#hotBytesPerGroupMax;
  }

  /** Lets a small append exceed the limits for hot data, if the reserve has room for it. */
  spare(group: Group, command: Command, isGroupFull: boolean): boolean {
    return this.#reserve.admits(group.state, command, isGroupFull || this.hot.overloaded);
  }

  /** Returns the callback to propose the command with, or refuses it and returns undefined. */
  admit(group: Group, command: Command, isSpared: boolean, done: Done): Done | undefined {
    const refusal = this.#refusalOf(group, command, isSpared);
    if (refusal !== undefined) return void done(refusal);
    const guard = this.#memoryGuard;
    return guard.needsCheck(group) ? guard.admit(group, command, done) : done;
  }

  /** Refuses a command that adds data to a group, if there is no room for it. */
  refusal(group: number, isSpared: boolean = false): Unavailable | undefined {
    if (this.isGoneFor(group)) return DIRECTORY_GONE;
    const isDiskFull = this.#diskLow || this.#groupsOutOfDisk.has(group);
    if (this.#diskLow) this.#ownDiskRefusals++;
    if (isDiskFull) this.#diskRefusals++;
    else if (this.hot.overloaded && !isSpared) this.hot.refused++;
    else return undefined;
    return { unavailable: "overloaded", ...(isDiskFull && { isDiskFull }) };
  }

  /** Updates the limits. They depend on other shards and the disk, so they also change in sleep. */
  update(nowMs: number): void {
    const hotBytes = this.#ticks.hotBytes + (this.#cold?.memoryBytes ?? 0);
    this.#memory.observe(nowMs, this.#ticks.stateBytes, hotBytes);
    this.#hotPool?.publish(
      hotBytes + this.#ticks.unappliedBytes,
      furthestSnapshot(this.#groups.values()),
    );
    this.hot.observe(hotBytes, this.#memory.hotPart, this.#ticks.unappliedBytes);
    this.#memoryGuard.tick();
    this.#disk?.tick?.();
    this.isGone = this.#fitness.checkDirectory();
    this.mayLack = this.hot.overloaded || this.#diskLow || this.isGone ||
      this.#groupsOutOfDisk.size + this.#groupsGone.size > 0;
  }

  /** Tells the replicas whether to accept entries from other leaders. */
  limitFollowers(): void {
    // Without free file handles, a group can't open its tables, and so can't apply entries. Stop
    // accepting entries then: they would pile up in memory, and no limit would count them.
    const isStuck = this.#fitness.has(FITNESS.fileHandles) &&
      this.#groups.values().some(({ waitsForTables }) => waitsForTables);
    const takesNothing = this.hot.full || this.isGone;
    const hasRoom = !takesNothing && this.#disk?.full !== true && !isStuck;
    // Groups without a majority that has disk space still accept entries on a full disk, because
    // their leaders then only send entries that add no data, such as deletes.
    this.#ticks.setRoom(hasRoom, takesNothing ? new Set() : this.#groupsOutOfDisk);
  }

  /** Finds the groups in which no majority of the voters can write to disk. */
  checkVoters(balancer: LeaderBalancer): void {
    const stoppedBy = (flag: Fitness) =>
      new Set(
        this.#groups.values().filter((one) => balancer.lacksDisk(one, flag)).map(({ id }) => id),
      );
    this.#groupsOutOfDisk = stoppedBy(FITNESS.fullDisk);
    this.#groupsGone = stoppedBy(FITNESS.directoryGone);
  }

  diskFacts(): ShardOwnFacts["disk"] {
    return {
      freeBytes: this.#disk?.freeBytes,
      freeBytesMin: this.#disk?.freeBytesMin ?? 0,
      low: this.#diskLow,
      full: this.#disk?.full ?? false,
      isGone: this.isGone,
      refused: this.#diskRefusals,
      refusedAsLow: this.#ownDiskRefusals,
    };
  }

  #refusalOf(group: Group, command: Command, isSpared: boolean): Unavailable | undefined {
    if (this.mayLack && addsBytes(command)) {
      const refusal = this.refusal(group.id, isSpared);
      if (refusal !== undefined) return refusal;
    }
    if (carriesObject(command)) return this.#refuseSmallObject(group, command);
    if (command.type !== "stage") return undefined;
    const stagedBytes = group.state.cold.objects.get(command.object.number)?.staged;
    const bytesMax = this.hot.snapshotBytesMax(stagedBytes) - (this.#cold?.takenBytes ?? 0);
    const hasRoom = hasRoomForRest(this.#groups.values(), bytesMax, group, command);
    return hasRoom ? undefined : { unavailable: "overloaded" };
  }

  /** One that frees as much as it adds is never refused. */
  #refuseSmallObject(group: Group, command: Command): Unavailable | undefined {
    const bytes = smallObjectGrowth(group.state, command);
    if (bytes <= 0) return undefined;
    const cold = this.#cold, refusal = this.mayLack ? this.refusal(group.id) : undefined;
    if (refusal !== undefined) return refusal;
    const hasRoom = cold?.takesSmallObject(group) !== false &&
      this.hot.admitsSmallObject(bytes, cold?.memoryBytes ?? 0);
    return hasRoom ? undefined : { unavailable: "overloaded" };
  }

  get #diskLow(): boolean {
    return this.#disk?.low ?? false;
  }

  get #hotBytesPerGroupMax(): number {
    return this.#cold?.hotBytesPerGroupMax ?? Infinity;
  }
}
