import type { ErrorCode } from "../../protocol/mod.ts";
import { anyJson, BYTES, integer, text } from "../../protocol/schema.ts";
import { CHECKPOINT, READ, type Routes, SNAPSHOT } from "../action.ts";
import { OPERATION } from "../exchange.ts";
import {
  type Documentation,
  header,
  inPath,
  inQuery,
  type Parameter,
  required,
} from "../openapi/description.ts";
import {
  ANY_DATA,
  CERTAIN_TAIL,
  EARLIEST_OFFSET,
  ETAG,
  IF_INCARNATION,
  IF_NONE_MATCH,
  INCARNATION,
  NO_STREAM,
  position,
  TAIL,
  UP_TO_DATE,
} from "../openapi/terms.ts";
import { bootstrap } from "./bootstrap.ts";
import type { StreamsContext } from "./context.ts";
import { FIRST_OFFSET, RANGE_ERRORS, SNAPSHOT_OFFSET, unchanged } from "./schemas.ts";
import type { StateKind } from "./snapshot_check.ts";
import { uploadOf } from "./snapshot_upload.ts";
import {
  deleteCheckpoint,
  deleteSnapshot,
  locateSnapshot,
  readCheckpoint,
  readSnapshot,
} from "./snapshots.ts";

const AT_OFFSET: readonly Parameter[] = [
  inPath("offset", position("The state includes all messages before this offset.")),
  ...IF_INCARNATION,
];
const SNAPSHOT_LENGTH = header(
  "Stream-Snapshot-Length",
  integer("The length of the whole snapshot, before any compression."),
);
const SNAPSHOT_HEADERS = [
  ...CERTAIN_TAIL,
  ...[SNAPSHOT_OFFSET, SNAPSHOT_LENGTH].map(required),
  UP_TO_DATE,
  ETAG,
];
const BOOTSTRAP_HEADERS = [
  ...CERTAIN_TAIL,
  UP_TO_DATE,
  header("Stream-Snapshot-Offset", text("The offset of the snapshot, or `-1`.")),
  SNAPSHOT_LENGTH,
];
const NO_SNAPSHOT: readonly ErrorCode[] = [...NO_STREAM, "snapshot_not_found"];
const UPLOAD_ERRORS: readonly ErrorCode[] = [
  ...NO_STREAM,
  ...["invalid_offset", "invalid_content_type", "offset_not_boundary"] as const,
  ...["offset_trimmed", "snapshot_beyond_tail", "snapshot_conflict"] as const,
  ...["invalid_json", "empty_body", "bad_request"] as const,
];
const DOWNLOAD_HEADERS: readonly Parameter[] = [
  header("Range", text("Asks for a part, such as `bytes=1000-`.")),
  header("If-Range", text("`Range` only applies if the data still has this `ETag`.")),
  header("If-Match", text("With `Range`: fails with 412 unless the data still has this `ETag`.")),
  IF_NONE_MATCH,
];
const DOWNLOAD_ERRORS: readonly ErrorCode[] = [
  ...NO_SNAPSHOT,
  "precondition_failed",
  "range_not_satisfiable",
];

function downloadOf(kind: StateKind): Documentation["responses"] {
  return {
    200: { meaning: `The ${kind}.`, headers: SNAPSHOT_HEADERS, content: ANY_DATA },
    206: {
      meaning: `A part of the ${kind}.`,
      headers: [...SNAPSHOT_HEADERS, header("Content-Range", text("Which part this is."))],
      content: ANY_DATA,
    },
    304: unchanged(SNAPSHOT_HEADERS),
  };
}

