/** Schemas and types for subscriptions and dead letters. @module */

import {
  about,
  choice,
  flag,
  type Infer,
  integer,
  list,
  named,
  nullable,
  number,
  object,
  type ObjectOf,
  OFFSET,
  optional,
  text,
  time,
} from "../../schema.ts";

const PAGE = {
  next_offset: text("Send it as `from` while there are `more`."),
  more: flag("Whether the `dead_letter_stream` has more events."),
};
/** The id of an event. */
export const EVENT_ID = text("The id of the event.");
/** The fields for a subscription's lost messages, shared with webhooks and the admin API. */
export const LOST = {
  messages_lost: optional(
    integer("About how many messages retention or expiry has deleted unprocessed."),
  ),
  last_lost_at: optional(nullable(time("When the last one was lost."))),
  last_lost_stream: optional(nullable(text("The path of its stream."))),
};

/** Messages that retention or expiry deleted before a subscription had processed them. */
export type LostMessages = Required<ObjectOf<typeof LOST>>;

/** An event that was moved to the dead-letter queue. */
export type DeadLetter = Infer<typeof DEAD_LETTER>;
export const DEAD_LETTER = named(
  "DeadLetter",
  object({
    id: EVENT_ID,
    status: choice(
      ["open", "resolved"],
      "Resolved by a retry that succeeds, a discard, or the deletion of the event.",
    ),
    discarded: optional(flag("Present if a discard has resolved it.")),
    retryable: flag("Whether a replay would run it now."),
    stream: text("The path of the event's stream."),
    incarnation: text("The incarnation of that stream."),
    offset: about(OFFSET, "Where the event begins."),
    end_offset: about(OFFSET, "Where it ends."),
    attempts: integer("The number of attempts before it became a dead letter."),
    error: text("Why it became a dead letter."),
    failed_at: nullable(time("When it became a dead letter, if that is known.")),
    retry_error: optional(text("While it is open: the shortened error of its last failed retry.")),
    retry_failed_at: optional(time("When that retry failed.")),
  }),
);

/** A subscription's dead letters (failed events) in one page of its dead-letter stream. */
export type DeadLetterList = Infer<typeof DEAD_LETTER_LIST>;
export const DEAD_LETTER_LIST = named(
  "DeadLetterList",
  object({
    letters: list(DEAD_LETTER),
    ...PAGE,
  }),
);

/**
 * The result of retrying or discarding dead letters. `gone` counts the events that were deleted or
 * are already queued.
 */
export type EventsRetried = Infer<typeof EVENTS_RETRIED>;
export const EVENTS_RETRIED = named(
  "EventsRetried",
  object({
    events: integer("Events that workers get again, or that are discarded."),
    gone: integer("Events that don't exist any more, or wait already."),
    resolved: optional(
      integer("Dead letters that were resolved before."),
    ),
    ...PAGE,
  }),
);

const HELD_STREAMS = optional(integer("Streams with jobs that a restore or a copy has held."));
const HELD = optional(integer("Scheduled messages that are held, if there are any."));

/** A subscription, and what its workers do. */
export type SubscriptionStatus = Infer<typeof SUBSCRIPTION_STATUS>;
export const SUBSCRIPTION_STATUS = named(
  "SubscriptionStatus",
  object({
    bucket: nullable(text("Its bucket; `null` if it can have streams of all buckets.")),
    id: text("Its name."),
    type: choice(["webhook", "pull-wake"]),
    state: choice(
      ["idle", "waking", "working", "failing", "paused"],
      "`paused` means that its webhooks wait until an operator resumes them.",
    ),
    streams_pending: integer("Streams with new events."),
    messages_waiting: optional(
      integer("The estimated backlog: messages that no worker has started."),
    ),
    messages_running: optional(integer("Messages that workers have now, also estimated.")),
    oldest_event_ms: number("Consumer lag: how long the oldest event has been waiting."),
    holder: nullable(text("The worker that has the lease.")),
    lease_until: nullable(time("When the lease ends, unless the worker extends it.")),
    next_attempt_at: nullable(time("When a failed wake is retried.")),
    last_error: nullable(text("Why the last wake or event has failed.")),
    failing_since: nullable(time("Since when wakes or events have been failing.")),
    url: nullable(text("Where webhooks go.")),
    creator: nullable(text("The name of the token that created it.")),
    concurrency: optional(integer("How many workers it can have.")),
    workers: optional(integer("How many of them have a stream.")),
    ...LOST,
    streams_failing: optional(integer("Streams whose next event fails.")),
    given_up: optional(integer("Events that were moved to the dead-letter queue.")),
    snapshots_pending: optional(
      integer(
        "Streams with a pending snapshot that waits for this subscription, if there are any.",
      ),
    ),
    pending_snapshots: optional(list(
      object({
        stream: text("The name of the stream, with its bucket."),
        offset: about(OFFSET, "The offset of its newest pending snapshot."),
      }),
      "Up to ten of those streams.",
    )),
  }),
);

/** All subscriptions of the cluster. */
export type SubscriptionList = Infer<typeof SUBSCRIPTION_LIST>;
export const SUBSCRIPTION_LIST = object({
  subscriptions: list(SUBSCRIPTION_STATUS),
  held_messages: HELD,
  held_streams: HELD_STREAMS,
});

/** Webhooks are being sent again. */
export type WebhooksResumed = Infer<typeof WEBHOOKS_RESUMED>;
export const WEBHOOKS_RESUMED = object({
  subscriptions: integer("Subscriptions that waited for this."),
  held_streams: HELD_STREAMS,
  held_messages: optional(
    integer("Scheduled messages that were held, if there were any."),
  ),
  recovered: flag("Whether they waited because of a recovery from a backup."),
  beside: nullable(text("The id of a clone of the cluster that they waited for.")),
});

/** The node signs webhooks with a new key. */
export type WebhookKeyRotated = Infer<typeof WEBHOOK_KEY_ROTATED>;
export const WEBHOOK_KEY_ROTATED = object({ kid: text("The id of the new key.") });
