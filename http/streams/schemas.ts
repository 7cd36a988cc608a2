/** The parts of stream routes that other routes build on. @module */

import {
  DURATION_SECONDS_MAX,
  type ErrorCode,
  EXPECTED_OFFSET_STATUS,
} from "../../protocol/mod.ts";
import {
  type Content,
  type Description,
  header,
  inQuery,
  type Outcome,
  type Parameter,
  required,
  type SentError,
} from "../openapi/description.ts";
import {
  about,
  anyJson,
  BYTES,
  choice,
  flag,
  integer,
  list,
  OFFSET,
  text,
  time,
} from "../../protocol/schema.ts";
import {
  ANY_DATA,
  CERTAIN_TAIL,
  CURSOR,
  EARLIEST_OFFSET,
  ETAG,
  events,
  IF_INCARNATION,
  IF_NONE_MATCH,
  INCARNATION,
  LAST_EVENT_ID,
  LAST_EVENT_ID_IN_URL,
  LIVE,
  NO_STREAM,
  position,
  SAFE,
  TAIL,
  TIMEOUT,
  TRUNCATED_OFFSET,
  UP_TO_DATE,
} from "../openapi/terms.ts";

/** A pattern for a number with an optional unit. @param words keywords, separated by `|` */
const amountOr = (words: string) => ({
  pattern: `^(${words}|[1-9][0-9]*|[0-9][0-9.]* ?[A-Za-z][0-9A-Za-z. ]*)$`,
});

const MESSAGES: Content = {
  "application/json": anyJson("One message, or an array of messages."),
  "text/plain": text(),
  ...ANY_DATA,
};

/** The headers of an idempotent producer. */
export const PRODUCER: readonly Parameter[] = [
  header(
    "Producer-Id",
    text(
      "Identifies an idempotent producer, so that retries are deduplicated. Send all three " +
        "headers.",
      {
        minLength: 1,
      },
    ),
  ),
  header(
    "Producer-Epoch",
    integer(
      "Starts at 0. Raise it when the producer restarts, which fences its earlier instances.",
      SAFE,
    ),
  ),
  header(
    "Producer-Seq",
    integer("The sequence number of the request within its epoch, from 0.", SAFE),
  ),
];

const WRITE: readonly Parameter[] = [
  header("Stream-Closed", flag("Closes the stream, after the body if there is one.")),
  header(
    "Stream-Seq",
    text("The write only succeeds if this string sorts after the previous one.", { minLength: 1 }),
  ),
  ...PRODUCER,
  ...IF_INCARNATION,
];

/** The headers of the response to a write. */
export const WRITTEN: readonly Parameter[] = [
  ...CERTAIN_TAIL,
  header("Producer-Epoch", integer("The epoch of the producer.")),
  header(
    "Producer-Seq",
    integer("The highest sequence number that the stream has from the producer."),
  ),
];

/** Errors that all writes of messages can get. */
export const WRITE_ERRORS: readonly ErrorCode[] = [
  ...["invalid_content_type", "invalid_producer", "invalid_stream_seq", "invalid_input"] as const,
  ...["header_too_long", "invalid_json", "too_many_messages", "producer_epoch_start"] as const,
  ...["producer_epoch_stale", "producer_gap", "producer_limit", "content_type_mismatch"] as const,
  "incarnation_mismatch",
];

const LIMIT = amountOr("unlimited|inherit|none");

/** Request headers that set the retention. */
export const SET_RETENTION: readonly Parameter[] = [
  header(
    "Stream-Max-Age",
    text(
      "Deletes messages after this many seconds, or a time such as `7d`. `unlimited` keeps them, " +
        "and `inherit` gives a stream its bucket's limit. So does `none`, unless that would lower " +
        "the stream's limit. On a bucket, all three remove the limit.",
      LIMIT,
    ),
  ),
  header(
    "Stream-Max-Bytes",
    text(
      "Deletes the oldest messages above this size, such as `10MB`. Takes the same words.",
      LIMIT,
    ),
  ),
];

