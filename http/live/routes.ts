import {
  choice,
  flag,
  integer,
  list,
  named,
  object,
  objectFor,
  optional,
  type Schema,
  text,
} from "../../protocol/schema.ts";
import { READ_CHECKED_BY_ROUTE, type Routes } from "../action.ts";
import { OPERATION } from "../exchange.ts";
import { type Description, inQuery } from "../openapi/description.ts";
import { events, LAST_EVENT_ID, LAST_EVENT_ID_IN_URL, TIMEOUT } from "../openapi/terms.ts";
import type { MultiplexContext } from "./multiplex/context.ts";
import type { Control } from "./multiplex/events.ts";
import { readLive } from "./multiplex/mod.ts";
import { PATTERNS_MAX } from "./multiplex/request.ts";

const FIELDS: Readonly<Record<string, Schema>> = {
  stream: list(
    text(undefined, { minLength: 1 }),
    "A stream such as `demo/events`, or a channel of signals such as `demo/events//typing`.",
    { examples: [["demo/events"]] },
  ),
  from: list(
    text(),
    "Where the `stream` right before it begins: an offset, a time, `now`, or `-1` (the default). " +
      "If your client can't alternate the two parameters, continue with `id` instead.",
  ),
  pattern: list(text(), "Also follows the streams that match, such as `chats/*`.", {
    maxItems: PATTERNS_MAX,
  }),
  id: text(
    "Continues after the response or event with this `id`. `~` begins patterns at the start.",
  ),
  ids: choice(
    ["first"],
    "Only the first event gets an `id`, so that patterns can match more streams.",
  ),
  lasting: flag("Keeps the response open longer if it has many streams."),
  trimmed: flag("Reports streams whose first messages were deleted, even if none are left."),
  live: choice(
    ["sse", "long-poll"],
    "`long-poll` returns the events as JSON. The default is `sse`.",
  ),
  timeout_ms: TIMEOUT.schema,
};

const EVENT = named(
  "LiveEvent",
  objectFor<Control & { readonly encoding?: string; readonly data?: unknown }>({
    stream: optional(text("The stream that the event is about.")),
    offset: optional(text("Where that stream continues. Send it as `from`.")),
    encoding: optional(choice(["json", "text", "base64"], "The form of `data`.")),
    data: optional({ description: "Messages: an array for `json`, otherwise a string." }),
    closed: optional(flag("Nothing follows in this stream.")),
    recreated: optional(flag("A new stream with this name follows, from its start.")),
    upToDate: optional(flag("You have everything that exists.")),
    pattern: optional(text("The pattern that `more` is about.")),
    more: optional(flag("The pattern can match more streams than the response has.")),
    truncatedOffset: optional(text("A recovery has lost what the stream had after this offset.")),
    earliestOffset: optional(text("The earliest offset that can still be read.")),
    trimmed: optional(flag(
      "The stream is read from its start, but its first messages were deleted. Needs `trimmed=true`.",
    )),
    error: optional(object(
      { status: integer(), code: text(), message: text() },
      "Why this stream can't be read. The others continue.",
    )),
  }),
);

const RESULTS: Pick<Description, "responses" | "errors"> = {
  responses: {
    200: {
      meaning: "The events of all streams.",
      content: {
        ...events("`data` and `control` events, each with a `LiveEvent` as JSON."),
        "application/json": named(
          "LiveEvents",
          object({ events: list(EVENT), id: text("Send it with the next request.") }),
        ),
      },
    },
    204: { meaning: "All streams are closed, and you have all their messages." },
  },
  errors: [
    ...["bad_request", "invalid_live", "invalid_timeout", "invalid_offset"] as const,
    "path_too_long",
  ],
};

/** Routes that follow many streams. A live read of one stream is a `GET` of that stream. */
export const LIVE_ROUTES: Routes<MultiplexContext> = {
  "/__ursula/live": {
    GET: {
      id: "readMany",
      purpose: "[Read many streams](#many-streams-at-once) with one live response",
      access: READ_CHECKED_BY_ROUTE,
      stores: "nothing",
      open: "long",
      operation: OPERATION.sse,
      handle: readLive,
      details: "Send at least one `stream` or `pattern`.",
      parameters: [
        ...Object.entries(FIELDS).map(([name, schema]) => inQuery(name, schema)),
        LAST_EVENT_ID,
        LAST_EVENT_ID_IN_URL,
      ],
      ...RESULTS,
    },
    POST: {
      id: "readManyFromBody",
      purpose: "[Read many streams](#many-streams-at-once) that are listed in the body",
      access: READ_CHECKED_BY_ROUTE,
      stores: "nothing",
      open: "long",
      operation: OPERATION.sse,
      handle: readLive,
      details: "Takes the parameters of `GET` as a form, for more streams than fit into a URL.",
      parameters: [LAST_EVENT_ID],
      body: {
        content: {
          "application/x-www-form-urlencoded": named(
            "LiveRequest",
            { type: "object", properties: FIELDS },
          ),
        },
      },
      ...RESULTS,
    },
  },
};
