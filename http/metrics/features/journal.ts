import { durationFactsOf, type JournalFacts, type ShardFacts } from "../../../shard/mod.ts";
import { histogramOf, type JsonObject, sum } from "../json.ts";
import { counter, gauge, histogram, type Section } from "../metric.ts";

/** Metrics of all journals together. */
export const JOURNAL_METRICS: Section = {
  title: "Journal",
  metrics: [
    gauge("ursula_journal_bytes", "journal.bytes", "Size of the journal on disk."),
    gauge("ursula_journal_segments", "journal.segments", "Files of the journal."),
    counter(
      "ursula_journal_written_bytes_total",
      "journal.written_bytes",
      "Bytes written to the journal.",
    ),
    counter(
      "ursula_journal_copied_bytes_total",
      "journal.copied_bytes",
      "Bytes that were copied to a new file so that an old one could be deleted.",
    ),
    counter(
      "ursula_journal_batches_total",
      "journal.batches",
      "Writes to the journal. Each can contain entries of many groups.",
    ),
    counter("ursula_journal_fsyncs_total", "journal.fsyncs", "Journal fsync calls."),
    histogram(
      "ursula_journal_fsync_duration_seconds",
      "journal.fsync_latency",
      "Journal fsync latency.",
    ),
  ],
};

/** `journal` in the JSON report; null if the node has none. */
export function journalReport(shards: readonly ShardFacts[]): JsonObject | null {
  const journals = shards.flatMap(({ journal }) => journal ?? []);
  if (journals.length === 0) return null;
  const total = (field: keyof Omit<JournalFacts, "syncDurations">) =>
    sum(journals, (facts) => facts[field]);
  return {
    bytes: total("diskBytes"),
    segments: total("segments"),
    written_bytes: total("writtenBytes"),
    copied_bytes: total("copiedBytes"),
    batches: total("batches"),
    fsyncs: total("fsyncs"),
    fsync_latency: histogramOf(durationFactsOf(journals.map(({ syncDurations }) => syncDurations))),
  };
}
