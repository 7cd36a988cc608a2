/**
 * The commands for subscriptions, and their field types. `apply.ts` lists the handlers.
 *
 * @module
 */

import { command } from "../codec/command_kind.ts";
import {
  flag,
  key,
  list,
  type ObjectOf,
  oneOf,
  optional,
  record,
  rest,
  text,
  uint,
} from "../codec/fields.ts";
import { DELIVERY_KINDS } from "./deliveries.ts";

/**
 * A subscription's id as `bucket/id`. The bucket is empty if the subscription covers all buckets.
 */
const subscription = key;

/** A backlog: a group has new events for a subscription, since the entry with the index `since`. */
export type Backlog = ObjectOf<typeof backlog>;
const backlog = { id: subscription, version: uint, since: uint };

/** A stream that was added to a subscription by name, or removed from it. */
export type LinkChange = ObjectOf<typeof linkChange>;
export const linkChange = { key, linked: flag };

/** How a subscription gives streams to several workers at a time, see `subscriptions/queue.ts`. */
export type ParallelSettings = ObjectOf<typeof parallel>;
const parallel = {
  /** Maximum number of workers. */
  concurrency: uint,
  /** Number of failures after which an event is given up. Absent to retry forever. */
  maxAttempts: optional(uint),
  /** The dead-letter stream, for events that were given up. */
  deadLetters: optional(key),
};

/** A worker's previous lease. It is sent along when the worker asks for another stream. */
export type LastLease = ObjectOf<typeof lastLease>;
const lastLease = {
  generation: uint,
  group: uint,
  /**
   * News from the lease's group. `backlog` identifies its backlog if more streams wait for a worker
   * there. `over` identifies a backlog that has ended there.
   */
  backlog: optional(uint),
  over: optional(uint),
  /** Whether the lease went unused, because its group had no stream to give to the worker. */
  unused: optional(flag),
};

/** How a worker releases a stream. */
export type StreamReturn = ObjectOf<typeof streamReturn>;
const streamReturn = {
  /** `failed`: the worker couldn't process the next event. `expired`: the lease has run out. */
  as: oneOf("done", "failed", "expired"),
  error: optional(text),
  /** Offset of the end of the failed event, if known. */
  until: optional(uint),
  /**
   * The delay before the next attempt, if the worker chose one. This field and the following ones
   * are ignored before command version 12.
   */
  pauseMs: optional(uint),
  /**
   * Whether the failure doesn't count as an attempt. Since command version 21, `expired` with this
   * flag is treated as `done` unless the worker has begun.
   */
  isUncounted: optional(flag),
  givesUp: optional(flag),
};

/**
 * Where a dead letter is stored: the incarnation of its dead-letter stream, and an offset at or
 * after the end of the dead letter.
 */
export type LetterLocation = ObjectOf<typeof letterPlace>;
const letterPlace = { incarnation: text, offset: uint };

/**
 * The failed event that a dead letter refers to, from the offset `from` to the offset `until`.
 * `isTracked` says whether the group has tracked the dead letter from the start (see `letters.ts`).
 */
export type LetterEvent = ObjectOf<typeof letterEvent>;
export const letterEvent = { key, incarnation: text, from: uint, until: uint, isTracked: flag };

/**
 * How many messages were deleted before any worker processed them, plus the time and the stream of
 * the last such deletion.
 */
export type Loss = ObjectOf<typeof loss>;
export const loss = { messages: uint, atMs: uint, key };

