/**
 * What the server shares with `ursulactl` and the console: headers, offsets, error codes, and how
 * to read paths and queries. Imports no other folder and does no I/O.
 *
 * Begin with `path.ts`, which says what a URL refers to, and `errors.ts`. `admin/` has what nodes
 * exchange with `ursulactl` and the console, above all `admin/api.ts` and `admin/schemas/`.
 * `health/` sums up the metrics of all nodes in one sentence, beginning in `health/health.ts`.
 *
 * In comments, `protocol §5.1` is a section of the Durable Streams Protocol:
 * https://github.com/durable-streams/durable-streams/blob/main/PROTOCOL.md
 *
 * @module
 */

export * from "./admin/api.ts";
export * from "./admin/busy.ts";
export * from "./admin/backup_manifest.ts";
export * from "./batch.ts";
export * from "./client_address.ts";
export * from "./copy.ts";
export * from "./copy_state.ts";
export * from "./decimal.ts";
export * from "./admin/duration.ts";
export * from "./errors.ts";
export * from "./exemption.ts";
export * from "./gateways.ts";
export * from "./log_position.ts";
export * from "./loopback.ts";
export * from "./shell.ts";
export * from "./headers.ts";
export * from "./health/health.ts";
export { impairmentsOf, impairmentsText } from "./health/impairments.ts";
export * from "./health/codes.ts";
export { IF_GONE } from "./health/directories.ts";
export * from "./health/lockouts.ts";
export { busiestShare } from "./admin/busy_share.ts";
export {
  largestUse,
  MEMORY_WARNING_PART,
  memoryFullness,
  type MemoryMetrics,
  memoryPercent,
  type MemoryUse,
  memoryWords,
} from "./admin/memory.ts";
export { FAILURE_WINDOW_SECONDS } from "./health/outcomes.ts";
export { named } from "./health/words.ts";
export * from "./admin/jsonc.ts";
export * from "./admin/keys.ts";
export * from "./admin/lag.ts";
export type * from "./admin/schemas/backups.ts";
export type * from "./admin/schemas/folds.ts";
export type * from "./admin/schemas/metrics.ts";
export type * from "./admin/schemas/monitoring.ts";
export type * from "./admin/schemas/nodes.ts";
export type * from "./admin/schemas/peer_checks.ts";
export type * from "./admin/schemas/raft.ts";
export type * from "./admin/schemas/subscriptions.ts";
export * from "./json.ts";
export * from "./names.ts";
export * from "./offset.ts";
export * from "./path.ts";
export * from "./query.ts";
export * from "./timestamp.ts";
export * from "./values.ts";
