/**
 * What readers yield.
 *
 * @module
 */

/** Messages that arrived together. */
export interface Batch<T = unknown, S = unknown> {
  /** Replaces everything before these messages. */
  readonly snapshot?: { readonly state: S } | undefined;
  /** JSON messages. For other streams, a `Uint8Array` with one or more complete messages. */
  readonly messages: readonly T[];
  /** The position of each message, with `json: "text"` or `times`. */
  readonly offsets?: readonly string[] | undefined;
  /** When each message was appended, with `times`. Undefined if that isn't known. */
  readonly times?: readonly (Date | undefined)[] | undefined;
  /** The position after these messages, to continue from there later. */
  readonly offset: string;
  /** Changes if the stream is deleted and created again. Offsets only belong to one of them. */
  readonly incarnation: string | undefined;
  /**
   * Set after the cluster was recovered from a backup. Messages after this offset that you have
   * read are lost, and may come again.
   */
  readonly truncatedOffset?: string | undefined;
  /**
   * True if retention has deleted messages between your last position and these, before you could
   * read them. A snapshot that replaces messages is no gap.
   */
  readonly skipped?: boolean | undefined;
  /** Whether the end of the stream was reached. */
  readonly upToDate: boolean;
  /** Whether the stream is closed and these are its last messages. */
  readonly closed: boolean;
}
