/**
 * Decides which automatic backups stay.
 *
 * @module
 */

/** Number of the newest ones that always stay. */
const NEWEST = 3;
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

/** An automatic backup. */
export interface AutomaticBackup {
  readonly id: string;
  /** When it was made, by the clock of its node. */
  readonly madeMs: number;
  /** How much older it is than the newest one. The store's clock says so, since a node's can jump. */
  readonly ageMs: number;
  /** How far backups reach back; 0 if only the newest ones stay. */
  readonly retentionMs: number;
}

/**
 * Returns the ids of the backups to delete. Within its retention, the first backup of each day stays, and
 * that of each hour for a day. A later backup never changes which one is the first.
 *
 * @param backups the newest first
 */
export function replacedOf(backups: readonly AutomaticBackup[]): string[] {
  const hours = new Set<number>(), days = new Set<number>();
  const isFirst = (seen: Set<number>, at: number) => !seen.has(at) && !!seen.add(at);
  return backups.slice(NEWEST).reverse().filter(({ madeMs, ageMs, retentionMs }) => {
    if (retentionMs === 0 || ageMs > retentionMs) return true;
    const beginsHour = isFirst(hours, Math.floor(madeMs / HOUR_MS));
    const beginsDay = isFirst(days, Math.floor(madeMs / DAY_MS));
    return !beginsDay && !(beginsHour && ageMs <= DAY_MS);
  }).map(({ id }) => id);
}
