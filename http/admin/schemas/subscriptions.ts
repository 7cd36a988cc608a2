/**
 * Describes the admin routes for subscriptions for OpenAPI.
 *
 * @module
 */

import { DEAD_LETTER_LIST, EVENTS_RETRIED, EVENT_ID, SUBSCRIPTION_LIST, WEBHOOKS_RESUMED, WEBHOOK_KEY_ROTATED } from "../../../protocol/admin/schemas/subscriptions.ts";
import { type Feature, inQuery, json, required } from "../../openapi/description.ts";
import { text } from "../../../protocol/schema.ts";
import { REPLAY, RETRY_FROM } from "../../subscriptions/schemas.ts";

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



/** The subscriptions of all buckets. */
export const SUBSCRIPTION_ADMIN_SCHEMAS: Feature = {
  title: "Subscriptions",
  routes: {
    "GET /__ursula/subscriptions": {
      id: "listSubscriptions",
      responses: {
        200: json(
          "All subscriptions.",
          SUBSCRIPTION_LIST,
        ),
      },
    },
    "POST /__ursula/subscriptions/resume": {
      id: "resumeWebhooks",
      responses: {
        200: json(
          "Webhooks are sent again.",
          WEBHOOKS_RESUMED,
        ),
      },
    },
    "POST /__ursula/subscriptions/retry": {
      id: "retryEvents",
      parameters: [...OF_LETTERS, inQuery("replay", REPLAY)],
      responses: { 200: json("Workers get the events again.", EVENTS_RETRIED) },
      errors: [...LETTER_ERRORS, "offset_trimmed"],
    },
    "GET /__ursula/subscriptions/failed": {
      id: "listDeadLetters",
      parameters: OF_LETTERS,
      responses: { 200: json("A page of letters, oldest first.", DEAD_LETTER_LIST) },
      errors: LETTER_ERRORS,
    },
    "POST /__ursula/subscriptions/discard": {
      id: "discardDeadLetter",
      parameters: [...OF_LETTERS, required(inQuery("event", EVENT_ID))],
      responses: { 200: json("The letter is resolved if it is in this page.", EVENTS_RETRIED) },
      errors: [...LETTER_ERRORS, "subscription_claimed", "upgrade_unfinished"],
    },
    "POST /__ursula/webhook-key": {
      id: "rotateWebhookKey",
      responses: {
        200: json("Webhooks get the new key.", WEBHOOK_KEY_ROTATED),
      },
    },
  },
};
