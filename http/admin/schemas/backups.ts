/**
 * Describes the admin routes for backups and cold storage for OpenAPI.
 *
 * @module
 */

import { BACKUP_DELETED, BACKUP_HELD, BACKUP_LIST, BACKUP_OBJECTS, COLD_FLUSHED, LIFE_FORGOTTEN, OPERATION_STATUS } from "../../../protocol/admin/schemas/backups.ts";
import { type Feature, header, inPath, inQuery, json } from "../../openapi/description.ts";
import { BYTES, choice, flag, integer, object, text } from "../../../protocol/schema.ts";

const HEX = { pattern: "^[0-9a-f]{1,64}$" };
const BACKUP = inPath("backup", text("The id of a backup.", { pattern: "^[0-9a-z-]{1,64}$" }));
const READER = inPath(
  "reader",
  text(
    "Random hex digits that identify your hold. With `restore` before them, it lasts a day, but only stops the automatic removal.",
    { pattern: "^(restore)?[0-9a-f]{1,32}$" },
  ),
);





/** Backups and cold storage. */
export const BACKUP_SCHEMAS: Feature = {
  title: "Backups and cold storage",
  routes: {
    "GET /__ursula/backups": {
      id: "listBackups",
      responses: { 200: json("The backups, newest first.", BACKUP_LIST) },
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
      responses: { 202: json("The backup has begun.", OPERATION_STATUS) },
    },
    "DELETE /__ursula/backups/{backup}": {
      id: "deleteBackup",
      errors: ["backup_held"],
      parameters: [BACKUP],
      responses: { 200: json("The backup is deleted.", BACKUP_DELETED) },
    },
    "POST /__ursula/backups/{backup}/verify": {
      id: "verifyBackup",
      parameters: [BACKUP],
      responses: { 202: json("The check has begun.", OPERATION_STATUS) },
    },
    "POST /__ursula/backups/{backup}/holds/{reader}": {
      id: "holdBackup",
      details: "Repeat the request to keep it longer.",
      parameters: [BACKUP, READER],
      responses: {
        200: json(
          "The backup stays.",
          BACKUP_HELD,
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
      responses: { 200: json("The operation.", OPERATION_STATUS) },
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
            "application/json": BACKUP_OBJECTS,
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
          COLD_FLUSHED,
        ),
      },
      errors: ["stream_not_found", "stream_gone", "not_leader", "no_cold_store"],
    },
    "DELETE /__ursula/cold/lives/{life}": {
      id: "forgetCopy",
      parameters: [inPath("life", text("The id of the copy, from the warning about it.", HEX))],
      responses: {
        200: json("The store keeps nothing for it any more.", LIFE_FORGOTTEN),
      },
      errors: ["no_cold_store"],
    },
  },
};
