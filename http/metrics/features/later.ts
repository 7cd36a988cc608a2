import type { ShardFacts } from "../../../shard/mod.ts";
import { type JsonObject, sum } from "../json.ts";
import { counter, gauge, type Section } from "../metric.ts";

/** Metrics of scheduled messages. */
export const LATER_METRICS: Section = {
  title: "Scheduled messages",
  metrics: [
    gauge(
      "ursula_later_messages",
      "later.waiting",
      "Scheduled messages that are waiting for delivery.",
    ),
    gauge(
      "ursula_later_messages_held",
      "later.held",
      "Scheduled messages that are held until `ursulactl subscriptions resume`.",
    ),
    gauge(
      "ursula_later_overdue_seconds",
      "later.overdue_ms",
      "How late the most overdue message is, unless it is held. Normally below a second.",
    ),
    counter(
      "ursula_later_messages_delivered_total",
      "later.delivered",
      "Scheduled messages that were delivered to their streams.",
    ),
  ],
  notes: ["Each node counts the messages of the groups that it leads."],
};

/** `later` in the JSON report; null if no shard reports on it. */
export function laterReport(shards: readonly ShardFacts[]): JsonObject | null {
  const facts = shards.flatMap(({ later }) => later ?? []);
  if (facts.length === 0) return null;
  return {
    waiting: sum(facts, ({ waiting }) => waiting),
    held: sum(facts, ({ held }) => held),
    overdue_ms: Math.max(...facts.map(({ overdueMs }) => overdueMs)),
    delivered: sum(facts, ({ delivered }) => delivered),
  };
}
