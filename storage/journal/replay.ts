/**
 * Rebuilds the state of each group from its records.
 *
 * Old segments are deleted first, so the journal contains a suffix of all records ever written.
 * Entries can be missing at the start, until a snapshot mark or a copied entry fills the gap.
 *
 * So an entry may have to wait for earlier entries, or for proof that it is committed. That can be
 * true of most of the journal, so a command that waits long is evicted from memory, and read again
 * when it is needed.
 *
 * @module
 */

import type { EntrySink, StoredEntry, StoredGroup } from "../types.ts";
import { JournalDamaged } from "./damaged.ts";
import { GroupTrack } from "./group_track.ts";
import { recordBytes, type RecordHeader } from "./record.ts";
import { ENTRY_COPIED, entryKindOf } from "./records/entry.ts";
import { decodeVote, HARD_STATE_KIND } from "./records/hard_state.ts";
import { SNAPSHOT_MARK_DISCARDS, SNAPSHOT_MARK_KIND } from "./records/snapshot_mark.ts";
import type { RecordLocation, Rereader } from "./reread.ts";
import type { Slab } from "./slab.ts";
import { Slots } from "./slots.ts";

/** A group's taken slots are freed once there are more than this many. */
const TAKEN_SLOTS_MAX = 4096;

/**
 * Thrown if an {@linkcode EntrySink} has taken entries that a later record replaces. Replay the
 * group again without a sink.
 */
export class LogReplaced extends Error {
  readonly group: number;

  constructor(group: number) {
    super(`a leader has replaced the log of group ${group}`);
    this.group = group;
  }
}

/** The state of one group while reading. */
class GroupReplay {
  private readonly pin: EntryVisitor;
  private readonly sink: EntrySink | undefined;
  private readonly rereader: ReplayOptions["rereader"];
  readonly track: GroupTrack;
  /** Index of the last entry that was passed to the consumer (`sink`). */
  taken = 0;
  readonly slots = new Slots();
  /**
   * Where the log ended at the last `evict()`. The next call frees the commands below this
   * index.
   */
  #evictsBelow = 0;
  /** What the sink has returned for an entry that needed no slot, until the next `handOver()`. */
  #accepting: Promise<void> | undefined;

  constructor(group: number, { pin, sinkOf, rereader }: ReplayOptions) {
    this.pin = pin;
    this.sink = sinkOf?.(group);
    this.rereader = rereader;
    this.track = new GroupTrack(group);
  }

  /**
   * Handles the record of a RaftSnapshot at `index`, and drops the entries that it covers.
   * @param discards whether the RaftSnapshot replaces all later entries, too
   * @throws LogReplaced
   */
  mark(index: number, term: number, discards: boolean): void {
    const { track } = this;
    if (discards) {
      this.dropFrom(0);
      if (this.taken > index) throw new LogReplaced(track.group);
    }
    if (index > track.markIndex) track.mark(index, term, false);
    this.slots.dropBefore(index + 1);
  }

  /** Drops the entries from `index` on, including those that a sink has only taken for now. */
  dropFrom(index: number): void {
    const { track } = this;
    this.slots.dropFrom(index);
    if (index > this.taken || this.sink?.takesReplaced !== true) return;
    track.truncate(Math.max(index, track.markIndex + 1));
    this.taken = Math.min(this.taken, Math.max(0, index - 1));
  }

  /** Adds an entry, whose payload the next record can overwrite. */
  add(entry: StoredEntry, sequence: number, position: number): void {
    const { slots, track, sink } = this, { index, term, payload } = entry;
    if (sink?.takesReplaced !== true || index !== track.last + 1 || index < slots.end) {
      return slots.load(entry, sequence, position);
    }
    // This entry needn't wait, so it needs neither a slot nor a copy.
    track.append(index, term);
    this.pin(track, sequence, index, recordBytes(payload.end - payload.start), position);
    this.taken = index;
    this.#accepting = sink.accept(entry);
  }

