import { Argument, InvalidArgumentError, type Option } from "commander";
import {
  type BackupManifest,
  type BackupSummary,
  backupSummary,
  formatSize,
  type NamedBackup,
} from "../../protocol/mod.ts";
import { copyBackup, FileMissing } from "../backup_copy.ts";
import { BackupFolder } from "../backup_folder.ts";
import { BackupHold } from "../backup_hold.ts";
import type { BucketOptions } from "../backup_store.ts";
import type { Cluster } from "../cluster.ts";
import type { Context } from "../context.ts";
import { CliError, messageOf, UsageError } from "../errors.ts";
import { long, LongCommand, UNCHANGED } from "../long_command.ts";
import { makeBackup, OperationLost } from "../operations.ts";
import { parseCount } from "../options.ts";
import { plural } from "../output.ts";
import { askInTurn } from "../round_robin.ts";
import { shellWord } from "../shell.ts";
import { DRY_RUN, flag, type Verb } from "../verb.ts";
import { groupIds } from "../view.ts";
import { deleteBackup, list, prune, timeText, verify } from "./backups.ts";

/** The subcommands of `backup`. Without one, it creates a backup. */
const BACKUP_ACTIONS = ["ls", "verify", "prune"] as const;

/** Validates the first argument of `backup`, where users often put a folder by mistake. */
function parseBackupAction(text: string): string {
  if (BACKUP_ACTIONS.some((action) => action === text)) return text;
  const folder = /[./]/.test(text) && !text.includes("://") ? shellWord(text) : "FOLDER";
  throw new InvalidArgumentError(
    `Allowed choices are ${
      BACKUP_ACTIONS.join(", ")
    }. To save a new backup in a folder, use: backup --to ${folder}`,
  );
}

/** Options of {@linkcode backup}. */
export interface BackupOptions extends BucketOptions {
  /** Copy the backup to this folder. */
  readonly to?: string;
  /** With `prune`: how many backups to keep. */
  readonly keep?: number;
  readonly dryRun?: boolean;
}

/** The maximum number of backups to try, if the files of one after another can't be fetched. */
const ATTEMPTS_MAX = 5;

/** Options that name an S3 bucket with backups. */
export const BUCKET_FLAGS: readonly Option[] = [
  flag("--cold-root <prefix>", "prefix of all keys in the S3 bucket"),
  flag("--cold-s3-region <name>", "region of the S3 bucket"),
  flag("--cold-s3-endpoint <url>", "URL of an S3-compatible store"),
  flag("--cold-s3-addressing-style <style>", "path, or virtual to put the bucket in the host name"),
  flag(
    "--cold-s3-access-key-id <id>",
    "access key; its secret is only read from the environment",
  ),
];

export const BACKUP_VERB: Verb = {
  synopsis: "backup",
  description: "make a backup now and keep it; or list, verify or delete earlier ones",
  options: [
    new Argument("[action]", "what to do instead of making a backup").choices(BACKUP_ACTIONS)
      .argParser(parseBackupAction),
    new Argument(
      "[place]",
      "a directory or bucket with backups, or an id to verify (default: those of the cluster)",
    ),
    flag("--to <folder>", "download the new backup to a directory, with all data of the cluster"),
    flag("--keep <n>", "with prune: keep this many of the newest backups").argParser(parseCount),
    flag("--cold-s3-bucket <name>", "with ls and verify: read this bucket, without a cluster"),
    ...BUCKET_FLAGS,
    DRY_RUN,
  ],
  run: backup,
};

/** Creates a backup, or lists, verifies or prunes existing ones. */
async function backup(
  context: Context,
  action: typeof BACKUP_ACTIONS[number] | undefined,
  place: string | undefined,
  options: BackupOptions,
): Promise<void> {
  if (options.to !== undefined && action !== undefined) {
    throw new UsageError(`--to is only for new backups; use: backup ${action} FOLDER`);
  }
  if ((options.keep !== undefined) !== (action === "prune")) {
    throw new UsageError("to delete old backups, use: backup prune --keep N");
  }
  switch (action) {
    case undefined:
      return await make(context, options);
    case "ls":
      return await list(context, place, options);
    case "verify":
      return await long(verify, UNCHANGED)(context, place, options);
    case "prune":
      return await prune(context, place, options.keep ?? 0, options.dryRun);
  }
}

