/**
 * Describes the admin routes for subscriptions for OpenAPI.
 *
 * @module
 */

import type { SubscriptionStatus, WebhooksResumed } from "../../../protocol/admin/api.ts";
import { DELIVERY_KINDS } from "../../../stream/mod.ts";
import { type Feature, inQuery, json, required } from "../../openapi/description.ts";
import {
  choice,
  flag,
  integer,
  list,
  named,
  nullable,
  number,
  object,
  optional,
  text,
  time,
} from "../../openapi/schema.ts";
import {
  EVENT_ID,
  LETTERS,
  LOST,
  REPLAY,
  RETRIED,
  RETRY_FROM,
} from "../../subscriptions/schemas.ts";

const OF_LETTERS = [
  required(inQuery("id", text("The name of the subscription.", { examples: ["bot"] }))),
  inQuery("bucket", text("Its bucket, if it has one.")),
  inQuery("from", RETRY_FROM),
];
const LETTER_ERRORS = [
  "invalid_subscription",
  "subscription_not_found",
  "invalid_offset",
  "stream_not_found",
  "offset_not_boundary",
  "offset_beyond_tail",
] as const;

const STATUS = named(
  "SubscriptionStatus",
  object<SubscriptionStatus>({
    bucket: nullable(text("Its bucket; `null` if it can have streams of all buckets.")),
    id: text("Its name."),
    type: choice(DELIVERY_KINDS),
    state: choice(
      ["idle", "waking", "working", "failing", "paused"],
      "`paused` means that its webhooks wait until an operator resumes them.",
    ),
    streams_pending: integer("Streams with new events."),
    messages_waiting: optional(integer("Messages that no worker has begun.")),
    messages_running: optional(integer("Messages that workers have now.")),
    oldest_event_ms: number("How long the oldest event has been waiting."),
    holder: nullable(text("The worker that has the lease.")),
    lease_until: nullable(time("When the lease ends, unless the worker extends it.")),
    next_attempt_at: nullable(time("When a wake that has failed is repeated.")),
    last_error: nullable(text("Why the last wake or event has failed.")),
    failing_since: nullable(time("Since when wakes or events have been failing.")),
    url: nullable(text("Where webhooks go.")),
    creator: nullable(text("The name of the token that created it.")),
    concurrency: optional(integer("How many workers it can have.")),
    workers: optional(integer("How many of them have a stream.")),
    ...LOST,
    streams_failing: optional(integer("Streams whose next event fails.")),
    given_up: optional(integer("Events that were given up.")),
  }),
);

const HELD_STREAMS = optional(integer("Streams with jobs that a restore or a copy has held."));
const HELD = optional(integer("Messages for later that are held, if there are any."));

/** The subscriptions of all buckets. */
export const SUBSCRIPTION_ADMIN_SCHEMAS: Feature = {
  title: "Subscriptions",
  routes: {
    "GET /__ursula/subscriptions": {
      id: "listSubscriptions",
      responses: {
        200: json(
          "All subscriptions.",
          object({ subscriptions: list(STATUS), held_messages: HELD, held_streams: HELD_STREAMS }),
        ),
      },
    },
    "POST /__ursula/subscriptions/resume": {
      id: "resumeWebhooks",
      responses: {
        200: json(
          "Webhooks are sent again.",
          object<WebhooksResumed>({
            subscriptions: integer("Subscriptions that waited for this."),
            held_streams: HELD_STREAMS,
            held_messages: optional(
              integer("Messages for later that were held, if there were any."),
            ),
            recovered: flag("Whether they waited because of a recovery from a backup."),
            beside: nullable(text("The id of a copy of the cluster that they waited for.")),
          }),
        ),
      },
    },
    "POST /__ursula/subscriptions/retry": {
      id: "retryEvents",
      parameters: [...OF_LETTERS, inQuery("replay", REPLAY)],
      responses: { 200: json("Workers get the events again.", RETRIED) },
      errors: [...LETTER_ERRORS, "offset_trimmed"],
    },
    "GET /__ursula/subscriptions/failed": {
      id: "listDeadLetters",
      parameters: OF_LETTERS,
      responses: { 200: json("A page of letters, oldest first.", LETTERS) },
      errors: LETTER_ERRORS,
    },
    "POST /__ursula/subscriptions/discard": {
      id: "discardDeadLetter",
      parameters: [...OF_LETTERS, required(inQuery("event", EVENT_ID))],
      responses: { 200: json("The letter is resolved if it is in this page.", RETRIED) },
      errors: [...LETTER_ERRORS, "subscription_claimed", "upgrade_unfinished"],
    },
    "POST /__ursula/webhook-key": {
      id: "rotateWebhookKey",
      responses: {
        200: json("Webhooks get the new key.", object({ kid: text("The id of the new key.") })),
      },
    },
  },
};
