/**
 * What the jobs in this folder share.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import type { Group } from "../../group/mod.ts";
import type { Clock, LogLine, Random } from "../../io/mod.ts";
import { isSoleVoter } from "../../raft/mod.ts";
import {
  BLOCK_BYTES,
  TABLE_ID_LENGTH,
  TableEncoder,
  type TableStore,
} from "../../storage/tables/mod.ts";
import { type ParkedTable, type Row, stateBytesOf } from "../../stream/mod.ts";
import type { DiskRoom } from "../load/disk.ts";
import type { RaftSnapshotScheduler } from "../replication/raft_snapshot_scheduler.ts";
import { TimeSlices } from "../time_slices.ts";

/** When a replica parks streams. Only tests change this. */
export interface ParkingPolicy {
  /**
   * How long after its last write an open stream counts as idle. This is also the interval between
   * two searches for idle streams.
   */
  readonly idleMs: number;
  /** Minimum number of rows for which a table is written. */
  readonly rowsMin: number;
  /** Above this fraction of the state limit, memory is _short_, and streams are parked early. */
  readonly shortPart: number;
  readonly blockBytes: number;
}

export const PARKING_POLICY: ParkingPolicy = {
  idleMs: 5 * 60_000,
  rowsMin: 32,
  shortPart: 1 / 4,
  blockBytes: BLOCK_BYTES,
};

/**
 * Changes to a group's tables only free memory or disk space after the next RaftSnapshot. One is
 * scheduled once the bytes to free exceed this fraction of the RaftSnapshot's size.
 */
const UNSAVED_PART = 1 / 4;

export interface ParkingParts {
  readonly policy: ParkingPolicy;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: LogLine;
  /** Undefined in memory mode. */
  readonly disk: DiskRoom | undefined;
}

/** What goes into a new table. */
export interface TableContent {
  /** The rows in key order. An undefined element only gives the writer a chance to pause. */
  readonly rows: Iterable<Row | undefined>;
  /**
   * How many deleted streams can still have rows in this table or in older ones. Default: the
   * table's number of tombstones.
   */
  readonly deletions?: number;
  /** Installs the new table in the state. `table` is undefined if there were no rows. */
  readonly commit: (table: ParkedTable | undefined) => void;
}

/** Opens the tables of a group's only voter, so that they outlast a vanished data directory. */
export function openOnlyCopy({ core, member, state }: Group): void {
  if (!isSoleVoter(core.membership, member)) return;
  for (const table of state.streams.tables) table.keepOpen();
}

/** A replica together with the store for its tables. */
export class GroupTables {
  readonly group: Group;
  readonly parts: ParkingParts;
  /** Tables with deletions that must be compacted away because of `--erase-interval`. */
  readonly unerased: WeakSet<ParkedTable> = new WeakSet();
  readonly store: TableStore;
  readonly #scheduler: RaftSnapshotScheduler | undefined;
  #unsavedBytes = 0;

  constructor(
    group: Group,
    store: TableStore,
    scheduler: RaftSnapshotScheduler | undefined,
    parts: ParkingParts,
  ) {
    this.group = group;
    this.parts = parts;
    this.store = store;
    this.#scheduler = scheduler;
  }

  /**
   * Whether the disk has room for both copies of a table of this size. This includes a margin for
   * the journal and for the writes of other shards.
   */
  hasRoomFor(bytes: number): boolean {
    const { freeBytes = Infinity, freeBytesMin = 0 } = this.parts.disk ?? {};
    return freeBytes - freeBytesMin / 2 > 3 * bytes;
  }

  /** Writes a table in time slices. Gives up if a RaftSnapshot replaces the state meanwhile. */
  async write({ rows, deletions, commit }: TableContent, signal: AbortSignal): Promise<void> {
    const { group, parts: { clock, random, policy } } = this, { state } = group;
    const id = Buffer.from(random.bytes(TABLE_ID_LENGTH / 2)).toString("hex");
    const file = this.store.create(group.id, id),
      encoder = new TableEncoder(id, policy.blockBytes);
    const slices = new TimeSlices(clock);
    try {
      for (const row of rows) {
        const block = row && encoder.add(row);
        if (block !== undefined) await file.append(block);
        if (slices.isOver) await slices.yieldToEventLoop();
        if (signal.aborted || group.state !== state) return;
      }
      if (encoder.rowCount === 0) return commit(undefined);
      await file.append(encoder.end(deletions ?? encoder.tombstones));
      const table = await file.finish();
      if (group.state === state) commit(table);
      openOnlyCopy(group);
    } finally {
      await file.close();
    }
  }

  /**
   * Counts bytes that a new RaftSnapshot would free: memory at the next startup, or obsolete table
   * files. Requests a RaftSnapshot once there are enough.
   */
  noteUnsaved(bytes: number): void {
    const { state } = this.group;
    this.#unsavedBytes += bytes;
    const snapshotBytes = stateBytesOf(state) - state.streams.parkedBytes + state.hotFootprint;
    if (this.#unsavedBytes <= UNSAVED_PART * snapshotBytes) return;
    this.#unsavedBytes = 0;
    this.#scheduler?.saveTables(this.group);
  }

  /** Marks all tables with deletions for compaction, which erases the deleted streams' rows. */
  erase(): void {
    for (const table of this.group.state.streams.tables) {
      if (table.deletions > 0) this.unerased.add(table);
    }
    // The last RaftSnapshot may still refer to tables that have been merged since, which keeps them
    // on disk. Request a new RaftSnapshot, so that they can be deleted.
    if (this.#unsavedBytes > 0) this.noteUnsaved(Infinity);
  }

  /** Deletes the tables that are no longer referenced. */
  sweep(): Promise<void> | undefined {
    return this.store.sweep(this.group.id, () => this.group.state.streams.tables);
  }
}
