import type { ShardFacts } from "../../../shard/mod.ts";
import { type JsonObject, sum } from "../json.ts";
import { counter, gauge, type Section } from "../metric.ts";

/** Metrics of folds. */
export const FOLD_METRICS: Section = {
  title: "Folds",
  metrics: [
    gauge(
      "ursula_folds",
      "folds.count.*",
      "Folds that are bound to a `stream` or a `bucket`.",
      "of",
    ),
    gauge(
      "ursula_folds_failed",
      "folds.failed",
      "Streams with a message that can't be folded.",
    ),
    gauge(
      "ursula_folds_due",
      "folds.due",
      "Streams with enough new messages that their state has to be stored.",
    ),
    gauge(
      "ursula_fold_due_seconds",
      "folds.due_ms",
      "How long the slowest stream has been behind on storing its state.",
    ),
    gauge(
      "ursula_fold_lag_bytes",
      "folds.lag_bytes",
      "Bytes of these streams' messages that no stored state contains.",
    ),
    gauge("ursula_fold_state_bytes", "folds.state_bytes", "Bytes of states in memory."),
    counter(
      "ursula_fold_messages_total",
      "folds.messages",
      "Messages that were folded, including skipped ones.",
    ),
    counter(
      "ursula_fold_messages_skipped_total",
      "folds.skipped",
      "Messages that a built-in fold skipped, because it can't use them.",
    ),
    counter("ursula_fold_states_stored_total", "folds.stored", "States that were stored."),
  ],
  notes: ["Each node counts the folds and streams whose groups it leads."],
};

/** `folds` in the JSON report; null if no shard reports on them. */
export function foldsReport(shards: readonly ShardFacts[]): JsonObject | null {
  const facts = shards.flatMap(({ folds }) => folds ?? []);
  if (facts.length === 0) return null;
  return {
    count: {
      stream: sum(facts, ({ streams }) => streams),
      bucket: sum(facts, ({ buckets }) => buckets),
    },
    failed: sum(facts, ({ failed }) => failed),
    due: sum(facts, ({ due }) => due),
    due_ms: Math.round(Math.max(...facts.map(({ dueMs }) => dueMs))),
    lag_bytes: sum(facts, ({ lagBytes }) => lagBytes),
    state_bytes: sum(facts, ({ stateBytes }) => stateBytes),
    messages: sum(facts, ({ messages }) => messages),
    skipped: sum(facts, ({ skipped }) => skipped),
    stored: sum(facts, ({ stored }) => stored),
  };
}