/** Response headers with the retention. */
export const RETENTION: readonly Parameter[] = [
  header("Stream-Max-Age", integer("Messages are deleted after this many seconds.")),
  header("Stream-Max-Bytes", integer("The oldest messages above this size are deleted.")),
];

/** Where the messages of a response begin. */
export const FIRST_OFFSET: Parameter = header(
  "Stream-First-Offset",
  about(OFFSET, "Where the response begins. Send it as `until` for the messages before."),
);

/** The offset of the current snapshot. */
export const SNAPSHOT_OFFSET: Parameter = header(
  "Stream-Snapshot-Offset",
  about(OFFSET, "The offset of the current snapshot."),
);
const LOCATION = header("Location", text("The URL of the stream."));

const MAX_BYTES = inQuery(
  "max_bytes",
  text(
    "Limits the size of the response, by default to `4MiB`. `all` returns the whole stream.",
    amountOr("all"),
  ),
);

const RANGE_OF_MESSAGES: readonly Parameter[] = [
  inQuery(
    "offset",
    position("Where to begin: `-1` (the default), `now`, or a `Stream-Next-Offset`.", "-1", "now"),
  ),
  MAX_BYTES,
  inQuery(
    "last",
    integer("Returns only this many of the newest messages.", { minimum: 1, ...SAFE }),
  ),
  inQuery("until", position("With `last`: returns the messages before this offset.", "-1", "now")),
  inQuery(
    "since",
    text("Begins at a time, such as `2030-01-31T14:05:00Z`, or a duration ago, such as `10m`.", {
      examples: ["10m"],
    }),
  ),
];

/** Errors about where a read begins and ends. */
export const RANGE_ERRORS: readonly ErrorCode[] = [
  ...["invalid_offset", "offset_required", "invalid_live", "invalid_cursor"] as const,
  ...["invalid_timeout", "invalid_max_bytes", "invalid_last", "invalid_since"] as const,
  ...["invalid_until", "offset_not_boundary", "offset_beyond_tail", "offset_trimmed"] as const,
];

const READ_HEADERS: readonly Parameter[] = [
  ...TAIL,
  UP_TO_DATE,
  FIRST_OFFSET,
  TRUNCATED_OFFSET,
  CURSOR,
  ETAG,
  header("Link", text('The URLs of the next and previous messages: `rel="next"`, `rel="prev"`.')),
  header("Stream-SSE-Data-Encoding", choice(["base64"], "The `data` events are in Base64.")),
  header("Stream-Fold-Error", text("Why the stream's fold can't process all messages.")),
];

const INPUT = inQuery(
  "input",
  text("The path of a stream whose position you want in `Stream-Input`."),
);

/** The metadata that reads of messages don't have. */
const SETTINGS_HEADERS: readonly Parameter[] = [
  header("Stream-TTL", integer("The stream is deleted after this many seconds without use.")),
  header("Stream-Expires-At", time("When the stream is deleted.")),
  ...RETENTION,
  header("Stream-Bytes", integer("The size of the messages that can still be read.")),
  EARLIEST_OFFSET,
  SNAPSHOT_OFFSET,
  header(
    "Stream-Pending-Snapshot-Offset",
    about(OFFSET, "The offset of the newest snapshot that waits for a subscription."),
  ),
  header("Stream-Seq", text("The last value that was accepted.")),
  header("Stream-Input", text("With `input`: how far that stream has been processed.")),
  header("Stream-Input-Owner", text("With `input`: the subscription that has done that, or `-`.")),
  header("Stream-Input-Recovery", text("With `input`: the recovery that this is from, or `-`.")),
];

const METADATA: readonly Parameter[] = [
  ...CERTAIN_TAIL,
  ...SETTINGS_HEADERS,
  FIRST_OFFSET,
  TRUNCATED_OFFSET,
  ETAG,
];

/** A 304 response. */
export const unchanged = (headers: readonly Parameter[]): Outcome => ({
  meaning: "Your cached response is still current.",
  headers,
});

