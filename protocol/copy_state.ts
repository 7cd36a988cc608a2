/**
 * The state that a restore or a copy transfers along with the messages, and that the target stores.
 *
 * @module
 */

import type { StreamDescription } from "./copy.ts";
import { DEFAULT_BUCKET } from "./names.ts";

/** `true` if a request is for the draft of a stream: the hidden copy that is still being built. */
export const COPY_DRAFT = "stream-copy-draft";
/**
 * Header that creates a subscription as a held copy: one that is paused until an operator resumes
 * it. Its value is `GENERATION DIGEST SOURCE`.
 */
export const COPY_OF = "stream-copy-of";

/**
 * A suffix for `SOURCE` in {@linkcode COPY_OF}. With it, even a subscription that is active in the
 * target is paused, and becomes a copy.
 */
export const DEMOTED = "+demoted";
/**
 * How long an unfinished restore protects its backup from deletion. Within this time, the restore
 * can be continued without naming the backup.
 */
export const RESTORE_HOLD_MS: number = 24 * 3_600_000;

/**
 * The copy routes that apply to many streams. Each takes the query parameter `prefix`, which is
 * empty for all streams, is the key of one stream, or ends with `/`.
 */
export const COPY_PATHS = {
  changes: "/__ursula/copy/changes",
  subscriptions: "/__ursula/copy/subscriptions",
  transfers: "/__ursula/copy/transfers",
  quotas: "/__ursula/copy/quotas",
  resume: "/__ursula/copy/resume",
} as const;

/**
 * The messages up to position `to` were appended to `incarnation`. Their offsets there are their
 * positions plus `shift`.
 */
export interface LineageSegment {
  readonly incarnation: string;
  readonly shift: number;
  readonly to: number;
  /** The id of the recovery that has drawn `shift`, if that was stored. */
  readonly recovery?: string | undefined;
}

/** The last accepted request of a producer. */
export interface CopiedProducer {
  readonly id: string;
  readonly epoch: number;
  readonly seq: number;
}

/** Identifies a scheduled message in its stream. */
export interface ScheduledId {
  readonly at_ms: number;
  readonly index: number;
}

/** A scheduled message. */
export interface CopiedMessage extends ScheduledId {
  readonly key?: string | undefined;
  readonly sender?: string | undefined;
  readonly held?: boolean | undefined;
  /** The body as it would be sent in an append, in base64. */
  readonly body: string;
}

/**
 * An unresolved dead letter: where its event is in the stream (`from`, `to`), and where the letter
 * is in the dead-letter stream (`incarnation`, `offset`).
 */
export interface CopiedLetter {
  readonly from: number;
  readonly to: number;
  readonly retried: boolean;
  readonly replay: boolean;
  readonly incarnation: string;
  readonly offset: number;
}

/** How far a subscription is in a stream. */
export interface CopiedCursor {
  /** `bucket/id`. The bucket is empty for a subscription of all buckets. */
  readonly subscription: string;
  /**
   * The revision of the subscription that the stream's group knows. Only set when the cursor is
   * read from the source of a copy.
   */
  readonly revision?: number | undefined;
  readonly position: number;
  readonly letters: readonly CopiedLetter[];
  /**
   * The end positions of events whose dead letters were retried or discarded, although the cursor
   * didn't track these letters.
   */
  readonly adopted: readonly number[];
  /**
   * Set when writing to the target, if its subscription is a paused copy without progress of its
   * own. The subscription must then exist, and its cursor is set even if that moves it back.
   */
  readonly exact?: boolean | undefined;
  /**
   * Set for a delayed cursor if workers of the source have processed all that its snapshot has
   * replaced. Otherwise, a position before the target's snapshot begins with that snapshot.
   */
  readonly skips_snapshot?: boolean | undefined;
}

/** What writers and workers have stored in a stream, besides messages. */
export interface WorkState {
  readonly producers: readonly CopiedProducer[];
  readonly closed_by?: CopiedProducer | undefined;
  readonly inputs: readonly {
    readonly input: string;
    readonly position: string;
    readonly owner?: string | undefined;
    readonly recovery?: string | undefined;
  }[];
  readonly cursors: readonly CopiedCursor[];
}

