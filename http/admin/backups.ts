import type { Backups } from "../../node/backups/backups.ts";
import type { FileFailure } from "../../node/backups/stored_files.ts";
import {
  type BackupDeleted,
  type BackupList,
  CONTENT_SECURITY_POLICY,
  type Operation,
} from "../../protocol/mod.ts";
import { ColdError } from "../../storage/cold/mod.ts";
import {
  CLIENT_DATA_CSP,
  type Reply,
  respond,
  respondError,
  respondFailure,
  respondJson,
} from "../reply.ts";
import type { AdminRoute } from "./routes.ts";

const KINDS = ["backups", "backup", "verify_backup", "operation", "file"] as const;

/** Routes for backups. */
export type BackupRoute = Extract<AdminRoute, { readonly kind: typeof KINDS[number] }>;

export function isBackupRoute(route: AdminRoute): route is BackupRoute {
  return KINDS.some((kind) => kind === route.kind);
}

/** Query of a request for the objects of a state. */
const OBJECTS = "?objects";
const NO_BACKUP = "there is no backup with this id in the store of this cluster";
const NO_OPERATION =
  "this node has no operation with this id; it forgets them an hour after their end, and when it " +
  "restarts";

/** Handles a request about backups, operations and their files. */
export async function handleBackups(
  backups: Backups,
  route: BackupRoute,
  { method, search }: { readonly method: string; readonly search: string },
): Promise<Reply> {
  try {
    switch (route.kind) {
      case "backups":
        if (method === "POST") return respondJson(202, backups.begin() satisfies Operation);
        return respondJson(200, { backups: await backups.list() } satisfies BackupList);
      case "backup": {
        const { backup: id } = route;
        if (!await backups.remove(id)) return notFound(NO_BACKUP);
        return respondJson(200, { id } satisfies BackupDeleted);
      }
      case "verify_backup": {
        const operation = await backups.verify(route.backup);
        return operation === undefined ? notFound(NO_BACKUP) : respondJson(202, operation);
      }
      case "operation": {
        const operation = backups.operation(route.operation);
        return operation === undefined ? notFound(NO_OPERATION) : respondJson(200, operation);
      }
      case "file":
        return search === OBJECTS
          ? await objects(backups, route.key)
          : await file(backups, route.key);
    }
  } catch (reason) {
    if (reason instanceof ColdError) {
      return failure({ failed: reason.kind, message: reason.message });
    }
    throw reason;
  }
}

async function objects({ files }: Backups, key: string): Promise<Reply> {
  const found = await files.objects(key);
  if ("unavailable" in found) return respondFailure(found);
  return "failed" in found ? failure(found) : respondJson(200, found);
}

async function file({ files }: Backups, key: string): Promise<Reply> {
  const found = await files.open(key);
  if ("unavailable" in found) return respondFailure(found);
  if ("failed" in found) return failure(found);
  const headers = {
    "content-type": "application/octet-stream",
    [CONTENT_SECURITY_POLICY]: CLIENT_DATA_CSP,
    "content-length": String(found.size),
    "cache-control": "no-store",
  };
  return respond(200, headers, ReadableStream.from(found.bytes));
}

function failure({ failed, message }: FileFailure): Reply {
  if (failed === "not_found") return notFound(message);
  return respondError(failed === "corrupt" ? "cold_damaged" : "cold_unavailable", {}, { message });
}

function notFound(message: string): Reply {
  return respondError("not_found", {}, { message });
}
