import { STREAMS_PER_WAKE_MAX } from "../../node/subscriptions/subscriptions.ts";
import {
  DEAD_LETTER_LIST,
  EVENT_ID,
  EVENTS_RETRIED,
  LOST,
} from "../../protocol/admin/schemas/subscriptions.ts";
import type { ErrorCode } from "../../protocol/mod.ts";
import {
  about,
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
} from "../../protocol/schema.ts";
import { DELIVERY_KINDS, PATTERN_LENGTH_MAX } from "../../stream/mod.ts";
import {
  EVERYBODY,
  READ_CHECKED_BY_ROUTE,
  type Routes,
  WRITE_CHECKED_BY_ROUTE,
} from "../action.ts";
import { OPERATION } from "../exchange.ts";
import {
  type Description,
  header,
  inPath,
  inQuery,
  json,
  jsonBody,
  type SentError,
} from "../openapi/description.ts";
import { sentError } from "../openapi/errors.ts";
import { position } from "../openapi/terms.ts";
import type { SubscriptionsContext } from "./context.ts";
import { changeOne, failed, retry } from "./letters.ts";
import { listSubscriptions } from "./list.ts";
import {
  changeSubscription,
  deleteSubscription,
  getSubscription,
  linkStreams,
  putSubscription,
  unlinkStream,
  webhookKeys,
} from "./manage.ts";
import { PROTOCOL_CODES, TEXT_LENGTH_MAX } from "./requests.ts";
import { LEASE, REPLAY, RETRY_FROM, STREAMS, WAKE } from "./schemas.ts";
import { ATTEMPTS_MAX, CONCURRENCY_MAX } from "./settings.ts";
import { acknowledge, claim, release } from "./work.ts";

/** Describes errors by the codes that the protocol has for them. */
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
const DESCRIPTION = text("A free-form description.", { maxLength: TEXT_LENGTH_MAX });
const CONCURRENCY = integer("The maximum number of concurrent workers, each on one stream.", {
  minimum: 1,
  maximum: CONCURRENCY_MAX,
});
const ATTEMPTS = integer("With `dead_letter_stream`: the maximum number of attempts per event.", {
  minimum: 1,
  maximum: ATTEMPTS_MAX,
});
const DEAD_LETTERS = about(
  PATH,
  "With `concurrency`: the stream that serves as the dead-letter queue.",
);

const CHANGEABLE = {
  webhook: optional(object({ url: URL_OF_WEBHOOK }, "Only for the type `webhook`.")),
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
        text(
          "Also delivers existing messages: `beginning`, a time, or a duration such as `10m`. " +
            "Only `beginning` starts before a snapshot, where a read gets 410.",
        ),
      )),
      ...CHANGEABLE,
    },
    "Needs `pattern` or `streams`, and depending on the type, `webhook` or `wake_stream`.",
    { examples: [{ type: "pull-wake", pattern: "chats/*", wake_stream: "wakes/bot" }] },
  ),
);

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
    messages_waiting: optional(
      integer("The estimated backlog: messages that no worker has started."),
    ),
    messages_running: optional(integer("Messages that workers have now, also estimated.")),
    workers: optional(integer("Workers with a lease. Only absent with `limit=0`.")),
    streams_failing: optional(integer(
      "Streams whose next event fails, regardless of `prefix`. " +
        "Only a stream whose path equals `prefix` is listed before them.",
    )),
    given_up: optional(integer("Events that were moved to the dead-letter queue.")),
    last_error: optional(nullable(text("Why the last wake or event has failed."))),
    failing_since: optional(nullable(time("Since when wakes or events have been failing."))),
    ...LOST,
    ignored_settings: optional(list(text(), "Settings in the request that have no effect.")),
  }),
);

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
  details: "Without `done`, this is a heartbeat that extends the lease.",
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
        error: optional(text("The reason, in human-readable form.")),
        end_offset: optional(position("Where the event ends, unless it is one message.")),
        retry_after_ms: optional({
          ...number(
            "Retries the event after this time, which is at least 100 ms and at most a day.",
          ),
          minimum: 0,
        }),
        counts: optional(flag("With `retry_after_ms`: `false` if this attempt doesn't count.")),
        give_up: optional(flag("Moves the event to the dead-letter queue immediately.")),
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

