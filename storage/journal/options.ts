/**
 * The options and statistics of a journal.
 *
 * @module
 */

import type { Clock, Disk, LogLine, Random } from "../../io/mod.ts";
import type { EntrySink } from "../types.ts";

/** Options of {@linkcode Journal.open}. */
export interface JournalOptions {
  readonly disk: Disk;
  /** Directory for the segments, created if missing. Several journals can share it. */
  readonly directory: string;
  /** Number of the journal in its directory. It is part of the data and must not change. */
  readonly number: number;
  /**
   * Size of a segment in bytes. Larger records get their own segment.
   * @default 33554432
   */
  readonly segmentBytes?: number;
  /** Whether {@linkcode Journal.flush} waits for fdatasync. Terms and votes are always synced. */
  readonly sync: boolean;
  /** Whether to throw an error instead of creating a journal if it doesn't exist. */
  readonly mustExist?: boolean;
  /**
   * Sequence number of the first segment, if the journal is created.
   * @default 1
   */
  readonly firstSequence?: number;
  /** Whether the journal fails if the disk has no space for a segment. By default, it waits. */
  readonly failsIfFull?: boolean;
  /**
   * Returns the consumer (sink) that gets a group's entries while the journal is read at startup.
   * Without a sink, the entries stay in memory.
   */
  readonly sinkOf?: (group: number) => EntrySink | undefined;
  /**
   * Limits memory during replay. An entry that no sink has taken is evicted at the latest after
   * this many more bytes have been read, and is read again when it is needed.
   * @default Infinity
   */
  readonly waitingBytesMax?: number;
  /** Called during replay before each segment, with the number of those that are read, and of all. */
  readonly onProgress?: (read: number, count: number) => void;
  readonly random: Random;
  /** Receives log messages for the operator. */
  readonly log: LogLine;
  /**
   * Called once when the journal stops accepting records, because a write, a sync or background
   * work has failed. Not called if `open` rejects.
   */
  readonly onFatal?: (error: Error) => void;
  /** Used to measure syncs and to pause background work. */
  readonly clock?: Clock;
  /**
   * Whether no other node has this data. Only then may a single writer's sync block the event
   * loop, because that would delay messages to other nodes.
   */
  readonly isOnlyNode?: () => boolean;
  /** Called with the duration of each sync in ms. */
  readonly onSync?: (durationMs: number) => void;
}

/** Result of {@linkcode Journal.usage}. */
export interface JournalUsage {
  readonly segments: number;
  /** Size of all segments on disk, without the spare file that is prepared for the next segment. */
  readonly diskBytes: number;
  readonly oldestSegment: number;
  readonly newestSegment: number;
  readonly segmentsRemoved: number;
  readonly batches: number;
  readonly syncs: number;
  readonly bytesWritten: number;
  readonly bytesCopiedForward: number;
}
