import type { Group } from "../../group/mod.ts";
import { type Clock, lacksPlace } from "../../io/mod.ts";
import { everyMember, type SnapshotMark } from "../../raft/mod.ts";
import type { Journal } from "../../storage/journal/mod.ts";
import type { RaftSnapshots } from "../../storage/raft_snapshots/mod.ts";
import { type GroupState, retainTables } from "../../stream/mod.ts";
import type { Lane } from "../lane.ts";
import { storedMark } from "../replica.ts";
import { costliestToReplay } from "./replay_cost.ts";

/** A group's log can grow to this many bytes before a RaftSnapshot is taken. */
export const SNAPSHOT_LOG_BYTES_MIN = 16 * 1024 * 1024;
/** A log can also grow to this multiple of the last RaftSnapshot's size, if that is more. */
const LOG_TO_SNAPSHOT_MAX = 2;
/** While the disk is almost full, a RaftSnapshot is already taken when a log has this size. */
const SHORT_LOG_BYTES_MIN = 1024 * 1024;
/**
 * How many {@linkcode RaftSnapshotScheduler.maybeSnapshot} calls to skip after a disk-full error.
 */
const FULL_CALLS = 50;
/**
 * Delay after startup until files are first rewritten to erase deleted data. It is short, because
 * it isn't known when that was last done.
 */
export const FIRST_ERASE_MS = 60_000;

/** How often to rewrite journals and RaftSnapshots, so that deleted data doesn't stay on disk. */
interface Erasing {
  readonly everyMs: number;
  readonly clock: Clock;
}

/**
 * Takes RaftSnapshots of a lane's groups, one at a time. This limits the size of the journal, and
 * how much has to be replayed at a start.
 */
export class RaftSnapshotScheduler {
  readonly #store: RaftSnapshots;
  readonly #lane: Lane;
  readonly #journal: Journal;
  readonly #journalBytesMax: number;
  readonly #logBytesMin: number;
  readonly #replayEntriesMax: number;
  readonly #onFatal: (reason: Error) => void;
  readonly #sizes = new Map<number, number>();
  readonly #erasing: Erasing | undefined;
  #erasesMs: number | undefined;
  /**
   * Groups that need a new RaftSnapshot, because their last RaftSnapshot or the journal may still
   * contain data that clients have deleted.
   */
  readonly #unerased = new Set<Group>();
  /** Groups that need a RaftSnapshot because their tables have changed. */
  readonly #unsaved = new Set<Group>();
  #running: Promise<void> | undefined;
  #stopped = false;
  #callsToSkip = 0;

  constructor(options: {
    store: RaftSnapshots;
    lane: Lane;
    journal: Journal;
    /** If the journal exceeds this size, RaftSnapshots are taken even of groups with short logs. */
    journalBytesMax: number;
    logBytesMin: number;
    /** Above this many entries to replay, RaftSnapshots are taken where they are cheap enough. */
    replayEntriesMax: number;
    erasing?: Erasing | undefined;
    onFatal: (reason: Error) => void;
  }) {
    this.#store = options.store;
    this.#lane = options.lane;
    this.#journal = options.journal;
    this.#journalBytesMax = options.journalBytesMax;
    this.#logBytesMin = options.logBytesMin;
    this.#replayEntriesMax = options.replayEntriesMax;
    this.#erasing = options.erasing;
    this.#onFatal = options.onFatal;
    this.#measure();
  }

