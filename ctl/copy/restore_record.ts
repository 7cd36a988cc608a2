/**
 * The cluster's record of an unfinished restore. Without it, the same command would choose a newer
 * backup, which only has the streams that were restored so far.
 *
 * @module
 */

import { type BackupSummary, RESTORE_HOLD_MS, type Transfer } from "../../protocol/mod.ts";
import { CliError } from "../errors.ts";
import { type BackupChoice, isOwnStore } from "./source/chosen_backup.ts";
import { StreamSelection } from "./stream_selection.ts";

/**
 * Whether an unfinished restore is recent enough that its backup is still protected from deletion.
 * If so, running the same command again continues the restore.
 */
export function isRecent({ updated_ms = 0 }: Transfer): boolean {
  return Date.now() - updated_ms < RESTORE_HOLD_MS;
}

/**
 * Decides which backup to restore from. If an earlier restore is unfinished, and the source has the
 * backup that it used, that is preferred.
 *
 * @param backups those of the source
 * @returns the choice, and a line for the operator if the unfinished restore matters
 * @throws {CliError} if it is unclear which backup the user wants
 */
export function choiceAfter(
  unfinished: Transfer | undefined,
  choice: BackupChoice,
  backups: readonly BackupSummary[],
): { choice: BackupChoice; line?: string } {
  if (unfinished === undefined || choice.backup !== undefined) return { choice };
  if (choice.before !== undefined && choice.before !== unfinished.before) return { choice };
  const { source: backup, to } = unfinished, hasBackup = backups.some(({ id }) => id === backup);
  const restore = `a restore of ${new StreamSelection(`/${to}`)} from backup ${backup}`;
  // Once the hold has ended, the cluster's own store can have lost the backup to retention.
  if (!isRecent(unfinished) && (hasBackup || isOwnStore(choice))) {
    throw new CliError(
      `${restore} was never finished, and newer backups can lack streams; ` +
        "choose a backup with --backup",
    );
  }
  if (!hasBackup) {
    const line = `${restore} is unfinished, but this source lacks that backup; ` +
      "backups from after its start can lack streams";
    return { choice, line };
  }
  const line = "continuing an unfinished restore; for another backup, add --backup";
  return { choice: { ...choice, backup, before: undefined }, line };
}