/** Describes the creation of a stream. The Yjs routes reuse this and the descriptions below. */
export const CREATE_STREAM: Description = {
  id: "createStream",
  details: "`Content-Type` becomes the type of all its data, and a body its first messages. For " +
    "an empty stream of JSON, send no body or `[]`.",
  parameters: [
    header(
      "Stream-TTL",
      integer("Deletes the stream after this many seconds without a read or an append.", {
        maximum: DURATION_SECONDS_MAX,
      }),
    ),
    header(
      "Stream-Expires-At",
      text("Deletes the stream at this RFC 3339 time. Not with `Stream-TTL`."),
    ),
    ...SET_RETENTION,
    header(
      "Stream-Forked-From",
      text("Starts with the data of this stream, such as `/demo/events`.", { minLength: 1 }),
    ),
    header("Stream-Fork-Offset", position("Where the fork branches off. Default: the end.", "-1")),
    header(
      "Stream-Fork-Sub-Offset",
      integer("Adds this many JSON messages, or bytes of other types, to that offset.", SAFE),
    ),
    header(
      "Stream-Replace",
      flag("Empties the stream if the producer has a higher epoch. This uses up `Producer-Seq` 0."),
    ),
    header("If-None-Match", choice(["*"], "Fails with 412 if the stream exists.")),
    ...WRITE,
  ],
  body: { content: MESSAGES, isOptional: true },
  responses: {
    201: { meaning: "The stream is new.", headers: [...WRITTEN, ...RETENTION, LOCATION] },
    200: {
      meaning: "The stream exists with the same settings. The body was ignored.",
      headers: [...WRITTEN, ...RETENTION],
    },
  },
  errors: [
    ...WRITE_ERRORS,
    ...["invalid_ttl", "invalid_expires_at", "ttl_and_expires_at", "invalid_retention"] as const,
    ...["bucket_not_found", "bucket_busy", "stream_exists", "stream_gone"] as const,
    ...["stream_closed", "precondition_failed", "path_reserved", "invalid_fork"] as const,
    ...["invalid_offset", "fork_source_not_found", "fork_source_gone", "fork_too_late"] as const,
    ...["fork_offset_beyond_tail", "fork_sub_offset_invalid", "offset_trimmed"] as const,
    ...["offset_not_boundary", "subscription_busy"] as const,
  ],
};

/** The header that clients of other servers send instead of `If-Match`. */
export const EXPECTED_OFFSET: Parameter = header(
  "Stream-Expected-Offset",
  text("Like `If-Match`, but fails with 409, as on other servers. `-1` is offset 0."),
);

/** The error of {@linkcode EXPECTED_OFFSET}. */
export const UNEXPECTED_OFFSET: SentError = {
  code: "offset_mismatch",
  own: "offset_mismatch",
  status: EXPECTED_OFFSET_STATUS,
  message:
    "Stream-Expected-Offset does not match the end of the stream, which is in Stream-Next-Offset",
};

/** Appends to a stream. */
export const APPEND_TO_STREAM: Description = {
  id: "append",
  details: "`Content-Type` must be that of the stream.",
  parameters: [
    header(
      "If-Match",
      text("Fails with 412 unless the stream ends at this offset (optimistic concurrency)."),
    ),
    EXPECTED_OFFSET,
    header(
      "Stream-Input",
      text(
        "The path of an input stream, the previous position in it or `-1`, and the new position.",
      ),
    ),
    header(
      "Stream-Input-Owner",
      text(
        "With `Stream-Input`: the worker's subscription, as `/ID` or `BUCKET/ID`, and optionally `/OFFSET`.",
      ),
    ),
    header(
      "Stream-Input-Recovery",
      text("With `Stream-Input`: for each of its two positions, the id of its recovery, or `-`."),
    ),
    ...WRITE,
  ],
  body: { content: MESSAGES, isOptional: true },
  responses: {
    204: {
      meaning: "Done. With a producer and a body, the request is a duplicate.",
      headers: WRITTEN,
    },
    200: { meaning: "With a producer: this request has appended the body.", headers: WRITTEN },
  },
  errors: [
    ...NO_STREAM,
    ...WRITE_ERRORS,
    ...["missing_content_type", "empty_body", "empty_json_array", "invalid_if_match"] as const,
    ...["stream_closed", "offset_mismatch", "stream_seq_conflict", "input_mismatch"] as const,
    UNEXPECTED_OFFSET,
    "input_limit",
  ],
};

