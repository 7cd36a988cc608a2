import {
  formatSize,
  largestUse,
  memoryFullness,
  type MemoryMetrics,
  type MemoryUse,
  memoryWords,
} from "../../../protocol/mod.ts";
import type { ShardFacts } from "../../../shard/mod.ts";
import { sum } from "../json.ts";
import { counter, gauge, type Section } from "../metric.ts";

const MIB = 1024 ** 2;

/** Metrics of the memory for the replicated state. */
export const MEMORY_METRICS: Section = {
  title: "Memory",
  metrics: [
    gauge(
      "ursula_state_bytes",
      "memory.uses.*",
      "Memory for what stays until it is deleted. The bound `state_bytes` has the sum and its limit.",
      "use",
    ),
    gauge(
      "ursula_state_full_in_seconds",
      "memory.full_in_ms",
      "When that memory will be full at the rate of the last hour. Missing if it doesn't grow.",
    ),
    counter(
      "ursula_memory_refused_total",
      "memory.large_refused",
      "Large requests that got 503 because the process was near the limit of its container.",
    ),
  ],
  notes: [
    "The label `use` is `streams`, `producers`, `subscriptions`, `positions`, `buckets`, `folds`,",
    "`references` or `later`. See [When memory is full](operations.md#when-memory-is-full).",
  ],
};

/** `memory` in the JSON report; null if the node has no limit. */
export function memoryReport(shards: readonly ShardFacts[]): MemoryMetrics | null {
  const first = shards[0]?.memory;
  if (first === undefined || first.bytesMax === Infinity) return null;
  const total = (use: MemoryUse) => sum(shards, ({ memory }) => memory?.uses[use] ?? 0);
  const names = Object.keys(first.uses) as MemoryUse[];
  return {
    state_bytes: first.bytes,
    state_bytes_max: first.bytesMax,
    uses: Object.fromEntries(names.map((use) => [use, total(use)])) as MemoryMetrics["uses"],
    full_in_ms: first.fullInMs ?? null,
    large_refused: sum(shards, ({ plane }) => plane?.room?.refused ?? 0),
  };
}

/** Returns the warning for commands rejected recently because a node's state memory was full. */
export function stateWarning(shards: readonly ShardFacts[]): string {
  const memory = memoryReport(shards);
  const refused = "rejected new streams or subscriptions within the last minute";
  if (memory === null || memory.state_bytes < memory.state_bytes_max) {
    return `${refused}, because the memory of a node was full`;
  }
  const { help } = memoryWords(largestUse(memory.uses));
  return `${refused}, because its memory is ${memoryFullness(memory)}: ${help}`;
}

/** Returns the warning for large bodies rejected for lack of memory. Lists what uses the memory. */
export function roomWarning(shards: readonly ShardFacts[]): string {
  const uses: readonly (readonly [bytes: number, what: string])[] = [
    [sum(shards, ({ plane }) => plane?.room?.readerBytes ?? 0), "slow and live readers"],
    [shards[0]?.memory?.bytes ?? 0, "streams and subscriptions"],
    [sum(shards, ({ hotBytes }) => hotBytes.now), "recent data"],
    [sum(shards, ({ plane }) => plane?.bodies.now ?? 0), "other requests"],
  ];
  const largest = uses.filter(([bytes]) => bytes >= MIB).sort(([one], [other]) => other - one)
    .map(([bytes, what]) => `${formatSize(bytes)} for ${what}`);
  const cause = largest.length === 0 ? "" : ` (${largest.join(", ")})`;
  return `rejected large requests within the last minute, because its memory is short${cause}`;
}
