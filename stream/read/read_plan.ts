/**
 * Plans for reads: which data to return, and which objects must be read for that.
 *
 * @module
 */

import type { StreamFacts, StreamSnapshot } from "../outcomes.ts";
import type { Slice } from "../types.ts";

/** Where a read starts: a position, the earliest data (`-1` or no offset), or the tail (`now`). */
export type ReadFrom = number | "start" | "now";

/** A part of a stream to return. */
export interface ReadPlan {
  readonly facts: StreamFacts;
  /** Start, as a position. */
  readonly from: number;
  /** Where the next read continues. */
  readonly next: number;
  /**
   * If the first message is too long for one read, it ends here, and `next` is inside of it. The
   * rest must be read for the same response, because clients never get an offset inside of a
   * message.
   */
  readonly messageEnd?: number | undefined;
  /**
   * The data from `from` to `next`, in order. Looked up at the first access, which must be before
   * the next call of `apply`. Throws an error if some of the data is in objects.
   */
  readonly slices: readonly Slice[];
  /** Data in objects, if any. */
  readonly cold?: ColdRead;
  /** Whether `next` is the tail. */
  readonly upToDate: boolean;
  /** The StreamSnapshot at the start of the stream, or undefined without one. */
  readonly snapshot: StreamSnapshot | undefined;
}

/** A part of a stream's range in an object. */
export interface ColdPiece {
  /** The object. Its group and formation are those of the state. */
  readonly number: number;
  readonly term: number;
  readonly objectBytes: number;
  /** Position and size of the packed range in the object. */
  readonly at: number;
  readonly length: number;
  /**
   * Size of the message lengths. The byte at position `o` of the stream is at `at + rowBytes + o -
   * rangeFrom`.
   */
  readonly rowBytes: number;
  /** The whole range. */
  readonly rangeFrom: number;
  readonly rangeTo: number;
  /** When its first message was appended, see `times.ts`. */
  readonly firstMs: number;
  /** The requested part. */
  readonly from: number;
  readonly to: number;
}

/** The part of a read that needs objects. */
export interface ColdRead {
  /** In order, without gaps, up to the plan's `next`. Valid as long as slices. */
  readonly pieces: readonly (Slice | ColdPiece)[];
  /** The range in which a read of a JSON stream starts, to check that this is a message end. */
  readonly startsIn: ColdPiece | undefined;
  /** The range in which the read ends, after the last message that fits, at most at `next`. */
  readonly endsIn: ColdPiece | undefined;
  /** The requested maximum. */
  readonly maxBytes: number;
  /** Where reading ends. undefined for the tail. */
  readonly end?: number | undefined;
  /** Set if messages must be counted before the read starts. There are no parts yet. */
  readonly count?: ColdCount;
  /** Set if the read starts at a time that must first be found in an object. There are no parts yet. */
  readonly seek?: ColdSeek;
}

/** How many of the messages before a position were counted. */
export interface Count {
  readonly incarnation: string;
  /** The position. */
  readonly until: number;
  /** All messages from here on were counted. */
  readonly at: number;
  /** Number of messages that are still missing. */
  readonly left: number;
}

/** A count that needs data from objects. */
export interface ColdCount {
  readonly count: Count;
  readonly bytesMax: number;
  /** Whether it is a JSON stream. The position must then be the end of a message. */
  readonly json: boolean;
  /** Ranges that contain some of the messages for sure, the newest first. */
  readonly ranges: readonly ColdPiece[];
}

/** A search that needs the times in an object. */
export interface ColdSeek {
  readonly ms: number;
  /** The part that may contain the first message. */
  readonly piece: ColdPiece;
}