/** The commands for subscriptions. They are part of `COMMANDS`. */
export const SUBSCRIPTION_COMMANDS = {
  /** In the home group: creates a subscription, or confirms that it exists as requested. */
  subscribe: command(
    20,
    {
      id: subscription,
      /** Digest of the client's settings. */
      digest: text,
      delivery: oneOf(...DELIVERY_KINDS),
      pattern: optional(text),
      /** The URL to call, if the delivery is a webhook. */
      url: optional(text),
      /** The stream to which the server appends an event to notify workers that there is new work. */
      wakeStream: optional(key),
      leaseMs: uint,
      description: optional(text),
      /** URL of this server for callbacks. */
      origin: text,
      /** Name of the token that created the subscription. Ignored before command version 5. */
      creator: optional(text),
      /** Settings for concurrent workers. Needs command version 6. */
      parallel: optional(record(parallel)),
      /**
       * If set, the subscription also gets existing messages that were appended at or after this
       * group time (0 for all of them). Needs command version 6.
       */
      past: optional(uint),
      /** Set by a restore or a copy, see `copies/subscriptions.ts`. Needs command version 16. */
      copy: optional(record({ of: text, generation: uint, demotes: optional(flag) })),
      /**
       * The version of a copied subscription that hasn't been released yet. If set, the command
       * replaces that subscription's settings. Needs command version 16.
       */
      adopts: optional(uint),
    },
    { links: rest(key) },
  ),

  /** In the home group: adds or removes streams by name. */
  relink: command(
    21,
    {
      id: subscription,
      revision: optional(uint),
      /**
       * Sends the groups the current state of the listed streams again: added to the subscription
       * or not. Ignored before command version 6.
       */
      again: optional(flag),
    },
    { links: rest(record(linkChange)) },
  ),

  /** In the home group: deletes a subscription. */
  unsubscribe: command(22, { id: subscription, revision: optional(uint) }),

  /** Records in the home group that all groups that need this revision have it. */
  settle_subscription: command(23, {
    id: subscription,
    revision: uint,
    /** The groups that got the revision; absent for all. Ignored before command version 6. */
    groups: optional(list(uint)),
  }),

  /** Tells the home group that `group` has new events for these subscriptions. */
  report_pending: command(24, { group: uint }, { backlogs: rest(record(backlog)) }),

  /**
   * Tells the home group that `group` has no events left in the backlog that `since` identifies, or
   * in earlier ones.
   */
  report_drained: command(25, { id: subscription, version: uint, group: uint, since: uint }),

  /** In the home group: changes which worker has the subscription. */
  lease: command(26, {
    id: subscription,
    action: oneOf("wake", "claim", "extend", "finish", "fail", "expire", "reach"),
    generation: uint,
    /**
     * Identifies a notification of workers (a wake). The actions `wake` and `claim` pass a new id,
     * the others the current one.
     */
    wakeId: text,
    worker: optional(text),
    /** For `fail`: how long to wait before the next delivery. */
    delayMs: optional(uint),
    /** For `fail`: the reason, in one line. */
    problem: optional(text),
    /** For `claim` with `concurrency`: the worker's previous lease, which the new one replaces. */
    last: optional(record(lastLease)),
    /**
     * For `claim` with `concurrency`: the groups from which the worker would prefer to get a
     * stream. Ignored before command version 14.
     */
    groups: optional(list(uint)),
  }),

  /** In the streams' groups: creates or updates the group's cursor set for a subscription. */
  open_cursors: command(27, {
    id: subscription,
    version: uint,
    revision: uint,
    home: uint,
    pattern: optional(text),
    wakeStream: optional(key),
    parallel: optional(record(parallel)),
    /** If set, a new subscription also gets existing messages from this group time on. */
    past: optional(uint),
  }, {
    /** Streams that were added by name, if the group needs them. */
    links: rest(key),
  }),

  /** In the streams' groups: removes a subscription. */
  close_cursors: command(28, { id: subscription, revision: uint }),

  /** In the streams' groups: marks these backlogs as reported to their home groups. */
  mark_reported: command(29, {}, { backlogs: rest(record(backlog)) }),

  /**
   * In the streams' groups: assigns streams with new events to a worker's lease, and returns them.
   */
  offer_streams: command(30, {
    id: subscription,
    version: uint,
    generation: uint,
    limit: uint,
    /**
     * With `concurrency`: the folder from which the worker would prefer to get a stream. Ignored
     * before command version 14.
     */
    folder: optional(text),
  }),

  /** In the streams' groups: acknowledges the events of a lease. Uses offsets, not positions. */
  ack: command(
    31,
    {
      id: subscription,
      version: uint,
      generation: uint,
      /**
       * If set, the worker gives up its claim on the stream, and says why. Only with `concurrency`.
       */
      end: optional(record(streamReturn)),
      /** Set when the worker starts processing the events. Only with `concurrency`. */
      begun: optional(flag),
      /** How many streams the lease has had before this one. Needs command version 8. */
      turn: optional(uint),
      /** Asks this group for another stream under the same lease. Needs command version 8. */
      next: optional(flag),
      /** The folder to prefer for `next`. Ignored before command version 14. */
      folder: optional(text),
    },
    { acks: rest(record({ key, offset: uint })) },
  ),

  /**
   * In group 0: sets the cluster's signing keys, as JSON. Only applied if the version is still the
   * current one.
   */
  set_signing_keys: command(32, { version: uint, keys: text }),

  /**
   * In the home groups: allows webhooks again. They are suspended after a recovery, and when a
   * clone of the cluster is running.
   */
  resume: command(33, {
    /**
     * Identifies the other running cluster by its life id (`storage/cold/lives.ts`). Empty if there
     * is no other cluster.
     */
    beside: text,
  }),

  /** In the streams' groups: applies a change to the streams of a subscription. */
  relink_cursors: command(
    39,
    {
      id: subscription,
      version: uint,
      /**
       * The previous revision. Before command version 6, a group that is at a different revision
       * rejects the command.
       */
      since: uint,
      revision: uint,
      /**
       * The subscription's home group, for groups that don't know the subscription yet. Absent if the
       * subscription has a pattern, because all groups know it then.
       */
      home: optional(uint),
      wakeStream: optional(key),
      parallel: optional(record(parallel)),
      past: optional(uint),
    },
    { links: rest(record(linkChange)) },
  ),

  /** In the streams' groups: makes streams available again whose pause after a failure is over. */
  end_pauses: command(41, { id: subscription, version: uint }),

  /** In the streams' groups: skips an event after it was written to the dead-letter stream. */
  give_up: command(42, {
    id: subscription,
    version: uint,
    key,
    incarnation: text,
    /** Positions where the event begins and ends. */
    from: uint,
    to: uint,
    /** Location of the event's dead letter. Ignored before command version 14. */
    place: optional(record(letterPlace)),
  }),

  /**
   * In the home group: changes a subscription's settings, unless the command's revision is
   * outdated.
   */
  configure: command(45, {
    id: subscription,
    revision: uint,
    digest: text,
    url: optional(text),
    leaseMs: uint,
    description: optional(text),
    parallel: optional(record(parallel)),
  }),

  /** In the streams' groups: finds existing messages for a new subscription, see `past.ts`. */
  backfill: command(46, { id: subscription, version: uint, mark: uint }),

  /** In the streams' groups: queues events for another attempt. Uses offsets, not positions. */
  retry: command(
    47,
    { id: subscription, version: uint },
    { events: rest(record({ key, incarnation: text, from: uint, until: uint })) },
  ),

  /**
   * In the streams' groups: retries, replays or discards dead letters. `forget` is for letters that
   * have been deleted. Supersedes the `retry` command.
   */
  change_letters: command(
    53,
    {
      id: subscription,
      version: uint,
      action: oneOf("retry", "replay", "discard", "forget"),
      place: record(letterPlace),
    },
    { events: rest(record(letterEvent)) },
  ),

  /**
   * Tells the home group how many messages `group` has deleted so far before a worker had processed
   * them. `loss.atMs` is wall-clock time.
   */
  report_loss: command(54, { id: subscription, version: uint, group: uint, loss: record(loss) }),
};