  /**
   * Passes the final entries to the sink. Returns a promise if that can't finish synchronously.
   *
   * @param hasNewCommand whether the last record added a command at the end of the log. Only then
   * can the length of the log prove that earlier entries are final
   */
  handOver(hasNewCommand: boolean): Promise<void> | undefined {
    const waiting = this.#accepting ?? this.#handOverUntilWait(hasNewCommand);
    this.#accepting = undefined;
    return waiting && this.#handOverAfter(waiting, hasNewCommand);
  }

  async #handOverAfter(first: Promise<void>, hasNewCommand: boolean): Promise<void> {
    for (let waiting: Promise<void> | undefined = first; waiting !== undefined;) {
      await waiting;
      waiting = this.#handOverUntilWait(hasNewCommand);
    }
  }

  #handOverUntilWait(hasNewCommand: boolean): Promise<void> | undefined {
    const { slots, track, sink } = this;
    if (sink === undefined) return undefined;
    for (let index = track.last + 1;; index++) {
      const state = slots.stateOf(index);
      if (state === "evicted") return this.#reread(index);
      if (state !== "loaded") break;
      const entry = slots.entryAt(index);
      const after = hasNewCommand ? slots.end - index - 1 : 0;
      const bytesAfter = hasNewCommand ? slots.commandBytes - slots.commandBytesAt(index) : 0;
      if (!sink.isFinal(entry, after, bytesAfter, track.committed)) break;
      this.settle(entry);
      this.taken = index;
      slots.take(index);
      const waiting = sink.accept(entry);
      if (waiting !== undefined) return waiting;
    }
    if (track.last + 1 - slots.first > TAKEN_SLOTS_MAX) slots.dropBefore(track.last + 1);
    return undefined;
  }

  /** Frees the memory of the commands that were already in the log at the previous call. */
  evict(): void {
    this.slots.evictBefore(this.#evictsBelow);
    this.#evictsBelow = this.slots.end;
  }

  /** Brings all evicted entries back into memory. */
  async rereadAll(): Promise<void> {
    for (let index = this.slots.first; index < this.slots.end; index++) {
      if (this.slots.stateOf(index) === "evicted") await this.#reread(index);
    }
  }

  /** Reads an evicted entry back into memory, along with nearby ones that follow it. */
  async #reread(index: number): Promise<void> {
    const entries = await this.rereader.read(this.#evictedFrom(index));
    for (const entry of entries) this.slots.reload(index++, entry);
  }

  *#evictedFrom(index: number): Generator<RecordLocation, void, void> {
    while (this.slots.stateOf(index) === "evicted") yield this.slots.locationOf(index++);
  }

  /** Adds the next entry to the group's state, and keeps its segment from being deleted. */
  settle({ index, term }: StoredEntry): void {
    const { sequence, position, length } = this.slots.locationOf(index);
    this.track.append(index, term);
    this.pin(this.track, sequence, index, recordBytes(length), position);
  }
}

/**
 * Called for an entry with its group, the sequence number of its segment, its index, its size in
 * bytes, and its position in the segment.
 */
export type EntryVisitor = (
  track: GroupTrack,
  sequence: number,
  index: number,
  bytes: number,
  position: number,
) => void;

/** Options of {@linkcode Replay}. */
export interface ReplayOptions {
  /** Called with the location of every entry, so that its segment is kept from being deleted. */
  readonly pin: EntryVisitor;
  readonly sinkOf: ((group: number) => EntrySink | undefined) | undefined;
  readonly rereader: Pick<Rereader, "read">;
  /**
   * A command that the sink hasn't taken yet is dropped from memory, to be read again later, before
   * this many more bytes of records have been replayed.
   */
  readonly waitingBytesMax: number;
}

/** The state of all groups while reading the journal. */
export class Replay {
  readonly #options: ReplayOptions;
  #groups = new Map<number, GroupReplay>();
  /** The group of the last record. */
  #last: GroupReplay | undefined;
  /** Whether the last record appended a command to its group's log. */
  #hasNewCommand = false;
  /** Bytes of records since the last eviction. */
  #bytes = 0;

  constructor(options: ReplayOptions) {
    this.#options = options;
  }

  /**
   * Called first with the records at the start of the newest segment. Entries that their snapshot
   * marks cover won't be stored.
   */
  preloadSnapshotMark(record: RecordHeader): void {
    if (record.kind !== SNAPSHOT_MARK_KIND) return;
    this.#of(record.group).mark(record.index, record.term, false);
  }

