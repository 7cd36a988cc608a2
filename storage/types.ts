/**
 * Types for reading and writing the journal.
 *
 * @module
 */

import type { Slice } from "../stream/types.ts";

export type StoredEntryKind = "command" | "noop" | "membership";

/** An entry that was read from the journal. */
export interface StoredEntry {
  readonly index: number;
  readonly term: number;
  readonly kind: StoredEntryKind;
  readonly payload: Slice;
}

/** Consumes a group's entries, in order, during replay, so that they needn't stay in memory. */
export interface EntrySink {
  /**
   * Whether the sink also takes entries that later records replace. It then gets their replacements,
   * too, so an index can occur again. It must take every entry, and must not keep the payloads.
   */
  readonly takesReplaced?: boolean;
  /**
   * Whether the entry can't be replaced any more. `entries` is the number of entries after it, and
   * `bytes` is the size of their commands. Both are 0 unless the log ends with a command.
   *
   * @param committed the commit index that the journal has stored so far, or 0
   */
  isFinal(entry: StoredEntry, entries: number, bytes: number, committed: number): boolean;
  /**
   * Consumes an entry that no later record of the journal can overwrite. If this returns a promise,
   * the replay waits for it.
   */
  accept(entry: StoredEntry): Promise<void> | undefined;
}

/** The state of a group in the journal. */
export interface StoredGroup {
  /** The group's term; 0 if none was stored. */
  term: number;
  votedFor: string | undefined;
  /**
   * The last stored commit index, or 0. It can lag behind the real commit index, and can exceed
   * the index of the last entry.
   */
  committed: number;
  /** Index of the group's newest RaftSnapshot. Like `snapshotTerm`, it is 0 if there is none. */
  snapshotIndex: number;
  snapshotTerm: number;
  /** Index of the last entry that an {@linkcode EntrySink} took, or 0. */
  taken: number;
  /** The entries that are neither in the RaftSnapshot nor consumed yet, in order, without gaps. */
  entries: StoredEntry[];
}

/**
 * Free bytes needed before and after a payload, so that a log can use its memory in place. The log
 * doesn't touch the first 16 bytes of `ROOM_BEFORE`, which are for the code that sends the buffer.
 */
export const ROOM_BEFORE = 48;
export const ROOM_AFTER = 8;

/**
 * Stores the records of a shard's groups. All records between two calls of `flush` are one batch,
 * with one write and one fdatasync. Reserve, fill and seal a record synchronously.
 */
export interface RecordLog {
  /**
   * Reserves space for a payload of `length` bytes. Fill it from `start` to `end`.
   *
   * @param own the payload's own memory, to be used in place. The {@linkcode ROOM_BEFORE} bytes
   * before it and the {@linkcode ROOM_AFTER} bytes after it must be free
   */
  reserve(length: number, own?: Slice): Slice;
  /**
   * Adds an entry with the payload in `space`. If the group already has an entry with this index,
   * replaces it and all later ones.
   */
  sealEntry(
    space: Slice,
    group: number,
    index: number,
    term: number,
    kind: StoredEntryKind,
  ): void;
  /** Adds a term and a vote. */
  putHardState(group: number, term: number, votedFor: string | undefined): void;
  /**
   * Adds the commit indexes that have increased, for groups that have a term. The next sync makes
   * them durable, so the caller needn't wait or call `flush`. Undefined without a disk.
   */
  putCommitIndexes?(indexes: Iterable<readonly [group: number, index: number]>): void;
  /** Whether the log has grown enough that the groups' commit indexes should be stored again. */
  readonly needsCommitIndexes?: boolean;
  /**
   * Adds the mark of a durable RaftSnapshot, which covers `group` up to `index`. Later entries stay
   * valid if the log has an entry with `term` at `index`. Otherwise they become invalid (paper §7).
   *
   * @param replacesLog whether a RaftSnapshot of a leader has replaced the log. All earlier entries
   * of the group become invalid then, even those after `index`.
   */
  putSnapshotMark(group: number, index: number, term: number, replacesLog?: boolean): void;
  /**
   * Ends the batch and makes it durable. The promises resolve in order. After a failed write or
   * sync, all reject. Returns undefined if there is no need to wait: without a disk, or if the
   * batch is empty and all earlier ones are durable.
   */
  flush(): Promise<void> | undefined;
  /** Whether there is probably a single writer, so that no others will join the current batch. */
  readonly hasOneWriter?: boolean;
}

/** A log whose entries can be read again. */
export interface ReadableLog extends RecordLog {
  /**
   * Returns the entries `from` to `through` of a group, up to `bytesMax` bytes of payload but at
   * least one entry. They are consecutive and have their own memory. Returns undefined if the first
   * entry isn't in the log (any more) or isn't durable yet.
   *
   * @throws JournalDamaged if an entry is damaged
   * @throws DiskError
   */
  readEntries(
    group: number,
    from: number,
    through: number,
    bytesMax: number,
  ): Promise<readonly StoredEntry[] | undefined>;
}
