import type { Metric } from "../../http/metrics/metric.ts";
import { SECTIONS } from "../../http/metrics/table.ts";
import { GENERATED } from "./generated_mark.ts";

/** Returns the text of `docs/metrics.md` before formatting. */
export function metricsPage(): string {
  return [
    "# Metrics",
    "",
    GENERATED,
    "",
    "Each node reports its own metrics on the client port and the admin port. `GET /metrics` has " +
    "the Prometheus format, with the type and a help text for each metric. " +
    "`GET /__ursula/metrics` has the same values as JSON, and more about each Raft group.",
    "",
    "A token with the scope `admin`, or with `read` for all buckets, sees everything. Other tokens " +
    "get the totals of the node and its groups, but `ursula_bucket_bytes` only for their own " +
    "buckets, and warnings without their text.",
    "",
    "```yaml",
    "scrape_configs:",
    "  - job_name: ursula",
    "    scrape_interval: 5s",
    "    static_configs:",
    '      - targets: ["10.0.0.1:4437", "10.0.0.2:4437", "10.0.0.3:4437"]',
    "```",
    "",
    "`deploy/grafana-dashboard.json` is a dashboard, and `deploy/alerts.yaml` has " +
    "[alerts](alerts.md). Metrics that don't apply to a node are missing.",
    "",
    "A metric is a counter if its name ends in `_total`, and otherwise a gauge, unless it is " +
    "marked as a histogram. Its labels are in braces, and its path in the JSON is in parentheses, " +
    "where `[]` stands for each element of an array and `*` for each field of an object. In the " +
    "JSON, a field's name gives its time unit, and values that don't apply are `null`.",
    ...SECTIONS.flatMap(({ title, metrics, notes = [] }) => [
      "",
      `## ${title}`,
      "",
      ...metrics.map(item),
      "",
      ...notes,
    ]),
    "",
  ].join("\n");
}

function item({ name, type, labels, path, help }: Metric): string {
  const labelled = labels.length === 0 ? name : `${name}{${labels.join(", ")}}`;
  const usualType = name.endsWith("_total") ? "counter" : "gauge";
  const notes = [type !== usualType && type, path && `\`${path}\``].filter(Boolean).join(", ");
  return `- \`${labelled}\`${notes && ` (${notes})`}: ${help}`;
}
