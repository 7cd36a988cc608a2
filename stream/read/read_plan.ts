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
  /**
   * Set by a node's shards if the bytes have to be fetched, from cold storage or from another node;
   * see `group/read_room.ts`.
   */
  readonly source?: string | undefined;
  /** Whether `next` is the tail. */
  readonly upToDate: boolean;
  /** The StreamSnapshot at the start of the stream, or undefined without one. */
  readonly snapshot: StreamSnapshot | undefined;
  /** The stream's checkpoint, if it has one and the read asks for it. */
  readonly checkpoint?: StreamSnapshot | undefined;
}

/** A part of a stream's range in an object. */
export interface ColdPiece {
  /** The object's number. The object has the same group and formation as the stream's state. */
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
  /** Stream positions at which the whole range starts and ends. */
  readonly rangeFrom: number;
  readonly rangeTo: number;
  /** Append time of the range's first message, see `times.ts`. */
  readonly firstMs: number;
  /** Stream positions at which the requested part of the range starts and ends. */
  readonly from: number;
  readonly to: number;
}

/** The part of a read that needs objects. */
export interface ColdRead {
  /** The data up to the plan's `next`, in order and contiguous. Valid as long as `slices` are. */
  readonly pieces: readonly (Slice | ColdPiece)[];
  /**
   * The cold range in which a JSON read starts. It is needed to check that the start is a message
   * boundary.
   */
  readonly startsIn: ColdPiece | undefined;
  /**
   * The cold range in which the read ends. The exact end is after the last message that fits, and
   * no later than the plan's `next`.
   */
  readonly endsIn: ColdPiece | undefined;
  /** Maximum size that the caller has requested. */
  readonly maxBytes: number;
  /** End position of the whole read; undefined to read up to the tail. */
  readonly end?: number | undefined;
  /** Set if messages must be counted to find the start. `pieces` is then empty. */
  readonly count?: ColdCount;
  /** Set if the start time must first be looked up in an object. `pieces` is then empty. */
  readonly seek?: ColdSeek;
}

/** The progress of counting messages backwards from a position. */
export interface Count {
  readonly incarnation: string;
  /** The position at which the count started. */
  readonly until: number;
  /** All messages from this position to `until` have been counted. */
  readonly at: number;
  /** Number of messages left to count. */
  readonly left: number;
}

/** A backward count of messages that can only continue after objects have been read. */
export interface ColdCount {
  readonly count: Count;
  readonly bytesMax: number;
  /** Whether the stream is JSON. If so, `count.until` must be a message boundary. */
  readonly json: boolean;
  /** Ranges that certainly contain some of the wanted messages, newest first. */
  readonly ranges: readonly ColdPiece[];
}

/** A search by time that can only continue after append times have been read from an object. */
export interface ColdSeek {
  readonly ms: number;
  /** The piece that may contain the first message appended at or after `ms`. */
  readonly piece: ColdPiece;
}
