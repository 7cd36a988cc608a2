/**
 * Finds the backup that a restore reads, and keeps it from being deleted meanwhile.
 *
 * @module
 */

import {
  ADMIN_PATHS,
  type BackupHeld,
  type BackupList,
  type BackupManifest,
  type BackupSummary,
  backupSummary,
  parseSince,
  type Transfer,
  UNKNOWN_ID,
} from "../../../protocol/mod.ts";
import { BackupFolder } from "../../backup_folder.ts";
import { BackupHold } from "../../backup_hold.ts";
import type { BackupStore, BucketOptions } from "../../backup_store.ts";
import { NodeClient } from "../../client.ts";
import type { Context } from "../../context.ts";
import { CliError } from "../../errors.ts";
import { askInTurn, fittestFirst } from "../../round_robin.ts";
import { timeText } from "../../verbs/backups.ts";
import { Remote } from "../remote.ts";

const OWN_STORE = "the cluster's store";

/** The options that select a backup. The default is the cluster's newest backup. */
export interface BackupChoice extends BucketOptions {
  /** A folder, or a URL such as `s3://ursula/prod`. */
  readonly from?: string;
  /** A name as `backup ls` shows it. */
  readonly backup?: string;
  /** The value of `--before`: a time, or a duration that says how long ago it was. */
  readonly before?: string;
}

/** Whether the options name no source, which selects the cluster's own backups. */
export function isOwnStore({ from, coldS3Bucket }: BackupChoice): boolean {
  return from === undefined && coldS3Bucket === undefined;
}

/** The backup that a restore reads. It is protected from deletion until this is disposed. */
export class ChosenBackup implements AsyncDisposable {
  readonly #context: Context;
  /** Cleanup callbacks, which run in reverse order on disposal. */
  readonly #cleanups: (() => unknown)[] = [];

  /** The cluster's admin API. Only set if the backup belongs to this cluster. */
  #admin: Remote | undefined;

  constructor(context: Context) {
    this.#context = context;
  }

  /**
   * @param narrow returns what to choose among the backups that the source has
   * @throws {CliError} if there is no such backup
   */
  async open(
    choice: BackupChoice,
    narrow: (backups: readonly BackupSummary[]) => Promise<BackupChoice>,
  ): Promise<{ summary: BackupSummary; manifest: BackupManifest; store: BackupStore }> {
    const context = this.#context, { machine, screen } = context;
    const stores = await machine.backupStores();
    const { token } = context, addresses = await context.addresses();
    const ranked = await fittestFirst(
      addresses.map((address) => new NodeClient(address.id ?? UNKNOWN_ID, address, token)),
    );
    const admin = new Remote(ranked.map(({ address }) => address.adminUrl), token);
    const { from } = choice;
    if (isOwnStore(choice)) {
      const { nodes } = await context.clusterToInspect();
      const { backups } = await askInTurn(nodes, (node) => node.backups());
      const summary = choose(backups, await narrow(backups), OWN_STORE);
      const { manifest } = await this.#hold(admin, summary.id);
      return { summary, manifest, store: this.#disposeLater(stores.inCluster(admin)) };
    }
    const isFolder = from !== undefined && !from.startsWith("s3://");
    const folder = isFolder ? new BackupFolder(machine, from) : undefined;
    const lock = await folder?.lockToRead();
    this.#cleanups.push(() => lock?.close());
    const store = this.#disposeLater(
      folder ? stores.inFolder(folder.path) : await stores.inBucket(machine, from, choice),
    );
    // An incomplete listing could make an older backup look like the latest.
    const advice = choice.backup === undefined ? "or name a backup with --backup" : undefined;
    const { backups, problems } = await (folder?.list() ?? store.list(advice));
    for (const problem of problems) await screen.note(problem);
    const summaries = backups.map(backupSummary);
    const summary = choose(summaries, await narrow(summaries), from ?? "the bucket");
    const { manifest } = backups[summaries.indexOf(summary)] as typeof backups[0]; // always found
    if (!isFolder && !await this.#holdIfOwn(admin, summary) && !summary.kept) {
      await screen.note(
        "if the cluster that has made this backup still runs, it can delete it during the restore; " +
          'one that is made with "ursulactl backup" stays',
      );
    }
    return { summary, manifest, store };
  }

  /**
   * Acquires, renews or releases a one-day hold on the backup, which outlives this process so
   * that a killed restore can be resumed.
   */
  async changeLongHold(method: "POST" | "DELETE", { source, run }: Transfer): Promise<void> {
    await this.#admin?.send(ADMIN_PATHS.backupHold(source, `restore${run}`), { method });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (let end; (end = this.#cleanups.pop()) !== undefined;) await end();
  }

  #disposeLater(store: BackupStore): BackupStore {
    this.#cleanups.push(() => store[Symbol.dispose]());
    return store;
  }

  /**
   * Holds the backup if it belongs to this cluster. Ignores errors, because the restore doesn't
   * otherwise need the admin address, which may be unreachable.
   */
  async #holdIfOwn(admin: Remote, { id, formation }: BackupSummary): Promise<boolean> {
    try {
      const { backups } = await admin.atAnyNode(() => admin.json<BackupList>(ADMIN_PATHS.backups));
      if (!backups.some((one) => one.id === id && one.formation === formation)) return false;
      await this.#hold(admin, id);
      return true;
    } catch {
      return false;
    }
  }

  async #hold(admin: Remote, id: string): Promise<BackupHeld> {
    const send = (method: string, path: string) =>
      admin.atAnyNode(() => admin.json<BackupHeld>(path, { method }));
    const hold = new BackupHold(this.#context, id, send);
    const held = await hold.renew().catch(async (error) => {
      await hold.end();
      throw error;
    });
    this.#cleanups.push(() => hold.end());
    this.#admin = admin;
    return held;
  }
}

/**
 * Returns the backup that the user's options select.
 *
 * @param backups sorted newest first
 */
function choose(
  backups: readonly BackupSummary[],
  { backup, before }: BackupChoice,
  where: string,
): BackupSummary {
  const oldest = backups.at(-1);
  if (oldest === undefined) {
    throw new CliError(
      `there is no backup in ${where}; name a folder or s3://BUCKET/ROOT with --from`,
    );
  }
  const time = parseSince(before ?? "");
  const limitMs = time === undefined ? Infinity : time.isAgo ? Date.now() - time.ms : time.ms;
  const found = backups.find(({ id, formation }) =>
    (backup === undefined || backup === id || backup === `${formation}/${id}`) &&
    endOf(id) <= limitMs
  );
  if (found !== undefined) return found;
  const problem = backup !== undefined
    ? `there is no backup ${backup} in ${where}; "ursulactl backup ls" shows their names`
    : `no backup in ${where} is that old; the oldest is as of ${timeText(oldest.at)}`;
  const elsewhere = "; for one from before a recovery or a move, add --from s3://BUCKET/ROOT";
  throw new CliError(where === OWN_STORE ? problem + elsewhere : problem);
}

/**
 * Returns the time at which the backup's last group was saved, which its id encodes. The backup
 * reflects no deletion after that time.
 */
function endOf(id: string): number {
  return Date.parse(id.toUpperCase().replace(/T(\d\d)-(\d\d)-(\d\d)-/, "T$1:$2:$3."));
}
