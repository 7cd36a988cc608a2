import { IF_MATCH, IF_NONE_MATCH } from "../../protocol/mod.ts";
import { flag, integer, list, named, object, optional, text } from "../../protocol/schema.ts";
import { APPEND, APPEND_OR_CLOSE, CREATE, DELETE, MANAGE, READ, type Routes } from "../action.ts";
import { OPERATION } from "../exchange.ts";
import { header, json } from "../openapi/description.ts";
import { ANY_DATA, IF_INCARNATION, NO_STREAM } from "../openapi/terms.ts";
import { append } from "./append.ts";
import { appendBatch } from "./append_batch.ts";
import type { StreamsContext } from "./context.ts";
import { create, remove } from "./create.ts";
import { head } from "./head.ts";
import { read } from "./read.ts";
import { changeStream } from "./retention.ts";
import {
  APPEND_OR_WAIT,
  CREATE_STREAM,
  DELETE_STREAM,
  HEAD_STREAM,
  PRODUCER,
  READ_STREAM,
  RETENTION,
  SET_RETENTION,
  WRITE_ERRORS,
  WRITTEN,
} from "./schemas.ts";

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

/**
 * Routes of streams. `/v1/stream/{path}` is another form of
 * `/{bucket}/{stream}`, also for batches.
 */
export const STREAM_ROUTES: Routes<StreamsContext> = {
  "/{bucket}/{stream}": {
    PUT: {
      purpose: "[Create a stream](#create-a-stream) or a [fork](#fork-a-stream)",
      access: CREATE,
      stores: "body",
      usesWriteQueue: true,
      open: "briefly",
      operation: OPERATION.create,
      precondition: IF_NONE_MATCH,
      handle: create,
      ...CREATE_STREAM,
    },
    POST: {
      purpose: "[Append to a stream](#append), or close it",
      access: APPEND_OR_CLOSE,
      stores: "body",
      usesWriteQueue: true,
      open: "briefly",
      operation: OPERATION.append,
      precondition: IF_MATCH,
      canWait: true,
      handle: append,
      ...APPEND_OR_WAIT,
    },
    GET: {
      purpose:
        "[Read a stream](#read), also with [long-poll](#long-poll) or [server-sent events](#server-sent-events)",
      access: READ,
      stores: "nothing",
      open: "if live",
      operation: OPERATION.read,
      handle: read,
      ...READ_STREAM,
    },
    HEAD: {
      purpose: "[Get the metadata of a stream](#get-metadata)",
      access: READ,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.head,
      handle: head,
      ...HEAD_STREAM,
    },
    DELETE: {
      purpose: "[Delete a stream](#delete-a-stream)",
      access: DELETE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.delete,
      handle: remove,
      ...DELETE_STREAM,
    },
    PATCH: {
      id: "changeStream",
      purpose: "[Set the retention policy of a stream](#retention-delete-old-messages)",
      access: MANAGE,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.other,
      handle: changeStream,
      details: "Send `Stream-Max-Age`, `Stream-Max-Bytes`, or both.",
      parameters: [...SET_RETENTION, ...IF_INCARNATION],
      responses: { 204: { meaning: "The stream has this retention policy.", headers: RETENTION } },
      errors: [...NO_STREAM, "invalid_retention"],
    },
  },
  "/{bucket}/{stream}/append-batch": {
    POST: {
      id: "appendBatch",
      purpose: "[Append a batch](#append-a-batch)",
      access: APPEND,
      stores: "body",
      usesWriteQueue: true,
      open: "briefly",
      operation: OPERATION.append_batch,
      precondition: IF_MATCH,
      handle: appendBatch,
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
          meaning: "All appends succeeded. With a producer, the batch is a duplicate.",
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
