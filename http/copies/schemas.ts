/**
 * Describes the routes for copies for OpenAPI.
 *
 * @module
 */

import type { FoldJson, PathDescription, StreamBase, StreamDescription } from "../../protocol/mod.ts";
import { type Feature, header, inPath, inQuery, json, required } from "../openapi/description.ts";
import { BYTES, OFFSET, about, anyJson, flag, integer, named, nullable, objectFor, optional, text, time } from "../../protocol/schema.ts";
import { ANY_DATA, CERTAIN_TAIL, IF_INCARNATION, NO_STREAM, position, TRUNCATED_OFFSET, UP_TO_DATE } from "../openapi/terms.ts";
import { DRAFT, STATE_SCHEMAS } from "./schemas/state.ts";

const STREAM = named(
  "StreamDescription",
  objectFor<StreamDescription>({
    incarnation: text("Identifies the stream."),
    content_type: text("The type of its messages."),
    closed: flag("Nothing will follow."),
    first_offset: about(OFFSET, "Where its messages begin."),
    tail_offset: about(OFFSET, "Where they end."),
    first_position: integer("The size of its deleted messages."),
    tail_position: integer("The size of all messages that it has ever had."),
    ttl: optional(integer("Its `Stream-TTL`.")),
    expires_at: optional(time("Its `Stream-Expires-At`.")),
    max_age: optional(integer("Its `Stream-Max-Age`, or that of its bucket.")),
    max_bytes: optional(integer("Its `Stream-Max-Bytes`, or that of its bucket.")),
    seq: optional(text("The last `Stream-Seq`.")),
    fold: optional(objectFor<FoldJson>({
      builtin: optional(text("The name of a built-in fold.")),
      compact: optional(flag("Readers from the beginning get the current rows.")),
      module: optional(text("The SHA-256 of a WebAssembly module.")),
      snapshot_every: integer("The state is stored after this many bytes of messages."),
      trim: flag("Each stored state deletes its messages."),
    }, "Its fold, or that of its bucket.")),
    has_own_fold: flag("The fold is its own."),
    has_forks: flag("Forks would keep its path taken if it was deleted."),
    messages_for_later: integer("How many messages wait."),
    base: optional(objectFor<StreamBase>({
      position: integer("It contains all messages before this position."),
      offset: about(OFFSET, "The same as an offset."),
      content_type: optional(text("The type of a snapshot.")),
      fold: optional(text("For a state: identifies the fold that has stored it.")),
    }, "What stands for its deleted messages: a snapshot, or the state of a fold.")),
    progress: optional(text("The last `Stream-Copy-Progress`, if it is a copy.")),
  }),
);

const PROGRESS = header("Stream-Copy-Progress", text("Any text that says how far the copy is."));
const BODY = { content: { "application/json": anyJson(), ...ANY_DATA }, isOptional: true } as const;
const STORED = { 204: { meaning: "It is stored.", headers: CERTAIN_TAIL } };

/** The routes for copies. */
export const COPY_SCHEMAS: Feature = {
  title: "Copies",
  routes: {
    "GET /{bucket}/{stream}/copy": {
      id: "describeForCopy",
      details:
        "`ursulactl copy` and `restore` use these routes. Programs normally don't need them.",
      responses: {
        200: json(
          "What is at the path.",
          objectFor<PathDescription>({
            cluster: text("Differs between clusters, also after a recovery."),
            stream: nullable(STREAM),
          }),
        ),
      },
    },
    "PUT /{bucket}/{stream}/copy": {
      id: "beginCopy",
      details:
        "With a progress, an empty stream then begins at the position, as if it had deleted " +
        "its first messages. Without one, the body is published as a snapshot at the position.",
      parameters: [
        required(header("Stream-Copy-Start", integer("The position of the first message."))),
        header("Stream-Copy-Base", text("What the body is: `snapshot`, or `state POSITION FOLD`.")),
        PROGRESS,
        DRAFT,
        ...IF_INCARNATION,
      ],
      body: BODY,
      responses: STORED,
      errors: [
        ...NO_STREAM,
        ...["invalid_content_type", "stream_closed", "offset_mismatch", "offset_trimmed"] as const,
        ...["offset_not_boundary", "snapshot_beyond_tail", "snapshot_conflict"] as const,
        "fold_publishes",
      ],
    },
    "POST /{bucket}/{stream}/copy": {
      id: "appendCopied",
      details: "The body is a JSON array, or for other types, a batch. You can repeat the request.",
      parameters: [
        required(PROGRESS),
        header("Stream-Copy-Previous", text("The progress that the stream must have, if any.")),
        header(
          "Stream-Copy-Wake",
          flag("Subscriptions get the messages, which they otherwise skip."),
        ),
        header("Stream-Closed", flag("Also closes the stream.")),
        header("Stream-Seq", text("As in an append.")),
        header("If-Match", text("As in an append.")),
        ...IF_INCARNATION,
      ],
      body: BODY,
      responses: STORED,
      errors: [
        ...NO_STREAM,
        ...["invalid_content_type", "invalid_if_match", "invalid_stream_seq"] as const,
        ...["invalid_producer", "invalid_input", "header_too_long"] as const,
        ...["invalid_json", "too_many_messages"] as const,
        ...["batch_too_large", "batch_truncated", "batch_item_empty"] as const,
        ...["stream_closed", "content_type_mismatch", "offset_mismatch"] as const,
        ...["stream_seq_conflict", "input_mismatch", "input_limit"] as const,
      ],
    },
    "GET /{bucket}/{stream}/copy/{offset}": {
      id: "readParts",
      parameters: [
        inPath("offset", position("Where to begin.", "-1", "now")),
        inQuery("max_bytes", integer("Ends the response after about this much.", { minimum: 1 })),
        ...IF_INCARNATION,
      ],
      responses: {
        200: {
          meaning: "A part for each message.",
          headers: [...CERTAIN_TAIL, UP_TO_DATE, TRUNCATED_OFFSET],
          content: { "multipart/mixed": BYTES },
        },
      },
      errors: [
        ...NO_STREAM,
        ...["invalid_offset", "invalid_max_bytes", "offset_trimmed"] as const,
        ...["offset_beyond_tail", "offset_not_boundary"] as const,
      ],
    },
    "GET /{bucket}/{stream}/copy-base/{offset}": {
      id: "readBase",
      parameters: [inPath("offset", position("The `offset` of the `base`.")), ...IF_INCARNATION],
      responses: {
        200: {
          meaning: "The snapshot or the state.",
          content: { "application/octet-stream": BYTES },
        },
      },
      errors: [...NO_STREAM, "snapshot_not_found"],
    },
    ...STATE_SCHEMAS,
  },
};
