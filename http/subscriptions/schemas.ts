/**
 * Describes the routes of subscriptions, and their webhooks, for OpenAPI.
 *
 * @module
 */

import { STREAMS_PER_WAKE_MAX } from "../../node/subscriptions/subscriptions.ts";
import { DEAD_LETTER_LIST, EVENTS_RETRIED, EVENT_ID, LOST } from "../../protocol/admin/schemas/subscriptions.ts";
import { DELIVERY_KINDS } from "../../protocol/delivery_kinds.ts";
import type { ErrorCode } from "../../protocol/mod.ts";
import { PATTERN_LENGTH_MAX } from "../../stream/mod.ts";
import { type Description, type Feature, header, inPath, inQuery, json, jsonBody, required, type SentError } from "../openapi/description.ts";
import { sentError } from "../openapi/errors.ts";
import { OFFSET, about, choice, flag, integer, list, named, nullable, number, object, optional, text, time, type Schema } from "../../protocol/schema.ts";
import { position } from "../openapi/terms.ts";
import { PROTOCOL_CODES, TEXT_LENGTH_MAX } from "./requests.ts";
import { CONCURRENCY_MAX } from "./settings.ts";

/** Errors with the codes of the protocol. */
function errors(...codes: ErrorCode[]): SentError[] {
  return codes.map((code) => ({ ...sentError(code), code: PROTOCOL_CODES[code] ?? code }));
}

const USUAL = errors("invalid_subscription", "subscription_not_found");
const OF_PAGES = errors("stream_not_found", "offset_not_boundary", "offset_beyond_tail");
const OF_SETTINGS = errors(
  ...["webhook_url_rejected", "subscription_exists", "subscription_limit"] as const,
  ...["subscription_busy", "bucket_not_found", "bucket_busy", "path_reserved"] as const,
);

const ID = inPath(
  "id",
  text("The name of the subscription.", { minLength: 1, maxLength: 256, examples: ["bot"] }),
);
const PATH = text(undefined, { minLength: 1, examples: ["chats/1"] });
const PATHS = list(PATH, "Paths of streams.", { maxItems: 1_000 });

const TYPE = choice(DELIVERY_KINDS, "Whether workers get webhooks, or claim their work.");
const PATTERN = text("Streams whose paths match, where `*` is a segment and `**` any number.", {
  maxLength: PATTERN_LENGTH_MAX,
});
const URL_OF_WEBHOOK = text("Where webhooks go.", { format: "uri" });
const WAKE_STREAM = about(PATH, "With `pull-wake`: the stream that says when there is work.");
const LEASE = integer("How long a worker keeps its streams without a sign of life.", {
  minimum: 1_000,
  maximum: 600_000,
});
const DESCRIPTION = text("Any text, for people.", { maxLength: TEXT_LENGTH_MAX });
const CONCURRENCY = integer("Lets this many workers work at a time, each on one stream.", {
  minimum: 1,
  maximum: CONCURRENCY_MAX,
});
const ATTEMPTS = integer("With `dead_letter_stream`: how often an event is tried.", {
  minimum: 1,
  maximum: 1_000,
});
const DEAD_LETTERS = about(PATH, "With `concurrency`: the stream for events that are given up.");

const CHANGEABLE = {
  webhook: optional(object({ url: URL_OF_WEBHOOK })),
  lease_ttl_ms: optional(LEASE),
  description: optional(nullable(DESCRIPTION)),
  concurrency: optional(nullable(CONCURRENCY)),
  max_attempts: optional(nullable(ATTEMPTS)),
  dead_letter_stream: optional(nullable(DEAD_LETTERS)),
};

const SETTINGS = named(
  "SubscriptionSettings",
  object(
    {
      type: TYPE,
      pattern: optional(nullable(PATTERN)),
      streams: optional(PATHS),
      wake_stream: optional(WAKE_STREAM),
      since: optional(nullable(
        text("Also delivers existing messages: `beginning`, a time, or a duration such as `10m`."),
      )),
      ...CHANGEABLE,
    },
    "Needs `pattern` or `streams`, and depending on the type, `webhook` or `wake_stream`.",
    { examples: [{ type: "pull-wake", pattern: "chats/*", wake_stream: "wakes/bot" }] },
  ),
);

const STREAMS = {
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
      retry: optional(flag("These events were given up before. Read only up to `tail_offset`.")),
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
      lost_bytes: optional(
        integer("The size of events that were deleted before they were processed."),
      ),
      last_error: optional(text("Why its next event has failed.")),
    }),
  )),
  more_streams: optional(flag("There are more streams than this list can have.")),
};

const SUMMARY = {
  id: text("Its name."),
  type: TYPE,
  pattern: nullable(PATTERN),
  wake_stream: nullable(WAKE_STREAM),
  concurrency: optional(CONCURRENCY),
  max_attempts: optional(ATTEMPTS),
  dead_letter_stream: optional(DEAD_LETTERS),
  created_at: time("When it was created."),
  status: choice(["active", "failed"], "`failed` if the last wake has failed."),
  description: nullable(DESCRIPTION),
};


