/**
 * What `ursulactl copy` and `restore` exchange with a server at `/{bucket}/{stream}/copy`.
 *
 * @module
 */

/** A text that is stored together with the messages of a request, and says how far the copy is. */
export const COPY_PROGRESS = "stream-copy-progress";
/** The progress that the stream must have. Without this header, it must have none. */
export const COPY_PREVIOUS = "stream-copy-previous";
/** `true` if subscriptions get the messages. */
export const COPY_WAKE = "stream-copy-wake";
/** The position of the first message. */
export const COPY_START = "stream-copy-start";
/** What the body is: `snapshot`, or `state POSITION FOLD`. */
export const COPY_BASE = "stream-copy-base";

/** Most messages in a request that isn't JSON, since a node handles them without a pause. */
export const COPY_BATCH_MESSAGES_MAX: number = 2 ** 16;

/** The settings of a fold, as `GET …/fold` returns them. */
export interface FoldJson {
  readonly builtin?: string | undefined;
  readonly compact?: boolean | undefined;
  /** The digest of a module, unless the fold is built in. */
  readonly module?: string | undefined;
  readonly snapshot_every: number;
  readonly trim: boolean;
}

/** What stands for the deleted messages of a stream: its snapshot, or the stored state of a fold. */
export interface StreamBase {
  /** It contains all messages before this position. */
  readonly position: number;
  readonly offset: string;
  /** Only for a snapshot. */
  readonly content_type?: string | undefined;
  /** Only for a state: identifies the fold that has computed it. */
  readonly fold?: string | undefined;
}

/** The limits and the fold of a stream or a bucket. */
export interface CopiedSettings {
  readonly max_age?: number | undefined;
  readonly max_bytes?: number | undefined;
  readonly fold?: FoldJson | undefined;
}

/** All about a stream but its data. Its settings include those that it has from its bucket. */
export interface StreamDescription extends CopiedSettings {
  readonly incarnation: string;
  readonly content_type: string;
  readonly closed: boolean;
  readonly first_offset: string;
  readonly tail_offset: string;
  /** Positions count the bytes of all messages that the stream has ever had. */
  readonly first_position: number;
  readonly tail_position: number;
  readonly ttl?: number | undefined;
  readonly expires_at?: string | undefined;
  /** The last `Stream-Seq`. */
  readonly seq?: string | undefined;
  /** Whether the fold is its own, and not its bucket's. */
  readonly has_own_fold: boolean;
  /** Whether forks would keep its path taken if it was deleted. */
  readonly has_forks: boolean;
  /** How many scheduled messages wait. */
  readonly messages_for_later: number;
  readonly base?: StreamBase | undefined;
  /** The last {@linkcode COPY_PROGRESS}, if it is a copy. */
  readonly progress?: string | undefined;
}

/** The response to `GET …/copy`. */
export interface PathDescription {
  /** Differs between clusters, also after a recovery. */
  readonly cluster: string;
  /** A missing stream is no error, so that no 404 of a proxy can be taken for a deletion. */
  readonly stream: StreamDescription | null;
}
