import { formatDuration, formatTime } from "./numbers.ts";

/** A backup takes a while, so it is only overdue after this time, or after one interval. */
const GRACE_MS = 60_000;

/** What a node reports about automatic backups. */
export interface BackupSchedule {
  readonly failing: boolean;
  readonly interval_ms: number;
  /** Null unless the node makes the automatic backups. */
  readonly due_ms: number | null;
}

/** Says when the next backup is due, given the reports of all nodes that respond. */
export function nextBackup(
  reports: readonly BackupSchedule[],
  nowMs: number,
): { readonly text: string; readonly isOverdue: boolean } {
  const maker = reports.find(({ due_ms }) => due_ms !== null);
  if (maker?.due_ms == null) {
    return { text: "The time of the next backup isn't known yet.", isOverdue: false };
  }
  const { due_ms: dueMs, interval_ms, failing } = maker;
  const lateMs = nowMs - dueMs;
  const isOverdue = lateMs > (failing ? 0 : Math.min(GRACE_MS, interval_ms));
  const when = isOverdue
    ? `overdue by ${formatDuration(lateMs)}`
    : lateMs > -1000
    ? "due now"
    : `due in ${formatDuration(-lateMs)}, on ${formatTime(dueMs)}`;
  return { text: `The next backup is ${when}.`, isOverdue };
}