/** Routes of snapshots and checkpoints. */
export const SNAPSHOT_ROUTES: Routes<StreamsContext> = {
  "/{bucket}/{stream}/snapshot": {
    GET: {
      id: "findSnapshot",
      purpose: "[Find the current snapshot](#snapshots)",
      access: READ,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.snapshot_read,
      handle: locateSnapshot,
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
  },
  "/{bucket}/{stream}/snapshot/{offset}": {
    GET: {
      id: "readSnapshot",
      purpose: "[Read a snapshot](#snapshots)",
      access: READ,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.snapshot_read,
      handle: readSnapshot,
      parameters: [...AT_OFFSET, ...DOWNLOAD_HEADERS],
      responses: downloadOf("snapshot"),
      errors: [...DOWNLOAD_ERRORS, "invalid_offset"],
    },
    PUT: {
      id: "publishSnapshot",
      purpose: "[Publish a snapshot](#snapshots)",
      access: SNAPSHOT,
      stores: "body",
      open: "briefly",
      operation: OPERATION.snapshot_publish,
      handle: uploadOf("snapshot"),
      details: "The snapshot replaces the messages before its offset, which are deleted.",
      parameters: AT_OFFSET,
      body: { content: { "application/json": anyJson(), ...ANY_DATA }, isOptional: true },
      responses: {
        204: { meaning: "It is the current snapshot.", headers: [...TAIL, SNAPSHOT_OFFSET] },
        202: {
          meaning: "It is stored, but pending while subscriptions need earlier messages.",
          headers: TAIL,
        },
      },
      errors: [...UPLOAD_ERRORS, "fold_publishes"],
    },
    DELETE: {
      id: "deleteSnapshot",
      purpose: "[Delete a snapshot](#snapshots), which is always rejected",
      access: SNAPSHOT,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.snapshot_delete,
      handle: deleteSnapshot,
      details: "The messages before a snapshot are gone, so you can only replace it.",
      parameters: AT_OFFSET,
      responses: {},
      errors: [...NO_SNAPSHOT, "invalid_offset", "snapshot_published"],
    },
  },
  "/{bucket}/{stream}/checkpoint": {
    GET: {
      id: "readCheckpoint",
      purpose: "[Read the checkpoint](#checkpoints)",
      access: READ,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.snapshot_read,
      handle: readCheckpoint,
      parameters: [
        ...IF_INCARNATION,
        ...DOWNLOAD_HEADERS,
        header("Prefer", text("`handling=lenient` asks for 204 instead of 404 without one.")),
      ],
      responses: {
        ...downloadOf("checkpoint"),
        204: { meaning: "With `Prefer`: the stream has no checkpoint." },
      },
      errors: DOWNLOAD_ERRORS,
    },
    DELETE: {
      id: "deleteCheckpoint",
      purpose: "[Delete the checkpoint](#checkpoints)",
      access: CHECKPOINT,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.snapshot_delete,
      handle: deleteCheckpoint,
      parameters: IF_INCARNATION,
      responses: { 204: { meaning: "It is deleted.", headers: [] } },
      errors: NO_SNAPSHOT,
    },
  },
  "/{bucket}/{stream}/checkpoint/{offset}": {
    PUT: {
      id: "saveCheckpoint",
      purpose: "[Save a checkpoint](#checkpoints)",
      access: CHECKPOINT,
      stores: "body",
      open: "briefly",
      operation: OPERATION.snapshot_publish,
      handle: uploadOf("checkpoint"),
      details: "It replaces a checkpoint at the same or an earlier offset. All messages stay.",
      parameters: AT_OFFSET,
      body: { content: { "application/json": anyJson(), ...ANY_DATA } },
      responses: { 204: { meaning: "It is the checkpoint.", headers: [...TAIL, SNAPSHOT_OFFSET] } },
      errors: [...UPLOAD_ERRORS, "history_limited"],
    },
  },
  "/{bucket}/{stream}/bootstrap": {
    GET: {
      id: "bootstrap",
      purpose: "[Read the snapshot and all later messages](#bootstrap)",
      access: READ,
      stores: "nothing",
      open: "briefly",
      operation: OPERATION.bootstrap,
      handle: bootstrap,
      parameters: [
        inQuery("limit", integer("Return 204 if the snapshot and the messages have more bytes.")),
        ...IF_INCARNATION,
      ],
      responses: {
        200: {
          meaning: "The snapshot, or an empty part without one, and then a part for each message.",
          headers: [...BOOTSTRAP_HEADERS, FIRST_OFFSET, EARLIEST_OFFSET, ETAG],
          content: { "multipart/mixed": BYTES },
        },
        204: {
          meaning: "It exceeds `limit`. Read the snapshot, and from `Stream-Earliest-Offset` on.",
          headers: [
            ...BOOTSTRAP_HEADERS,
            required(EARLIEST_OFFSET),
            required(header("Stream-Content-Type", text("The content type of the stream."))),
          ],
        },
      },
      errors: [...NO_STREAM, ...RANGE_ERRORS, "invalid_limit"],
    },
  },
};
