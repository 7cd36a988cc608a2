/**
 * What readers yield.
 *
 * @module
 */

/** Messages that arrived together. */
export interface Batch<T = unknown, S = unknown> {
  /** A snapshot, checkpoint or fold state that stands for everything before these messages. */
  readonly snapshot?: { readonly state: S } | undefined;
  /** JSON messages. For other streams, a `Uint8Array` with one or more complete messages. */
  readonly messages: readonly T[];
  /** The offset of each message. Present with `json: "text"` or `times`. */
  readonly offsets?: readonly string[] | undefined;
  /** When each message was appended, with `times`. Undefined if that isn't known. */
  readonly times?: readonly (Date | undefined)[] | undefined;
  /** The offset after these messages. Save it to resume reading later. */
  readonly offset: string;
  /**
   * The stream's incarnation, which changes if the stream is deleted and recreated. An offset is
   * only valid within one incarnation.
   */
  readonly incarnation: string | undefined;
  /**
   * The offset at which a recovery from a backup truncated the stream. Messages that you read after
   * this offset are lost, and may be delivered again.
   */
  readonly truncatedOffset?: string | undefined;
  /**
   * True if retention has deleted messages between your last position and these, before you could
   * read them. A snapshot that replaces messages doesn't count as a gap. With `onSnapshot` or
   * `from: "checkpoint"`, also true if the first messages are deleted and no state stands for them.
   */
  readonly skipped?: boolean | undefined;
  /** Whether the end of the stream was reached. */
  readonly upToDate: boolean;
  /** Whether the stream is closed and these are its last messages. */
  readonly closed: boolean;
}
