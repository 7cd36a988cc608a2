import type { ColdFacts, ShardFacts } from "../../../shard/mod.ts";
import { type JsonObject, sum } from "../json.ts";
import { counter, gauge, type Section } from "../metric.ts";

/** Metrics of cold storage. */
export const COLD_METRICS: Section = {
  title: "Cold storage",
  metrics: [
    gauge(
      "ursula_cold_objects",
      "cold.objects",
      "Objects of this node's groups. With `s3`, all nodes count the same objects.",
    ),
    gauge("ursula_cold_bytes", "cold.bytes", "Bytes of streams in these objects."),
    gauge(
      "ursula_cold_stored_bytes",
      "cold.stored_bytes",
      "Size of these objects in the store: compressed, and with deleted data that is still there.",
    ),
    gauge(
      "ursula_cold_hot_bytes",
      "cold.hot_bytes",
      "Bytes of streams that are not in cold storage yet.",
    ),
    gauge(
      "ursula_cold_pinned_bytes",
      "cold.pinned_bytes",
      "Bytes in memory until this node has stored its own copy of their object.",
    ),
    counter("ursula_cold_flushes_total", "cold.flushes", "Objects written with new data."),
    counter(
      "ursula_cold_flushed_bytes_total",
      "cold.flushed_bytes",
      "Size of these objects before compression.",
    ),
    counter(
      "ursula_cold_upload_failures_total",
      "cold.upload_failures",
      "Failed attempts to write an object.",
    ),
    counter(
      "ursula_cold_read_failures_total",
      "cold.read_failures",
      "Reads that failed because of the store.",
    ),
    counter(
      "ursula_cold_backpressure_total",
      "cold.backpressure_events",
      "Writes that got 503 because a group had too much data outside cold storage (backpressure).",
    ),
    counter(
      "ursula_cold_deleted_objects_total",
      "cold.deleted_objects",
      "Objects deleted from the store.",
    ),
    counter(
      "ursula_cold_merges_total",
      "cold.merges",
      "Objects written to replace several smaller ones.",
    ),
    counter(
      "ursula_cold_merged_bytes_total",
      "cold.merged_bytes",
      "Bytes of messages in these objects.",
    ),
    gauge("ursula_cold_cache_bytes", "cold.cache_bytes", "Size of the read cache."),
    counter("ursula_cold_fetches_total", "cold.fetches", "Requests to the store for reads."),
    counter("ursula_cold_blocks_found_total", "cold.blocks_found", "Blocks read from the cache."),
    counter(
      "ursula_cold_blocks_missed_total",
      "cold.blocks_missed",
      "Blocks that had to be fetched from the store.",
    ),
    gauge(
      "ursula_cold_backlog_bytes",
      "cold.backlog_bytes",
      "Bytes still to be stored in objects. If it keeps growing, the store is too slow.",
    ),
  ],
};

/** `cold` in the JSON report; null without cold storage. */
export function coldReport(shards: readonly ShardFacts[]): JsonObject | null {
  const tiers = shards.flatMap(({ cold }) => cold ?? []);
  if (tiers.length === 0) return null;
  const total = (field: keyof ColdFacts) => sum(tiers, (facts) => facts[field]);
  return {
    objects: total("objects"),
    bytes: total("bytes"),
    stored_bytes: sum(
      shards.flatMap(({ groups }) => groups),
      (group) => group.coldStoredBytes ?? 0,
    ),
    hot_bytes: total("hotBytes"),
    pinned_bytes: total("pinnedBytes"),
    flushes: total("flushes"),
    flushed_bytes: total("flushedBytes"),
    upload_failures: total("uploadFailures"),
    read_failures: total("readFailures"),
    backpressure_events: total("refusals"),
    deleted_objects: total("deletedObjects"),
    merges: total("merges"),
    merged_bytes: total("mergedBytes"),
    cache_bytes: total("cacheBytes"),
    fetches: total("fetches"),
    blocks_found: total("blocksFound"),
    blocks_missed: total("blocksMissed"),
    backlog_bytes: total("hotBytes") + total("pinnedBytes"),
    failures: total("uploadFailures") + total("readFailures"),
  };
}