/** A stream's description and state as of one log entry. Times are on its group's clock. */
export interface CapturedStream extends StreamDescription {
  /**
   * Identifies this state of the stream. A later request can pass it as `since`, to get only the
   * producers and input positions that have changed after this state.
   */
  readonly as_of: string;
  /** When the current Raft term of its group began, if the group remembers that. */
  readonly term_ms?: number | undefined;
  readonly created_ms: number;
  readonly written_ms: number;
  /** Changes with the stream's settings and snapshots, and when it gets open jobs. */
  readonly fingerprint?: string | undefined;
  /**
   * If the stream's latest writes were deliveries of scheduled messages: its write time and its
   * tail position before these deliveries.
   */
  readonly before_deliveries?: { readonly ms: number; readonly tail: number } | undefined;
  /**
   * When a copy or restore last wrote to the stream. Equals `written_ms` if nobody else has written
   * to it since.
   */
  readonly copied_ms?: number | undefined;
  /** When the stream was last used. Only set if it has a TTL. */
  readonly touched_ms?: number | undefined;
  /** A lower bound for the time of the oldest message. */
  readonly oldest_ms?: number | undefined;
  /** Whether its TTL came from its bucket. */
  readonly has_default_ttl?: boolean | undefined;
  readonly has_own_max_age: boolean;
  readonly has_own_max_bytes: boolean;
  readonly is_fork: boolean;
  /**
   * Names an earlier fold whose stored state is all that remains of some deleted messages. That
   * state isn't in `base`, so a copy doesn't get it.
   */
  readonly omitted_fold?: string | undefined;
  /** Set if the stream has a snapshot that waits for subscriptions, and so isn't in `base` yet. */
  readonly has_pending_snapshot?: boolean | undefined;
  /** Changes whenever the stream's fold is bound or replaced; 0 without a fold. */
  readonly fold_version?: number | undefined;
  /** Whether this is a wake stream, in which a subscription notifies its workers of new work. */
  readonly has_wakes: boolean;
  /**
   * Which stream each range of messages was originally appended to. A copy of this stream stores
   * this list, too.
   */
  readonly history: readonly LineageSegment[];
  /** The mapping from this stream's positions to its own offsets. */
  readonly offsets: readonly LineageSegment[];
  /** How many writes of a copy or restore ({@linkcode CopyStep}) the stream has received. */
  readonly revision: number;
  readonly note?: string | undefined;
  /** One page of the scheduled messages, in the order of delivery. */
  readonly scheduled: readonly CopiedMessage[];
  /**
   * The producers, inputs and cursors. Only set if the request has the parameter `since`, and its
   * token may manage the stream.
   */
  readonly work?: WorkState | undefined;
  /** Set instead of `work` for a token that may not manage the stream: whether it has open jobs. */
  readonly has_open_jobs?: boolean | undefined;
  /** Likewise, whether it is an output, with positions in inputs. */
  readonly has_inputs?: boolean | undefined;
}

/** The response to `GET …/copy-state`. */
export interface CapturedPath {
  readonly cluster: string;
  readonly group: number;
  readonly stream: CapturedStream | null;
  /** Set if the stream was deleted, but its path stays taken because it still has forks. */
  readonly is_gone?: boolean | undefined;
  readonly has_draft: boolean;
}

/**
 * One write of a copy or restore. It is the first line in the body of `POST …/copy-state`, and the
 * messages follow it.
 */
export interface CopyStep extends Partial<WorkState> {
  /**
   * This and the next three fields are preconditions: the stream or its draft must have these
   * values. `tail` is a position.
   */
  readonly incarnation: string;
  readonly revision: number;
  readonly tail: number;
  readonly written_ms?: number | undefined;
  /**
   * How far the copy has got. The server stores this text without interpreting it, as it does with
   * `note`.
   */
  readonly progress: string;
  readonly note: string;
  /**
   * When the messages were appended, as a flat list of pairs: a number of messages, and their time.
   * Messages beyond the list get the current time.
   */
  readonly times?: readonly number[] | undefined;
  readonly lineage?: readonly LineageSegment[] | undefined;
  readonly seq?: string | undefined;
  readonly closed?: boolean | undefined;
  readonly cancelled?: readonly ScheduledId[] | undefined;
  readonly scheduled?: readonly CopiedMessage[] | undefined;
  /** Whether the target's stream also has data of its own, which the source lacks. */
  readonly shared?: boolean | undefined;
  /**
   * Whether the source is a running server, not a backup. If so, the copied stream's held jobs are
   * released as soon as a client appends to it.
   */
  readonly live?: boolean | undefined;
  /** Whether subscriptions that have no cursor in this stream receive the messages as new. */
  readonly wakes?: boolean | undefined;
  /** Turns the draft into a stream with these settings. */
  readonly publish?: CopyPublication | undefined;
  /**
   * Set if the draft only has new messages for an existing stream, and so begins at its tail. That
   * stream must still have these values.
   */
  readonly extends?: Pick<CopyStep, "incarnation" | "revision" | "tail" | "written_ms"> | undefined;
  /**
   * Appends the draft to the stream that it `extends`. The other fields of this step then apply to
   * that stream, not to the draft.
   */
  readonly splice?: boolean | undefined;
}

/** How a draft becomes a stream. */
export interface CopyPublication {
  /** The stream that must currently be at the path. If omitted, the path must be free. */
  readonly replaces?:
    | Pick<CapturedStream, "incarnation" | "written_ms" | "fingerprint"> & { readonly tail: number }
    | undefined;
  readonly ttl?: number | undefined;
  readonly has_default_ttl?: boolean | undefined;
  readonly expires_ms?: number | undefined;
  readonly max_age?: number | undefined;
  readonly max_bytes?: number | undefined;
}

