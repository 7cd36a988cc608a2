import { IF_MATCH } from "../../protocol/mod.ts";
import {
  flag,
  integer,
  list,
  named,
  nullable,
  object,
  optional,
  text,
  time,
} from "../../protocol/schema.ts";
import { APPEND, APPEND_OR_DELETE, READ, type Routes } from "../action.ts";
import type { SharedContext } from "../context.ts";
import { OPERATION } from "../exchange.ts";
import { inQuery, json } from "../openapi/description.ts";
import { IF_INCARNATION, INCARNATION, NO_STREAM, PAGE_LIMIT } from "../openapi/terms.ts";
import { append } from "../streams/append.ts";
import { APPEND_OR_WAIT, WAITS } from "../streams/schemas.ts";
import { cancelWaiting, listWaiting } from "./waiting.ts";

const MESSAGE = named(
  "WaitingMessage",
  object({
    id: text("Its `Stream-Message-Id`."),
    key: nullable(text("Its `Stream-Message-Key`.")),
    deliver_at: time("Its delivery time."),
    held: flag("Whether it is held until an operator releases it."),
    body: optional(text("Its data. For JSON, this is the text of an array.")),
    body_base64: optional(text("Its data, if that isn't UTF-8.")),
  }),
);

const { parameters = [], body, responses, errors } = APPEND_OR_WAIT;

/** Routes of scheduled messages, by pattern. */
export const LATER_ROUTES: Routes<SharedContext> = {
  "/{bucket}/{stream}/later": {
    POST: {
      id: "appendLater",
      purpose: "[Schedule a message](later.md#over-http)",
      access: APPEND,
      stores: "body",
      usesWriteQueue: true,
      open: "briefly",
      operation: OPERATION.append,
      precondition: IF_MATCH,
      canWait: true,
      handle(context, exchange, route, query) {
        // Mark the append as scheduled even if it has no delivery headers. It is then rejected for
        // lacking a delivery time, instead of being appended immediately.
        exchange.fields.delivery ??= {};
        return append(context, exchange, route, query);
      },
      details: "Send either `Stream-Deliver-At` or `Stream-Delay`. The stream's own path takes " +
        "these headers, too, but other servers ignore them there, and append at once.",
      parameters: parameters.filter(({ name }) => name !== "Stream-Closed"),
      body: body && { content: body.content },
      responses: {
        202: WAITS,
        204: {
          meaning: "With an idempotent producer: the request is a duplicate.",
          headers: responses[204]?.headers,
        },
      },
      errors,
    },
    GET: {
      id: "listWaitingMessages",
      purpose: "[List scheduled messages](later.md#over-http)",
      access: READ,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.later,
      handle: listWaiting,
      parameters: [
        inQuery("key", text("Lists only the message with this `Stream-Message-Key`.")),
        inQuery("after", text("The `next` of the previous page.")),
        PAGE_LIMIT,
        ...IF_INCARNATION,
      ],
      responses: {
        200: json(
          "The messages, in delivery order.",
          named(
            "WaitingMessages",
            object({
              content_type: text("The type of the stream."),
              count: integer("The total number of scheduled messages."),
              next: nullable(text("Send it as `after` for the next page.")),
              messages: list(MESSAGE),
            }),
          ),
          [INCARNATION],
        ),
      },
      errors: [...NO_STREAM, "invalid_limit", "invalid_delivery"],
    },
    DELETE: {
      id: "cancelWaitingMessage",
      purpose: "[Cancel a scheduled message](later.md#over-http)",
      access: APPEND_OR_DELETE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.later,
      handle: cancelWaiting,
      details:
        "Send either `key` or `id`. The messages of other callers need the permission `delete`.",
      parameters: [
        inQuery("key", text("Its `Stream-Message-Key`.")),
        inQuery("id", text("Its `Stream-Message-Id`.")),
        ...IF_INCARNATION,
      ],
      responses: { 204: { meaning: "The message is cancelled." } },
      errors: [...NO_STREAM, "message_not_found"],
    },
  },
};