/** Routes of subscriptions, for those who manage them and for their workers. */
export const SUBSCRIPTION_ROUTES: Routes<SubscriptionsContext> = {
  "/__ds/subscriptions": {
    GET: {
      id: "listSubscriptions",
      purpose: "[List subscriptions that the token covers](#subscriptions)",
      access: READ_CHECKED_BY_ROUTE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.subscription,
      handle: listSubscriptions,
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
  },
  "/__ds/subscriptions/{id}": {
    PUT: {
      id: "createSubscription",
      purpose: "[Create a subscription](#subscriptions)",
      access: WRITE_CHECKED_BY_ROUTE,
      stores: "elsewhere",
      open: "briefly",
      operation: OPERATION.subscription,
      handle: putSubscription,
      parameters: [ID, header("Stream-Copy-Of", text("For `ursulactl`: creates a held copy."))],
      body: jsonBody(SETTINGS),
      responses: {
        201: json("The subscription is new.", SUBSCRIPTION),
        200: json("It exists with the same settings.", SUBSCRIPTION),
      },
      errors: [...USUAL, ...OF_SETTINGS],
    },
    PATCH: {
      id: "changeSubscription",
      purpose: "[Change the settings of a subscription](#subscriptions)",
      access: WRITE_CHECKED_BY_ROUTE,
      stores: "elsewhere",
      open: "briefly",
      operation: OPERATION.subscription,
      handle: changeSubscription,
      details: "Pending events are kept.",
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
      errors: [...USUAL, ...OF_SETTINGS, ...errors("dead_letters_open")],
    },
    GET: {
      id: "getSubscription",
      purpose: "[Get a subscription and its streams](#subscriptions)",
      access: READ_CHECKED_BY_ROUTE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.subscription,
      handle: getSubscription,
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
    DELETE: {
      id: "deleteSubscription",
      purpose: "[Delete a subscription](#subscriptions)",
      access: WRITE_CHECKED_BY_ROUTE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.subscription,
      handle: deleteSubscription,
      parameters: [ID],
      responses: { 204: { meaning: "It is deleted, or didn't exist." } },
      errors: [...USUAL, ...errors("subscription_busy")],
    },
  },
  "/__ds/subscriptions/{id}/streams": {
    POST: {
      id: "addSubscribedStreams",
      purpose: "[Add streams to a subscription](#subscriptions)",
      access: WRITE_CHECKED_BY_ROUTE,
      stores: "elsewhere",
      open: "briefly",
      operation: OPERATION.subscription,
      handle: linkStreams,
      parameters: [ID],
      body: jsonBody(object({ streams: PATHS })),
      responses: { 204: { meaning: "The subscription has these streams." } },
      errors: [...USUAL, ...errors("subscription_limit", "subscription_busy")],
    },
  },
  "/__ds/subscriptions/{id}/streams/{path}": {
    DELETE: {
      id: "removeSubscribedStream",
      purpose: "[Remove a stream from a subscription](#subscriptions)",
      access: WRITE_CHECKED_BY_ROUTE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.subscription,
      handle: unlinkStream,
      parameters: [ID, inPath("path", about(PATH, "A stream that was added by name."))],
      responses: { 204: { meaning: "It only has the stream now if its pattern matches." } },
      errors: [...USUAL, ...errors("subscription_busy")],
    },
  },
  "/__ds/subscriptions/{id}/claim": {
    POST: {
      id: "claim",
      purpose: "[Claim streams with new events](#subscriptions)",
      access: WRITE_CHECKED_BY_ROUTE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.subscription,
      handle: claim,
      details: "With `concurrency`, a claim has one stream.",
      parameters: [ID],
      body: jsonBody(object({
        worker: text("A human-readable name for the worker.", {
          minLength: 1,
          maxLength: TEXT_LENGTH_MAX,
        }),
      })),
      responses: { 200: json("You have the lease.", CLAIM) },
      errors: [
        ...USUAL,
        ...errors("subscription_claimed", "subscription_idle", "subscription_fenced"),
        ...errors("subscription_busy"),
      ],
    },
  },
  "/__ds/subscriptions/{id}/ack": {
    POST: {
      id: "acknowledge",
      purpose: "[Acknowledge events, with the token of the claim](#subscriptions)",
      access: EVERYBODY,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.subscription,
      limits: "none",
      handle: acknowledge("claim"),
      ...ACKNOWLEDGE,
    },
  },
  "/__ds/subscriptions/{id}/release": {
    POST: {
      id: "release",
      purpose: "[Release a claim, with its token](#subscriptions)",
      access: EVERYBODY,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.subscription,
      limits: "none",
      handle: release,
      security: ["workerToken"],
      parameters: [ID],
      body: jsonBody(object(WAKE)),
      responses: { 204: { meaning: "The lease has ended." } },
      errors: ACKNOWLEDGE.errors,
    },
  },
  "/__ds/subscriptions/{id}/failed": {
    GET: {
      id: "listDeadLetters",
      purpose: "[List dead letters and their status](#subscriptions)",
      access: READ_CHECKED_BY_ROUTE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.subscription,
      handle: failed,
      parameters: [ID, inQuery("from", RETRY_FROM)],
      responses: { 200: json("A page of dead letters, oldest first.", DEAD_LETTER_LIST) },
      errors: [...USUAL, ...OF_PAGES],
    },
  },
  "/__ds/subscriptions/{id}/retry": {
    POST: {
      id: "retryEvents",
      purpose: "[Retry dead letters](#subscriptions)",
      access: WRITE_CHECKED_BY_ROUTE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.subscription,
      handle: retry,
      parameters: [ID],
      body: jsonBody(object({ from: optional(RETRY_FROM), replay: optional(REPLAY) })),
      responses: { 200: json("Workers get the events again.", EVENTS_RETRIED) },
      errors: [
        ...USUAL,
        ...OF_PAGES,
        ...errors("offset_trimmed"),
      ],
    },
  },
  "/__ds/subscriptions/{id}/retry-one": {
    POST: {
      id: "retryDeadLetter",
      purpose: "[Retry one dead letter](#subscriptions)",
      access: WRITE_CHECKED_BY_ROUTE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.subscription,
      handle: changeOne("retry"),
      parameters: [ID],
      body: jsonBody(object({ id: EVENT_ID, from: optional(RETRY_FROM) })),
      responses: {
        200: json(
          "Workers get the event again if its open letter is in this page.",
          EVENTS_RETRIED,
        ),
      },
      errors: [...USUAL, ...OF_PAGES],
    },
  },
  "/__ds/subscriptions/{id}/discard": {
    POST: {
      id: "discardDeadLetter",
      purpose: "[Discard a dead letter](#subscriptions)",
      access: WRITE_CHECKED_BY_ROUTE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.subscription,
      handle: changeOne("discard"),
      parameters: [ID],
      body: jsonBody(object({ id: EVENT_ID, from: optional(RETRY_FROM) })),
      responses: {
        200: json("The dead letter is resolved if it is in this page.", EVENTS_RETRIED),
      },
      errors: [
        ...USUAL,
        ...OF_PAGES,
        ...errors("subscription_claimed"),
      ],
    },
  },
  "/__ds/subscriptions/{id}/callback": {
    POST: {
      id: "acknowledgeWebhook",
      purpose: "[Acknowledge events, with the token of the webhook](#subscriptions)",
      access: EVERYBODY,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.subscription,
      limits: "none",
      handle: acknowledge("callback"),
      ...ACKNOWLEDGE,
    },
  },
  "/__ds/jwks.json": {
    GET: {
      id: "getWebhookKeys",
      purpose: "[Get the public keys of webhooks](#subscriptions)",
      access: EVERYBODY,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.subscription,
      handle: webhookKeys,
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
};
