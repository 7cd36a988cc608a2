import { durationFactsOf, type NodeLoad, type ShardFacts } from "../../../shard/mod.ts";
import { histogramOf, type JsonObject, sum } from "../json.ts";
import { counter, gauge, histogram, type Section } from "../metric.ts";

/** Metrics of each shard. */
export const CORE_METRICS: Section = {
  title: "Cores",
  metrics: [
    gauge(
      "ursula_near_capacity",
      "near_capacity",
      "1 if a shard is busy, and work queues up for it.",
    ),
    gauge(
      "ursula_busy_ratio",
      "cores[].load.busy",
      "The share of the last 5 s in which the shard worked or waited for a CPU core. Only on Linux.",
      "core",
    ),
    gauge(
      "ursula_cpu_wait_ratio",
      "cores[].load.cpu_wait",
      "The share of the last 5 s in which it only waited, because other threads used the CPU cores.",
      "core",
    ),
    counter(
      "ursula_appends_total",
      "cores[].appends",
      "Appends to groups that this node leads. A batch or a JSON array counts as one.",
      "core",
    ),
    counter(
      "ursula_appended_bytes_total",
      "cores[].append_bytes",
      "Bytes that these appends stored.",
      "core",
    ),
    counter(
      "ursula_reads_total",
      "cores[].reads",
      "Reads of streams, including those of live readers.",
      "core",
    ),
    gauge(
      "ursula_live_readers",
      "cores[].live_readers",
      "Connected live readers (SSE and long-poll).",
      "core",
    ),
    gauge(
      "ursula_mailbox_depth",
      "cores[].mailbox_depth",
      "Calls from the node's other cores that wait for this one.",
      "core",
    ),
    histogram(
      "ursula_event_loop_delay_seconds",
      "cores[].event_loop_delay",
      "Event loop delay: how late a timer fires that is due every 20 ms.",
      "core",
    ),
    gauge(
      "ursula_write_gap_seconds",
      "cores[].write_gap_ms",
      "Pause between journal writes. Above 0, other processes compete for a busy core.",
      "core",
    ),
    gauge(
      "ursula_disk_slow",
      "cores[].disk_slow",
      "1 if a journal write took a second or more in the last 30 s. Other nodes then take over groups.",
      "core",
    ),
  ],
};

/** The node's recent load; undefined while it starts. */
export function loadOf(shards: readonly ShardFacts[]): NodeLoad | undefined {
  return shards.find(({ plane }) => plane?.load !== undefined)?.plane?.load;
}

/** An element of `cores` in the JSON report. */
export function coreReport(shard: ShardFacts, shards: readonly ShardFacts[]): JsonObject {
  const load = loadOf(shards)?.shards.find((one) => one.shard === shard.id);
  return {
    id: shard.id,
    load: load === undefined ? null : { busy: load.busy, cpu_wait: load.waiting },
    // Sum the calls that the other shards have pending with this shard.
    mailbox_depth: sum(shards, ({ waitsFor }) => waitsFor[shard.id] ?? 0),
    event_loop_delay: histogramOf(durationFactsOf([shard.loopDelay])),
    write_gap_ms: shard.writeGapMs,
    disk_slow: shard.diskSlow,
    appends: shard.appends,
    append_bytes: shard.appendBytes,
    reads: shard.reads,
    live_readers: shard.plane?.liveReaders.now ?? 0,
  };
}
