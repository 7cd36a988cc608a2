/**
 * What the clients of one stream have done and seen. Times are from `performance.now()` of one
 * process, and positions are in bytes.
 *
 * @module
 */

interface Timed {
  /** Who has sent it, for error messages. */
  readonly client: string;
  /** Before the first attempt. */
  readonly startMs: number;
  /** After the last response, or when the client gave up. */
  readonly endMs: number;
}

/**
 * How an append has ended. `mismatch` is the rejection of a condition. An `unknown` append may be
 * stored at any time after its start, or never.
 */
export type Outcome = "acknowledged" | "rejected" | "mismatch" | "unknown";

/** An append with all its retries. */
export interface Append extends Timed {
  readonly type: "append";
  /** ASCII that no other append has. It is stored as a JSON string. */
  readonly message: string;
  readonly outcome: Outcome;
  /** The position in `If-Match`. */
  readonly ifTail?: number | undefined;
  /** The end of the message, if the response has said it. */
  readonly tail?: number | undefined;
}

/** A successful read of the stream's tail. */
export interface Read extends Timed {
  readonly type: "read";
  readonly tail: number;
}

/** A request and its result. */
export type Operation = Append | Read;

/** The history of a stream that was closed in the end. */
export interface History {
  readonly operations: readonly Operation[];
  /** The messages of the closed stream. */
  readonly stored: readonly string[];
  /** The messages of each reader that has read the stream from its beginning to its end. */
  readonly received: ReadonlyMap<string, readonly string[]>;
}

/** Returns the number of bytes that a message adds to a JSON stream: `"message",`. */
export function sizeOf(message: string): number {
  return JSON.stringify(message).length + 1;
}