async function make(context: Context, { to, dryRun }: BackupOptions): Promise<void> {
  const { screen } = context;
  const cluster = await context.cluster();
  if (dryRun === true) {
    const groups = groupIds(await cluster.ledView()).length;
    await screen.result({ groups, folder: to, dry_run: true });
    const where = to === undefined ? "" : ` to ${to}`;
    return await screen.line(`${plural(groups, "group")} would be backed up${where}`);
  }
  if (to !== undefined) return await copyTo(context, cluster, to);
  using _command = new LongCommand(context, {
    nextStep: () => 'the cluster continues the backup; "ursulactl backup ls" shows when it is done',
  });
  const backup = await makeOne(context, cluster).catch((error) => {
    if (!(error instanceof OperationLost)) throw error;
    throw new CliError(`${error.message}; "ursulactl backup ls" shows whether the backup was made`);
  });
  if (isScattered(backup.manifest)) {
    throw new CliError(
      "the nodes have no common store for backups; use --to to make one in a folder",
    );
  }
  const summary = backupSummary(backup);
  await screen.result(summary);
  await screen.line(lineOf(summary));
}

function makeOne({ screen }: Context, cluster: Cluster, isTemporary = false): Promise<NamedBackup> {
  return makeBackup(cluster, ({ done, total }) => {
    screen.progress(`backing up: ${done} of ${plural(total, "group")}`);
  }, isTemporary);
}

async function copyTo(context: Context, cluster: Cluster, path: string): Promise<void> {
  const { machine, screen } = context;
  using folder = await new BackupFolder(machine, path).change();
  for (const problem of folder.problems) await screen.note(problem);
  const copied = { files: 0, bytes: 0 };
  /**
   * The temporary backups that this command has made in the cluster's store. As long as they exist,
   * the cluster doesn't delete the objects that they refer to.
   */
  const made: [id: string, hold: BackupHold<unknown>][] = [];
  const removeMade = async () => {
    for (const [id, hold] of made.splice(0)) {
      await hold.end();
      await deleteBackup(cluster, id).catch((error) =>
        screen.note(`backup ${id} is still in the cluster's store: ${messageOf(error)}`)
      );
    }
  };
  using _command = new LongCommand(context, {
    nextStep: () => "run this again to continue with the files that are copied already",
    cleanUp: removeMade,
    exitCode: 1,
  });
  const changeHold = (method: string, path: string) =>
    askInTurn(cluster.nodes, (node) => node.changeHold(method, path));
  const copyOne = async () => {
    const { id, manifest } = await makeOne(context, cluster, true);
    if (!isScattered(manifest)) made.push([id, new BackupHold(context, id, changeHold)]);
    checkOrigin(path, folder.backups[0], manifest);
    const onFile = (done: number, total: number) => {
      const size = formatSize(copied.bytes);
      screen.progress(`copying: ${done} of ${plural(total, "file")}, ${size}`);
    };
    const own = { id, manifest: await copyBackup(cluster, manifest, folder, copied, onFile) };
    await folder.finish(own);
    return backupSummary(own);
  };
  try {
    let summary: BackupSummary | undefined;
    for (let attempt = 1; summary === undefined; attempt++) {
      summary = await copyOne().catch(async (error) => {
        const shouldRetry = error instanceof FileMissing || error instanceof OperationLost;
        if (!shouldRetry || attempt === ATTEMPTS_MAX) throw error;
        await screen.note(`beginning again with a newer backup: ${messageOf(error)}`);
        return undefined;
      });
    }
    await screen.result({ ...summary, copied_files: copied.files, copied_bytes: copied.bytes });
    await screen.line(lineOf(summary));
    const size = formatSize(copied.bytes);
    await screen.line(`copied ${plural(copied.files, "file")} with ${size} to ${path}`);
  } finally {
    await removeMade();
  }
}

/** Rejects a folder with another cluster's backups, which would make a recovery ambiguous. */
function checkOrigin(
  path: string,
  newest: NamedBackup | undefined,
  { formation }: BackupManifest,
): void {
  if (newest === undefined || newest.manifest.formation === formation) return;
  throw new CliError(
    `${path} has backups of another cluster, or of this one before a recovery; use another folder`,
  );
}

/**
 * Whether the files of a backup are spread over the nodes' local stores. Such a backup only exists
 * to be copied to a folder.
 */
function isScattered({ groups }: BackupManifest): boolean {
  return groups.some(({ node_id }) => node_id !== undefined);
}

function lineOf({ id, at, streams, bytes }: BackupSummary): string {
  return `backup ${id}: ${plural(streams, "stream")}, ${formatSize(bytes)}, as of ${timeText(at)}`;
}
