/**
 * The commands for objects in cold storage, and their field types. `apply.ts` has the handlers.
 *
 * @module
 */

import { command } from "../codec/command_kind.ts";
import {
  flag,
  inline,
  key,
  list,
  type ObjectOf,
  optional,
  record,
  rest,
  text,
  uint,
} from "../codec/fields.ts";

/** The name of an object. */
export type ObjectName = ObjectOf<typeof objectName>;
export const objectName = {
  /** Unique in the group, starting with 1. */
  number: uint,
  /** A random number that keeps names unique, because two leaders can pick the same `number`. */
  term: uint,
  /** Size in bytes. */
  length: uint,
};

/** A part of a stream that moves to an object, or a small object (see `rangeNameOf()`). */
export type FlushedRange = ObjectOf<typeof flushedRange>;
const flushedRange = {
  key,
  incarnation: text,
  /** Position of the stream's first hot byte. */
  from: uint,
  /** End position of the range, at a message boundary. */
  to: uint,
  /** Byte position in the object at which this range is stored. */
  at: uint,
};

/** A part of a stream that a repack moves from existing objects to a new object. */
export type RepackedRange = ObjectOf<typeof repackedRange>;
const repackedRange = {
  ...flushedRange,
  /** Size of the list of message lengths that precedes the range's data in the object. */
  rowBytes: uint,
};

/** The commands for objects in cold storage. They are part of `COMMANDS`. */
export const COLD_COMMANDS = {
  /**
   * Replaces hot data with references to an object. Each range is only applied if it is at the
   * start of the stream's hot data. Nothing is applied if the object's number was already used or
   * condemned.
   */
  flush: command(13, { object: inline(objectName) }, { ranges: rest(record(flushedRange)) }),

  /**
   * Replaces references with references to another object. Each range is only applied if existing
   * ranges in `sources` cover it exactly. Nothing is applied if the object's number was already
   * used or condemned.
   */
  repack: command(14, {
    object: inline(objectName),
    /**
     * Set if this entry continues an earlier `repack` entry, which has already added the new
     * object. That object must still be in use.
     */
    isContinued: optional(flag),
  }, {
    /** Numbers of the old objects. A range is only moved if it is still in one of them. */
    sources: list(uint),
    ranges: rest(record(repackedRange)),
  }),

  /** Bars new objects from using any of `numbers`, or any number less than `below`. */
  condemn: command(15, { below: uint }, { numbers: rest(uint) }),

  /**
   * Removes the records of objects that were deleted from the store. Skips objects that are still
   * in use, or whose number `condemn` hasn't barred from reuse.
   */
  forget: command(16, {}, { numbers: rest(uint) }),
};
