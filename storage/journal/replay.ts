/**
 * Rebuilds the state of each group from its records.
 *
 * Since old segments are deleted first, the journal contains the last part of all records. Entries
 * can be missing at the start, until a snapshot mark or a copied entry explains why.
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
import type { Slab } from "./slab.ts";

/** Number of taken entries after which a group's arrays are copied without them. */
const FREE_SLOTS_MAX = 4096;

/** An {@linkcode EntrySink} has entries that were replaced. Read the group again without it. */
export class LogReplaced extends Error {
  readonly group: number;

  constructor(group: number) {
    super(`a leader has replaced the log of group ${group}`);
    this.group = group;
  }
}

/** The state of one group while reading. Uses arrays because there can be millions of entries. */
class GroupReplay {
  private readonly pin: EntryVisitor;
  private readonly sink: EntrySink | undefined;
  readonly track: GroupTrack;
  /** Index of the last entry that was taken. */
  taken = 0;
  /** Index of the first element of `entries`. */
  base = 0;
  /** The entries found so far. undefined if an entry is missing, comes later or was taken. */
  entries: (StoredEntry | undefined)[] = [];
  /** Segment and position of each entry. */
  sequences: number[] = [];
  positions: number[] = [];
  /** Bytes of the commands in `entries`. */
  #bytes = 0;

  constructor(
    group: number,
    pin: EntryVisitor,
    sink: EntrySink | undefined,
  ) {
    this.pin = pin;
    this.sink = sink;
    this.track = new GroupTrack(group);
  }

  truncate(index: number): void {
    const kept = Math.max(0, index - this.base);
    if (kept < this.entries.length) this.#keep(0, kept);
  }

  /** Removes the elements before `from` and after `to`. */
  #keep(from: number, to: number): void {
    this.entries = this.entries.slice(from, to);
    this.sequences = this.sequences.slice(from, to);
    this.positions = this.positions.slice(from, to);
    this.base += from;
    this.#bytes = this.entries.reduce((sum, entry) => sum + commandBytes(entry), 0);
  }

  /** @throws LogReplaced */
  mark(index: number, term: number, discards: boolean): void {
    const { track } = this;
    if (discards) {
      if (this.taken > index) throw new LogReplaced(track.group);
      this.truncate(0);
    }
    if (index > track.markIndex) track.mark(index, term, false);
    const gone = index + 1 - this.base;
    if (gone > 0) this.#keep(gone, Infinity);
  }

  put(entry: StoredEntry, sequence: number, position: number): void {
    if (this.entries.length === 0) this.base = entry.index;
    if (entry.index < this.base) this.#extendTo(entry.index);
    const { entries, sequences, positions } = this;
    while (this.base + entries.length < entry.index) {
      entries.push(undefined);
      sequences.push(0);
      positions.push(0);
    }
    const at = entry.index - this.base;
    this.#bytes += commandBytes(entry) - commandBytes(entries[at]);
    entries[at] = entry;
    sequences[at] = sequence;
    positions[at] = position;
    // Only commands make earlier entries final.
    const isNewest = at === entries.length - 1 && entry.kind === "command";
    if (isNewest && this.sink !== undefined) this.#handOver(this.sink);
  }

  /** Makes space at the start. Copied entries come after later entries in the journal. */
  #extendTo(index: number): void {
    const count = this.base - index;
    this.entries = [...new Array<undefined>(count).fill(undefined), ...this.entries];
    this.sequences = [...new Array<number>(count).fill(0), ...this.sequences];
    this.positions = [...new Array<number>(count).fill(0), ...this.positions];
    this.base = index;
  }

  #handOver(sink: EntrySink): void {
    const { entries, track } = this;
    if (this.base > track.last + 1) return;
    for (let at = track.last + 1 - this.base;; at++) {
      const entry = entries[at];
      if (entry === undefined) break;
      const bytes = this.#bytes - commandBytes(entry);
      if (!sink.isFinal(entry, entries.length - at - 1, bytes)) break;
      sink.accept(entry);
      this.settle(entry);
      this.taken = entry.index;
      this.#bytes = bytes;
      entries[at] = undefined;
    }
    const free = track.last + 1 - this.base;
    if (free === entries.length) entries.length = this.sequences.length = this.positions.length = 0;
    else if (free > FREE_SLOTS_MAX) this.#keep(free, Infinity);
  }

  /** Stores the position of the next entry. */
  settle({ index, term, payload: { start, end } }: StoredEntry): void {
    const at = index - this.base;
    this.track.append(index, term);
    const [sequence = 0, position = 0] = [this.sequences[at], this.positions[at]];
    this.pin(this.track, sequence, index, recordBytes(end - start), position);
  }
}

