/**
 * Earlier backups: those in the cluster's store, or those in a folder.
 *
 * @module
 */

import {
  backupFiles,
  type BackupSummary,
  backupSummary,
  formatSize,
  isBackupId,
  type NamedBackup,
} from "../../protocol/mod.ts";
import { BackupFolder } from "../backup_folder.ts";
import type { BucketOptions } from "../backup_store.ts";
import type { Context } from "../context.ts";
import { CliError } from "../errors.ts";
import { CallError } from "../client.ts";
import type { Cluster } from "../cluster.ts";
import { verifyBackup } from "../operations.ts";
import { plural, table } from "../output.ts";
import { inParallel } from "../../client/parallel.ts";
import { askInTurn } from "../round_robin.ts";

const FILES_AT_A_TIME = 4;
/** Matches a backup's id, with an optional `FORMATION/` prefix. */
const BACKUP_NAME = /^(?:([0-9a-f]{1,64})\/)?(\d{4}-\d\d-\d\dt[\dtz-]+)$/;
/** Ends the error about an incomplete listing, in which an old backup could pass for the latest. */
const BY_HAND = "or find the manifests, backups/NAME.json, with the store's own tools";

/** Lists backups, the newest first. */
export async function list(
  context: Context,
  place: string | undefined,
  options: BucketOptions,
): Promise<void> {
  const { screen } = context;
  const backups = isBucket(context, place, options)
    ? await backupsInBucket(context, place, options)
    : place === undefined
    ? await askingNodes(async () => backupsOf(await context.cluster()))
    : (await backupsIn(context, place)).map(backupSummary);
  await screen.result({ backups });
  // Only prefix a backup's name with its formation (the id of the cluster that made it) if the
  // backups come from several formations. `--recover` accepts names with and without it.
  const isOne = new Set(backups.map(({ formation }) => formation)).size < 2;
  const rows = backups.map(({ id, formation, at, streams, bytes, kept }) => {
    const name = isOne ? id : `${formation}/${id}`;
    return [name, timeText(at), `${streams}`, formatSize(bytes), kept ? "yes" : "no"];
  });
  for (const line of table(["BACKUP", "AS OF", " STREAMS", " SIZE", "KEPT"], rows)) {
    await screen.line(line);
  }
}

/** Reads all bytes of a backup, or of a folder with backups, and prints what is wrong. */
export async function verify(
  context: Context,
  place: string | undefined,
  options: BucketOptions,
): Promise<void> {
  const { screen } = context;
  const isFolder = place !== undefined && !isBackupId(place);
  const problems = isBucket(context, place, options)
    ? await verifyInBucket(context, place, options)
    : isFolder
    ? await verifyFolder(context, place)
    : await verifyInStore(context, place);
  await screen.result({ problems });
  for (const problem of problems) await screen.line(problem);
  if (problems.length > 0) throw new CliError(`found ${plural(problems.length, "problem")}`);
}

async function verifyInStore(
  context: Context,
  chosen: string | undefined,
): Promise<readonly string[]> {
  const { screen } = context;
  const { cluster, id } = await askingNodes(async () => {
    const cluster = await context.cluster();
    return { cluster, id: chosen ?? (await backupsOf(cluster))[0]?.id };
  });
  if (id === undefined) throw new CliError("the cluster has no backup yet");
  const problems = await verifyBackup(cluster, id, ({ done, total }) => {
    screen.progress(`reading: ${formatSize(done)} of ${formatSize(total)}`);
  });
  if (problems.length === 0) await screen.line(`backup ${id} is intact`);
  return problems;
}

async function verifyFolder(context: Context, path: string): Promise<readonly string[]> {
  const { machine, screen } = context;
  const folder = new BackupFolder(machine, path);
  const { backups, problems } = await folder.list();
  if (backups.length === 0 && problems.length === 0) throw noBackups(path);
  const copied = backups.filter(({ manifest }) => manifest.objects === undefined);
  if (copied.length > 0) {
    // The manifests of backups that were copied from S3 don't list their objects. To find those,
    // the state of each group has to be read.
    using store = (await context.machine.backupStores()).inFolder(path);
    for (const backup of copied) problems.push(...await store.verify(backup, progressOf(context)));
  }
  const files = new Map(
    backups.flatMap(({ manifest }) => backupFiles(manifest)).map((file) => [file.key, file]),
  );
  let bytes = 0;
  await inParallel(files.values(), FILES_AT_A_TIME, async (file) => {
    const problem = await folder.problemOf(file);
    if (problem !== undefined) problems.push(problem);
    bytes += file.size;
    screen.progress(`reading: ${formatSize(bytes)}`);
  });
  if (problems.length === 0) {
    const size = `${plural(files.size, "file")}, ${formatSize(bytes)}`;
    await screen.line(`${plural(backups.length, "backup")} in ${path} intact: ${size}`);
  }
  return [...new Set(problems)].sort();
}

