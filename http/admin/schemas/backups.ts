/**
 * Describes the admin routes for backups and cold storage for OpenAPI.
 *
 * @module
 */

import type {
  BackupFile,
  BackupGroup,
  BackupHeld,
  BackupManifest,
  BackupObjects,
  BackupSummary,
  ColdFlushed,
  Operation,
} from "../../../protocol/admin/api.ts";
import { type Feature, header, inPath, inQuery, json } from "../../openapi/description.ts";
import {
  BYTES,
  choice,
  flag,
  integer,
  list,
  named,
  object,
  optional,
  text,
  time,
} from "../../openapi/schema.ts";

const HEX = { pattern: "^[0-9a-f]{1,64}$" };
const BACKUP = inPath("backup", text("The id of a backup.", { pattern: "^[0-9a-z-]{1,64}$" }));
const READER = inPath(
  "reader",
  text(
    "Random hex digits that identify your hold. With `restore` before them, it lasts a day, but only stops the automatic removal.",
    { pattern: "^(restore)?[0-9a-f]{1,32}$" },
  ),
);
const KEPT = flag("Whether it stays until an operator deletes it.");

const FILE = named(
  "BackupFile",
  object<BackupFile>({
    key: text("Its key in the store, or its path in a folder."),
    size: integer("In bytes."),
    sha256: text("Its checksum, in hex."),
  }),
);

const MANIFEST = named(
  "BackupManifest",
  object<BackupManifest>({
    format: integer("The version of this format."),
    cluster_id: text("The name of the cluster."),
    formation: text("The folder of the cluster's objects in the store."),
    older_formations: list(text(), "The folders of clusters that it was recovered from."),
    group_count: integer("How many groups it has."),
    version: text("The release that made the backup."),
    began_at: time(),
    ended_at: time(),
    kept: KEPT,
    temporary: optional(flag("Set if it was only made to be copied.")),
    retention_ms: optional(integer("The `--backup-retention` that it was made with.")),
    groups: list(object<BackupGroup>({
      group: integer(),
      at: time("The backup has no later changes of this group."),
      index: integer("The last log entry in its state."),
      stamp_ms: optional(integer("The time of that entry, on the clock of the group.")),
      streams: integer(),
      files: list(FILE, "Its state, then its tables of parked streams."),
      saved_by: optional(integer("The node whose tables these are.")),
      node_id: optional(integer("The node that has the files, if nodes don't share a store.")),
    })),
    objects: optional(list(FILE, "All objects, if the backup is in a folder of its own.")),
  }),
);

const OPERATION = named(
  "Operation",
  object<Operation>({
    id: text("Ask the same node for it until it has ended."),
    state: choice(["running", "done", "failed"]),
    done: integer("Its progress, in groups or bytes."),
    total: integer("Its size, in the same unit."),
    error: optional(text("Why it has failed.")),
    backup: optional(object({ id: text(), manifest: MANIFEST }, "The backup, once it exists.")),
    problems: optional(list(text(), "What is wrong with the files of a backup.")),
  }),
);

const SUMMARY = named(
  "Backup",
  object<BackupSummary>({
    id: text("Its id."),
    formation: text("The folder of the cluster's objects in the store."),
    at: time("The time of its oldest part."),
    kept: KEPT,
    streams: integer("How many streams it has."),
    bytes: integer("Its size without the objects, which it shares with the cluster."),
  }),
);

/** Backups and cold storage. */
export const BACKUP_SCHEMAS: Feature = {
  title: "Backups and cold storage",
  routes: {
    "GET /__ursula/backups": {
      id: "listBackups",
      responses: { 200: json("The backups, newest first.", object({ backups: list(SUMMARY) })) },
    },
    "POST /__ursula/backups": {
      id: "beginBackup",
      parameters: [
        inQuery(
          "request",
          text(
            "Random hex digits, which you send again if you repeat the request. Without them, you can get a backup that an earlier request has begun.",
            HEX,
          ),
        ),
        inQuery(
          "temporary",
          flag(
            "The backup is only made to be copied. After ten minutes, it is deleted unless you hold it.",
          ),
        ),
      ],
      responses: { 202: json("The backup has begun.", OPERATION) },
    },
    "DELETE /__ursula/backups/{backup}": {
      id: "deleteBackup",
      errors: ["backup_held"],
      parameters: [BACKUP],
      responses: { 200: json("The backup is deleted.", object({ id: text("Its id.") })) },
    },
    "POST /__ursula/backups/{backup}/verify": {
      id: "verifyBackup",
      parameters: [BACKUP],
      responses: { 202: json("The check has begun.", OPERATION) },
    },
    "POST /__ursula/backups/{backup}/holds/{reader}": {
      id: "holdBackup",
      details: "Repeat the request to keep it longer.",
      parameters: [BACKUP, READER],
      responses: {
        200: json(
          "The backup stays.",
          object<BackupHeld>({ id: text("Its id."), manifest: MANIFEST }),
        ),
      },
    },
    "DELETE /__ursula/backups/{backup}/holds/{reader}": {
      id: "releaseBackup",
      parameters: [BACKUP, READER],
      responses: {
        200: json("Your hold has ended.", object({ id: text("The id of the backup.") })),
      },
    },
    "GET /__ursula/operations/{operation}": {
      id: "getOperation",
      details: "A node forgets an operation an hour after its end, and when it restarts.",
      parameters: [inPath("operation", text("The `id` of an operation.", HEX))],
      responses: { 200: json("The operation.", OPERATION) },
    },
    "GET /__ursula/files/{key}": {
      id: "getBackupFile",
      parameters: [
        inPath("key", text("The `key` of a file in a manifest.", { minLength: 1 })),
        inQuery("from", integer("With `length`: returns the part that begins at this byte.")),
        inQuery("length", integer("The size of that part. You get up to 1 MiB.", { minimum: 1 })),
        inQuery(
          "objects",
          choice([""], "Instead, lists the objects that a group's state refers to."),
        ),
      ],
      responses: {
        200: {
          meaning: "The file, or the list of objects.",
          content: {
            "application/octet-stream": BYTES,
            "application/json": object<BackupObjects>({
              objects: list(object({ key: text(), size: integer() })),
            }),
          },
        },
        206: {
          meaning: "A part of the file.",
          headers: [
            header("Content-Range", text("Which part this is, and the size of the whole.")),
          ],
          content: { "application/octet-stream": BYTES },
        },
      },
      errors: ["range_not_satisfiable"],
    },
    "POST /__ursula/flush-cold/{bucket}/{stream}": {
      id: "flushStream",
      details:
        "Send it to the leader of the stream's group. Other nodes respond with `not_leader`.",
      responses: {
        200: json(
          "All that could be moved is in cold storage.",
          object<ColdFlushed>({
            group: integer("The group of the stream."),
            flushed_bytes: integer("How much this request has moved."),
          }),
        ),
      },
      errors: ["stream_not_found", "stream_gone", "not_leader", "no_cold_store"],
    },
    "DELETE /__ursula/cold/lives/{life}": {
      id: "forgetCopy",
      parameters: [inPath("life", text("The id of the copy, from the warning about it.", HEX))],
      responses: {
        200: json("The store keeps nothing for it any more.", object({ life: text("Its id.") })),
      },
      errors: ["no_cold_store"],
    },
  },
};