function commandBytes(entry: StoredEntry | undefined): number {
  return entry?.kind === "command" ? entry.payload.end - entry.payload.start : 0;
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

/** The state of all groups while reading the journal. */
export class Replay {
  private readonly pin: EntryVisitor;
  private readonly sinkOf: ((group: number) => EntrySink | undefined) | undefined;
  #groups = new Map<number, GroupReplay>();

  /** @param pin called for every entry */
  constructor(
    pin: EntryVisitor,
    sinkOf: ((group: number) => EntrySink | undefined) | undefined,
  ) {
    this.pin = pin;
    this.sinkOf = sinkOf;
  }

  /**
   * Called first with the records at the start of the newest segment. Entries that their snapshot
   * marks cover won't be stored.
   */
  foresee(record: RecordHeader): void {
    if (record.kind !== SNAPSHOT_MARK_KIND) return;
    this.#of(record.group).mark(record.index, record.term, false);
  }

  /** Adds the next record. Returns true if this keeps a reference to the slab. */
  add(
    record: RecordHeader,
    slab: Slab,
    start: number,
    sequence: number,
    position: number,
  ): boolean {
    const group = this.#of(record.group);
    if (record.kind === HARD_STATE_KIND) {
      group.track.term = record.term;
      group.track.committed = record.index;
      group.track.votedFor = decodeVote(slab.bytes.subarray(start, start + record.length));
      return false;
    }
    if (record.kind === SNAPSHOT_MARK_KIND) {
      group.mark(record.index, record.term, (record.flags & SNAPSHOT_MARK_DISCARDS) !== 0);
      return false;
    }
    const kind = entryKindOf(record.kind);
    if (kind === undefined) throw new Error(`unknown record kind ${record.kind}`);
    const { index, term } = record;
    const isCopied = (record.flags & ENTRY_COPIED) !== 0;
    if (!isCopied) group.truncate(index);
    if (index <= group.track.markIndex) return false;
    if (index <= group.taken) {
      if (!isCopied) throw new LogReplaced(record.group);
      this.pin(group.track, sequence, index, recordBytes(record.length), position);
      return false;
    }
    const payload = { slab, start, end: start + record.length };
    group.put({ index, term, kind, payload }, sequence, position);
    return true;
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
      found = new GroupReplay(group, this.pin, this.sinkOf?.(group));
      this.#groups.set(group, found);
    }
    return found;
  }
}

/** Returns the entries that were not taken, after checking that none is missing. */
function wholeLog(
  { base, entries, track }: GroupReplay,
  group: number,
  oldest: string,
): StoredEntry[] {
  if (entries.length === 0) return [];
  const next = track.last + 1;
  const rest = entries.slice(Math.max(0, next - base));
  const isWhole = (log: (StoredEntry | undefined)[]): log is StoredEntry[] => {
    return base <= next && !log.includes(undefined);
  };
  if (isWhole(rest)) return rest;
  const missing = base > next ? next : next + rest.indexOf(undefined);
  throw new JournalDamaged(oldest, 0, `entry ${missing} of group ${group} is missing`);
}