/** Sends a request to the cluster. If no node responds, the error says what to use instead. */
async function askingNodes<T>(ask: () => Promise<T>): Promise<T> {
  try {
    return await ask();
  } catch (error) {
    if (!(error instanceof CallError) || error.status !== 0) throw error;
    throw new CliError(
      `${error.message}; to read backups without a cluster, name their folder, or their bucket as in ` +
        "s3://BUCKET/ROOT",
    );
  }
}

/** Whether a command refers to an S3 bucket, which is read directly, without a cluster. */
function isBucket(context: Context, place = "", { coldS3Bucket }: BucketOptions): boolean {
  if (place.startsWith("s3://")) return true;
  if (place !== "" && !BACKUP_NAME.test(place)) return false;
  const isSet = (context.machine.env("URSULA_COLD_S3_BUCKET") ?? "") !== "";
  return coldS3Bucket !== undefined || isSet && !context.namesNodes;
}

async function backupsInBucket(
  context: Context,
  place: string | undefined,
  options: BucketOptions,
): Promise<BackupSummary[]> {
  const stores = await context.machine.backupStores();
  using store = await stores.inBucket(context.machine, place, options);
  const { backups, problems } = await store.list(BY_HAND);
  for (const problem of problems) await context.screen.note(problem);
  if (backups.length === 0) throw noBackups(place ?? "the bucket");
  return backups.map(backupSummary);
}

async function verifyInBucket(
  context: Context,
  place: string | undefined,
  options: BucketOptions,
): Promise<readonly string[]> {
  const { machine, screen } = context;
  const stores = await machine.backupStores();
  const [, formation, id] = BACKUP_NAME.exec(place ?? "") ?? [];
  using store = await stores.inBucket(machine, id === undefined ? place : undefined, options);
  const { backups, problems } = await store.list(id === undefined ? BY_HAND : undefined);
  const chosen = backups.find((backup) =>
    (id === undefined || backup.id === id) &&
    (formation === undefined || backup.manifest.formation === formation)
  );
  for (const problem of problems) await screen.note(problem);
  if (chosen === undefined) throw noBackups(place ?? "the bucket");
  const found = await store.verify(chosen, progressOf(context));
  if (found.length === 0) await screen.line(`backup ${chosen.id} is intact`);
  return found;
}

function progressOf({ screen }: Context): (done: number, total: number) => void {
  return (done, total) => screen.progress(`reading: ${formatSize(done)} of ${formatSize(total)}`);
}

/**
 * Deletes the oldest backups. In the cluster's store, this only applies to backups marked `kept`,
 * which an operator has made.
 */
export async function prune(
  context: Context,
  path: string | undefined,
  keep: number,
  dryRun: boolean | undefined,
): Promise<void> {
  const { machine, screen } = context;
  let old: BackupSummary[];
  if (path === undefined) {
    const cluster = await context.cluster();
    old = (await backupsOf(cluster)).filter(({ kept }) => kept).slice(keep);
    for (const { id } of dryRun === true ? [] : old.toReversed()) await deleteBackup(cluster, id);
  } else {
    old = (await backupsIn(context, path)).slice(keep).map(backupSummary);
    if (dryRun !== true) {
      using folder = await new BackupFolder(machine, path).change();
      for (const backup of folder.backups.slice(keep).reverse()) await folder.remove(backup);
    }
  }
  await screen.result({ deleted: old.map(({ id }) => id), dry_run: dryRun });
  const word = dryRun === true ? "would delete" : "deleted";
  for (const { id } of old) await screen.line(`${word} backup ${id}`);
  if (old.length === 0) await screen.line(`nothing to delete`);
}

/** Deletes a backup from the cluster's store. */
export async function deleteBackup({ nodes }: Cluster, id: string): Promise<void> {
  await askInTurn(nodes, (node) => node.deleteBackup(id)).catch((error) => {
    // A 404 means it is already deleted, perhaps by an attempt whose response was lost.
    if (!(error instanceof CallError) || error.status !== 404) throw error;
  });
}

/** Returns the backups in the cluster's store, newest first. */
async function backupsOf({ nodes }: Cluster): Promise<readonly BackupSummary[]> {
  const { backups } = await askInTurn(nodes, (node) => node.backups());
  return backups;
}

/** Returns the backups in a folder, newest first. */
async function backupsIn({ machine, screen }: Context, path: string): Promise<NamedBackup[]> {
  const { backups, problems } = await new BackupFolder(machine, path).list();
  for (const problem of problems) await screen.note(problem);
  if (backups.length === 0) throw noBackups(path);
  return backups;
}

function noBackups(path: string): CliError {
  return new CliError(`there is no backup in ${path}`);
}

/** Formats a timestamp like `2026-12-20 06:21:39 UTC`. */
export function timeText(timestamp: string): string {
  return `${new Date(timestamp).toISOString().slice(0, 19).replace("T", " ")} UTC`;
}
