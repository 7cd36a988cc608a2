/**
 * What `ursulactl copy` and `restore` exchange with a server at `/{bucket}/{stream}/copy`.
 *
 * @module
 */

/**
 * Header with a text that says how far the copy has come. The server stores it together with the
 * request's messages.
 */
export const COPY_PROGRESS = "stream-copy-progress";
/**
 * Header with a precondition: the progress text that the stream must have now. Without this header,
 * the stream must have none.
 */
export const COPY_PREVIOUS = "stream-copy-previous";
/** Header that is `true` if subscriptions should receive the copied messages as new. */
export const COPY_WAKE = "stream-copy-wake";
/** Header with the byte position at which the copied stream's first message begins. */
export const COPY_START = "stream-copy-start";
/**
 * Header that says what the body has in place of the stream's deleted messages: `snapshot` for a
 * StreamSnapshot, or `state POSITION FOLD` for a fold's state.
 */
export const COPY_BASE = "stream-copy-base";

/**
 * The maximum number of messages in one copy request for a non-JSON stream. It is limited because a
 * node handles them all without yielding to the event loop.
 */
export const COPY_BATCH_MESSAGES_MAX: number = 2 ** 16;

/** The settings of a fold, as `GET …/fold` returns them. */
export interface FoldJson {
  readonly builtin?: string | undefined;
  readonly compact?: boolean | undefined;
  /** The digest of a module, unless the fold is built in. */
  readonly module?: string | undefined;
  readonly snapshot_every: number;
  readonly trim: boolean;
  /** This setting and the next are only set for the folds that have them. */
  readonly numeric_keys?: boolean | undefined;
  readonly decimal_strings?: boolean | undefined;
}

/** The snapshot or stored fold state that replaces a stream's deleted messages. */
export interface StreamBase {
  /** The snapshot or fold state stands in for all messages before this position. */
  readonly position: number;
  readonly offset: string;
  /** Only set if the base is a snapshot. */
  readonly content_type?: string | undefined;
  /** Only set if the base is a fold's state. Identifies the fold that computed it. */
  readonly fold?: string | undefined;
}

/** The limits and the fold of a stream or a bucket. */
export interface CopiedSettings {
  readonly max_age?: number | undefined;
  readonly max_bytes?: number | undefined;
  readonly fold?: FoldJson | undefined;
}

/** A stream's metadata. Its settings include those inherited from its bucket. */
export interface StreamDescription extends CopiedSettings {
  readonly incarnation: string;
  readonly content_type: string;
  readonly closed: boolean;
  readonly first_offset: string;
  readonly tail_offset: string;
  /** The position of the oldest remaining message. Positions count deleted messages, too. */
  readonly first_position: number;
  readonly tail_position: number;
  readonly ttl?: number | undefined;
  readonly expires_at?: string | undefined;
  /** The `Stream-Seq` header of the last append that had one. */
  readonly seq?: string | undefined;
  /** Whether the fold is set on the stream, rather than inherited from its bucket. */
  readonly has_own_fold: boolean;
  /** Whether the stream has forks, which would keep its path reserved after a deletion. */
  readonly has_forks: boolean;
  /** The number of pending scheduled messages. */
  readonly messages_for_later: number;
  readonly base?: StreamBase | undefined;
  /** If the stream is a copy: the progress text ({@linkcode COPY_PROGRESS}) last stored with it. */
  readonly progress?: string | undefined;
}

/** The response to `GET …/copy`. */
export interface PathDescription {
  /** The cluster's unique id. A recovery changes it. */
  readonly cluster: string;
  /**
   * Null if the stream doesn't exist. The server doesn't use a 404 for that, so that a 404 from a
   * proxy can't be mistaken for a deletion.
   */
  readonly stream: StreamDescription | null;
}