/** How many Raft terms a group remembers the start of. */
export const TERM_STARTS_MAX = 256;

/**
 * The start of a Raft term: the log index and time (`ms`) of its first command. `previous_ms` is
 * the time of the command before that one.
 */
export interface CopiedTermStart {
  readonly index: number;
  readonly ms: number;
  readonly previous_ms: number;
}

/** A response of the change feed: what has changed since the `cursor` of an earlier response. */
export interface CopyChanges {
  readonly cluster: string;
  /**
   * Where the cluster's logs end now: a `LogPosition` as text. Pass it as `after` in the next
   * request.
   */
  readonly cursor: string;
  /** Unless this is false, the request's token may read only some streams with the prefix. */
  readonly partial?: boolean | undefined;
  /** The current time on the clock of each group. */
  readonly times: readonly number[];
  /**
   * The term starts of each group, oldest first. If the request had a cursor, only the last one.
   */
  readonly terms?: readonly (readonly CopiedTermStart[])[] | undefined;
  /**
   * Whether all changes are listed. False if the request had no cursor, or if the server has
   * already forgotten some changes since that cursor.
   */
  readonly complete: boolean;
  readonly streams: readonly string[];
  /** Streams that a restore or a copy has written to. */
  readonly copies: readonly string[];
  readonly buckets: readonly string[];
  readonly subscriptions: boolean;
}

/** A subscription's settings, for copying it. Streams are given by their keys. */
export interface CopiedSubscription {
  /** The subscription's bucket and id, as `bucket/id`. */
  readonly id: string;
  readonly version: number;
  readonly revision: number;
  readonly generation: number;
  readonly digest: string;
  /**
   * Identifies the subscription that this one was copied from. Only set while this copy is paused.
   */
  readonly copy_of?: string | undefined;
  readonly type: string;
  readonly pattern?: string | undefined;
  readonly streams: readonly string[];
  readonly url?: string | undefined;
  readonly wake_stream?: string | undefined;
  readonly lease_ttl_ms: number;
  readonly description?: string | undefined;
  readonly concurrency?: number | undefined;
  readonly max_attempts?: number | undefined;
  readonly dead_letter_stream?: string | undefined;
}

/** The subscriptions that can match streams with a prefix, and that the token has access to. */
export interface CopiedSubscriptions {
  readonly cluster: string;
  /** Whether the token may also read the subscriptions' cursors. */
  readonly with_cursors: boolean;
  /**
   * Whether the cluster has any subscription that is or was in use there, and not just a held copy.
   */
  readonly has_own?: boolean | undefined;
  readonly subscriptions: readonly CopiedSubscription[];
}

/** The folders with a quota of their own. */
export interface CopiedQuotas {
  readonly cluster: string;
  /** Folders are prefixes, such as `users/kim/`. */
  readonly quotas: readonly { readonly folder: string; readonly bytes: number }[];
}

/**
 * Counts of the work below a prefix that waits for an operator after a restore or a copy, or that a
 * request has just released.
 */
export interface CopyHolds {
  readonly subscriptions: number;
  /**
   * The number of streams with unfinished jobs or dead letters. A stream counts once for each
   * subscription that has such work in it.
   */
  readonly streams: number;
  readonly messages: number;
}

/** Whether `key` is within `prefix`, which is empty, ends with `/`, or names one stream. */
export function isInPrefix(prefix: string, key: string): boolean {
  return prefix === "" || prefix.endsWith("/") ? key.startsWith(prefix) : key === prefix;
}

/** Whether a subscription can match any stream whose key is within `prefix`. */
export function subscribesIn(
  prefix: string,
  { id, pattern, streams }: CopiedSubscription,
): boolean {
  const scope = id.slice(0, id.indexOf("/") + 1).replace(/^\//, "");
  if (prefix === "" || prefix === scope || streams.some((key) => isInPrefix(prefix, key))) {
    return true;
  }
  if (pattern === undefined || !prefix.startsWith(scope)) return false;
  const parts = pattern.split("/"), names = prefix.slice(scope.length).split("/");
  if (canMatch(parts, names)) return true;
  // A pattern with one segment can also match a stream of the default bucket, whose path omits the
  // bucket. So try again without the bucket's name.
  return scope === "" && names[0] === DEFAULT_BUCKET && names.length === 2 &&
    parts.filter((part) => part !== "**").length <= 1 && canMatch(parts, names.slice(1));
}

/**
 * Whether a subscription's pattern can match a path.
 *
 * @param parts the segments of the pattern
 * @param names the segments of the path; a final empty one means that any segments can follow
 */
function canMatch(parts: readonly string[], names: readonly string[]): boolean {
  for (const [at, part] of parts.entries()) {
    if (part === "**" || names[at] === "") return true;
    if (part !== "*" && part !== names[at]) return false;
  }
  return parts.length === names.length;
}
