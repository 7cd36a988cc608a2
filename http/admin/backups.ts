import type { Backups } from "../../node/backups/backups.ts";
import type { FileFailure } from "../../node/backups/stored_files.ts";
import {
  BACKUP_DELETED,
  BACKUP_HELD,
  BACKUP_LIST,
  BACKUP_OBJECTS,
  OPERATION_STATUS,
} from "../../protocol/admin/schemas/backups.ts";
import {
  type BackupDeleted,
  type BackupHeld,
  type BackupList,
  CONTENT_RANGE,
  CONTENT_SECURITY_POLICY,
  type ErrorCode,
  type Operation,
  parseDecimal,
} from "../../protocol/mod.ts";
import { BYTES, choice, flag, integer, object, text } from "../../protocol/schema.ts";
import type { MaybePromise } from "../../shard/mod.ts";
import { ColdError } from "../../storage/cold/mod.ts";
import { BACKUP_NEED } from "../auth/mod.ts";
import { header, inPath, inQuery, json } from "../openapi/description.ts";
import {
  CLIENT_DATA_CSP,
  type Reply,
  respond,
  respondError,
  respondFailure,
  respondJson,
} from "../reply.ts";
import {
  type AdminRoute,
  HEX_ID,
  type OnNode,
  type RawPathParameters,
  withParameters,
} from "./route.ts";

/**
 * The format of a backup file's key in a path. This pattern and those below needn't be
 * strict, because the values are only used for lookups.
 */
const KEY = /^(?:[a-z0-9_-]+\/)+[a-z0-9_-]+\.[a-z0-9]+$/;
const READER_ID = /^(restore)?[0-9a-f]{1,32}$/;
const BACKUP_ID = /^[0-9a-z-]{1,64}$/;
const NO_BACKUP = "there is no backup with this id in the store of this cluster";
const NO_OPERATION =
  "this node has no operation with this id; it forgets them an hour after their end, and when it " +
  "restarts";
const NO_COPY =
  "files of backups contain all streams and the key that signs webhooks, so the access " +
  "token needs the scopes admin and read, and all buckets";

const BACKUP = inPath("backup", text("The id of a backup.", { pattern: BACKUP_ID.source }));
const READER = inPath(
  "reader",
  text(
    "Random hex digits that identify your hold. With `restore` before them, it lasts a day, but only stops the automatic removal.",
    { pattern: READER_ID.source },
  ),
);

