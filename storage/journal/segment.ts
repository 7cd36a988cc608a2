/**
 * A file of the journal.
 *
 * @module
 */

import type { DiskFile } from "../../io/mod.ts";
import type { BlockAppender } from "./block_appender.ts";

/** A group's entries in a segment, which keep the segment from being deleted. */
export interface Pin {
  /** The group's highest valid entry in the segment. */
  last: number;
  /** Size of the group's entries in the segment, including those that are no longer valid. */
  bytes: number;
}

/** A segment. Records can be added before its file exists. */
export class Segment {
  readonly sequence: number;
  readonly path: string;
  readonly salt: number;
  readonly size: number;
  /** The open file; undefined before it exists, and after it was closed. */
  file: DiskFile | undefined = undefined;
  /** Writes to the file; undefined until the file has its header. */
  appender: BlockAppender | undefined = undefined;
  /** Path of the file until it gets its final name. */
  temporaryPath = "";
  /** Whether the file has its final name, durably. */
  isRenamed = false;
  /** End of the data that was written to the file. */
  writtenEnd = 0;
  /** End of the data that was synced. */
  synced = 0;
  /** Where the last write ends. Set when the next segment starts. */
  end = 0;
  /** Groups that had entries in this segment when the next one started. */
  readonly pins = new Map<number, Pin>();

  constructor(
    sequence: number,
    path: string,
    salt: number,
    size: number,
  ) {
    this.sequence = sequence;
    this.path = path;
    this.salt = salt;
    this.size = size;
  }

  /** Closes the file, if it is open. */
  close(): void {
    this.file?.close();
    this.file = undefined;
  }
}
