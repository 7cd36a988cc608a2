import type { ShardFacts } from "../../../shard/mod.ts";
import { type JsonObject, sum } from "../json.ts";
import { counter, gauge, type Section } from "../metric.ts";

/** Metrics of backups. */
export const BACKUP_METRICS: Section = {
  title: "Backups",
  metrics: [
    gauge(
      "ursula_last_backup_timestamp_seconds",
      "backups.last_ms",
      "When the last backup was complete, in Unix time. Only on the node that makes backups, and only if there is one.",
    ),
    gauge(
      "ursula_backup_due_timestamp_seconds",
      "backups.due_ms",
      "When the next backup is due, in Unix time. Only on the node that makes backups. In the past while none is completed.",
    ),
    gauge(
      "ursula_backup_interval_seconds",
      "backups.interval_ms",
      "Time between backups; 0 if the node only makes them when asked to.",
    ),
    counter("ursula_backups_total", "backups.completed", "Backups that the node has completed."),
    counter(
      "ursula_backup_failures_total",
      "backups.failed",
      "Backups that the node has abandoned.",
    ),
    counter(
      "ursula_backup_stored_bytes_total",
      "backups.stored_bytes",
      "Bytes that the node has stored for backups, without objects.",
    ),
  ],
};

/** Returns `backups` for the JSON report. @param shown redacts text that the caller may not see */
export function backupsReport(
  shards: readonly ShardFacts[],
  shown: (text: string) => string,
): JsonObject | null {
  const all = shards.flatMap(({ backups }) => backups ?? []);
  const rounds = all.find(({ rounds }) => rounds !== undefined)?.rounds;
  if (rounds === undefined) return null;
  return {
    interval_ms: rounds.intervalMs,
    last_ms: rounds.lastMs ?? null,
    due_ms: rounds.dueMs ?? null,
    problem: rounds.problem === undefined ? null : shown(rounds.problem),
    failing: rounds.isFailing === true || shards.some(({ coldTrouble }) => coldTrouble.hasGap),
    completed: rounds.completed,
    failed: rounds.failed,
    stored_bytes: sum(all, ({ storedBytes }) => storedBytes),
  };
}

/** How long this node, or a backup that it makes, keeps deleted data; null if there is no limit. */
export function erasedWithinOf(shards: readonly ShardFacts[]): number | null {
  const [ms] = shards.flatMap(({ plane }) => plane?.erasedWithinMs ?? []);
  const [retentionMs = 0] = shards.flatMap(({ backups }) => backups?.rounds?.retentionMs ?? []);
  return ms === undefined ? null : ms + retentionMs;
}
