/**
 * Describes the routes of streams, snapshots and buckets for OpenAPI.
 *
 * @module
 */

import type { ErrorCode } from "../../protocol/mod.ts";
import { type Content, type Description, type Feature, header, inPath, inQuery, json, type Outcome, type Parameter, required } from "../openapi/description.ts";
import { BYTES, OFFSET, about, anyJson, choice, flag, integer, list, named, nullable, object, optional, text, time } from "../../protocol/schema.ts";
import { ANY_DATA, CERTAIN_TAIL, CURSOR, EARLIEST_OFFSET, ETAG, events, IF_INCARNATION, IF_NONE_MATCH, INCARNATION, LAST_EVENT_ID, LAST_EVENT_ID_IN_URL, LIVE, NO_STREAM, PAGE_LIMIT, position, SAFE, TAIL, TIMEOUT, TRUNCATED_OFFSET, UP_TO_DATE } from "../openapi/terms.ts";

const POLICY = [
  header(
    "Stream-Default-TTL",
    text("The TTL of new streams without a lifetime, such as `3600` or `7d`, or `none`."),
  ),
  header(
    "Stream-Folder-Quota",
    text("What each top-level folder can store, such as `100MiB`, or `none`."),
  ),
];

/** 100 years. */
const SECONDS_MAX = 3_155_760_000;
/** A number, with or without a unit. @param word what it can be instead */
const amountOr = (word: string) => ({
  pattern: `^(${word}|[1-9][0-9]*|[0-9][0-9.]* ?[A-Za-z][0-9A-Za-z. ]*)$`,
});

const MESSAGES: Content = {
  "application/json": anyJson("One message, or an array of messages."),
  "text/plain": text(),
  ...ANY_DATA,
};

const PRODUCER: readonly Parameter[] = [
  header(
    "Producer-Id",
    text(
      "Names a writer, so that a repeated request is stored only once. Send all three headers.",
      {
        minLength: 1,
      },
    ),
  ),
  header("Producer-Epoch", integer("Starts at 0. Raise it when the writer restarts.", SAFE)),
  header("Producer-Seq", integer("Counts the requests of an epoch, from 0.", SAFE)),
];

const WRITE: readonly Parameter[] = [
  header("Stream-Closed", flag("Closes the stream, after the body if there is one.")),
  header(
    "Stream-Seq",
    text("The write only succeeds if this text sorts after the previous one.", { minLength: 1 }),
  ),
  ...PRODUCER,
  ...IF_INCARNATION,
];

const WRITTEN: readonly Parameter[] = [
  ...CERTAIN_TAIL,
  header("Producer-Epoch", integer("The epoch of the producer.")),
  header("Producer-Seq", integer("The highest number that the stream has from the producer.")),
];

const WRITE_ERRORS: readonly ErrorCode[] = [
  ...["invalid_content_type", "invalid_producer", "invalid_stream_seq", "invalid_input"] as const,
  ...["header_too_long", "invalid_json", "too_many_messages", "producer_epoch_start"] as const,
  ...["producer_epoch_stale", "producer_gap", "producer_limit", "content_type_mismatch"] as const,
  "incarnation_mismatch",
];

const SET_RETENTION: readonly Parameter[] = [
  header(
    "Stream-Max-Age",
    text(
      "Deletes messages after this many seconds, or a time such as `7d`. `none` removes the limit.",
      amountOr("none"),
    ),
  ),
  header(
    "Stream-Max-Bytes",
    text(
      "Deletes the oldest messages above this size, such as `10MB`. `none` removes the limit.",
      amountOr("none"),
    ),
  ),
];

const RETENTION: readonly Parameter[] = [
  header("Stream-Max-Age", integer("Messages are deleted after this many seconds.")),
  header("Stream-Max-Bytes", integer("The oldest messages above this size are deleted.")),
];