  /** Adds the next record. Call {@linkcode Replay.handOver} next. */
  add(
    record: RecordHeader,
    slab: Slab,
    start: number,
    sequence: number,
    position: number,
  ): void {
    const group = this.#last = this.#of(record.group);
    this.#hasNewCommand = false;
    this.#evictIfDue(recordBytes(record.length));
    if (record.kind === HARD_STATE_KIND) {
      group.track.term = record.term;
      group.track.committed = record.index;
      group.track.votedFor = decodeVote(slab.bytes.subarray(start, start + record.length));
      return;
    }
    if (record.kind === SNAPSHOT_MARK_KIND) {
      group.mark(record.index, record.term, (record.flags & SNAPSHOT_MARK_DISCARDS) !== 0);
      return;
    }
    const kind = entryKindOf(record.kind);
    if (kind === undefined) throw new Error(`unknown record kind ${record.kind}`);
    const { index, term } = record;
    const isCopied = (record.flags & ENTRY_COPIED) !== 0;
    if (!isCopied) group.dropFrom(index);
    if (index <= group.track.markIndex) return;
    if (index <= group.taken) {
      if (!isCopied) throw new LogReplaced(record.group);
      this.#options.pin(group.track, sequence, index, recordBytes(record.length), position);
      return;
    }
    const payload = { slab, start, end: start + record.length };
    group.add({ index, term, kind, payload }, sequence, position);
    this.#hasNewCommand = kind === "command" && index === group.slots.end - 1;
  }

  /**
   * Passes the sink the entries that can't be replaced any more, now that the last record was
   * added. Await the promise, if any.
   */
  handOver(): Promise<void> | undefined {
    return this.#last?.handOver(this.#hasNewCommand);
  }

  /**
   * Reads the unconsumed entries that were evicted back into memory. Call it after the last
   * record.
   */
  async rereadRest(): Promise<void> {
    for (const group of this.#groups.values()) await group.rereadAll();
  }

  #evictIfDue(bytes: number): void {
    this.#bytes += bytes;
    // Evict each time half of the memory limit has been read, because an entry survives the first
    // eviction and is only freed by the second.
    if (this.#bytes < this.#options.waitingBytesMax / 2) return;
    // mark: entries that wait during a replay are evicted
    this.#bytes = 0;
    for (const group of this.#groups.values()) group.evict();
  }

  /**
   * Returns the groups after all records were added.
   * @param oldest path of the first segment, for the error if entries are missing
   */
  finish(
    oldest: string,
  ): { groups: Map<number, StoredGroup>; tracks: Map<number, GroupTrack> } {
    const groups = new Map<number, StoredGroup>();
    const tracks = new Map<number, GroupTrack>();
    for (const [id, replay] of [...this.#groups].sort(([one], [other]) => one - other)) {
      const { track } = replay;
      const entries = wholeLog(replay, id, oldest);
      for (const entry of entries) replay.settle(entry);
      tracks.set(id, track);
      groups.set(id, {
        term: track.term,
        votedFor: track.votedFor,
        committed: track.committed,
        snapshotIndex: track.markIndex,
        snapshotTerm: track.markTerm,
        taken: replay.taken,
        entries,
      });
    }
    return { groups, tracks };
  }

  #of(group: number): GroupReplay {
    let found = this.#groups.get(group);
    if (found === undefined) {
      found = new GroupReplay(group, this.#options);
      this.#groups.set(group, found);
    }
    return found;
  }
}

/** Returns a group's entries that weren't consumed during replay. Checks that none is missing. */
function wholeLog({ slots, track }: GroupReplay, group: number, oldest: string): StoredEntry[] {
  const entries: StoredEntry[] = [];
  if (slots.isEmpty) return entries;
  for (let index = track.last + 1; index < slots.end; index++) {
    if (slots.stateOf(index) !== "loaded") {
      throw new JournalDamaged(oldest, 0, `entry ${index} of group ${group} is missing`);
    }
    entries.push(slots.entryAt(index));
  }
  return entries;
}