const SUBSCRIPTION = named(
  "Subscription",
  object({
    ...SUMMARY,
    subscription_id: text("The same as `id`."),
    ...STREAMS,
    webhook: nullable(object({
      url: text("Where webhooks go."),
      signing: object({
        alg: choice(["ed25519"]),
        kid: text("The key that signs them now."),
        jwks_url: text("Where the public keys are."),
      }),
    })),
    lease_ttl_ms: LEASE,
    streams_pending: optional(integer("Streams with new events. Only absent with `limit=0`.")),
    messages_waiting: optional(integer("Messages that no worker has begun.")),
    messages_running: optional(integer("Messages that workers have now.")),
    workers: optional(integer("Workers with a lease. Only absent with `limit=0`.")),
    streams_failing: optional(integer("Streams whose next event fails. They are listed first.")),
    given_up: optional(integer("Events that were given up.")),
    last_error: optional(nullable(text("Why the last wake or event has failed."))),
    failing_since: optional(nullable(time("Since when wakes or events have been failing."))),
    ...LOST,
    ignored_settings: optional(list(text(), "Settings in the request that have no effect.")),
  }),
);

const WAKE = {
  wake_id: text("Identifies the lease, together with `generation`."),
  generation: integer("Grows with each lease, so you can use it as the epoch of a producer."),
};

const CLAIM = named(
  "Claim",
  object({
    ...WAKE,
    token: text("The bearer token for `ack` and `release`."),
    ...STREAMS,
    lease_ttl_ms: LEASE,
  }),
);

const ACKNOWLEDGE: Omit<Description, "id"> = {
  details: "Without `done`, this extends the lease.",
  security: ["workerToken"],
  parameters: [ID],
  body: jsonBody(named(
    "Acknowledgement",
    object({
      ...WAKE,
      acks: optional(list(
        object({ stream: PATH, offset: position("Events before it are processed.", "-1") }),
        "How far you are in each stream.",
        { maxItems: STREAMS_PER_WAKE_MAX },
      )),
      done: optional(flag("Ends the lease.")),
      begun: optional(flag(
        "With `concurrency`: send it before each attempt after the first, so that only real " +
          "attempts count.",
      )),
      next: optional(flag("With `concurrency` and `done`: claims the next stream at once.")),
      failed: optional(object({
        error: optional(text("The reason, for people.")),
        end_offset: optional(position("Where the event ends, unless it is one message.")),
        retry_after_ms: optional({
          ...number("Tries it again after this time, which is at least 100 ms and at most a day."),
          minimum: 0,
        }),
        counts: optional(flag("With `retry_after_ms`: `false` if this attempt doesn't count.")),
        give_up: optional(flag("Gives the event up at once.")),
      }, "With `concurrency` and `done`: the next event can't be processed.")),
    }),
  )),
  responses: {
    200: json(
      "The positions are stored.",
      named(
        "Acknowledged",
        object({
          ok: flag("Always `true`."),
          next_wake: flag("Whether there are more events."),
          given_up: optional(flag("This was the last attempt at the event that failed.")),
          next: optional(about(CLAIM, "With `next`: a waiting stream, with a token of its own.")),
        }),
      ),
    ),
  },
  errors: [...USUAL, ...errors("unauthorized", "subscription_fenced", "offset_beyond_tail")],
};




/** Whether a retry includes resolved letters. */
export const REPLAY: Schema = flag("Also runs the events of resolved letters.");


/** Where a retry begins. */
export const RETRY_FROM: Schema = position(
  "Begins at this offset of the `dead_letter_stream`, instead of its start.",
  "-1",
);

