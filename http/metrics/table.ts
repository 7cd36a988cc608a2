import { BACKUP_METRICS } from "./features/backups.ts";
import { BOUND_METRICS } from "./features/bounds.ts";
import { COLD_METRICS } from "./features/cold.ts";
import { CORE_METRICS } from "./features/cores.ts";
import { FOLD_METRICS } from "./features/folds.ts";
import { GROUP_METRICS } from "./features/groups.ts";
import { JOURNAL_METRICS } from "./features/journal.ts";
import { LATER_METRICS } from "./features/later.ts";
import { MEMORY_METRICS } from "./features/memory.ts";
import { NODE_METRICS } from "./features/node.ts";
import { REQUEST_METRICS } from "./features/requests.ts";
import { SUBSCRIPTION_METRICS } from "./features/subscriptions.ts";
import type { Metric, Section } from "./metric.ts";

/** All metrics, in the order of the Prometheus text and of `docs/metrics.md`. */
export const SECTIONS: readonly Section[] = [
  NODE_METRICS,
  REQUEST_METRICS,
  CORE_METRICS,
  GROUP_METRICS,
  BOUND_METRICS,
  MEMORY_METRICS,
  JOURNAL_METRICS,
  COLD_METRICS,
  BACKUP_METRICS,
  SUBSCRIPTION_METRICS,
  LATER_METRICS,
  FOLD_METRICS,
];

/** The metrics of all sections. */
export const METRICS: readonly Metric[] = SECTIONS.flatMap(({ metrics }) => metrics);