const FIRST_OFFSET = header(
  "Stream-First-Offset",
  about(OFFSET, "Where the response begins. Send it as `until` for the messages before."),
);
const SNAPSHOT_OFFSET = header(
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

const RANGE_ERRORS: readonly ErrorCode[] = [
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

const METADATA: readonly Parameter[] = [
  ...CERTAIN_TAIL,
  header("Stream-TTL", integer("The stream is deleted after this many seconds without use.")),
  header("Stream-Expires-At", time("When the stream is deleted.")),
  ...RETENTION,
  header("Stream-Bytes", integer("The size of the messages that can still be read.")),
  EARLIEST_OFFSET,
  FIRST_OFFSET,
  SNAPSHOT_OFFSET,
  TRUNCATED_OFFSET,
  header("Stream-Seq", text("The last value that was accepted.")),
  header("Stream-Input", text("With `input`: how far that stream is answered.")),
  ETAG,
];

const unchanged = (headers: readonly Parameter[]): Outcome => ({
  meaning: "What you have is still current.",
  headers,
});

/** Creates a stream. Yjs documents build on this and the next descriptions. */
export const CREATE_STREAM: Description = {
  id: "createStream",
  details: "`Content-Type` becomes the type of all its data, and a body its first messages. For " +
    "an empty stream of JSON, send no body or `[]`.",
  parameters: [
    header(
      "Stream-TTL",
      integer("Deletes the stream after this many seconds without a read or an append.", {
        maximum: SECONDS_MAX,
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

/** Appends to a stream. */
export const APPEND_TO_STREAM: Description = {
  id: "append",
  details: "`Content-Type` must be that of the stream.",
  parameters: [
    header("If-Match", text("Fails with 412 unless the stream ends at this offset.")),
    header(
      "Stream-Input",
      text(
        "The path of an input stream, the previous position in it or `-1`, and the new position.",
      ),
    ),
    ...WRITE,
  ],
  body: { content: MESSAGES, isOptional: true },
  responses: {
    204: {
      meaning: "Done. With a producer and a body, an earlier request has appended it.",
      headers: WRITTEN,
    },
    200: { meaning: "With a producer: this request has appended the body.", headers: WRITTEN },
  },
  errors: [
    ...NO_STREAM,
    ...WRITE_ERRORS,
    ...["missing_content_type", "empty_body", "empty_json_array", "invalid_if_match"] as const,
    ...["stream_closed", "offset_mismatch", "stream_seq_conflict", "input_mismatch"] as const,
    "input_limit",
  ],
};

/** The response to an append for later. */
export const WAITS: Outcome = {
  meaning: "The message waits for its time.",
  headers: [
    required(header("Stream-Deliver-At", time("When the message appears."))),
    required(header("Stream-Message-Id", text("Cancel the message with this `id`."))),
    ...WRITTEN,
  ],
};

/** Appends to a stream, now or later. */
export const APPEND_OR_WAIT: Description = {
  ...APPEND_TO_STREAM,
  parameters: [
    ...APPEND_TO_STREAM.parameters ?? [],
    header("Stream-Deliver-At", text("Lets the message wait until this RFC 3339 time.")),
    header(
      "Stream-Delay",
      text("Lets it wait for this many seconds, or for a duration such as `10m`.", {
        pattern: "^[0-9][0-9A-Za-z. ]*$",
      }),
    ),
    header(
      "Stream-Message-Key",
      text("Names a message that waits, and replaces one with the same name.", {
        pattern: "^[ -~]{1,256}$",
      }),
    ),
    header(
      "Stream-Held",
      flag("The message also waits until an operator resumes it. Needs the right `manage`."),
    ),
  ],
  responses: { ...APPEND_TO_STREAM.responses, 202: WAITS },
  errors: [...APPEND_TO_STREAM.errors ?? [], "stream_expires_first"],
};

/** Reads a stream. */
export const READ_STREAM: Description = {
  id: "readStream",
  details: "A response can end before the stream does. Continue at its `Stream-Next-Offset` " +
    "until you get `Stream-Up-To-Date`.",
  parameters: [
    ...RANGE_OF_MESSAGES,
    LIVE,
    TIMEOUT,
    inQuery("cursor", text("The last `Stream-Cursor`, so that caches can combine live reads.")),
    ...IF_INCARNATION,
    IF_NONE_MATCH,
    LAST_EVENT_ID,
    LAST_EVENT_ID_IN_URL,
  ],
  responses: {
    200: {
      meaning: "Messages, in the content type of the stream.",
      headers: READ_HEADERS,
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
  errors: [...NO_STREAM, ...RANGE_ERRORS, "fold_behind"],
};

/** Gets the metadata of a stream. */
export const HEAD_STREAM: Description = {
  id: "getStreamMetadata",
  parameters: [
    inQuery("input", text("The path of a stream whose position you want in `Stream-Input`.")),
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

const BATCH_RESULT = named(
  "BatchResult",
  object({
    status: integer("The status that the append would have had by itself."),
    stream_next_offset: integer("The end of the stream after this append."),
    stream_closed: optional(flag("The stream is closed.")),
    error_code: optional(text("The code of its error.")),
    error: optional(text("The message of its error.")),
  }),
);

/** Streams. */
export const STREAM_SCHEMAS: Feature = {
  title: "Streams",
  routes: {
    "PUT /{bucket}/{stream}": CREATE_STREAM,
    "POST /{bucket}/{stream}": APPEND_OR_WAIT,
    "GET /{bucket}/{stream}": READ_STREAM,
    "HEAD /{bucket}/{stream}": HEAD_STREAM,
    "DELETE /{bucket}/{stream}": DELETE_STREAM,
    "PATCH /{bucket}/{stream}": {
      id: "changeStream",
      details: "Send at least one of the two limits.",
      parameters: [...SET_RETENTION, ...IF_INCARNATION],
      responses: { 204: { meaning: "The stream has these limits now.", headers: RETENTION } },
      errors: [...NO_STREAM, "invalid_retention"],
    },
    "POST /{bucket}/{stream}/append-batch": {
      id: "appendBatch",
      details: "Each append in the body is its length, as 4 bytes in big-endian order, and then " +
        "its data. `Content-Type` must be that of the stream.",
      parameters: [
        header("Prefer", text("`return=minimal` asks for 204 if all appends succeed.")),
        ...PRODUCER,
        ...IF_INCARNATION,
      ],
      body: { content: ANY_DATA },
      responses: {
        200: json(
          "The result of each append. With a producer, the batch is new, and there is no body.",
          list(BATCH_RESULT),
          WRITTEN,
        ),
        204: {
          meaning: "All appends succeeded. With a producer, an earlier request has made them.",
          headers: [...WRITTEN, header("Preference-Applied", text("`return=minimal`."))],
        },
      },
      errors: [
        ...NO_STREAM,
        ...WRITE_ERRORS,
        ...["batch_empty", "batch_item_empty", "batch_truncated", "batch_too_large"] as const,
        ...["batch_header_not_allowed", "missing_content_type", "empty_json_array"] as const,
        "stream_closed",
      ],
    },
  },
};

const AT_OFFSET: readonly Parameter[] = [
  inPath("offset", position("The snapshot stands for all messages before this offset.")),
  ...IF_INCARNATION,
];
const SNAPSHOT_HEADERS = [...CERTAIN_TAIL, required(SNAPSHOT_OFFSET), UP_TO_DATE, ETAG];
const NO_SNAPSHOT: readonly ErrorCode[] = [...NO_STREAM, "snapshot_not_found"];

/** Snapshots of streams. */
export const SNAPSHOT_SCHEMAS: Feature = {
  title: "Snapshots",
  routes: {
    "GET /{bucket}/{stream}/snapshot": {
      id: "findSnapshot",
      parameters: IF_INCARNATION,
      responses: {
        307: {
          meaning: "Redirects to the current snapshot.",
          headers: [header("Location", text("Its URL.")), SNAPSHOT_OFFSET, INCARNATION].map(
            required,
          ),
        },
        200: {
          meaning: "The snapshot, if your client follows the redirect.",
          headers: SNAPSHOT_HEADERS,
          content: ANY_DATA,
        },
      },
      errors: NO_SNAPSHOT,
    },
    "GET /{bucket}/{stream}/snapshot/{offset}": {
      id: "readSnapshot",
      parameters: [
        ...AT_OFFSET,
        header("Range", text("Asks for a part, such as `bytes=1000-`.")),
        header("If-Range", text("`Range` only applies if the snapshot still has this `ETag`.")),
        IF_NONE_MATCH,
      ],
      responses: {
        200: { meaning: "The snapshot.", headers: SNAPSHOT_HEADERS, content: ANY_DATA },
        206: {
          meaning: "A part of the snapshot.",
          headers: [...SNAPSHOT_HEADERS, header("Content-Range", text("Which part this is."))],
          content: ANY_DATA,
        },
        304: unchanged(SNAPSHOT_HEADERS),
      },
      errors: [...NO_SNAPSHOT, "invalid_offset", "range_not_satisfiable"],
    },
    "PUT /{bucket}/{stream}/snapshot/{offset}": {
      id: "publishSnapshot",
      details: "The snapshot replaces the messages before its offset, which are deleted.",
      parameters: AT_OFFSET,
      body: { content: { "application/json": anyJson(), ...ANY_DATA }, isOptional: true },
      responses: {
        204: { meaning: "It is the current snapshot.", headers: [...TAIL, SNAPSHOT_OFFSET] },
      },
      errors: [
        ...NO_STREAM,
        ...["invalid_offset", "invalid_content_type", "offset_not_boundary"] as const,
        ...["offset_trimmed", "snapshot_beyond_tail", "snapshot_conflict"] as const,
        "fold_publishes",
      ],
    },
    "DELETE /{bucket}/{stream}/snapshot/{offset}": {
      id: "deleteSnapshot",
      details: "The messages before a snapshot are gone, so you can only replace it.",
      parameters: AT_OFFSET,
      responses: {},
      errors: [...NO_SNAPSHOT, "invalid_offset", "snapshot_published"],
    },
    "GET /{bucket}/{stream}/bootstrap": {
      id: "bootstrap",
      parameters: IF_INCARNATION,
      responses: {
        200: {
          meaning: "The snapshot, or an empty part without one, and then a part for each message.",
          headers: [
            ...CERTAIN_TAIL,
            UP_TO_DATE,
            FIRST_OFFSET,
            header("Stream-Snapshot-Offset", text("The offset of the snapshot, or `-1`.")),
            EARLIEST_OFFSET,
            ETAG,
          ],
          content: { "multipart/mixed": BYTES },
        },
      },
      errors: [...NO_STREAM, ...RANGE_ERRORS],
    },
  },
};

const PAGE: readonly Parameter[] = [
  inQuery("prefix", text("Lists only names that start with this.")),
  inQuery("after", text("The `next_cursor` of the previous page.")),
  PAGE_LIMIT,
];

const PAGE_FIELDS = {
  prefix: text("As in the request."),
  next_cursor: nullable(text("Send it as `after` for the next page.")),
  has_more: flag("Whether there is a next page."),
};

const LISTED_STREAM = named(
  "ListedStream",
  object({
    stream_id: text("Its name in the bucket."),
    status: choice(["Open", "Closed"]),
    content_type: text("The type of its data."),
    tail_offset: integer("Its end."),
    bytes: integer("The size of the messages that it still has."),
    created_at_ms: integer("When it was created, in Unix time."),
    last_write_at_ms: integer("When it was last written, in Unix time."),
    messages_for_later: optional(integer("How many messages wait, if any do.")),
    forked_from: optional(text("The source of a fork, if your token can read it.")),
    fork_offset: optional(integer("Where the fork branches off.")),
  }),
);

/** Buckets, and lists of buckets and streams. */
export const BUCKET_SCHEMAS: Feature = {
  title: "Buckets",
  routes: {
    "GET /": {
      id: "listBuckets",
      parameters: PAGE,
      responses: {
        200: {
          meaning: "The buckets that your token covers, by name. Browsers get the console.",
          content: {
            "application/json": named(
              "BucketList",
              object({
                bucket_count: integer("How many this page has."),
                buckets: list(object({ bucket_id: text("Its name.") })),
                ...PAGE_FIELDS,
              }),
            ),
            "text/html": text(),
          },
        },
      },
      errors: ["invalid_limit"],
    },
    "GET /{bucket}/streams": {
      id: "listStreams",
      parameters: PAGE,
      responses: {
        200: json(
          "The streams that your token covers, by name.",
          named(
            "StreamList",
            object({
              bucket_id: text("The name of the bucket."),
              stream_count: integer("How many this page has."),
              streams: list(LISTED_STREAM),
              ...PAGE_FIELDS,
            }),
          ),
        ),
      },
      errors: ["invalid_limit", "bucket_not_found"],
    },
    "PUT /{bucket}": {
      id: "createBucket",
      details: "Its limits apply to the streams that have none of their own.",
      parameters: [
        inPath(
          "bucket",
          text("4 to 64 characters from `a-z`, `0-9`, `_` and `-`.", {
            pattern: "^[a-z0-9_-]{4,64}$",
            examples: ["demo"],
          }),
        ),
        ...SET_RETENTION,
        ...POLICY,
        inQuery("folder", text("Sets the quota of this top-level folder alone.")),
      ],
      responses: {
        201: { meaning: "The bucket is new.", headers: POLICY },
        200: { meaning: "The bucket exists.", headers: POLICY },
      },
      errors: ["invalid_retention", "bucket_busy", "bucket_not_found"],
    },
    "GET /{bucket}": {
      id: "getBucket",
      parameters: [
        inQuery(
          "folder",
          text("Returns the usage and the quota of this top-level folder instead."),
        ),
      ],
      responses: {
        200: json(
          "The bucket.",
          named(
            "Bucket",
            object({
              bucket_id: text("Its name."),
              folder: optional(text("The folder that was asked for.")),
              streams: integer("How many streams it has."),
              bytes: integer("The size of their messages, or what counts for the folder's quota."),
              default_ttl: optional(integer("Its `Stream-Default-TTL`.")),
              folder_quota: optional(integer("Its `Stream-Folder-Quota`, or that of the folder.")),
              max_age: optional(integer("Its `Stream-Max-Age`.")),
              max_bytes: optional(integer("Its `Stream-Max-Bytes`.")),
              erased_within_ms: optional(
                integer(
                  "With `--erase-interval`: how long deleted data can stay on disks and in backups.",
                ),
              ),
              old_data: optional(
                list(
                  text(),
                  "Copies of data that no deletion reaches. With these, there is no `erased_within_ms`.",
                ),
              ),
            }),
          ),
        ),
      },
      errors: ["bucket_not_found"],
    },
    "DELETE /{bucket}": {
      id: "deleteBucket",
      responses: { 204: { meaning: "The bucket is deleted." } },
      errors: ["bucket_not_found", "bucket_not_empty", "bucket_busy"],
    },
  },
};