  /** Takes a RaftSnapshot if a log or the journal is too long. @param freeBytes on the disk */
  maybeSnapshot(freeBytes: number = Infinity): void {
    this.#journal.fit(freeBytes);
    if (this.#running !== undefined || this.#stopped) return;
    if (this.#callsToSkip > 0) return void this.#callsToSkip--;
    if (this.#erasing !== undefined && this.#erase(this.#erasing)) return;
    for (const group of this.#lane.groups) {
      // Pinned data would have to be written again. Usually, it is soon unpinned, and then doesn't
      // count any more.
      const bytes = group.logBytes - group.state.cold.pinnedBytes;
      if (bytes <= this.#logBytesMax(group) || isBusy(group)) continue;
      return this.#start(group);
    }
    if (this.#journal.usage().diskBytes > this.#journalBytesMax) this.#start(this.#longest());
    const unsaved = this.#unsaved.values().find((group) => !isBusy(group));
    if (unsaved !== undefined && this.#running === undefined) {
      this.#begin(() => this.#save(unsaved));
    }
    // On a full disk, a faster start isn't worth the room.
    if (this.#running !== undefined || this.#journal.isShort) return;
    const { groups } = this.#lane;
    this.#start(costliestToReplay(groups, this.#replayEntriesMax, (group) => !isBusy(group)));
  }

  /** Schedules a RaftSnapshot that refers to the group's current tables. */
  saveTables(group: Group): void {
    if (!group.core.dropped) this.#unsaved.add(group);
  }

  /**
   * Takes a RaftSnapshot of a group as soon as no other one is in progress. Returns the last index
   * that it covers; undefined if the node is about to stop.
   */
  async takeNow(group: Group): Promise<number | undefined> {
    const done = await this.#beginWhenFree(group, async () => {
      const { appliedIndex, snapshotIndex } = group.status();
      const { installing, halted } = group.core;
      if (installing || halted) return;
      if (appliedIndex > snapshotIndex) await this.#takeSnapshot(group);
      else if (this.#unsaved.has(group) && !isBusy(group)) await this.#save(group);
    });
    return done ? group.status().snapshotIndex : undefined;
  }

  /**
   * Replaces the state of a removed replica with its mark, as soon as no RaftSnapshot is in progress.
   *
   * @param state an empty state
   */
  async drop(group: Group, state: GroupState): Promise<void> {
    await this.#beginWhenFree(group, async () => {
      const mark = group.core.leaving;
      if (mark === undefined) return;
      if (!await this.#store.write(group.id, storedMark(mark), [])) return;
      group.drop(state);
      this.#unsaved.delete(group);
      this.#measure();
    });
  }

  /** Begins no more RaftSnapshots, and waits for the one in progress. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#running;
  }

  /**
   * Starts the next step of removing deleted data from the disk, if a step is due. Returns
   * whether it started one.
   */
  #erase({ everyMs, clock }: Erasing): boolean {
    // Don't erase while the disk is almost full: the new files need room before the old ones can be
    // deleted.
    if (this.#journal.isShort) return false;
    const nowMs = clock.monotonicMs();
    this.#erasesMs ??= nowMs + Math.min(everyMs, FIRST_ERASE_MS);
    if (nowMs >= this.#erasesMs) {
      this.#erasesMs = nowMs + everyMs;
      for (const group of this.#lane.groups) this.#unerased.add(group);
      // End the journal's current segment. The journal deletes it once RaftSnapshots cover all its
      // entries.
      this.#begin(() => this.#journal.endSegment());
      return true;
    }
    for (const group of this.#unerased) {
      if (isBusy(group)) continue;
      this.#unerased.delete(group);
      const { appliedIndex, snapshotIndex } = group.status();
      if (appliedIndex <= snapshotIndex) continue;
      this.#begin(() => this.#takeSnapshot(group));
      return true;
    }
    return false;
  }

  #logBytesMax({ id, state }: Group): number {
    // If the disk is almost full, take a RaftSnapshot as soon as it would free more space than it
    // needs, as it does after streams were deleted.
    if (this.#journal.isShort) return SHORT_LOG_BYTES_MIN + LOG_TO_SNAPSHOT_MAX * state.hotBytes;
    return Math.max(this.#logBytesMin, LOG_TO_SNAPSHOT_MAX * (this.#sizes.get(id) ?? 0));
  }

  /** Returns the group with the longest log, ignoring groups that are busy. */
  #longest(): Group | undefined {
    let longest: Group | undefined;
    for (const group of this.#lane.groups) {
      if (isBusy(group)) continue;
      if (longest === undefined || group.logBytes > longest.logBytes) longest = group;
    }
    return longest;
  }

  #start(group: Group | undefined): void {
    if (group !== undefined && group.logBytes > 0) this.#begin(() => this.#takeSnapshot(group));
  }

  /** Waits until no RaftSnapshot is in progress. Returns false if the node is about to stop. */
  async #beginWhenFree(group: Group, work: () => Promise<void>): Promise<boolean> {
    while (this.#running !== undefined || group.exports.underWay !== undefined) {
      await (this.#running ?? group.exports.underWay);
    }
    if (this.#stopped) return false;
    // No `await` between the check above and this call, because other callers may be waiting.
    this.#begin(work);
    await this.#running;
    return true;
  }

  #begin(work: () => Promise<void>): void {
    this.#running = work()
      .catch((reason) => {
        // This isn't fatal here: the journal still has all entries. Try again later.
        if (lacksPlace(reason)) {
          this.#callsToSkip = FULL_CALLS;
          return;
        }
        this.#stopped = true;
        this.#onFatal(reason);
      })
      .finally(() => {
        this.#running = undefined;
        // Check again now: other groups may have reached their log limit in the meantime, and may
        // get no further write that would trigger a check.
        this.maybeSnapshot();
      });
  }

  async #takeSnapshot(group: Group): Promise<void> {
    const covered = group.logBytes;
    const mark = await this.#write(group);
    this.#journal.putSnapshotMark(group.id, mark.index, mark.term);
    group.compact(mark, covered);
    this.#lane.nudge();
  }

  /**
   * Takes a RaftSnapshot for changed tables. Keeps the log if the group has other members, because
   * a lagging one would otherwise need all tables.
   */
  async #save(group: Group): Promise<void> {
    const { appliedIndex, snapshotIndex, membership } = group.status();
    const shortens = appliedIndex > snapshotIndex && [...everyMember(membership)].length === 1;
    await (shortens ? this.#takeSnapshot(group) : this.#write(group));
  }

  async #write(group: Group): Promise<SnapshotMark> {
    const { mark, chunks, tables } = group.snapshot(), release = retainTables(tables);
    try {
      await this.#store.write(group.id, { ...storedMark(mark), tables }, chunks);
    } finally {
      release();
      // If the file couldn't be created, the export is still unread, and would block all others.
      for (const _unread of chunks) break;
    }
    // If the tables have changed during the write, the group needs another RaftSnapshot. Add it at
    // the end of the set, so that the other groups go first.
    if (this.#unsaved.delete(group) && group.state.streams.tables !== tables) {
      this.#unsaved.add(group);
    }
    this.#measure();
    return mark;
  }

  #measure(): void {
    for (const { group, bytes } of this.#store.list()) this.#sizes.set(group, bytes);
  }
}

/**
 * Whether the group can't take a RaftSnapshot now: one is being sent (which can take long), one is
 * being installed (which covers more than is applied), the replica is being removed, or it has
 * halted and must keep its log for a recovery.
 */
function isBusy(group: Group): boolean {
  const { installing, leaving, halted } = group.core;
  return group.exports.underWay !== undefined || installing || leaving !== undefined ||
    halted !== undefined;
}
