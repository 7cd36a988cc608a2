/**
 * Outcomes of commands, with the facts about streams and subscriptions in them.
 *
 * @module
 */

import type {
  BucketPhase,
  BucketPolicy,
  CommandOf,
  Loss,
  MessageId,
  ObjectName,
  Retention,
} from "./commands.ts";
import type { Ancestor } from "./copies/lineage.ts";
import type { Gaps } from "./gaps.ts";
import type { LetterState } from "./subscriptions/letter_states.ts";
import type { Refusal, StreamKey } from "./types.ts";

/** Facts about a stream for responses. `tail` and `earliest` are positions. */
export interface StreamFacts {
  readonly incarnation: string;
  readonly contentType: string;
  readonly json: boolean;
  readonly tail: number;
  /** The earliest available position. 0 unless the stream was trimmed. */
  readonly earliest: number;
  /** The gaps for converting positions to offsets, see `gaps.ts`. */
  readonly gaps?: Gaps;
  readonly closed: boolean;
  readonly ttlSeconds?: number;
  readonly expiresAtMs?: number;
  readonly createdAtMs: number;
  readonly lastWriteAtMs: number;
  /** The last `Stream-Seq`, if any. */
  readonly streamSeq?: string;
  /**
   * How far this stream has processed the input stream that the request names. See
   * `write/inputs.ts`.
   */
  readonly input?: string;
  /** The subscription that last advanced the position in the field `input`, if known. */
  readonly inputOwner?: string;
  /** The id of the recovery that this position is from, if known. */
  readonly inputRecovery?: string;
  /** The retention limits of the stream, or else of its bucket. */
  readonly retention?: Retention;
  /** The position of the newest pending snapshot, if there is one. */
  readonly pendingSnapshot?: number;
  /** Only for a copy, see `CopyMetadata.firstPosition`. */
  readonly firstPosition?: number;
  /** Only for a fork: the key of its source, and the position where it branches off. */
  readonly origin?: {
    readonly key: StreamKey;
    readonly anchor: number;
  };
}

