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
  /** Converts positions to offsets. */
  readonly gaps?: Gaps;
  readonly closed: boolean;
  readonly ttlSeconds?: number;
  readonly expiresAtMs?: number;
  readonly createdAtMs: number;
  readonly lastWriteAtMs: number;
  /** The last `Stream-Seq`, if any. */
  readonly streamSeq?: string;
  /** The position in the input that the request names, see `write/inputs.ts`. */
  readonly input?: string;
  /** The subscription that this position belongs to, if that is known. */
  readonly inputOwner?: string;
  /** The limits of the stream, or those of its bucket. */
  readonly retention?: Retention;
  /** If it is a fork: its source, and where it has left that. */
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
    /** Highest accepted number, if the stream knows the producer of the request. */
    readonly producer?: { readonly epoch: number; readonly seq: number };
  }
  | {
    /** `repeated`: a duplicate of an earlier request. Nothing has changed. */
    readonly ok: "appended" | "repeated";
    readonly facts: StreamFacts;
    /** Highest accepted number, if the request had a producer. */
    readonly producer?: { readonly epoch: number; readonly seq: number };
    /** If it was accepted for later. */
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
    /** In the home group: whether the bucket has a fold, which its groups need to know. */
    readonly isFolded?: boolean | undefined;
    /** In the home group: the limits of the bucket's streams, which its groups need to know. */
    readonly retention?: Retention | undefined;
    readonly policy?: BucketPolicy | undefined;
    /**
     * In the home group: whether the bucket is deleted after its subscriptions. Absent before command
     * version 6: it is deleted first.
     */
    readonly isEnding?: boolean | undefined;
  }
  | {
    readonly ok: "reserved";
    readonly token: number;
    /** Whether subscriptions name the path. Absent before command version 6: all groups know them. */
    readonly isNamed?: boolean | undefined;
  }
  /** The outcome of `open_cursors` and `relink_cursors`. Forks at these paths are in other groups. */
  | { readonly ok: "watched"; readonly moved: readonly MovedLink[] }
  | {
    /** References were added. */
    readonly ok: "stored";
    /** Which ranges of the command were applied. The others have changed meanwhile. */
    readonly applied: readonly number[];
    /** Size of the messages in these ranges. */
    readonly bytes: number;
  }
  /** `repeated`: it was already published. Nothing has changed. */
  | { readonly ok: "published"; readonly facts: StreamFacts; readonly repeated: boolean }
  /** The limits of a stream are set. */
  | { readonly ok: "retained"; readonly facts: StreamFacts }
  | {
    readonly ok: "subscribed";
    readonly created: boolean;
    readonly subscription: SubscriptionView;
  }
  | {
    /** Streams with new events for a generation. */
    readonly ok: "offered";
    readonly streams: readonly OfferedStream[];
    readonly more: boolean;
    /** Number of the backlog that has ended, because there were no more events. Otherwise 0. */
    readonly over: number;
    /** How many streams the generation has had before. Absent if it can't go on to others. */
    readonly turn?: number | undefined;
  }
  | {
    readonly ok: "acked";
    /** Streams that aren't in this group, but may be in another one. */
    readonly missing: readonly StreamKey[];
    /** With several leases: the number of the backlog, if there are streams for further workers. Other nodes read this name. */
    readonly run?: number | undefined;
    /** With several leases: whether the event has failed for good. */
    readonly isLost?: boolean | undefined;
    /** The next stream of the generation. */
    readonly next?: OfferedStream | undefined;
    /** The backlog that has ended with that. */
    readonly over?: number | undefined;
    /** Whether the generation has another stream now. */
    readonly isLate?: boolean | undefined;
  }
  /** The state that each dead letter had before the command. */
  | { readonly ok: "letters"; readonly states: readonly LetterState[] }
  /** How many lost messages the home didn't know of. */
  | { readonly ok: "counted"; readonly messages: number }
  | {
    readonly ok: "folding";
    /** Whether there is a new fold. */
    readonly created: boolean;
    readonly version: number;
    /** For a bucket's fold: whether all groups have it. */
    readonly settled: boolean;
  }
  /**
   * The object's number was already used or condemned. Nothing has changed. Upload the object with
   * another number.
   */
  | { readonly ok: "condemned" }
  /** An offset is in a range in an object. Nothing has changed. Try again with a proof. */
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
    /** Whether a recovery may have lost the producer's appends: it hasn't appended since. */
    readonly recovered?: boolean;
    readonly lastStreamSeq?: string;
    /** With `subscription_claimed`. */
    readonly subscription?: SubscriptionView;
  };

/** A path that a subscription names, and the group of the fork there. */
export interface MovedLink {
  readonly key: StreamKey;
  readonly group: number;
}

/** A stream with new events for a worker, with offsets as clients see them. */
export interface OfferedStream {
  readonly key: StreamKey;
  /** Whether it was added by name, not only by a pattern. */
  readonly explicit: boolean;
  readonly acked: number;
  readonly tail: number;
  /** With several leases. */
  readonly incarnation?: string | undefined;
  /** With several leases: 1 for the first time that a worker gets the next event. */
  readonly attempt?: number | undefined;
  /** With several leases: how many have run out with the next event, if any. */
  readonly lostLeases?: number | undefined;
  /** How many bytes of events before `acked` were deleted without an acknowledgement. */
  readonly lost?: number | undefined;
  /** Whether it is one event that was given up, and is processed once more. */
  readonly retry?: boolean | undefined;
  /** Whether its dead letter was resolved before. */
  readonly replay?: boolean | undefined;
  /** If some of its events were copied from elsewhere. */
  readonly lineage?: readonly Ancestor[] | undefined;
  /** Why its next event has failed. */
  readonly error?: string | undefined;
}

/** A published StreamSnapshot and its object. */
export interface StreamSnapshot extends ObjectName {
  /** The position after the last byte that it replaces. */
  readonly offset: number;
  readonly contentType: string;
  readonly digest: string;
}

/** The settings of a subscription. */
export type SubscriptionSettings = Omit<
  CommandOf<"subscribe">,
  "type" | "id" | "links" | "copy" | "adopts"
>;

/** Who works for a subscription: nobody, anyone who takes the wake, or one worker. */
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
  /** Group time of the first of these failures, if known. */
  readonly failingMs?: number | undefined;
  /** What all groups have lost, if anything. The time is a date. */
  readonly loss?: Loss | undefined;
  /** Set while it is held: identifies the subscription that it is a copy of. */
  readonly copyOf?: string | undefined;
  /** Groups with new events. */
  readonly work: readonly number[];
  /** Groups that know of the subscription; undefined if all may. */
  readonly groups?: readonly number[] | undefined;
  /** With `concurrency`: number of workers that have a stream. */
  readonly workers?: number | undefined;
  /** The group with the stream of the lease that `generation` and the fields after it describe. */
  readonly group?: number | undefined;
}