/** Subscriptions. */
export const SUBSCRIPTION_SCHEMAS: Feature = {
  title: "Subscriptions",
  routes: {
    "GET /__ds/subscriptions": {
      id: "listSubscriptions",
      responses: {
        200: json(
          "The subscriptions.",
          object({
            subscriptions: list(named(
              "ListedSubscription",
              object({
                ...SUMMARY,
                webhook: nullable(object({ url: text("Where webhooks go.") })),
                creator: nullable(text("The name of the token that created it.")),
              }),
            )),
          }),
        ),
      },
    },
    "PUT /__ds/subscriptions/{id}": {
      id: "createSubscription",
      parameters: [ID, header("Stream-Copy-Of", text("For `ursulactl`: creates a held copy."))],
      body: jsonBody(SETTINGS),
      responses: {
        201: json("The subscription is new.", SUBSCRIPTION),
        200: json("It exists with the same settings.", SUBSCRIPTION),
      },
      errors: [...USUAL, ...OF_SETTINGS],
    },
    "PATCH /__ds/subscriptions/{id}": {
      id: "changeSubscription",
      details: "Events that wait stay.",
      parameters: [ID],
      body: jsonBody(
        named(
          "SubscriptionChange",
          object(
            { ...CHANGEABLE, lease_ttl_ms: optional(nullable(LEASE)) },
            "`null` resets a setting.",
            { additionalProperties: false },
          ),
        ),
      ),
      responses: { 200: json("The subscription after the change.", SUBSCRIPTION) },
      errors: [...USUAL, ...OF_SETTINGS],
    },
    "GET /__ds/subscriptions/{id}": {
      id: "getSubscription",
      parameters: [
        ID,
        inQuery("prefix", text("Lists only streams whose paths start with this.")),
        inQuery(
          "limit",
          text("With `0`, returns only settings and losses, which is cheap enough to poll."),
        ),
      ],
      responses: { 200: json("The subscription.", SUBSCRIPTION) },
      errors: USUAL,
    },
    "DELETE /__ds/subscriptions/{id}": {
      id: "deleteSubscription",
      parameters: [ID],
      responses: { 204: { meaning: "It is deleted, or didn't exist." } },
      errors: [...USUAL, ...errors("subscription_busy")],
    },
    "POST /__ds/subscriptions/{id}/streams": {
      id: "addSubscribedStreams",
      parameters: [ID],
      body: jsonBody(object({ streams: PATHS })),
      responses: { 204: { meaning: "The subscription has these streams." } },
      errors: [...USUAL, ...errors("subscription_limit", "subscription_busy")],
    },
    "DELETE /__ds/subscriptions/{id}/streams/{path}": {
      id: "removeSubscribedStream",
      parameters: [ID, inPath("path", about(PATH, "A stream that was added by name."))],
      responses: { 204: { meaning: "It only has the stream now if its pattern matches." } },
      errors: [...USUAL, ...errors("subscription_busy")],
    },
    "POST /__ds/subscriptions/{id}/claim": {
      id: "claim",
      details: "With `concurrency`, a claim has one stream.",
      parameters: [ID],
      body: jsonBody(object({
        worker: text("Your name, for people.", { minLength: 1, maxLength: TEXT_LENGTH_MAX }),
      })),
      responses: { 200: json("You have the lease.", CLAIM) },
      errors: [
        ...USUAL,
        ...errors("subscription_claimed", "subscription_idle", "subscription_fenced"),
        ...errors("subscription_busy"),
      ],
    },
    "POST /__ds/subscriptions/{id}/ack": { id: "acknowledge", ...ACKNOWLEDGE },
    "POST /__ds/subscriptions/{id}/release": {
      id: "release",
      security: ["workerToken"],
      parameters: [ID],
      body: jsonBody(object(WAKE)),
      responses: { 204: { meaning: "The lease has ended." } },
      errors: ACKNOWLEDGE.errors,
    },
    "GET /__ds/subscriptions/{id}/failed": {
      id: "listDeadLetters",
      parameters: [ID, inQuery("from", RETRY_FROM)],
      responses: { 200: json("A page of letters, oldest first.", DEAD_LETTER_LIST) },
      errors: [...USUAL, ...OF_PAGES],
    },
    "POST /__ds/subscriptions/{id}/retry": {
      id: "retryEvents",
      parameters: [ID],
      body: jsonBody(object({ from: optional(RETRY_FROM), replay: optional(REPLAY) })),
      responses: { 200: json("Workers get the events again.", EVENTS_RETRIED) },
      errors: [
        ...USUAL,
        ...OF_PAGES,
        ...errors("offset_trimmed"),
      ],
    },
    "POST /__ds/subscriptions/{id}/discard": {
      id: "discardDeadLetter",
      parameters: [ID],
      body: jsonBody(object({ id: EVENT_ID, from: optional(RETRY_FROM) })),
      responses: { 200: json("The letter is resolved if it is in this page.", EVENTS_RETRIED) },
      errors: [
        ...USUAL,
        ...OF_PAGES,
        ...errors("subscription_claimed", "upgrade_unfinished"),
      ],
    },
    "POST /__ds/subscriptions/{id}/callback": { id: "acknowledgeWebhook", ...ACKNOWLEDGE },
    "GET /__ds/jwks.json": {
      id: "getWebhookKeys",
      responses: {
        200: {
          meaning: "The keys, as a JSON Web Key Set.",
          content: {
            "application/jwk-set+json": named(
              "WebhookKeys",
              object({
                keys: list(object({
                  kid: text("As in `Webhook-Signature`."),
                  x: text("The public key, in Base64url."),
                  kty: choice(["OKP"]),
                  crv: choice(["Ed25519"]),
                  use: choice(["sig"]),
                  alg: choice(["EdDSA"]),
                })),
              }),
            ),
          },
        },
      },
    },
  },
  webhooks: {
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
          "You have the lease. After an error or no response, the webhook is sent again.",
          object({ done: optional(flag("Acknowledges all events, and ends the lease.")) }),
        ),
      },
    },
  },
};