/** The outcome of a command. `facts` are those after the command, if there is a stream. */
export type Outcome =
  | {
    readonly ok: "created" | "existed";
    readonly facts: StreamFacts;
    /** The producer's epoch and highest accepted sequence number, if the stream knows it. */
    readonly producer?: { readonly epoch: number; readonly seq: number };
  }
  | {
    /** `repeated`: a duplicate of an earlier request. Nothing has changed. */
    readonly ok: "appended" | "repeated";
    readonly facts: StreamFacts;
    /** The producer's epoch and highest accepted sequence number, if the request had one. */
    readonly producer?: { readonly epoch: number; readonly seq: number };
    /** Id of the scheduled message, if the append was scheduled for later. */
    readonly waiting?: MessageId;
  }
  | { readonly ok: "deleted"; readonly incarnation: string }
  | { readonly ok: "done" }
  | {
    readonly ok: "bucket";
    readonly phase: BucketPhase;
    readonly version: number;
    /** Whether the bucket was open before the command, according to its home group. */
    readonly existed: boolean;
    /** Number of streams of the bucket in this group, including soft-deleted ones. */
    readonly streams: number;
    /** Whether the bucket has a fold, which its groups need to know. Set by the home group. */
    readonly isFolded?: boolean | undefined;
    /** The bucket's retention limits, which its groups need to know. Set by the home group. */
    readonly retention?: Retention | undefined;
    readonly policy?: BucketPolicy | undefined;
    /**
     * Whether the bucket's subscriptions must be deleted to finish its deletion. Set by the home
     * group. Absent before command version 6, where the bucket is deleted first.
     */
    readonly isEnding?: boolean | undefined;
  }
  | {
    readonly ok: "reserved";
    readonly token: number;
    /**
     * Whether any subscription names the path. Absent before command version 6, where all groups
     * know all subscriptions.
     */
    readonly isNamed?: boolean | undefined;
  }
  /**
   * Outcome of `open_cursors` and `relink_cursors`. `moved` lists the subscription's streams that
   * are forks stored in other groups.
   */
  | { readonly ok: "watched"; readonly moved: readonly MovedLink[] }
  | {
    /** A `flush` or `repack` has added references to its object. */
    readonly ok: "stored";
    /** Indexes of the command's ranges that were applied. The remaining ranges were stale. */
    readonly applied: readonly number[];
    /** Size of the messages in these ranges. */
    readonly bytes: number;
  }
  | {
    readonly ok: "published";
    readonly facts: StreamFacts;
    /** Whether the snapshot or state was already stored, so that nothing has changed. */
    readonly repeated: boolean;
    /** Set if the snapshot waits for subscriptions. Since command version 23. */
    readonly isPending?: boolean | undefined;
  }
  /** The stream's retention limits were updated. */
  | { readonly ok: "retained"; readonly facts: StreamFacts }
  | {
    readonly ok: "subscribed";
    readonly created: boolean;
    readonly subscription: SubscriptionView;
  }
  | {
    /** The outcome of `offer_streams`: streams with new events, for a worker's lease. */
    readonly ok: "offered";
    readonly streams: readonly OfferedStream[];
    readonly more: boolean;
    /**
     * If no events are left, the number that identifies the backlog that has ended. Otherwise 0.
     */
    readonly over: number;
    /** How many streams this lease has had before. Absent if the lease can't take another. */
    readonly turn?: number | undefined;
  }
  | {
    readonly ok: "acked";
    /** Streams that aren't in this group, but may be in another one. */
    readonly missing: readonly StreamKey[];
    /**
     * The backlog's number, if the subscription has `concurrency` and streams are free for more
     * workers. The field name is part of the wire format.
     */
    readonly run?: number | undefined;
    /** Whether the event has failed permanently. Only with `concurrency`. */
    readonly isLost?: boolean | undefined;
    /** The next stream for the same lease. */
    readonly next?: OfferedStream | undefined;
    /**
     * Set if `next` was the last stream waiting for a worker. This ends the group's backlog, and
     * the value identifies that backlog.
     */
    readonly over?: number | undefined;
    /** Whether the ack was stale, because its lease has moved on to another stream. */
    readonly isLate?: boolean | undefined;
  }
  /** The state that each dead letter had before the command. */
  | { readonly ok: "letters"; readonly states: readonly LetterState[] }
  /**
   * Outcome of `report_loss`: how many of the messages that were deleted before being processed are
   * new to the home group.
   */
  | { readonly ok: "counted"; readonly messages: number }
  | {
    readonly ok: "folding";
    /** Whether there is a new fold. */
    readonly created: boolean;
    readonly version: number;
    /** Whether all groups have this version. Only matters for the fold of a bucket. */
    readonly settled: boolean;
    /** What the group has decided, see `FoldSettings` and `BucketFold`. */
    readonly numericKeys?: boolean | undefined;
    readonly decimalStrings?: boolean | undefined;
    readonly discardedIn?: number | undefined;
  }
  /**
   * The object's number was already used or condemned. Nothing has changed. Upload the object with
   * another number.
   */
  | { readonly ok: "condemned" }
  /**
   * Nothing has changed, because an offset lies in cold data and can't be checked. Read that data
   * to prove that the offset is a message boundary, and propose again with the proof. For a close:
   * too many scheduled messages are due. Deliver them, and propose it again.
   */
  | { readonly ok: "unproven" }
  | {
    readonly ok: "moved";
    readonly target: number;
    readonly token: number;
    readonly linked: boolean;
  }
  | {
    readonly refused: Refusal;
    readonly facts?: StreamFacts;
    readonly producerEpoch?: number;
    readonly expectedSeq?: number;
    /** Set if the producer hasn't appended since a recovery, which may have lost its appends. */
    readonly recovered?: boolean;
    readonly lastStreamSeq?: string;
    /** The subscription and its current lease, if the refusal is `subscription_claimed`. */
    readonly subscription?: SubscriptionView;
  };

