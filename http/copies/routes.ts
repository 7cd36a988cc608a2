import {
  type CapturedPath,
  type FoldJson,
  IF_MATCH,
  type PathDescription,
  type StreamBase,
  type StreamDescription,
} from "../../protocol/mod.ts";
import {
  about,
  anyJson,
  BYTES,
  flag,
  integer,
  named,
  nullable,
  objectFor,
  OFFSET,
  optional,
  text,
  time,
} from "../../protocol/schema.ts";
import { MANAGE, READ, type Routes, type Variant } from "../action.ts";
import { OPERATION } from "../exchange.ts";
import { header, inPath, inQuery, json, required } from "../openapi/description.ts";
import {
  ANY_DATA,
  CERTAIN_TAIL,
  IF_INCARNATION,
  NO_STREAM,
  position,
  TRUNCATED_OFFSET,
  UP_TO_DATE,
} from "../openapi/terms.ts";
import { EXPECTED_OFFSET, UNEXPECTED_OFFSET } from "../streams/schemas.ts";
import type { CopiesContext } from "./context.ts";
import { createDraft, deleteDraft } from "./drafts.ts";
import { withinQuota } from "./quota.ts";
import { describe, readBase, readModule, readParts } from "./reading.ts";
import { CLUSTER, DONE, DRAFT } from "./schemas.ts";
import { readState, writeStep } from "./state.ts";
import { appendCopied, beginCopy } from "./writing.ts";

const READING = { access: READ, stores: "nothing", open: "briefly" } as const;
/**
 * The options shared by the routes that write a copy. They require the permission
 * `manage`, because these writes bypass subscriptions.
 */
const WRITING = { access: MANAGE, stores: "body", open: "briefly" } as const;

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
      numeric_keys: optional(flag("A fold by key also takes numbers as keys.")),
      decimal_strings: optional(flag("`totals-by-key` also counts numbers in strings.")),
    }, "Its fold, or that of its bucket.")),
    has_own_fold: flag("The fold is its own."),
    has_forks: flag("Forks would keep its path taken if it was deleted."),
    messages_for_later: integer("The number of scheduled messages."),
    base: optional(objectFor<StreamBase>({
      position: integer("It contains all messages before this position."),
      offset: about(OFFSET, "The same as an offset."),
      content_type: optional(text("The type of a snapshot.")),
      fold: optional(text("For a state: identifies the fold that has stored it.")),
    }, "What stands for its deleted messages: a snapshot, or the state of a fold.")),
    progress: optional(text("The last `Stream-Copy-Progress`, if it is a copy.")),
  }),
);

const PROGRESS = header(
  "Stream-Copy-Progress",
  text("Any string that describes the progress of the copy."),
);
const BODY = { content: { "application/json": anyJson(), ...ANY_DATA }, isOptional: true } as const;
const STORED = { 204: { meaning: "It is stored.", headers: CERTAIN_TAIL } };

/** Routes for the copy of one stream. */
export const COPY_ROUTES: Routes<CopiesContext> = {
  "/{bucket}/{stream}/copy": {
    GET: {
      id: "describeForCopy",
      purpose: "[Describe a stream for a copy](copy.md)",
      ...READING,
      operation: OPERATION.head,
      handle: describe,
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
    PUT: {
      id: "beginCopy",
      purpose: "[Set where a copy begins](copy.md)",
      ...WRITING,
      operation: OPERATION.snapshot_publish,
      handle: withinQuota(beginCopy),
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
    POST: {
      id: "appendCopied",
      purpose: "[Append copied messages](copy.md)",
      ...WRITING,
      operation: OPERATION.append_batch,
      precondition: IF_MATCH,
      usesWriteQueue: true,
      handle: withinQuota(appendCopied),
      details:
        "The body is a JSON array, or for other types, a batch. The request is safe to retry.",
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
        EXPECTED_OFFSET,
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
        UNEXPECTED_OFFSET,
      ],
    },
  },
  "/{bucket}/{stream}/copy/{offset}": {
    GET: {
      id: "readParts",
      purpose: "[Read messages as parts](copy.md)",
      ...READING,
      operation: OPERATION.read,
      handle: readParts,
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
  },
  "/{bucket}/{stream}/copy-base/{offset}": {
    GET: {
      id: "readBase",
      purpose: "[Read what stands for deleted messages](copy.md)",
      ...READING,
      operation: OPERATION.snapshot_read,
      handle: readBase,
      parameters: [inPath("offset", position("The `offset` of the `base`.")), ...IF_INCARNATION],
      responses: {
        200: {
          meaning: "The snapshot or the state.",
          content: { "application/octet-stream": BYTES },
        },
      },
      errors: [...NO_STREAM, "snapshot_not_found"],
    },
  },
  "/{bucket}/{stream}/copy-draft": {
    PUT: {
      id: "createDraft",
      purpose: "[Begin a hidden copy](copy.md)",
      ...WRITING,
      operation: OPERATION.append_batch,
      handle: withinQuota(createDraft),
      details:
        "The draft has the request's content type, and expires after an hour without a write.",
      responses: STORED,
      errors: ["invalid_content_type", "stream_exists"],
    },
    DELETE: {
      id: "deleteDraft",
      purpose: "[Discard a hidden copy](copy.md)",
      ...WRITING,
      stores: "nothing",
      operation: OPERATION.delete,
      handle: deleteDraft,
      parameters: IF_INCARNATION,
      responses: DONE,
      errors: NO_STREAM,
    },
  },
  "/{bucket}/{stream}/copy-state": {
    GET: {
      id: "readCopyState",
      purpose: "[Read a stream's state for a copy](copy.md)",
      ...READING,
      operation: OPERATION.head,
      handle: readState,
      parameters: [
        inQuery("since", text("Adds cursors, and the producers and inputs after this `as_of`.")),
        inQuery("after", text("Begins the scheduled messages after this id.")),
        DRAFT,
      ],
      responses: {
        200: json(
          "What is at the path, as of one log entry.",
          objectFor<CapturedPath>({
            cluster: CLUSTER,
            group: integer("The Raft group of the stream."),
            stream: anyJson("The stream with its lineage and its state, or null."),
            has_draft: flag("The path has a draft."),
            is_gone: optional(flag("A deleted stream keeps the path for its forks.")),
          }),
        ),
      },
    },
    POST: {
      id: "writeCopyStep",
      purpose: "[Store copied messages and state](copy.md)",
      ...WRITING,
      operation: OPERATION.append_batch,
      usesWriteQueue: true,
      handle: withinQuota(writeStep),
      details:
        "The first line of the body is JSON with the expected tail and the state to store. " +
        "A JSON array or a batch of messages can follow. One log entry applies all of it.",
      parameters: [DRAFT],
      body: { content: ANY_DATA },
      responses: STORED,
      errors: [
        ...NO_STREAM,
        ...["invalid_content_type", "invalid_json", "too_many_messages", "input_limit"] as const,
        ...["batch_too_large", "batch_truncated", "batch_item_empty", "stream_exists"] as const,
        ...["stream_closed", "content_type_mismatch", "offset_mismatch"] as const,
        "subscription_not_found",
      ],
    },
  },
};

/** Downloads a fold's module. This requires `manage`, because a module is application code. */
export const MODULE_OF_FOLD: Variant<CopiesContext> = {
  name: "as a module",
  isAsked: (_query, headers) => headers.get("accept") === "application/wasm",
  ...READING,
  access: MANAGE,
  operation: OPERATION.fold,
  handle: readModule,
};