/** The response to an append that schedules a message. */
export const WAITS: Outcome = {
  meaning: "The message is scheduled.",
  headers: [
    required(header("Stream-Deliver-At", time("The delivery time."))),
    required(header("Stream-Message-Id", text("Cancel the message with this `id`."))),
    ...WRITTEN,
  ],
};

/** Appends to a stream, now or later. */
export const APPEND_OR_WAIT: Description = {
  ...APPEND_TO_STREAM,
  parameters: [
    ...APPEND_TO_STREAM.parameters ?? [],
    header("Stream-Deliver-At", text("Schedules the message for this RFC 3339 time.")),
    header(
      "Stream-Delay",
      text("Delays delivery by this many seconds, or by a duration such as `10m`.", {
        pattern: "^[0-9][0-9A-Za-z. ]*$",
      }),
    ),
    header(
      "Stream-Message-Key",
      text("The key of a scheduled message. It replaces a scheduled message with the same key.", {
        pattern: "^[ -~]{1,256}$",
      }),
    ),
    header(
      "Stream-Held",
      flag("Holds the message until an operator releases it. Needs the permission `manage`."),
    ),
  ],
  responses: { ...APPEND_TO_STREAM.responses, 202: WAITS },
  errors: [...APPEND_TO_STREAM.errors ?? [], "stream_expires_first"],
};

/** Reads a stream. */
export const READ_STREAM: Description = {
  id: "readStream",
  details: "A response can end before the stream does. Continue at its `Stream-Next-Offset` " +
    "until you get `Stream-Up-To-Date`. With `offset=now` and without `live`, it has the headers " +
    "of `HEAD`, and also takes `input`.",
  parameters: [
    ...RANGE_OF_MESSAGES,
    LIVE,
    TIMEOUT,
    inQuery("cursor", text("The last `Stream-Cursor`, so that caches can combine live reads.")),
    INPUT,
    ...IF_INCARNATION,
    IF_NONE_MATCH,
    LAST_EVENT_ID,
    LAST_EVENT_ID_IN_URL,
  ],
  responses: {
    200: {
      meaning: "Messages, in the content type of the stream.",
      headers: [...READ_HEADERS, ...SETTINGS_HEADERS],
      content: {
        "application/json": list({}, "The messages of a JSON stream."),
        ...events("With `live=sse`: `data` events with messages, and `control` events."),
        "multipart/mixed": about(BYTES, "With `last` or `since`, on request: a part per message."),
        ...ANY_DATA,
      },
    },
    204: {
      meaning: "A live read has found no new messages, or the end of a closed stream.",
      headers: READ_HEADERS,
    },
    304: unchanged(READ_HEADERS),
  },
  errors: [...NO_STREAM, ...RANGE_ERRORS, "fold_behind", "invalid_input"],
};

/** Gets the metadata of a stream. */
export const HEAD_STREAM: Description = {
  id: "getStreamMetadata",
  parameters: [
    INPUT,
    ...IF_INCARNATION,
    IF_NONE_MATCH,
  ],
  responses: {
    200: { meaning: "The stream exists.", headers: METADATA },
    304: unchanged(METADATA),
  },
  errors: [...NO_STREAM, "invalid_input"],
};

/** Deletes a stream. */
export const DELETE_STREAM: Description = {
  id: "deleteStream",
  parameters: IF_INCARNATION,
  responses: { 204: { meaning: "The stream is deleted.", headers: [INCARNATION] } },
  errors: NO_STREAM,
};