/** A path that a subscription lists by name, and the other group that has the fork at that path. */
export interface MovedLink {
  readonly key: StreamKey;
  readonly group: number;
}

/** A stream with new events for a worker, with offsets as clients see them. */
export interface OfferedStream {
  readonly key: StreamKey;
  /** Whether the stream was linked by name, and not only matched by a pattern. */
  readonly explicit: boolean;
  readonly acked: number;
  readonly tail: number;
  /** The stream's incarnation, so that the worker can tell if it has been replaced. */
  readonly incarnation?: string | undefined;
  /** Attempt number of the next event, starting at 1. Only with `concurrency`. */
  readonly attempt?: number | undefined;
  /** Number of leases that have expired on the next event, if any. Only with `concurrency`. */
  readonly lostLeases?: number | undefined;
  /** How many bytes of events before `acked` were deleted without an acknowledgement. */
  readonly lost?: number | undefined;
  /** Whether a replay begins here, although the stream had earlier messages and has no state. */
  readonly lacksBeginning?: boolean | undefined;
  /** Whether this offer is the retry of a single event that was given up. */
  readonly retry?: boolean | undefined;
  /** Whether the event is retried although its dead letter had already been resolved (a replay). */
  readonly replay?: boolean | undefined;
  /** If some of the offered events were copied: the streams they were first appended to. */
  readonly lineage?: readonly Ancestor[] | undefined;
  /** The id of the recovery that `tail` is from, if the stream is older than that. */
  readonly recovery?: string | undefined;
  /** The error of the last failed attempt at the stream's next event. */
  readonly error?: string | undefined;
}

/** A published StreamSnapshot and its object. */
export interface StreamSnapshot extends ObjectName {
  /** The position after the last byte that the snapshot replaces. */
  readonly offset: number;
  readonly contentType: string;
  readonly digest: string;
  /** The built-in fold that has published it, or `DISCARDED`. Unknown before command version 23. */
  readonly fold?: string | undefined;
}

/** The settings of a subscription. */
export type SubscriptionSettings = Omit<
  CommandOf<"subscribe">,
  "type" | "id" | "links" | "copy" | "adopts"
>;

/**
 * The state of a subscription's lease. `idle`: no worker has it. `waking`: workers were notified of
 * new events. `held`: one worker has it.
 */
export type LeasePhase = "idle" | "waking" | "held";

/** A copy of a subscription for other modules. */
export interface SubscriptionView {
  readonly id: string;
  readonly version: number;
  readonly revision: number;
  readonly settings: SubscriptionSettings;
  readonly createdAtMs: number;
  readonly generation: number;
  readonly wakeId: string;
  readonly phase: LeasePhase;
  readonly worker: string;
  readonly untilMs: number;
  readonly failures: number;
  readonly retryMs: number;
  readonly problem: string;
  /** Group time of the first of the consecutive `failures`, if known. */
  readonly failingMs?: number | undefined;
  /**
   * Events that were deleted before any worker processed them, summed over all groups. `atMs` is
   * wall-clock time.
   */
  readonly loss?: Loss | undefined;
  /**
   * While this subscription is a copy that an operator has yet to release: identifies the
   * subscription that it was copied from.
   */
  readonly copyOf?: string | undefined;
  /** Groups with new events. */
  readonly work: readonly number[];
  /** The groups that know of the subscription; undefined if any group may know of it. */
  readonly groups?: readonly number[] | undefined;
  /** With `concurrency`: number of workers that have a stream. */
  readonly workers?: number | undefined;
  /** With `concurrency`: the group from which the lease in this view gets its stream. */
  readonly group?: number | undefined;
}
