/** Schemas of webhooks, and schemas shared by subscription routes and the admin API. @module */

import { LOST } from "../../protocol/admin/schemas/subscriptions.ts";
import { header, json, jsonBody, required, type Webhooks } from "../openapi/description.ts";
import {
  about,
  choice,
  flag,
  integer,
  list,
  named,
  object,
  OFFSET,
  optional,
  type Schema,
  text,
} from "../../protocol/schema.ts";
import { position } from "../openapi/terms.ts";
import { LEASE_MS } from "./settings.ts";

/** The length of a lease, in ms. */
export const LEASE: Schema = integer(
  "How long a worker keeps its streams without a heartbeat, like a visibility timeout.",
  {
    minimum: LEASE_MS.min,
    maximum: LEASE_MS.max,
  },
);

/** The streams of a subscription, a claim or a webhook. */
export const STREAMS = {
  streams: list(named(
    "SubscribedStream",
    object({
      path: text("Its path."),
      link_type: choice(["explicit", "glob"], "Whether it was added by name, or matches."),
      acked_offset: about(OFFSET, "Read from here."),
      tail_offset: about(OFFSET, "Its end."),
      has_pending: flag("Whether it has new events."),
      incarnation: optional(text("Send it with your read, in case the stream was replaced.")),
      attempt: optional(integer("Counts the attempts at its next event.")),
      lost_leases: optional(integer(
        "How often its next event has lost its worker. Acknowledge with `begun` before you run it, and from 2 on, run it alone.",
      )),
      retry: optional(
        flag("These events are retried dead letters. Read only up to `tail_offset`."),
      ),
      replay: optional(flag("Their dead letter was resolved, and a replay runs them again.")),
      lineage: optional(list(
        object({
          incarnation: text("The stream that the events were first appended to."),
          shift: integer("Their offsets there, minus those here.", { minimum: undefined }),
          min_offset: text("The first offset here for which `shift` holds."),
          end_offset: text("Where the events end here."),
        }),
        "After a restore or a copy, an event has its id from the first entry that ends after its start.",
      )),
      recovery: optional(text(
        "If the stream was recovered from a backup: the id of the recovery that `tail_offset` is from.",
      )),
      lost_bytes: optional(
        integer("The size of events that were deleted before they were processed."),
      ),
      lacks_beginning: optional(flag(
        "A subscription from the beginning has found its first messages deleted, without a snapshot for them. Set until the first acknowledgement.",
      )),
      last_error: optional(text("Why its next event has failed.")),
    }),
  )),
  more_streams: optional(flag("There are more streams than this list can have.")),
};

/** The fields that identify a lease. */
export const WAKE = {
  wake_id: text("Identifies the lease, together with `generation`."),
  generation: integer(
    "Grows with each lease, so you can use it as the epoch of a producer (a fencing token).",
  ),
};

/** The schema of the option that makes a retry also redeliver dead letters marked as resolved. */
export const REPLAY: Schema = flag("Also redelivers resolved dead letters.");

/** The offset in the dead-letter stream at which a retry begins. */
export const RETRY_FROM: Schema = position(
  "Begins at this offset of the `dead_letter_stream`, instead of its start.",
  "-1",
);

/** The requests that the server sends to the receivers of webhooks. */
export const SUBSCRIPTION_WEBHOOKS: Webhooks = {
  wake: {
    id: "wake",
    summary: "Streams of a subscription have new events",
    parameters: [
      required(header(
        "Webhook-Signature",
        text(
          "`t=SECONDS,kid=KEY,ed25519=SIGNATURE`, which signs the seconds, a dot and the body.",
        ),
      )),
    ],
    body: jsonBody(named(
      "Webhook",
      object({
        subscription_id: text("The name of the subscription."),
        ...WAKE,
        lease_ttl_ms: LEASE,
        ...STREAMS,
        ...LOST,
        callback_url: text("Where to acknowledge events."),
        callback_token: text("The bearer token for that."),
      }),
    )),
    responses: {
      200: json(
        "You keep the lease. Only `done` or a callback acknowledges events. After an error or no " +
          "response, the webhook is retried.",
        object({ done: optional(flag("Acknowledges all events, and ends the lease.")) }),
      ),
    },
  },
};
