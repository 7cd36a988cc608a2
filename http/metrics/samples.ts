import type { MetricRow } from "../../io/mod.ts";
import type { Histogram, JsonObject } from "./json.ts";
import type { Metric } from "./metric.ts";

/** The labels that OpenTelemetry gets as numbers. Others stay text, even a bucket such as `0042`. */
const NUMERIC_LABELS: readonly string[] = ["group", "node_id", "peer", "status"];

/** Returns the samples of a metric. A histogram has one per bucket, a sum and a count. */
export function samplesOf({ name, path, type, labels }: Metric, report: JsonObject): MetricRow[] {
  if (path === "") {
    const fields = labels.map((label) => [label, report[label] ?? ""]);
    return [{ name, value: 1, labels: Object.fromEntries(fields) }];
  }
  return lookUp(report, path).flatMap(({ value, labels: values }): MetricRow[] => {
    const named = Object.fromEntries(labels.map((label, at) => {
      const text = values[at] ?? "";
      return [label, NUMERIC_LABELS.includes(label) ? Number(text) : text];
    }));
    if (type === "histogram") {
      const { buckets, sum_seconds, count } = value as Histogram;
      return [
        ...buckets.map(({ le, count }) => ({
          name: `${name}_bucket`,
          value: count,
          labels: { ...named, le },
        })),
        { name: `${name}_sum`, value: sum_seconds, labels: named },
        { name: `${name}_count`, value: count, labels: named },
      ];
    }
    // Omit a null value, unless the metric has labels: then report it as 0. An example is the
    // leader id of a group without a leader.
    if (value === null && labels.length === 0) return [];
    return [{ name, value: Number(value) / (path.endsWith("_ms") ? 1000 : 1), labels: named }];
  });
}

/** A value in the report, with the ids and field names that its path's wildcards matched. */
export interface Found {
  readonly value: unknown;
  readonly labels: readonly (string | number)[];
}

/** Returns the values at a {@linkcode Metric}'s path. A null along the way yields no values. */
export function lookUp(report: unknown, path: string): Found[] {
  return path.split(".").reduce<Found[]>(
    (found, step) => found.flatMap((one) => follow(one, step)),
    [{ value: report, labels: [] }],
  );
}

function follow({ value, labels }: Found, step: string): Found[] {
  if (value === null) return [];
  const fields = value as Record<string, unknown>;
  if (step === "*") {
    return Object.entries(fields).map(([name, value]) => ({ value, labels: [...labels, name] }));
  }
  if (!step.endsWith("[]")) return [{ value: fields[step], labels }];
  const elements = fields[step.slice(0, -2)] as { id: number }[];
  return elements.map((value) => ({ value, labels: [...labels, value.id] }));
}
