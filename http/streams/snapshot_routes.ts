import type { ErrorCode } from "../../protocol/mod.ts";
import { anyJson, BYTES, integer, text } from "../../protocol/schema.ts";
import { READ, type Routes, SNAPSHOT } from "../action.ts";
import { OPERATION } from "../exchange.ts";
import { header, inPath, inQuery, type Parameter, required } from "../openapi/description.ts";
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
import { deleteSnapshot, locateSnapshot, publishSnapshot, readSnapshot } from "./snapshots.ts";

const AT_OFFSET: readonly Parameter[] = [
  inPath("offset", position("The snapshot stands for all messages before this offset.")),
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

/** Routes of snapshots. */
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
    PUT: {
      id: "publishSnapshot",
      purpose: "[Publish a snapshot](#snapshots)",
      access: SNAPSHOT,
      stores: "body",
      open: "briefly",
      operation: OPERATION.snapshot_publish,
      handle: publishSnapshot,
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
      errors: [
        ...NO_STREAM,
        ...["invalid_offset", "invalid_content_type", "offset_not_boundary"] as const,
        ...["offset_trimmed", "snapshot_beyond_tail", "snapshot_conflict"] as const,
        ...["fold_publishes", "invalid_json", "empty_body", "bad_request"] as const,
      ],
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