/** Admin routes for backups, for the operations that make and check them, and for their files. */
export const BACKUP_ROUTES: readonly AdminRoute[] = [
  {
    path: "/__ursula/backups",
    methods: {
      GET: {
        id: "listBackups",
        purpose: "List backups",
        handle: withStore(list),
        responses: { 200: json("The backups, newest first.", BACKUP_LIST) },
      },
      POST: {
        id: "beginBackup",
        purpose: "Start a backup that is kept until you delete it",
        handle: withStore(begin),
        parameters: [
          inQuery(
            "request",
            text(
              "An idempotency key of random hex digits. Send the same key when you retry. " +
                "Without it, you can get a backup that an earlier request started.",
              { pattern: HEX_ID.source },
            ),
          ),
          inQuery(
            "temporary",
            flag(
              "The backup is only made to be copied. After ten minutes, it is deleted unless you hold it.",
            ),
          ),
        ],
        responses: { 202: json("The backup has started.", OPERATION_STATUS) },
      },
    },
  },
  withParameters({
    path: "/__ursula/backups/{backup}",
    parameters: backupIn,
    methods: {
      DELETE: {
        id: "deleteBackup",
        purpose: "Delete a backup",
        handle: withBackups(remove),
        errors: ["backup_held"],
        parameters: [BACKUP],
        responses: { 200: json("The backup is deleted.", BACKUP_DELETED) },
      },
    },
  }),
  withParameters({
    path: "/__ursula/backups/{backup}/verify",
    parameters: backupIn,
    methods: {
      POST: {
        id: "verifyBackup",
        purpose: "Start verifying all files of a backup",
        handle: withStore(verify),
        parameters: [BACKUP],
        responses: { 202: json("The verification has started.", OPERATION_STATUS) },
      },
    },
  }),
  withParameters({
    path: "/__ursula/backups/{backup}/holds/{reader}",
    parameters: ({ backup: id = "", reader = "" }) =>
      BACKUP_ID.test(id) && READER_ID.test(reader) ? { id, reader } : "not_found",
    methods: {
      POST: {
        id: "holdBackup",
        purpose: "Keep a backup for ten minutes while you read it, and get its manifest",
        handle: withStore(hold),
        details: "Repeat the request to keep it longer.",
        parameters: [BACKUP, READER],
        responses: {
          200: json("The backup stays.", BACKUP_HELD),
        },
      },
      DELETE: {
        id: "releaseBackup",
        purpose: "Release your hold on a backup",
        handle: withBackups(release),
        parameters: [BACKUP, READER],
        responses: {
          200: json("Your hold has ended.", object({ id: text("The id of the backup.") })),
        },
      },
    },
  }),
  withParameters({
    path: "/__ursula/operations/{operation}",
    parameters: ({ operation: id = "" }) => HEX_ID.test(id) ? { id } : "not_found",
    methods: {
      GET: {
        id: "getOperation",
        purpose: "Get the progress and result of an operation",
        handle: withBackups(progress),
        details: "A node forgets an operation an hour after its end, and when it restarts.",
        parameters: [
          inPath("operation", text("The `id` of an operation.", { pattern: HEX_ID.source })),
        ],
        responses: { 200: json("The operation.", OPERATION_STATUS) },
      },
    },
  }),
  withParameters({
    path: "/__ursula/files/{key}",
    takesRest: true,
    parameters: keyIn,
    access: { need: BACKUP_NEED, message: NO_COPY },
    // Audit only reads of `.state` files. That still records every download of a backup,
    // because a download begins with a group's state file.
    auditsRead: ({ key }) => key.endsWith(".state"),
    methods: {
      GET: {
        id: "getBackupFile",
        purpose: "Get a file of a backup",
        handle: withStore((backups, { key, search }) => {
          const query = new URLSearchParams(search);
          return query.has("objects") ? objects(backups, key) : file(backups, key, query);
        }),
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
    },
  }),
];

/** The id of a backup or of a backup operation, taken from the request's path. */
interface WithId {
  readonly id: string;
}

interface WithReader extends WithId {
  readonly reader: string;
}

/** Parses `{key}`. Decodes `%2F`, because generated clients encode slashes in parameters. */
function keyIn({ key: text = "" }: RawPathParameters): { readonly key: string } | ErrorCode {
  const key = text.replaceAll(/%2f/gi, "/");
  return KEY.test(key) ? { key } : "not_found";
}

function backupIn({ backup: id = "" }: RawPathParameters): WithId | ErrorCode {
  return BACKUP_ID.test(id) ? { id } : "not_found";
}

/** Wraps a handler: passes it the node's backups, and turns a `ColdError` into a reply. */
function withBackups<Request>(
  handle: (backups: Backups, request: Request) => MaybePromise<Reply>,
): (target: OnNode<"backups">, request: Request) => Promise<Reply> {
  return async ({ node: { backups } }, request) => {
    if (backups === undefined) throw new Error("invariant: the first shard has backups");
    try {
      return await handle(backups, request);
    } catch (reason) {
      if (!(reason instanceof ColdError)) throw reason;
      return failure({ failed: reason.kind, message: reason.message });
    }
  };
}

/** {@linkcode withBackups} for a request that another node should serve if the store fails here. */
function withStore<Request>(
  handle: (backups: Backups, request: Request) => MaybePromise<Reply>,
): (target: OnNode<"backups">, request: Request) => Promise<Reply> {
  return withBackups((backups, request) => backups.unlessImpaired(() => handle(backups, request)));
}

async function list(backups: Backups): Promise<Reply> {
  return respondJson(200, { backups: await backups.list() } satisfies BackupList);
}

function begin(backups: Backups, { search }: { readonly search: string }): Reply {
  const query = new URLSearchParams(search);
  const [temporary, request] = [query.get("temporary") ?? "false", query.get("request") ?? ""];
  if (request !== "" && !HEX_ID.test(request)) {
    return respondError("invalid_query", {}, { message: "request must be up to 64 hex digits" });
  }
  if (temporary !== "true" && temporary !== "false") {
    return respondError("invalid_query", {}, { message: "temporary must be true or false" });
  }
  return respondJson(
    202,
    backups.begin(temporary === "true" ? "temporary" : "kept", request) satisfies Operation,
  );
}

async function hold(backups: Backups, { id, reader }: WithReader): Promise<Reply> {
  const manifest = await backups.hold(id, reader);
  if (manifest === undefined) return notFound(NO_BACKUP);
  return respondJson(200, { id, manifest } satisfies BackupHeld);
}

async function release(backups: Backups, { id, reader }: WithReader): Promise<Reply> {
  await backups.release(id, reader);
  return respondJson(200, { id });
}

async function remove(backups: Backups, { id }: WithId): Promise<Reply> {
  if (await backups.isHeld(id)) return respondError("backup_held");
  if (!await backups.remove(id)) return notFound(NO_BACKUP);
  return respondJson(200, { id } satisfies BackupDeleted);
}

async function verify(backups: Backups, { id }: WithId): Promise<Reply> {
  const operation = await backups.verify(id);
  return operation === undefined ? notFound(NO_BACKUP) : respondJson(202, operation);
}

function progress(backups: Backups, { id }: WithId): Reply {
  const operation = backups.operation(id);
  return operation === undefined ? notFound(NO_OPERATION) : respondJson(200, operation);
}

async function objects({ files }: Backups, key: string): Promise<Reply> {
  const found = await files.objects(key);
  if ("unavailable" in found) return respondFailure(found);
  return "failed" in found ? failure(found) : respondJson(200, found);
}

const FILE_HEADERS = {
  "content-type": "application/octet-stream",
  [CONTENT_SECURITY_POLICY]: CLIENT_DATA_CSP,
  "cache-control": "no-store",
};

async function file(backups: Backups, key: string, query: URLSearchParams): Promise<Reply> {
  if (query.has("from") || query.has("length")) return await filePart(backups, key, query);
  const found = await backups.files.open(key);
  if ("unavailable" in found) return respondFailure(found);
  if ("failed" in found) return failure(found);
  const headers = { ...FILE_HEADERS, "content-length": String(found.size) };
  return respond(200, headers, ReadableStream.from(found.bytes));
}

async function filePart({ files }: Backups, key: string, query: URLSearchParams): Promise<Reply> {
  const from = parseDecimal(query.get("from") ?? "");
  const length = parseDecimal(query.get("length") ?? "");
  if (from === undefined || !length) {
    const message = "from and length must be numbers of bytes, and length at least 1";
    return respondError("invalid_query", {}, { message });
  }
  const found = await files.part(key, from, length);
  if ("unavailable" in found) return respondFailure(found);
  if ("failed" in found) return failure(found);
  const { size, bytes } = found;
  if (bytes.length === 0) {
    return respondError("range_not_satisfiable", { [CONTENT_RANGE]: `bytes */${size}` });
  }
  const range = `bytes ${from}-${from + bytes.length - 1}/${size}`;
  return respond(206, { ...FILE_HEADERS, [CONTENT_RANGE]: range }, bytes);
}

function failure({ failed, message }: FileFailure): Reply {
  if (failed === "not_found") return notFound(message);
  return respondError(failed === "corrupt" ? "cold_damaged" : "cold_unavailable", {}, { message });
}

function notFound(message: string): Reply {
  return respondError("not_found", {}, { message });
}
